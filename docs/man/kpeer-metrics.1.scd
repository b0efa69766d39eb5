kpeer-metrics(1)

# NAME

kpeer-metrics - print Prometheus metrics

# SYNOPSIS

*kpeer metrics* [_flags_]

# DESCRIPTION

Prints the agent's counters and this host's status in the Prometheus text format 0.0.4. Root and members of the Unix
group _kpeer_ may run it.

If you set *metrics* in *kpeer.yaml*(5) to a loopback address and port, the agent also serves *GET /metrics* there, to any
local process. To reach it from a remote Prometheus, run a Prometheus agent on the host, or use a tunnel.

The server uses HTTP/1.1, with one request per connection. It returns 404 for other paths, and 405 for other methods.
It returns 400 if the Host header is not _localhost_, an address in _127.0.0.0/8_, or _[::1]_. It closes a connection
whose request is larger than 4 KiB or takes longer than 5 s. If there are more than 8 connections, it closes the
oldest.

Counters reset when the agent starts; link and datagram counters also reset when it takes a new identity. Names and
labels may be added, but existing ones keep their meaning. Secrets never appear.

# METRICS

This host:

*kpeer_build_info*
	Always 1; label _version_.
*kpeer_healthy*
	1 if the host is healthy, as in *kpeer status*; otherwise 0.
*kpeer_condition*
	1 for each condition that *kpeer status* lists; labels _condition_, _severity_ and _host_ (empty if it is about the
	cluster).
*kpeer_phase*
	1 for the current phase, 0 for the others; label _phase_, as in *kpeer-status*(1).
*kpeer_role*
	1 for the current role, 0 for the others; label _role_: _undecided_, _master_ or _worker_.
*kpeer_last_error_timestamp_seconds*
	Unix time of the last event that was logged as a warning; 0: never.
*kpeer_steps_running*
	Steps that the executor is running.
*kpeer_step_duration_seconds*
	Summary (sum and count) of completed steps; labels _step_, as in *kpeer-events*(1), and _outcome_: _finished_ or
	_failed_. A series is absent until its first observation.
*kpeer_state_write_duration_seconds*
	Summary of state file writes, including fsync; label _file_. A slow disk shows here.
*kpeer_events_total*
	Events by kind; label _event_, as in *kpeer-events*(1).

The group:

*kpeer_members*
	Members that this host knows, itself included; label _state_, as in *kpeer-members*(1).
*kpeer_ready_members*
	Members that are alive and in phase _ready_.
*kpeer_cluster_info*
	1 once the cluster is decided, absent before; labels _id_ and _kubernetes_, its version.
*kpeer_electorate_members*
	Number of voters; 0: none yet.
*kpeer_election_term*
	The election's term.
*kpeer_lease_remaining_seconds*
	Time until this host's lease as the elected leader expires; 0 if it is not the leader.
*kpeer_key_epoch*
	Number of key rotations. A host with a lower value lacks the newest key.
*kpeer_certificates_end_timestamp_seconds*
	Unix time when the next of this host's certificates expires; absent if it has none. The agent renews certificates when a
	third of their lifetime is left.
*kpeer_backup_timestamp_seconds*
	Unix time of the newest backup on this host; absent if none is known.
*kpeer_repository_backup_failed*
	1 if the last backup to the repository failed, even if it failed for only one claim.
*kpeer_repository_damaged*
	1 if a check has found damage in the repository.
*kpeer_repository_check_timestamp_seconds*
	Unix time of the last check that passed; 0 if there was none.
*kpeer_volume_backup_timestamp_seconds*
	By _claim_: Unix time of its last backup in the repository; 0 if it has none.
*kpeer_volume_backup_consistent*
	By _claim_: 1 if that backup is consistent, which means that all its files were captured at the same instant.
*kpeer_backup_copies*
	On the master that takes backups: other members that have a copy of the newest one.

The disk that holds this host's volumes:

*kpeer_disk_size_bytes*, *kpeer_disk_free_bytes*
	Its size and free space. Absent until the first health check.

*kpeer_disk_filling*
	1 if less than 20% of it is free.

*kpeer_volume_used_bytes*
	The sizes of the three largest volumes, by _volume_ and _claim_. Present only while *kpeer_disk_filling* is 1.
	For a volume with very many files, the value may be too low.

Links and input:

*kpeer_links*
	Connections to other members; label _state_: _up_, or _down_ for those that should be up.
*kpeer_link_handshakes_total*
	Handshakes of this host's own links; label _outcome_: _succeeded_ or _failed_.
*kpeer_links_refused_total*
	Links refused to unknown keys.
*kpeer_strangers_shut_out*
	1 while only members may connect, because unknown hosts opened too many connections.
*kpeer_shut_outs_total*
	Connections refused while only members may connect.
*kpeer_messages_sent_total*
	Messages sent over links.
*kpeer_messages_sent_bytes_total*
	Their bytes.
*kpeer_messages_received_total*
	Messages received over links.
*kpeer_messages_received_bytes_total*
	Their bytes.
*kpeer_messages_unsent_total*
	Messages that were not sent, because there was no link or its queue was full.
*kpeer_input_dropped_total*
	Input dropped from links; label _reason_, as under DROPPED in *kpeer-protocol*(7).
*kpeer_datagrams_dropped_total*
	Dropped datagrams; label _reason_, as under HEARD in *kpeer-protocol*(7).

Files that members share:

*kpeer_shared_files_total*
	Files that this host got; label _from_: _members_, or _internet_ for those that it downloaded for the group.
*kpeer_shared_bytes_total*
	Bytes of such files; label _direction_: _sent_ or _received_.
*kpeer_shared_wrong_total*
	Files from a member that did not match the request.

The agent's process, under the names that Prometheus' own libraries use:

*process_start_time_seconds*
	Unix time of its start.
*process_cpu_seconds_total*
	CPU time of all its threads.
*process_resident_memory_bytes*
	Its resident memory, without the executor's process.

# FLAGS

None. For global flags, see *kpeer*(1).

# EXIT STATUS

See *kpeer*(1). *3*: no agent is running.

# EXAMPLES

```
sudo kpeer metrics
sudo kpeer metrics | grep kpeer_members
```

For the textfile collector of an existing node exporter:

```
cd /var/lib/prometheus/node-exporter
sudo sh -c 'kpeer metrics > kpeer.prom.new && mv kpeer.prom.new kpeer.prom'
```

# SEE ALSO

*kpeer*(1), *kpeer-events*(1), *kpeer-status*(1), *kpeer.yaml*(5)
