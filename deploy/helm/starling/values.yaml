# Pods of the first StatefulSet, unless an autoscaler sizes it.
replicas: 3

# Sizes each StatefulSet whose roles have a policy in `config.scaling.pools`, by the metric starling_nodes_wanted. Prometheus has to
# scrape the pods at `config.prometheus.port`. See docs/capacity.md#autoscaling.
autoscaler:
  # hpa: a HorizontalPodAutoscaler, which needs an adapter for external metrics. keda: a ScaledObject. Empty = fixed sizes.
  kind: ""
  # Labels of the series besides `namespace` and `pool`, if several clusters have the same ones.
  metricLabels: {}
  # Changes to the autoscaler's `behavior`. By default it adds pods at once, and removes one in each grace period.
  behavior: {}
  keda:
    # URL of Prometheus, such as http://prometheus-operated.monitoring:9090.
    prometheus: ""
    # As in KEDA's Prometheus scaler, such as `bearer` and {name: prometheus-token}.
    authModes: ""
    authenticationRef: {}

# Further StatefulSets, each with other roles than the first one, which has `config.roles`. Clients connect to the first one only.
# A pool has `roles`, and may have `replicas` (1) and `capacity`. With the role `room` and without the host network, it needs a
# `firstPort`, and may have `minServices`. It takes drainSeconds, storage, env, resources, nodeSelector, tolerations and podAnnotations
# from below, unless it has its own.
pools: {}
  # recorders:
  #   roles: [record, transcode]
  #   resources: {requests: {cpu: "4"}, limits: {cpu: "4"}}
  #   storage: {size: 100Gi}

# Empty = Parallel, or the policy of the existing StatefulSet, which Kubernetes cannot change. `helm template` and Argo CD do not see
# that one: set OrderedReady there if it has this policy.
podManagementPolicy: ""

image:
  # Registry and name to which the image of deploy/image/build was pushed.
  repository: starling
  # Empty = the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

# Secret with the files `api.keys` and `cluster.key`, which has to exist:
#   kubectl create secret generic starling --from-file=api.keys --from-file=cluster.key
# Further files in it appear in /run/secrets/starling, for settings such as meetings.openid.client_secret_file. Keep secrets out of
# `config`, which becomes a ConfigMap.
secret: starling

# Settings of the nodes, as in node.example.yaml, except for those that have a value below. Without `zone`, each pod has that of its
# machine, from Kubernetes 1.35 on.
config:
  rtc:
    # Clients reach a pod at the public address of its machine.
    use_external_ip: true

# Time in which the rooms of a stopping pod move to other pods. Kubernetes kills the pod 30 s later.
drainSeconds: 60

media:
  # true: pods use the network of their machine, one pod on each. Its firewall has to admit rtc.udp_port and rtc.tcp_port.
  # false: each pod has a node port, over UDP and TCP: `firstPort` for the first pod, the next number for the second one.
  hostNetwork: true
  firstPort: 32000
  # Least number of pods with a node port. `helm upgrade` keeps those of draining pods by itself. With `helm template`, Argo CD or
  # `kubectl scale`, set the highest number of replicas.
  minServices: 0

ports:
  http: 7880
  # MetalLB uses 7946 on the machines too: with the host network, choose another port beside it.
  cluster: 7946

service:
  type: ClusterIP
  annotations: {}

# Service for RTMP senders, at `config.ingress.rtmp_port`. Set `config.ingress.rtmp_base_url` to its address.
rtmpService:
  # LoadBalancer, NodePort or ClusterIP. Empty = none.
  type: ""
  annotations: {}

# Host name with HTTPS, without which browsers allow no cameras. With a host, the nodes trust proxies at all private addresses,
# unless `config.trusted_proxies` names the network of the ingress controller.
ingress:
  host: ""
  className: ""
  tlsSecret: starling-tls
  annotations: {}

# Disk of each pod for its recordings, files and known members.
storage:
  size: 10Gi
  className: ""
  # Delete = the disk of a surplus pod is deleted with it, also if its drain has left data there: use this with a bucket.
  # Empty or Retain = it stays for the next pod with that number.
  whenScaled: ""

# Identity of the pods, with which they can use a bucket without stored credentials.
serviceAccount:
  create: false
  # Empty = the name of the StatefulSet if the chart creates the account, otherwise the default account of the namespace.
  name: ""
  # Of the created account, such as `eks.amazonaws.com/role-arn`.
  annotations: {}

# Further environment variables, such as the credentials of a bucket.
env: []

# A pod has a media worker for each core of its CPU limit, or of its machine without one. All of them serve one UDP port.
resources:
  requests:
    cpu: "1"
    memory: 512Mi

nodeSelector: {}
tolerations: []
podAnnotations: {}
