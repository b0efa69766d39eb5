kpeer-hook(1)

# NAME

kpeer-hook - run by systemd when the kubelet starts or stops

# SYNOPSIS

*kpeer hook* *prestart*|*poststop* [_flags_]

# DESCRIPTION

systemd runs this command from kpeer's drop-ins for the kubelet. You do not need to run it. It needs no agent or
configuration. If it fails, the kubelet still starts and stops, and _journalctl -u kubelet_ has the error.

With _prestart_, it chooses the kubelet's reserved memory and its thresholds for deleting unused images, except those that
you have set. It writes them as flags to _/run/kpeer-kubelet/flags.env_. See kpeer's docs/resources.md.

With _poststop_, it stops all containers if the host is shutting down, in the order of *kpeer-poweroff*(1). Otherwise it
does nothing.

# FLAGS

None. For global flags, see *kpeer*(1).

# EXAMPLES

```
sudo kpeer hook poststop
```

# SEE ALSO

*kpeer*(1), *kpeer-poweroff*(1), *kpeer-upgrade*(1)
