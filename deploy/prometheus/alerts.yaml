# Prometheus alert rules for KQueuey. They expect the scrape job "kqueuey" from docs/operate/metrics.md.
groups:
  - name: kqueuey
    rules:
      - alert: KQueueyWithoutLeader
        expr: sum(kqueuey_leader) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader, so sends and receives fail.
          description: The quorum is lost because nodes are down or partitioned. Start them, and check the network between them.
      - alert: KQueueyNodeDown
        expr: up{job="kqueuey"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is unreachable."
          description: The cluster tolerates one failure fewer. Restart the node with the same configuration and directory.
      - alert: KQueueyNodeUnready
        expr: kqueuey_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is up but not ready."
          description: Its /readyz endpoint reports the reason. Do not stop another node until it is ready.
      - alert: KQueueyCondition
        expr: kqueuey_condition{condition!="node.unready"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports the condition {{ $labels.condition }}."
          description: See docs/operate/troubleshooting.md for the meaning and remedy of each condition.
      - alert: KQueueyDiskFillsUp
        expr: kqueuey_disk_free_bytes < 2e9 or predict_linear(kqueuey_disk_free_bytes[1h], 4 * 3600) < 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space ({{ $value | humanize1024 }}B free now or predicted in four hours)."
          description: Sends are rejected when no quorum has free space. Free disk space, or find out why the queues are not draining.
      - alert: KQueueySlowDisk
        expr: histogram_quantile(0.99, rate(kqueuey_log_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a p99 fsync latency of {{ $value | humanizeDuration }}."
          description: Every send waits for an fsync on a quorum, so slow disks increase send latency.
      - alert: KQueueyMemoryShort
        expr: process_resident_memory_bytes{job="kqueuey"} > 0.9 * kqueuey_memory_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory, more than 90 % of its limit."
          description: The process is killed if it exceeds the limit. Raise the limit, or find out why the queues are not draining.
      - alert: KQueueyMemoryLimitLow
        expr: kqueuey_memory_limit_bytes < kqueuey_memory_budget_bytes or kqueuey_memory_limit_bytes < kqueuey_heap_limit_bytes
        for: 5m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has a memory limit of {{ $value | humanize1024 }}B, less than its settings allow it to use."
          description: "`kqueuey doctor` names the setting. Raise the memory limit, or lower --max-old-space-size, recentBodiesBytesMax or proposedBytesMax."
      - alert: KQueueyFollowerBehind
        expr: kqueuey_peer_lag_entries > 100000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} is {{ $value }} Raft log entries behind the leader.
          description: The node is slow or was down for a long time. Until it has caught up, the cluster tolerates one failure fewer.
      - alert: KQueueyCallsFail
        expr: sum by (operation, code) (rate(kqueuey_calls_failed_total{code=~"UNAVAILABLE|STORAGE_FULL|THROTTLED|INTERNAL"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.operation }} calls fail with {{ $labels.code }} {{ $value | humanize }} times per second."
          description: See docs/api/errors.md for the meaning of each error code.
      - alert: KQueueyMessagesWait
        expr: kqueuey_queue_oldest_seconds > 3600
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "The oldest message in queue {{ $labels.queue }} is {{ $value | humanizeDuration }} old."
          description: The queue has no workers, or too few. Raise the threshold for queues in which a backlog is expected.
      - alert: KQueueyQueuePaused
        expr: kqueuey_queue_paused == 1
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Queue {{ $labels.queue }} has been paused for an hour, so its workers receive no messages."
          description: "Run `kqueuey queue resume` to resume delivery."
