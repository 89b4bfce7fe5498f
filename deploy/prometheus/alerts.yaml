# Prometheus alert rules for KQueuey. They expect the scrape job "kqueuey" from docs/reference/metrics.md.
# The target labels tell clusters apart: `cluster` in a static configuration, `namespace` and `service` in Kubernetes.
# An alert on kqueuey_finding fires on a node's own verdict, which `kqueuey doctor` and the console show with its figures.
groups:
  - name: kqueuey
    rules:
      - alert: KQueueyWithoutLeader
        expr: sum by (job, cluster, namespace, service) (kqueuey_leader) == 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: The cluster has no leader, so requests fail.
          description: The quorum is lost because nodes are down or partitioned. Start them, and check the network between them.
      # The three alerts about groups apply only to a cluster that has data groups.
      - alert: KQueueyGroupWithoutLeader
        expr: max by (job, cluster, namespace, service, group) (kqueuey_group_has_leader) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: Group {{ $labels.group }} has no leader, so sends to and receives from its queues fail.
          description: "`kqueuey cluster status` lists the group's nodes. Start those that are down, and check the network between them."
      - alert: KQueueyGroupLacksReplicas
        # The replicas of a node that stays down are replaced after ten minutes.
        expr: max by (job, cluster, namespace, service, group) (kqueuey_group_replicas_wanted - kqueuey_group_replicas_ready) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.group }} has {{ $value }} fewer working replicas than it should.
          description: "The cluster tolerates fewer failures. Start the nodes that are down, or add a node. `kqueuey cluster plan` shows whether replicas are being restored."
      - alert: KQueueyGroupMoveStuck
        expr: max by (job, cluster, namespace, service, group) (kqueuey_group_moving) == 1
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: A replica of group {{ $labels.group }} has been moving for 20 minutes.
          description: "`kqueuey cluster plan` shows the move. Check the disk and the network of the receiving node. Raise the duration if copying a backlog takes this long."
      - alert: KQueueyClusterDown
        expr: max by (job, cluster, namespace, service) (up{job="kqueuey"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No node of the cluster can be scraped.
          description: All nodes are down, or they reject Prometheus's access key. Its targets page shows the error.
      - alert: KQueueyClusterMissing
        expr: |
          (
            group by (job, cluster, namespace, service) (last_over_time(up{job="kqueuey"}[1d]))
            unless group by (job, cluster, namespace, service) (up{job="kqueuey"})
          )
          or on () absent(up{job="kqueuey"})
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus has no targets for the cluster.
          description: All pods are deleted or Pending. If you removed or relabelled the cluster, silence this alert for a day.
      - alert: KQueueyPeerDown
        expr: count by (job, cluster, namespace, service, peer) (kqueuey_peer_up == 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} is unreachable for {{ $value }} of its peers.
          description: The cluster tolerates one failure fewer. Check that the node runs, and the network between the nodes.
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
        # auth.open and peers.plaintext describe the configuration, so they would fire permanently on a trusted network,
        # behind a TLS proxy or in a service mesh.
        # node.unready and group.leaderless have alerts of their own.
        expr: kqueuey_condition{condition!~"auth.open|peers.plaintext|node.unready|group.leaderless|messages.stuck"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports the condition {{ $labels.condition }}."
          description: See docs/specification/diagnoses.md for the meaning and remedy of each condition.
      - alert: KQueueyNodeNotJudged
        expr: |
          up{job="kqueuey"} == 1 unless ignoring (finding, peer, group, kind) kqueuey_finding
            or kqueuey_queue_finding{queue="", finding="unknown"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports no findings about itself or its queues, so the alerts that depend on them cannot fire."
          description: Nodes report findings from release 2.1.0. Finish the upgrade, and check that the scrape job keeps kqueuey_finding. If the alert has the finding unknown, the check of the queues is late or fails, so run `kqueuey doctor`.
      - alert: KQueueyFinding
        expr: kqueuey_finding{finding=~"disk.unresponsive|loop.stalled|peer.cut|peer.distant"} == 1
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} reports the finding {{ $labels.finding }}."
          description: "`kqueuey doctor` shows the details and the next step."
      - alert: KQueueyDiskFillsUp
        # The alerts for disk space and memory use raw metrics, with the thresholds of the nodes' findings.
        expr: |
          kqueuey_disk_free_bytes < 2 * 2^30
          or kqueuey_disk_free_bytes < max without (kind, name) (kqueuey_largest_stored_bytes) / 4
          or predict_linear(kqueuey_disk_free_bytes[1h], 4 * 3600) < 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space ({{ $value | humanize1024 }}B free now or predicted in four hours)."
          description: Sends are rejected when no quorum has free space. Free disk space, or find out why the queues are not draining.
      - alert: KQueueyErasureLate
        expr: kqueuey_finding{finding="erasure.late"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been due to erase ended messages for more than two days."
          description: Their bodies may stay on its disk for more than seven days. Free disk space, and run `kqueuey doctor`.
      - alert: KQueueySlowDisk
        expr: kqueuey_finding{finding="disk.slow"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a p99 fsync latency of more than 100 ms."
          description: Every send waits for an fsync on a quorum, so slow disks increase send latency.
      - alert: KQueueyMemoryShort
        expr: process_resident_memory_bytes{job="kqueuey"} > 0.9 * kqueuey_memory_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of memory, more than 90 % of its limit."
          description: The process is killed if it exceeds the limit. Raise the limit, or find out why the queues are not draining.
      - alert: KQueueyHeapHigh
        expr: kqueuey_heap_used_bytes > 0.8 * kqueuey_heap_limit_bytes
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B of heap, more than 80 % of its limit."
          description: The process stops if its heap is full. Raise the memory limit, or find out why the queues are not draining.
      - alert: KQueueyJobMemoryHigh
        expr: kqueuey_job_memory_bytes > 0.7 * kqueuey_job_memory_limit_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value | humanize1024 }}B of state, more than 70 % of its memory budget."
          description: From 80 %, the largest queues refuse sends. Run more workers, remove dead letters, or raise the memory limit.
      - alert: KQueueyMemoryLimitLow
        expr: kqueuey_memory_limit_bytes < kqueuey_memory_budget_bytes or kqueuey_memory_limit_bytes < kqueuey_heap_limit_bytes
        for: 5m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }} has a memory limit of {{ $value | humanize1024 }}B, less than its settings allow it to use."
          description: "`kqueuey doctor` names the setting. Raise the memory limit, or lower --max-old-space-size, recentBodiesBytesMax or proposedBytesMax."
      - alert: KQueueyFollowerBehind
        expr: kqueuey_finding{finding="peer.lagging"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.peer }} is more than 100,000 Raft log entries behind the leader of group {{ or $labels.group "0" }}.
          description: The node is slow or was down for a long time. Until it has caught up, the cluster tolerates one failure fewer.
      - alert: KQueueyCallsFail
        expr: sum by (job, cluster, namespace, service, operation, code) (rate(kqueuey_calls_failed_total{code=~"UNAVAILABLE|STORAGE_FULL|THROTTLED|INTERNAL"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.operation }} calls fail with {{ $labels.code }} {{ $value | humanize }} times per second."
          description: See docs/reference/errors.md for the meaning of each error code.
      - alert: KQueueyMessagesWait
        expr: max by (job, cluster, namespace, service, queue) (kqueuey_queue_oldest_seconds{queue!~".+[.]dead.*"} > 3600 unless ignoring (state) kqueuey_queue_messages{state="available"} == 0)
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "The oldest message in queue {{ $labels.queue }} is {{ $value | humanizeDuration }} old."
          description: The queue has too few workers, or a rate or concurrency limit. Raise the threshold for queues in which a backlog is expected.
      # The alerts on kqueuey_queue_finding follow the verdict of `kqueuey doctor`. Their two-minute windows bridge the
      # gap that a failover leaves.
      - alert: KQueueyQueueFailing
        expr: group by (job, cluster, namespace, service, queue) (last_over_time(kqueuey_queue_finding{finding="failing"}[2m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Most attempts in queue {{ $labels.queue }} fail."
          description: "`kqueuey queue show {{ $labels.queue }}` shows the cause, and `kqueuey workers` the failures of each worker."
      - alert: KQueueyQueueStalled
        # It stays silent while other jobs finish. A leader forgets the run times at a failover, but Prometheus does not:
        # a running job may take three times as long as the longest known one. If none is known, it may take an hour.
        expr: |
          group by (job, cluster, namespace, service, queue) (last_over_time(kqueuey_queue_finding{finding=~"no_worker|stalled|hung|crashing|slot_held"}[2m]))
          unless on (job, cluster, namespace, service, queue) increase(kqueuey_queue_run_seconds_count[5m]) > 0
          unless (
            max by (job, cluster, namespace, service, queue) (kqueuey_queue_running_oldest_seconds) > 0 < (
              3 * max by (job, cluster, namespace, service, queue) (max_over_time(kqueuey_queue_longest_run_seconds[1d])) > 0
              or 3600 * group by (job, cluster, namespace, service, queue) (kqueuey_queue_running_oldest_seconds)
            )
          )
          unless on (job, cluster, namespace, service, queue) ALERTS{alertname="KQueueyQueueFailing"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has jobs to run, but none has finished for at least ten minutes."
          description: "`kqueuey queue show {{ $labels.queue }}` shows the cause. Silence this alert for queues that are drained only at certain times."
      - alert: KQueueyQueuePaused
        expr: max by (job, cluster, namespace, service, queue) (kqueuey_queue_paused) == 1
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Queue {{ $labels.queue }} has been paused for an hour, so its workers receive no messages."
          description: "Run `kqueuey queue resume` to resume delivery."
      - alert: KQueueyPausedJobsExpire
        expr: group by (job, cluster, namespace, service, queue) (last_over_time(kqueuey_queue_finding{finding="paused_groups"}[2m]))
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The retention period of queue {{ $labels.queue }} will delete the jobs of its paused message groups."
          description: "Resume the groups, or keep their jobs with `kqueuey queue set {{ $labels.queue }} --retention off`."
      - alert: KQueueyDeadLetters
        expr: group by (job, cluster, namespace, service, queue) (last_over_time(kqueuey_queue_finding{finding="dead_letters"}[2m]))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Queue {{ reReplaceAll "[.]dead" "" $labels.queue }} has dead letters.'
          description: 'Inspect them with `kqueuey dlq list {{ reReplaceAll "[.]dead" "" $labels.queue }}`, fix the cause, and then run `kqueuey dlq redrive`.'
      - alert: KQueueyDeadLettersPileUp
        expr: max by (job, cluster, namespace, service) (kqueuey_dead_letter_memory_bytes / kqueuey_job_memory_limit_bytes) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Dead letters take {{ $value | humanizePercentage }} of a node's memory budget."
          description: "From 80 %, their sources refuse sends. Redrive or purge them, or let them expire with `kqueuey queue set QUEUE.dead --retention 7d`."
      - alert: KQueueyParentsStalled
        expr: group by (job, cluster, namespace, service, queue) (last_over_time(kqueuey_queue_finding{finding="stalled_parents"}[2m]))
        # A dead child raises KQueueyDeadLetters first, and its redrive also ends the parent's wait.
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Queue {{ $labels.queue }} has parents that are closed, wait only for failed children, or have made no progress for a day."
          description: "Find them with `kqueuey message peek {{ $labels.queue }} --state delayed`. `kqueuey message children {{ $labels.queue }} ID` lists the unfinished children of one, and `--redrive` redrives the dead ones. `kqueuey message cancel --descendants` cancels the whole flow."
      - alert: KQueueyMessagesInTransit
        expr: max by (job, cluster, namespace, service, queue) (kqueuey_queue_in_transit_oldest_seconds) > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Messages from queue {{ $labels.queue }} have waited for their target queue for {{ $value | humanizeDuration }}."
          description: "They are stored safely, and arrive when the target is available again. Run `kqueuey doctor` to find the cause."
      - alert: KQueueySubscriptionBacklog
        expr: max by (job, cluster, namespace, service, topic, queue) (kqueuey_subscription_oldest_seconds) > 60
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Copies from topic {{ $labels.topic }} have waited for queue {{ $labels.queue }} for {{ $value | humanizeDuration }}."
          description: "The queue is full, missing or unavailable, as `kqueuey topic show` reports. At the backlog limit, copies become dead letters or publishes fail."
      - alert: KQueueyCopiesDropped
        expr: time() - max by (job, cluster, namespace, service, topic) (kqueuey_topic_last_drop_timestamp_seconds) < 1800
        labels: { severity: warning }
        annotations:
          summary: "Topic {{ $labels.topic }} dropped copies that a subscribed queue could not take."
          description: "The log event `copies.dropped` names the queue and the reason. Fix or unsubscribe the queue, or give the subscription a dead-letter queue."
      - alert: KQueueyMessagesExpired
        expr: max by (job, cluster, namespace, service) (increase(kqueuey_messages_expired_total[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Messages outlived their retention period and were deleted without being acknowledged.
          description: "The log event `messages.expired` names the queues. Run more workers, turn the retention off, or set `attempts` to keep failing messages as dead letters."
      - alert: KQueueyEarlyEvictions
        expr: max by (job, cluster, namespace, service, kind) (kqueuey_finding{finding="records.evicted"}) == 1
        labels: { severity: warning }
        annotations:
          summary: "The cluster evicted {{ $labels.kind }} records early because they reached their memory limit."
          description: The busiest queues may store a repeated send again, exceed a group limit, or lose results and failed attempts. Partition them, send in batches, or keep results for a shorter time.
      - alert: KQueueyBackupOld
        expr: max by (job, cluster, namespace, service) (kqueuey_finding{finding="backup.old"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The latest backup is more than 26 hours old."
          description: Run `kqueuey doctor`, or check the job that runs `kqueuey backup`. For another interval than a day, alert on kqueuey_last_backup_timestamp_seconds instead.
