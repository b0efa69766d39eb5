kpeer-key(1)

# NAME

kpeer-key - generate, import, show or rotate the group key

# SYNOPSIS

*kpeer key* *generate* [*--force*] [*--passphrase* [*--exact*]] [_flags_]++
*kpeer key* *import* [*--force*] [_flags_]++
*kpeer key* *show* [_flags_]++
*kpeer key* *rotate* [_flags_]

# DESCRIPTION

Hosts that have the same key form a group. Anyone who has the key can join, so treat it like a password. The key is
one line of text, in a file that is owned by root and has mode 0600. kpeer refuses a key file that others can read,
that has another owner, or that is a symbolic link.

*generate* writes a new key. Replacing an existing key needs *--force*.

*import* reads a key from *KPEER_KEY*. Without that variable, it prompts for the key without echo, or reads a line
from standard input. It ignores spaces, quotes and line breaks that were added by copying, and accepts UTF-16 with a byte
order mark. A newer key of the same group replaces an older one. To replace the key of another group, add *--force*.

*show* prints the key. It needs root.

*rotate* switches the group to a new key. You can run it on any member of a cluster. Check *kpeer members* first,
because every member receives the new key. Each member gets it in encrypted form, and saves it in its key file.

The command exits within a minute, as soon as all running members refuse the old key. It prints how many members have
the new key and how many are offline. An offline member receives the new key if it returns within _key_overlap_ (see
*kpeer.yaml*(5)). You have to copy the key file to a member that returns later than that, or that went offline before
the cluster was created.

*rotate* is the only subcommand that needs a running agent.

With *-o json*, *generate* and *import* print _group_ (the group's id, which a rotation does not change), _epoch_ (the
number of rotations) and _key_file_. *show* adds _key_. *rotate* prints a _message_.

# FLAGS

*--force*
	With *generate* and *import*: replace the existing key. Hosts that have the old key remain a separate group. On a
	host in a cluster, the old key is kept as _group.key.old_, with a warning.

*--passphrase*
	With *generate*: derive the key from a passphrase. You type it twice without echo, or pass it on standard input. The
	same passphrase gives the same key on every host. An attacker who has captured one of kpeer's packets can guess
	passphrases offline, so kpeer requires an estimated 64 bits of entropy, such as five Diceware words. After a
	rotation, the key no longer matches any passphrase.

*--exact*
	With *generate* *--passphrase*: use the passphrase exactly as typed. Without this flag, kpeer refuses a passphrase
	that another keyboard or editor might encode differently. That is a passphrase with a leading, trailing or double
	space, a no-break or full-width space, a typographic quote or dash, or a combining accent. Use the flag if the
	group's key was generated from such a passphrase.

*--key-file* _file_
	Use this file instead of the configured one.

For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *6*: also if a different key already exists.

# FILES

_/etc/kpeer/group.key_
	The default of _key_file_ in *kpeer.yaml*(5).

# EXAMPLES

```
sudo kpeer key generate
sudo scp /etc/kpeer/group.key root@HOST:/etc/kpeer/group.key
```

From a passphrase, on every host:

```
sudo kpeer key generate --passphrase
```

If the key may have leaked, on any member:

```
sudo kpeer members
sudo kpeer key rotate
```

# SEE ALSO

*kpeer*(1), *kpeer-evict*(1), *kpeer-up*(1), *kpeer.yaml*(5), *kpeer-protocol*(7)
