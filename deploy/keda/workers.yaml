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
  triggers:
    - type: prometheus
      metadata:
        serverAddress: http://prometheus.monitoring:9090
        query: sum(kqueuey_queue_messages{queue="orders",state=~"available|in_flight"})
        threshold: "100"
        activationThreshold: "0"
