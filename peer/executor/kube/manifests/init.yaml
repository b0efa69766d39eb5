# What `kubeadm init` reads. documents.c sets each $…; what has no value is left out.
apiVersion: $api
kind: InitConfiguration
bootstrapTokens:
- token: $token
  ttl: $ttl
  description: $description
  usages: [signing, authentication]
  groups: ["system:bootstrappers:kubeadm:default-node-token"]
localAPIEndpoint:
  advertiseAddress: $address
  bindPort: 6443
timeouts: # from v1beta4 on
  controlPlaneComponentHealthCheck: $wait
  kubeletHealthCheck: $wait
  kubernetesAPICall: $api_call
  tlsBootstrap: $wait
nodeRegistration:
  name: $name
  criSocket: $cri_socket
  imagePullPolicy: $pull_policy
  kubeletExtraArgs: # from v1beta4 on a list of names and values
    node-ip: $address
    resolv-conf: $resolv_conf
---
apiVersion: $api
kind: ClusterConfiguration
kubernetesVersion: $version
controlPlaneEndpoint: $endpoint
imageRepository: $image_repository
# From v1beta4 on. kubeadm makes a dozen keys, one after the other: with RSA that takes a second or more.
encryptionAlgorithm: $keys
apiServer:
  timeoutForControlPlane: $wait_before_v1beta4
controllerManager:
  extraArgs: # as it starts it makes an account and a token for each controller: at 20 requests a second that takes 5 s
    kube-api-qps: "100"
    kube-api-burst: "200"
networking:
  podSubnet: $pod_cidr
  serviceSubnet: $service_cidr
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: $cgroup_driver
# The acting master approves what they ask for (serving.c).
serverTLSBootstrap: true
# An old kubelet notices only once a period that its Node has become Ready. How often it tells the API server of an unchanged
# Node stays as by default, which setting the first would change.
nodeStatusUpdateFrequency: $status_update
nodeStatusReportFrequency: $status_report
