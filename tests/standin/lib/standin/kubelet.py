"""kubelet's stand-in. It is asked for its version many times for each time that it runs, and what runs is much to import."""
from standin import host

FLAGS = set(
    """address allowed-unsafe-sysctls anonymous-auth authorization-mode bootstrap-kubeconfig cert-dir cgroup-driver
    cgroup-root client-ca-file cloud-provider cluster-dns cluster-domain cni-bin-dir cni-conf-dir config
    container-log-max-files container-log-max-size container-runtime container-runtime-endpoint
    cpu-manager-policy docker-endpoint eviction-hard eviction-soft fail-swap-on feature-gates hostname-override
    image-gc-high-threshold image-gc-low-threshold image-service-endpoint kube-reserved kubeconfig
    kubelet-cgroups logtostderr max-pods network-plugin node-ip node-labels node-status-update-frequency
    pod-infra-container-image pod-manifest-path port protect-kernel-defaults provider-id read-only-port
    register-node register-with-taints resolv-conf root-dir rotate-certificates runtime-cgroups
    runtime-request-timeout serialize-image-pulls system-reserved tls-cert-file tls-private-key-file v
    volume-plugin-dir""".split()
)
# The minor version from which a flag is unknown.
GONE = {
    **dict.fromkeys(["network-plugin", "cni-bin-dir", "cni-conf-dir", "docker-endpoint"], 24),
    "logtostderr": 26,
    "container-runtime": 27,
    "pod-infra-container-image": 35,
}


def refuse_unknown(names):
    for name in names:
        if name not in FLAGS or host.minor(host.version()) >= GONE.get(name, 99):
            raise host.Failure(f"Error: failed to parse kubelet flag: unknown flag: --{name}")


def command(_name, argv):
    if "--version" in argv:
        refuse_unknown([word.lstrip("-").partition("=")[0] for word in argv if word != "--version"])
        host.say("Kubernetes " + host.version())
        return
    named = [word.partition("=")[2] for word in argv if word.startswith("--config=")]
    path = named[-1] if named else host.KUBELET + "/config.yaml"
    if '"nodeLeaseDurationSeconds": -' in host.read(path, ""):  # the only value that the stand-in validates
        raise host.Failure("invalid configuration: nodeLeaseDurationSeconds must be greater than 0")
    if not host.read(path, ""):  # before all else: until kubeadm has written it, a kubelet starts in vain
        raise host.Failure(
            f'failed to load Kubelet config file {path}, error failed to read kubelet config file "{path}", error: open '
            f"{path}: no such file or directory"
        )
    from standin import kubelet_node

    kubelet_node.run()
