/**
 * The version of the client-server protocol. A test hashes the schemas, so any schema change requires a new version and
 * a new entry in the history.
 */

/** The protocol version that this code implements. */
export const PROTOCOL_VERSION = 25;

/** The oldest protocol version that this code still supports, which is that of the previous release. */
export const PROTOCOL_VERSION_MIN = 24;

/** One protocol version: what it added, and a hash of its schemas. */
export interface ProtocolVersion {
  readonly version: number;
  /** The first 16 hex digits of the SHA-256 of the proto files, ignoring comments and whitespace. */
  readonly schemas: string;
  readonly summary: string;
}

/** All protocol versions, oldest first. */
export const PROTOCOL_HISTORY: readonly ProtocolVersion[] = [
  {
    version: 1,
    schemas: "8e480905ae627c89",
    summary: "Queues, messages, cluster status, the stream.",
  },
  {
    version: 2,
    schemas: "ba3462dbf0f493d8",
    summary: "Move tasks.",
  },
  {
    version: 3,
    schemas: "fd06e94b1403fa15",
    summary: "FIFO queues, message groups.",
  },
  {
    version: 4,
    schemas: "f711ffba9def4843",
    summary: "Deduplication ids with received messages.",
  },
  {
    version: 5,
    schemas: "eafd311082204356",
    summary: "Fair queues.",
  },
  {
    version: 6,
    schemas: "1e1ee7f58514ddd4",
    summary: "Conditions of nodes in the cluster status.",
  },
  {
    version: 7,
    schemas: "3ca9784634f2b636",
    summary: "Unprocessed deliveries can be released without counting as a receive.",
  },
  {
    version: 8,
    schemas: "0ace7c9dbd36717e",
    summary: "Read-only inspection calls, paused queues.",
  },
  {
    version: 9,
    schemas: "4b0dd2d5b4a27cba",
    summary: "Failure reasons for messages, and permanent failures.",
  },
  {
    version: 10,
    schemas: "09ed45491e7e0030",
    summary: "Versions, disks, certificates and zones of nodes, the last backup.",
  },
  {
    version: 11,
    schemas: "1e57d1eb3c460ee2",
    summary: "Streaming of queue statistics and cluster status when they change.",
  },
  {
    version: 12,
    schemas: "2c29ffd66ad6e8c2",
    summary: "InspectService, with LookService as its deprecated alias.",
  },
  {
    version: 13,
    schemas: "de1a8357f9c96738",
    summary: "The cluster's identity and its members in the welcome frame.",
  },
  {
    version: 14,
    schemas: "3eb8314282498615",
    summary:
      "AdminService, duplicates and warnings in send responses, expired messages in queue statistics, Raft groups.",
  },
  {
    version: 15,
    schemas: "e9659b7708ddbc2c",
    summary: "Partitioned queues.",
  },
  {
    version: 16,
    schemas: "fcb217ade5572ccc",
    summary: "Job control, and the history of queue statistics.",
  },
  {
    version: 17,
    schemas: "a04d04ea4d45057d",
    summary:
      "Messages in transit in queue descriptions, the history of finished messages, topics, packed metadata.",
  },
  {
    version: 18,
    schemas: "895559b6c358ab5c",
    summary:
      "Request ids for pausing and resuming a queue, postponements in explanations, the search across queues, UpdateKey, " +
      "workers, history cursors, exporting and removing messages.",
  },
  {
    version: 19,
    schemas: "0e8922077be99f76",
    summary:
      "The number of partly searched messages in a peek, importing messages, export locks, batch caps, " +
      "whether a queue discards stack traces, " +
      "lists of manageable queues and topics, CompleteBatch, messages that a move task has skipped, sequence numbers in cancellations, " +
      "several ids or a slot in GetResult, unique slots, limits in UpdateKey.",
  },
  {
    version: 20,
    schemas: "aec8fac30f96aa43",
    summary:
      "Claims of last attempts, suspects, releases that report a crash, the roles of polls, " +
      "reasons for omitted results, holds_leases in the hello, reports and lists of workers, holders of jobs.",
  },
  {
    version: 21,
    schemas: "74ea3fe8c803da94",
    summary: "The messages of a receive that have crashed twice, heartbeats on the stream.",
  },
  {
    version: 22,
    schemas: "e2ecaae90005b43a",
    summary: "The number of queues that each node leads, in the plan.",
  },
  {
    version: 23,
    schemas: "a9175cc82f6698c0",
    summary:
      "Whether the queue of a receive has short leases, recent expiries in queue statistics.",
  },
  {
    version: 24,
    schemas: "8eff5eb11c152277",
    summary:
      "A retention that is off, lists of queues by retention, interruptions, " +
      "whether a subscription keeps its copies, the source in lists and cancellations of move tasks, " +
      "the maximum length, the time since an expiry and the audit queue in queue statistics, " +
      "the runs and omitted attributes of finished messages, cancelled holders, attempts before a redrive, " +
      "drained nodes and the scope of the access key in the status, " +
      "the removal of LookService, parents and children, " +
      "whether other messages wait for the end of received ones, the request id of CompleteBatch.",
  },
  {
    version: 25,
    schemas: "907826f9c2eaf860",
    summary:
      "Findings, GetQueueHealth, the failed messages of a queue, " +
      "selections and exact counts of dead letters, what a move task has left, " +
      "whether a managed queue has its own retention, costs, " +
      "pauses and limits of single message groups, cancellation by group, " +
      "and joining, repairing, listing, redriving and cancelling flows.",
  },
];
