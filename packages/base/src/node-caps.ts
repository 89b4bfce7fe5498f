/**
 * The caps of a node's local caches and read-only searches. Each function returns whether a count has reached its cap.
 * A full cache must change no result, and a search that gives up must say so. The stack simulator checks that by
 * replacing these functions, so nothing that applies, encodes or checkpoints state may call them.
 */

/** The caps by name. */
export const NODE_CAPS = {
  /** The positions of pages that one search for a moved message visits. */
  scannedPositions: (count: number): boolean => count >= 1_000_000,
  /** The inversions of a message id in one search. */
  inversions: (count: number): boolean => count >= 500,
  /** The decrypted access keys. */
  accessKeys: (count: number): boolean => count >= 20_000,
  /** The queues that an edge knows. */
  edgeQueues: (count: number): boolean => count >= 20_000,
  /** The queues for which a node remembers the highest sequence number that it has returned. */
  returnedSequences: (count: number): boolean => count >= 10_000,
};
