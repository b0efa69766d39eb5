# A pod on every Node that does nothing: it answers pings, which proves the pods' network from host to host.
apiVersion: v1
kind: Namespace
metadata:
  name: kpeer-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kpeer-probe
  namespace: kpeer-system
  labels: {app: kpeer-probe}
spec:
  selector:
    matchLabels: {app: kpeer-probe}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata:
      labels: {app: kpeer-probe}
    spec:
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - operator: Exists
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      containers:
      - name: pause
        image: $image
        imagePullPolicy: IfNotPresent
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true}
        resources: # the runtime starts the container within these: with less CPU that takes seconds
          requests: {cpu: 10m, memory: 4Mi}
          limits: {cpu: 500m, memory: 32Mi}
