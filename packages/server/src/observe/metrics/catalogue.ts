/**
 * The catalogue of all metrics that a node exports. Label cardinality is bounded: operations, error codes and
 * conditions by fixed lists, peers by the cluster size, and queues by the limit in the scrape request.
 */
export const METRICS = {
  kqueuey_build_info: {
    type: "gauge",
    help: "1, with the program's version.",
    labels: ["version", "node_version"],
  },
  kqueuey_ready: { type: "gauge", help: "1 when the node may be sent requests, as /readyz says." },
  kqueuey_condition: {
    type: "gauge",
    help: "1 while something is wrong with the node though it goes on; the manual says what to do.",
    labels: ["condition"],
  },

  kqueuey_call_seconds: {
    type: "histogram",
    help: "Time from a call to its answer, a receive's wait for a first message included.",
    labels: ["operation"],
  },
  kqueuey_calls_failed_total: {
    type: "counter",
    help: "Calls that ended with an error.",
    labels: ["operation", "code"],
  },
  kqueuey_messages_total: {
    type: "counter",
    help: "Messages that were sent, received, tombstoned, extended and released through this node.",
    labels: ["operation"],
  },
  kqueuey_receives_waiting: {
    type: "gauge",
    help: "Receives that wait for a message. Of the leader.",
  },

  kqueuey_queues: { type: "gauge", help: "Queues. Of the leader." },
  kqueuey_messages: {
    type: "gauge",
    help: "Messages of all queues together. Of the leader.",
    labels: ["state"],
  },
  kqueuey_queue_messages: {
    type: "gauge",
    help: "Messages of a queue. Of the leader, for the queues with the most.",
    labels: ["queue", "state"],
  },
  kqueuey_queue_oldest_seconds: {
    type: "gauge",
    help: "Age of the first message that is still in the queue, 0 when it is empty. Of the leader.",
    labels: ["queue"],
  },
  kqueuey_queue_paused: {
    type: "gauge",
    help: "1 while receives get nothing from the queue. Of the leader; others have no line.",
    labels: ["queue"],
  },

  kqueuey_leader: { type: "gauge", help: "1 when this node leads." },
  kqueuey_term: { type: "gauge", help: "The term; it grows with every election." },
  kqueuey_log_last_index: { type: "gauge", help: "Index of the log's last entry." },
  kqueuey_log_commit_index: { type: "gauge", help: "Up to here a majority has the log." },
  kqueuey_log_applied_index: { type: "gauge", help: "Up to here the log is applied to the state." },
  kqueuey_peer_up: {
    type: "gauge",
    help: "1 when there is a connection to the other node.",
    labels: ["peer"],
  },
  kqueuey_peer_lag_entries: {
    type: "gauge",
    help: "Entries of the log that the other node lacks. Of the leader.",
    labels: ["peer"],
  },
  kqueuey_peer_round_trip_seconds: {
    type: "gauge",
    help: "How long a message to the other node and back takes at best, within the last minute. Of the leader.",
    labels: ["peer"],
  },

  kqueuey_log_syncs_total: { type: "counter", help: "Synced writes of the log." },
  kqueuey_log_sync_seconds: {
    type: "histogram",
    help: "Time until a write of the log was on the disk.",
  },
  kqueuey_commit_seconds: {
    type: "histogram",
    help: "Time until an entry of the log was on the disks of a majority, and applied. Of the leader, sampled.",
  },
  kqueuey_checkpoint_due_bytes: {
    type: "gauge",
    help: "Data of the log that the last checkpoint does not cover: what a start reads again.",
  },
  kqueuey_bodies_bytes: {
    type: "gauge",
    help: "Message data that was moved out of the log and is on the disk.",
  },
  kqueuey_disk_free_bytes: { type: "gauge", help: "Room on the disk of the data directory." },

  kqueuey_connections: { type: "gauge", help: "Connections of clients." },
  kqueuey_longest_turn_seconds: {
    type: "gauge",
    help: "For how long the engine held the event loop at most in the last one to two minutes.",
  },
  kqueuey_memory_limit_bytes: {
    type: "gauge",
    help: "Memory that the process may have: the container's limit, or the machine's.",
  },
  kqueuey_memory_budget_bytes: {
    type: "gauge",
    help: "Memory that a busy node takes with these settings, the index of its waiting messages aside.",
  },
  kqueuey_heap_limit_bytes: {
    type: "gauge",
    help: "Memory that Node lets the program's own objects take.",
  },
  process_cpu_seconds_total: { type: "counter", help: "Processor time, user and system." },
  process_resident_memory_bytes: { type: "gauge", help: "Resident memory." },
  process_start_time_seconds: { type: "gauge", help: "When the process began, in Unix time." },
} as const;

/** The name of a metric in the catalogue. */
export type MetricName = keyof typeof METRICS;
