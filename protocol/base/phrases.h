/*
 * Phrases of kpeer's own messages that code also reads. Whoever writes or reads one uses its name, so both
 * change together. Anybody may include this file.
 */
#ifndef KPEER_PHRASES_H
#define KPEER_PHRASES_H

/* ---- written and read by the same program: these may be reworded ---- */

/* The start of the progress lines that `kpeer preflight --undo` counts. */
#define PHRASE_RESTORED "reverted "
#define PHRASE_KEPT     "left unchanged "

/* The phase of a progress line that another program wrote. Only the log and `kpeer events` show it. */
#define PHRASE_OUTPUT "output"

/* Stands in the notes of a plan, where a dry run prints "would". */
#define PHRASE_WILL " will "

/* Follows a host name in a download error. */
#define PHRASE_UNRESOLVED " does not resolve"

/* ---- also sent by older agents or stored in the cluster: these must not change ---- */

/* The start of a backup's error. */
#define PHRASE_DAMAGED "the repository is damaged: "

/* Follows a claim's name in a restore's error. */
#define PHRASE_UNREADABLE " was not restored: "

/* Follows a host's name when an operation does not start. With OPTION_SKIP, the hint has the second one,
 * unless the master is too old for that option. */
#define PHRASE_SILENT      " does not respond"
#define PHRASE_UNSKIPPABLE "A master cannot be skipped"

/* The end of the hint for a blocked drain. */
#define PHRASE_OR_FORCE "or repeat this command with --force to stop such pods anyway"

/* In the annotations of a Service: "TCP port 80 is used by the host NAME". */
#define PHRASE_USED_BY " is used by "
#define PHRASE_HOST    "the host "

/* In the error of a claim whose time for this backup is over. */
#define PHRASE_UPLOADING "its upload continues with the next backup"

#define PHRASE_NO_MASTER "no host here can be the master"

#endif
