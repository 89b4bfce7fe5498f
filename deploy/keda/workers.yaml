# Scales the workers of the queue `orders` by its depth: one worker per 100 available or in-flight messages, and zero
# while there are none. KEDA reads the depth from Prometheus, which scrapes the nodes' /metrics.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: orders-worker
spec:
  # The Deployment that runs the workers.
  scaleTargetRef:
    name: orders-worker
  minReplicaCount: 0
  maxReplicaCount: 20
  # Waits two minutes before scaling to zero, to avoid flapping. A stopping worker releases the messages that it holds.
  cooldownPeriod: 120
  # Runs this many workers while the depth is unknown, for example because Prometheus cannot scrape the leader.
  fallback:
    failureThreshold: 3
    replicas: 2
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        # Selects the Helm release `orders` in the namespace `prod`. Outside Kubernetes, select the label `cluster`.
        # With more than 500 queues, also list the queue in the chart's serviceMonitor.queues.
        query: sum(max by (partition, state) (kqueuey_queue_messages{namespace="prod",service="orders",queue="orders",state=~"available|in_flight"}))
        # A missing series is an error. By default KEDA would read it as 0, and stop all workers.
        ignoreNullValues: "false"
        threshold: "100"
        activationThreshold: "0"
