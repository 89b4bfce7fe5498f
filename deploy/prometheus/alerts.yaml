# Alert rules for a cluster that is scraped as docs/operate/metrics.md says.
groups:
  - name: kqueuey
    rules:
      - alert: KQueueyWithoutLeader
        expr: sum(kqueuey_leader) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: No node leads, so nothing is sent or received.
          description: A majority of the nodes is down, or they cannot reach each other. Start them, and look at the network between them.
      - alert: KQueueyNodeDown
        expr: up{job="kqueuey"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          description: The cluster goes on, but with one node less to lose. Start it again with the same configuration and directory.
      - alert: KQueueyNodeUnready
        expr: kqueuey_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs and does not count among the others."
          description: Its /readyz says why. Stop no other node until it is ready.
      - alert: KQueueyCondition
        expr: kqueuey_condition{condition!="node.unready"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.condition }}"
          description: docs/operate/troubleshooting.md says what each condition is and what to do about it.
      - alert: KQueueyDiskFillsUp
        expr: kqueuey_disk_free_bytes < 2e9 or predict_linear(kqueuey_disk_free_bytes[1h], 4 * 3600) < 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B left on its disk."
          description: When it is full, sends are refused. Free space, or see why queues are not drained.
      - alert: KQueueySlowDisk
        expr: histogram_quantile(0.99, rate(kqueuey_log_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} waits {{ $value | humanizeDuration }} for its disk."
          description: Every send waits for the disks of a majority.
      - alert: KQueueyMemoryShort
        expr: process_resident_memory_bytes{job="kqueuey"} > 0.9 * kqueuey_memory_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value | humanize1024 }}B, nearly all the memory that it may have."
          description: Past the limit it is killed. Raise the limit, or see why queues are not drained.
      - alert: KQueueyMemoryLimitLow
        expr: kqueuey_memory_limit_bytes < kqueuey_memory_budget_bytes or kqueuey_memory_limit_bytes < kqueuey_heap_limit_bytes
        for: 5m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} may have {{ $value | humanize1024 }}B of memory, less than its settings let it take."
          description: "`kqueuey doctor` says which: give it more, or lower --max-old-space-size, recentBodiesBytesMax or proposedBytesMax."
      - alert: KQueueyFollowerBehind
        expr: kqueuey_peer_lag_entries > 100000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} is {{ $value }} entries behind.
          description: It is slower than the others, or was away for long. Until it has caught up the cluster can lose one node less.
      - alert: KQueueyCallsFail
        expr: sum by (operation, code) (rate(kqueuey_calls_failed_total{code=~"UNAVAILABLE|STORAGE_FULL|THROTTLED|INTERNAL"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.operation }} fails with {{ $labels.code }}, {{ $value | humanize }} times a second."
          description: docs/api/errors.md says what each code means.
      - alert: KQueueyMessagesWait
        expr: kqueuey_queue_oldest_seconds > 3600
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.queue }}: the first message has waited for {{ $value | humanizeDuration }}."
          description: Nobody works on the queue, or its workers are too few. Change the bound for queues where that is meant.
      - alert: KQueueyQueuePaused
        expr: kqueuey_queue_paused == 1
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.queue }} has been paused for an hour: its workers get nothing."
          description: "`kqueuey queue resume` ends it."
