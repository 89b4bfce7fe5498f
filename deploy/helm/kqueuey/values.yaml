# docs/operate/kubernetes.md describes how to secure, upgrade, resize, repair and restore a release.

# The number of nodes. An upgrade that changes it adds or removes nodes, but never shrinks a cluster below 3.
nodes: 3
# Only for `helm template`, which cannot inspect the release: the number of nodes with which the cluster was created.
# Set it before you first change `nodes`, and never change it.
initialNodes: null

# The cluster's name, which is recorded on the volumes and must never change. It defaults to RELEASE.NAMESPACE for a new
# release, and an existing release keeps its name. With `helm template`, which cannot tell them apart, it defaults to
# RELEASE.
clusterId: ""

image:
  # No image is published. Build deploy/docker/Dockerfile and push the image to your own registry.
  repository: kqueuey
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Settings as environment variables, such as KQUEUEY_LIMITS: relaxed. See docs/reference/config.md. They override the
# chart's own settings, and $(POD_NAME) in a value stands for the pod's name.
config: {}

storage:
  # The size of each node's volume. Changing it does not resize existing volumes.
  size: 10Gi
  # Defaults to the default storage class. Prefer local disks, because every send waits for an fsync on a quorum.
  className: ""

# The CPU and memory of each node. The default settings need 1 GiB (see docs/reference/limits.md).
# With a memory limit of 2Gi and four or more cores, a node also starts edge processes (see docs/operate/scaling.md).
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 1Gi }

# The names of the Secrets for client TLS and peer mTLS, in cert-manager's format: tls.crt, tls.key and, for peers,
# ca.crt. All nodes share the peer certificate, so it must list all their DNS names: node-1, node-2, node-3,
# and spare ones from node-4 upwards, because every added node gets a new id.
# The client certificate must list RELEASE, RELEASE.NAMESPACE.svc and the pods: *.RELEASE-nodes.NAMESPACE.svc.
tls:
  clientSecret: ""
  peerSecret: ""

# The name of a Secret with the entry access-keys.yaml. Setting it makes the nodes require access keys (auth: all).
accessKeysSecret: ""
# A new release needs either accessKeysSecret or this value. `off` lets anyone who can reach the pods use every queue.
# `all` requires access keys, whose file you provide in another way.
auth: ""
# The peer port checks no access keys, so a release with keys needs either tls.peerSecret or the value `off` here. `off`
# lets anyone who can reach that port read and change all data, so a NetworkPolicy or a service mesh must protect it.
# A running release gets peer TLS in two upgrades: the first sets both values, and the second removes this one.
peerAuth: ""
# The name of a Secret with the entry sealing.key, which encrypts the secrets of access keys on disk and in backups.
sealingKeySecret: ""

# Whether a NetworkPolicy admits only the release's own pods to the peer port. The client port and the probe port
# stay open to everyone. If this is unset, a new release gets the policy, and an upgrade neither adds nor removes it.
networkPolicy: null

# The location of hourly backups: s3://bucket/prefix with credentials from envFrom or the service account, or the path of
# a ReadWriteMany volume in extraVolumeMounts. See docs/operate/backup.md.
backupTo: ""

# RollingUpdate restarts the pods after an upgrade. With OnDelete, you restart them yourself.
updateStrategy: RollingUpdate

# Starts pods that mount their volumes but run no node, for `kqueuey restore` and `kqueuey recover`.
maintenance: false

# How long a terminating pod keeps accepting connections, so that load balancers have time to stop routing to it.
drainNotice: 5s
# Must exceed KQUEUEY_DRAIN_TIMEOUT_MS, which the chart sets to 25s.
terminationGracePeriodSeconds: 30

# With `preferred`, the default, pods can share a machine if the other machines have no room or have a
# `PreferNoSchedule` taint. With `required`, they are spread evenly over the eligible machines, and a pod stays pending
# if that is impossible, as when local volumes tie two pods to one machine. If this is unset, a release that was
# installed with `required` keeps it unless an upgrade finds two pods on one machine. A reinstallation uses the value
# that you chose for the first installation, so set this explicitly if you have changed it since.
hostSpread: ""
# Spreads the pods where possible, so that the loss of one zone or machine does not cause a quorum loss.
topologyKeys: [topology.kubernetes.io/zone, kubernetes.io/hostname]

# On OpenShift, which assigns the ids itself, set runAsUser and fsGroup to null.
podSecurityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }

# These have the format of the corresponding Kubernetes fields.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
serviceAccountName: ""
podLabels: {}
podAnnotations: {}
extraEnv: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []

# The annotations of the scale-down Job's pod, which does not get podAnnotations. The Job never completes if they inject
# a sidecar that keeps running.
scaleDownPodAnnotations: {}

# Creates a ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}
  # The name of a Secret with the entries username and password: an access key that has the right `watch`.
  accessKeySecret: ""
  # Replaces the default, which verifies the name RELEASE.NAMESPACE.svc with the ca.crt of tls.clientSecret.
  tlsConfig: {}
  # The queues that are always reported, in addition to the 500 largest. List those that an autoscaler reads.
  queues: []
