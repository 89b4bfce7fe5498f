/**
 * The catalogue of all metrics that a node exports. Label cardinality is bounded: operations, error codes,
 * conditions and job events by fixed lists, peers and groups by the cluster size, and queues, topics and subscriptions
 * by the scrape's limit.
 */

/** All metrics. The cluster leader is the leader of group 0. */
export const METRICS = {
  kqueuey_build_info: {
    type: "gauge",
    help: "Always 1. The labels give the versions of KQueuey and Node.js.",
    labels: ["version", "node_version"],
  },
  kqueuey_ready: {
    type: "gauge",
    help: "1 if the node is ready to serve requests, as reported by /readyz.",
  },
  kqueuey_condition: {
    type: "gauge",
    help: "1 while the node has the given non-fatal problem. The troubleshooting guide says what to do.",
    labels: ["condition"],
  },
  kqueuey_finding: {
    type: "gauge",
    help: "1 while the given check of the node finds a problem, and 0 while it passes. A check that has nothing to measure has no series. kqueuey doctor shows the details.",
    labels: ["finding", "peer", "group", "kind"],
  },

  kqueuey_call_seconds: {
    type: "histogram",
    help: "Call latency. For receives, it includes the wait for the first message.",
    labels: ["operation"],
  },
  kqueuey_calls_failed_total: {
    type: "counter",
    help: "Number of calls that failed, by error code.",
    labels: ["operation", "code"],
  },
  kqueuey_messages_total: {
    type: "counter",
    help: "Number of messages sent, received, acknowledged (tombstone), extended and released through this node.",
    labels: ["operation"],
  },
  kqueuey_receives_waiting: {
    type: "gauge",
    help: "Number of receives waiting for a message, and of calls waiting for a result, at this node: in the queues that it leads, and in partitioned queues.",
  },

  kqueuey_queues: {
    type: "gauge",
    help: "Number of queues (reported by the cluster leader only).",
  },
  kqueuey_messages: {
    type: "gauge",
    help: "Number of messages in the queues that this node leads, by state. Sum it over the nodes.",
    labels: ["state"],
  },
  kqueuey_managed_queues: {
    type: "gauge",
    help: "The part of kqueuey_queues that only stores the dead letters of attempts (reported by the cluster leader only).",
  },
  kqueuey_managed_messages: {
    type: "gauge",
    help: "The part of kqueuey_messages that consists of the dead letters of attempts.",
    labels: ["state"],
  },
  kqueuey_messages_expired_total: {
    type: "counter",
    help: "Number of messages in the Raft group's queues that outlived the retention period, since the node loaded its state. Every replica counts the same messages.",
    labels: ["group"],
  },
  kqueuey_early_evictions_total: {
    type: "counter",
    help: "Number of records that the replica evicted or dropped at a memory limit, since the node loaded its state. The kind is request, deduplication, result, history, attempt, failure, progress or bucket.",
    labels: ["kind", "group"],
  },
  kqueuey_queue_messages: {
    type: "gauge",
    help: "Number of messages in a queue, by state (reported by the queue's leader only, for the largest queues).",
    labels: ["queue", "partition", "state"],
  },
  kqueuey_queue_runnable_jobs: {
    type: "gauge",
    help: "Number of jobs that workers hold (running), or that pauses, limits and FIFO order allow to start now (startable). A FIFO group counts as one job (reported by the queue's leader only).",
    labels: ["queue", "partition", "state"],
  },
  kqueuey_queue_oldest_seconds: {
    type: "gauge",
    help: "Age of the oldest message in the queue that is neither delayed nor in a paused group, or 0 if there is none (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_workers: {
    type: "gauge",
    help: "Estimated number of workers. Take the maximum over partitions (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_running_oldest_seconds: {
    type: "gauge",
    help: "Run time of the oldest running job, or 0 (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_run_seconds: {
    type: "histogram",
    help: "Run times of acknowledged jobs (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_longest_run_seconds: {
    type: "gauge",
    help: "Longest run time of an acknowledged job under this leader (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_sent_total: {
    type: "counter",
    help: "Number of messages that were sent or moved to the queue (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_received_total: {
    type: "counter",
    help: "Number of deliveries from the queue, including redeliveries (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_removed_total: {
    type: "counter",
    help: "Number of messages that left the queue: acknowledged, moved, expired or purged (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_expired_total: {
    type: "counter",
    help: "Number of messages in the queue that outlived the retention period, since the node loaded its state (reported by the queue's leader only, also for the queues with the most recent expiries).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_failures_total: {
    type: "counter",
    help: "Number of deliveries that a consumer reported as failed or whose lease expired, since the node loaded its state (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_job_events_total: {
    type: "counter",
    help: "Number of job events in the queue since the node loaded its state; absent until the event first happens (reported by the queue's leader only).",
    labels: ["queue", "partition", "event"],
  },
  kqueuey_queue_priority_messages: {
    type: "gauge",
    help: "Number of available messages with the priority high or low; absent if 0 (reported by the queue's leader only).",
    labels: ["queue", "partition", "priority"],
  },
  kqueuey_queue_waiting_message_groups: {
    type: "gauge",
    help: "Number of message groups that wait for their limit or hold (limited), or for the first message of a FIFO group (blocked); absent if 0 (reported by the queue's leader only).",
    labels: ["queue", "partition", "reason"],
  },
  kqueuey_queue_job_records: {
    type: "gauge",
    help: "Number of schedules, occupied slots and stored results in the queue; absent if 0 (reported by the queue's leader only).",
    labels: ["queue", "partition", "kind"],
  },
  kqueuey_queue_finding: {
    type: "gauge",
    help: "1 while the given finding applies to the queue, such as failing, no_worker, stalled, full or dead_letters, or unknown if the queue could not be judged, with an empty name if no queue could; absent otherwise (reported by the cluster leader only).",
    labels: ["queue", "finding"],
  },
  kqueuey_queue_stalled_parents: {
    type: "gauge",
    help: "Number of parents that are closed, wait only for failed children, or have not changed for a day; absent if 0 (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_failed_messages: {
    type: "gauge",
    help: "Number of messages in the queue for which a consumer has reported a failure (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_in_transit_messages: {
    type: "gauge",
    help: "Number of dead letters and follow-up messages that have left the queue and wait for their target; absent if there are none (reported by the queue's leader only, also after its deletion).",
    labels: ["queue"],
  },
  kqueuey_queue_in_transit_oldest_seconds: {
    type: "gauge",
    help: "How long the oldest message from the queue has been in transit; absent if there is none (reported by the queue's leader only, also after its deletion).",
    labels: ["queue"],
  },
  kqueuey_queue_dead_letters: {
    type: "gauge",
    help: "Number of dead letters that the queue holds; absent unless it holds some or is a dead-letter queue (reported by the queue's leader only, also for the largest dead-letter queues).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_paused: {
    type: "gauge",
    help: "1 while the queue is paused; absent for other queues (reported by the queue's leader only).",
    labels: ["queue", "partition"],
  },
  kqueuey_queue_draining_partitions: {
    type: "gauge",
    help: "Number of the queue's partitions that a newer generation has replaced and that still exist; absent for other queues (reported by the cluster leader only).",
    labels: ["queue"],
  },
  kqueuey_queue_in_group_0: {
    type: "gauge",
    help: "1 for the ten largest queues that are in group 0 and can be moved to a data group (reported by the cluster leader only).",
    labels: ["queue"],
  },
  kqueuey_last_backup_timestamp_seconds: {
    type: "gauge",
    help: "Time of the latest backup, in Unix time; absent until the first backup (reported by the cluster leader only).",
  },

  kqueuey_leader: { type: "gauge", help: "1 if this node is the cluster leader." },
  kqueuey_failures_tolerated: {
    type: "gauge",
    help: "Number of further node failures that leave every queue available (reported by the cluster leader only).",
  },
  kqueuey_term: {
    type: "gauge",
    help: "The current Raft term. It increases with every election.",
    labels: ["group"],
  },
  kqueuey_log_last_index: {
    type: "gauge",
    help: "Index of the last entry in the Raft log.",
    labels: ["group"],
  },
  kqueuey_log_commit_index: {
    type: "gauge",
    help: "Index of the last Raft log entry known to be committed by a quorum.",
    labels: ["group"],
  },
  kqueuey_log_applied_index: {
    type: "gauge",
    help: "Index of the last Raft log entry applied to the state machine.",
    labels: ["group"],
  },
  kqueuey_peer_up: {
    type: "gauge",
    help: "1 if this node is connected to the peer.",
    labels: ["peer"],
  },
  kqueuey_peer_lag_entries: {
    type: "gauge",
    help: "Number of Raft log entries by which the peer lags (reported by the Raft group's leader only).",
    labels: ["peer", "group"],
  },
  kqueuey_peer_link_cut: {
    type: "gauge",
    help: "1 if this node cannot reach the peer, although another node reaches both.",
    labels: ["peer"],
  },
  kqueuey_peer_round_trip_seconds: {
    type: "gauge",
    help: "Minimum round-trip time to the peer in the last minute (reported by the cluster leader only).",
    labels: ["peer"],
  },

  kqueuey_log_syncs_total: {
    type: "counter",
    help: "Number of synced writes to the write-ahead log.",
  },
  kqueuey_log_sync_seconds: {
    type: "histogram",
    help: "Time for a write to the write-ahead log to become durable (fsync latency).",
  },
  kqueuey_commit_seconds: {
    type: "histogram",
    help: "Time for a Raft log entry to be committed by a quorum and applied (sampled, in the Raft groups that this node leads).",
  },
  kqueuey_checkpoint_due_bytes: {
    type: "gauge",
    help: "Bytes of the write-ahead log not covered by the last checkpoint, which a restart must replay.",
  },
  kqueuey_scrub_progress_ratio: {
    type: "gauge",
    help: "Completed fraction of the current pass of the scrub, which verifies stored messages. It is 0 before the first pass and 1 between passes.",
  },
  kqueuey_scrub_passes_total: {
    type: "counter",
    help: "Number of passes that the scrub has completed since the node started.",
  },
  kqueuey_scrub_corrupt_entries_total: {
    type: "counter",
    help: "Number of corrupt Raft log entries and files found, plus the failed reads of the scrub. What cannot be repaired counts again in each pass.",
  },
  kqueuey_erasure_pending_seconds: {
    type: "gauge",
    help: "Time for which the erasure of ended messages from this node's files has been due or running, and 0 between its passes.",
  },
  kqueuey_erasure_rewritten_bytes_total: {
    type: "counter",
    help: "Bytes of checkpoints and stored messages that erasure has copied to new files.",
  },
  kqueuey_largest_stored_bytes: {
    type: "gauge",
    help: "Bytes of message bodies that each of the ten largest queues and topics holds on this node. Sizes are rounded up by at most an eighth, and a body that several copies share counts for each.",
    labels: ["kind", "name"],
  },
  kqueuey_bodies_bytes: {
    type: "gauge",
    help: "Bytes of message bodies stored on disk outside the write-ahead log.",
  },
  kqueuey_disk_free_bytes: { type: "gauge", help: "Free space on the disk of the data directory." },

  kqueuey_connections: { type: "gauge", help: "Number of open client connections." },
  kqueuey_loop_seconds_total: {
    type: "counter",
    help: "Time that the engine's event loop has spent active and idle. A node whose loop is always active is saturated.",
    labels: ["state"],
  },
  kqueuey_edges: { type: "gauge", help: "Number of edge processes that serve client connections." },
  kqueuey_edge_failures_total: {
    type: "counter",
    help: "Number of times that an edge process failed to start, crashed or stopped responding.",
  },
  kqueuey_loop_iteration_max_seconds: {
    type: "gauge",
    help: "Longest time for which the engine blocked the event loop in the last one to two minutes.",
  },
  kqueuey_memory_limit_bytes: {
    type: "gauge",
    help: "Memory available to the process: the container's limit, or the machine's memory.",
  },
  kqueuey_memory_budget_bytes: {
    type: "gauge",
    help: "Estimated memory use of a busy node with its current configuration, excluding the index of queued messages.",
  },
  kqueuey_heap_limit_bytes: {
    type: "gauge",
    help: "The V8 heap limit.",
  },
  kqueuey_heap_used_bytes: {
    type: "gauge",
    help: "The V8 heap in use, including garbage that has not been collected yet.",
  },
  kqueuey_job_memory_bytes: {
    type: "gauge",
    help: "Estimated memory of the messages, job state, ids and definitions on the node, without the records that it can evict.",
  },
  kqueuey_job_memory_limit_bytes: {
    type: "gauge",
    help: "The node's memory budget for that state. From four fifths of it, the largest queues refuse sends.",
  },
  kqueuey_dead_letter_memory_bytes: {
    type: "gauge",
    help: "Estimated memory of the dead letters on the node, which counts against that budget.",
  },
  process_cpu_seconds_total: {
    type: "counter",
    help: "CPU time, user and system, including the edge processes.",
  },
  process_resident_memory_bytes: {
    type: "gauge",
    help: "Resident memory, including the edge processes.",
  },
  process_start_time_seconds: { type: "gauge", help: "Start time of the process, in Unix time." },

  kqueuey_group_leader: {
    type: "gauge",
    help: "1 if this node leads the data group, and 0 if it has another replica of it.",
    labels: ["group"],
  },
  kqueuey_group_has_leader: {
    type: "gauge",
    help: "1 if the data group has a leader (reported by the cluster leader only).",
    labels: ["group"],
  },
  kqueuey_group_replicas_ready: {
    type: "gauge",
    help: "Number of the data group's replicas that count toward its quorum (reported by the cluster leader only).",
    labels: ["group"],
  },
  kqueuey_group_replicas_wanted: {
    type: "gauge",
    help: "Number of replicas that the data group should have (reported by the cluster leader only).",
    labels: ["group"],
  },
  kqueuey_group_moving: {
    type: "gauge",
    help: "1 while a replica of the data group is being added or removed (reported by the cluster leader only).",
    labels: ["group"],
  },

  kqueuey_topics: {
    type: "gauge",
    help: "Number of topics; absent if there are none (reported by the cluster leader only).",
  },
  kqueuey_topic_published_total: {
    type: "counter",
    help: "Number of messages published to the topic, without duplicates (reported by the topic's leader only).",
    labels: ["topic", "partition"],
  },
  kqueuey_topic_last_drop_timestamp_seconds: {
    type: "gauge",
    help: "When the topic last dropped a copy other than by a discard, in Unix time; absent if it has dropped none (also reported after its deletion).",
    labels: ["topic"],
  },
  kqueuey_subscription_copies_total: {
    type: "counter",
    help: "Number of the topic's messages that were delivered, filtered, dead_lettered or dropped for the subscribed queue (reported by the topic's leader only).",
    labels: ["topic", "partition", "queue", "outcome"],
  },
  kqueuey_subscription_backlog_copies: {
    type: "gauge",
    help: "Number of copies that wait for the subscribed queue or its dead-letter queue; absent if there are none (reported by the topic's leader only).",
    labels: ["topic", "partition", "queue"],
  },
  kqueuey_subscription_backlog_bytes: {
    type: "gauge",
    help: "Size of the copies that wait for the subscribed queue or its dead-letter queue; absent if there are none (reported by the topic's leader only).",
    labels: ["topic", "partition", "queue"],
  },
  kqueuey_subscription_oldest_seconds: {
    type: "gauge",
    help: "How long the oldest copy for the subscribed queue has waited; absent if there is none (reported by the topic's leader only).",
    labels: ["topic", "partition", "queue"],
  },
  kqueuey_copies_dropped_total: {
    type: "counter",
    help: "Number of copies that all topics of the data group have dropped since this node loaded its replica, including removed subscriptions and topics.",
    labels: ["group", "reason"],
  },
} as const;

/** The name of a metric in the catalogue. */
export type MetricName = keyof typeof METRICS;
