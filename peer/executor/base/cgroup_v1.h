#ifndef KPEER_BASE_CGROUP_V1_H
#define KPEER_BASE_CGROUP_V1_H

/*
 * Call this before a unit restarts. It acts only for containerd, on cgroup v1.
 *
 * With the systemd driver, a sandbox's process can end up in the devices cgroup of its pod, not in its own
 * (containerd#11984). runc then lists no process, so a starting containerd 1.7 or later abandons the sandbox
 * as a leaked shim, and the kubelet restarts the pod. This moves such processes back, as far as it can.
 */
void cgroup_v1_prepare_restart(const char *root, const char *unit);

#endif
