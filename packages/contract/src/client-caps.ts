/**
 * The caps of the client's local caches. Each function returns whether a cache of the given size is full. A full cache
 * may cost time, but must change no result. The stack simulator checks that by replacing these functions, which is why
 * the table is in a package that it shares with the client. It is not a public API.
 */

/** The caps by name. */
export const CLIENT_CAPS = {
  /** The queue handles, and separately the topic producers, that a client keeps even if they are unused. */
  handles: (size: number): boolean => size >= 10_000,
  /** The queues whose leader is known. */
  leaders: (size: number): boolean => size >= 10_000,
  /** The queues whose partitions are known. */
  partitionLeaders: (size: number): boolean => size >= 10_000,
  /** The message groups of one queue whose hash is known. */
  groupRoutes: (size: number): boolean => size >= 10_000,
  /** The Raft groups that have receipt batchers of their own in one queue. Further groups share those of group 0. */
  receiptBatchers: (size: number): boolean => size >= 256,
  /** The completion batchers of one queue. */
  completionBatchers: (size: number): boolean => size >= 256,
  /** The visibility timeouts for which one queue shares polls. */
  sharedPolls: (size: number): boolean => size >= 16,
};
