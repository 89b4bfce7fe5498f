# The number of nodes: 3 or 5. Do not change it after installation, because it defines the cluster's initial members.
nodes: 3

image:
  # No image is published. Build deploy/docker/Dockerfile and push the image to your own registry.
  repository: kqueuey
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# Additional settings as environment variables, such as KQUEUEY_LIMITS: relaxed. See docs/operate/config.md.
config: {}

storage:
  # The size of each node's volume.
  size: 10Gi
  # Defaults to the default storage class. Prefer local disks, because every send waits for an fsync on a quorum.
  className: ""

# The CPU and memory of each node. The default settings need 1 GiB (see docs/operate/limits.md).
resources:
  requests: { cpu: 500m, memory: 1Gi }
  limits: { memory: 1Gi }

# The names of the Secrets for client TLS and peer mTLS, in cert-manager's format: tls.crt, tls.key and, for peers,
# ca.crt. All nodes share the peer certificate, so it must list all their DNS names: node-1, node-2, node-3.
tls:
  clientSecret: ""
  peerSecret: ""

# How long a terminating pod keeps accepting connections, so that load balancers have time to stop routing to it.
drainNotice: 5s

# Spreads the pods where possible, so that the loss of one zone or machine does not cause a quorum loss.
topologyKeys: [topology.kubernetes.io/zone, kubernetes.io/hostname]

# Creates a ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
