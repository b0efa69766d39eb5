# The test workload. workload.py fills in $servers and $clients, the names of two hosts.
# Pods only prefer their host, so nothing but their data or their kind ties them to it.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Namespace
    metadata: {name: workload}

  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db-stateful}
    spec:
      serviceName: db-stateful
      selector: {matchLabels: {app: db-stateful}}
      template:
        metadata: {labels: {app: db-stateful}}
        spec:
          affinity: &prefer-servers
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [$servers]}]}}
          containers:
            - &postgres
              name: db-stateful
              image: &image docker.io/kpeer/workload:1
              args: [postgres, db-stateful]
              readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2}
              # A database in use takes a while to stop.
              lifecycle: {preStop: {exec: {command: [sleep, "25"]}}}
              volumeMounts: [{name: data, mountPath: /data}]
      volumeClaimTemplates:
        - metadata: {name: data}
          spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}

  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: db-recreate}
    spec: *claim
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: db-recreate}
    spec:
      strategy: {type: Recreate}
      selector: {matchLabels: {app: db-recreate}}
      template:
        metadata: {labels: {app: db-recreate}}
        spec:
          affinity: *prefer-servers
          containers: [{<<: *postgres, name: db-recreate, args: [postgres, db-recreate]}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: db-recreate}}]

  # Three replicas with volumes and a budget, as Redis, PostgreSQL and etcd are commonly installed.
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: trio}
    spec:
      serviceName: trio
      replicas: 3
      selector: &trio {matchLabels: {app: trio}}
      template:
        metadata: {labels: {app: trio}}
        spec:
          affinity:
            podAntiAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: *trio}}
          containers: [{name: trio, image: *image, args: [web, "1"], volumeMounts: [{name: data, mountPath: /data}]}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: *claim}]
  - apiVersion: $policy
    kind: PodDisruptionBudget
    metadata: {name: trio}
    spec: {maxUnavailable: 1, selector: *trio}

  - apiVersion: batch/v1
    kind: Job
    metadata: {name: job}
    spec:
      backoffLimit: 0
      template:
        metadata: {labels: {app: job}}
        spec:
          affinity: *prefer-servers
          restartPolicy: Never
          containers: [{name: job, image: *image, args: [job]}]

  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: pair}
    spec:
      replicas: 2
      selector: {matchLabels: {app: pair}}
      template:
        metadata: {labels: {app: pair}}
        spec:
          affinity:
            <<: *prefer-servers
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: pair}}}
          containers:
            - name: pair
              image: *image
              args: [web, "20"]
              readinessProbe: &http-probe {httpGet: {port: 80}, periodSeconds: 2}
              lifecycle: {preStop: {exec: {command: [sleep, "5"]}}}

  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: stateless}
    spec:
      selector: {matchLabels: {app: stateless}}
      template:
        metadata: {labels: {app: stateless}}
        spec:
          affinity: *prefer-servers
          containers: [{name: stateless, image: *image, args: [web, "0"], readinessProbe: *http-probe}]

  - apiVersion: v1
    kind: Pod
    metadata: {name: solo, labels: {app: solo}}
    spec:
      affinity: *prefer-servers
      containers: [{name: solo, image: *image, args: [web, "0"]}]

  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: traefik}
    data:
      routes.yaml: |
        http:
          routers: {pair: {rule: "PathPrefix(`/`)", service: pair}}
          services: {pair: {loadBalancer: {servers: [{url: "http://pair"}]}}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: traefik}
    spec:
      selector: {matchLabels: {app: traefik}}
      template:
        metadata: {labels: {app: traefik}}
        spec:
          affinity:
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
                - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [$clients]}]}}
          containers:
            - name: traefik
              image: docker.io/kpeer/traefik:3
              args:
                - --entryPoints.web.address=:80
                - --providers.file.filename=/etc/routes/routes.yaml
                - --global.checkNewVersion=false
                - --global.sendAnonymousUsage=false
              readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 2}
              volumeMounts: [{name: routes, mountPath: /etc/routes}]
          volumes: [{name: routes, configMap: {name: traefik}}]

  # A DaemonSet, so that it keeps measuring while its host is drained or unreachable.
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: client}
    spec:
      selector: {matchLabels: {app: client}}
      template:
        metadata: {labels: {app: client}}
        spec:
          nodeSelector: {kubernetes.io/hostname: $clients}
          tolerations: [{operator: Exists}]
          containers:
            - {name: client, image: *image, args: $client_args, volumeMounts: [{name: records, mountPath: /records}]}
          volumes: [{name: records, hostPath: {path: $records, type: DirectoryOrCreate}}]

  - {apiVersion: v1, kind: Service, metadata: {name: db-stateful}, spec: {selector: {app: db-stateful}, ports: [port: 5432]}}
  - {apiVersion: v1, kind: Service, metadata: {name: db-recreate}, spec: {selector: {app: db-recreate}, ports: [port: 5432]}}
  - {apiVersion: v1, kind: Service, metadata: {name: pair}, spec: {selector: {app: pair}, ports: [port: 80]}}
  - {apiVersion: v1, kind: Service, metadata: {name: stateless}, spec: {selector: {app: stateless}, ports: [port: 80]}}
  - {apiVersion: v1, kind: Service, metadata: {name: solo}, spec: {selector: {app: solo}, ports: [port: 80]}}
  - {apiVersion: v1, kind: Service, metadata: {name: traefik}, spec: {selector: {app: traefik}, ports: [port: 80]}}
