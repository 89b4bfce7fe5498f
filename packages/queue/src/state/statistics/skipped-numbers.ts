/**
 * The statistics derive a queue's message counts from its sequence numbers and fencing tokens, but a restore or a
 * recovery advances both (see after-restore.ts). A replica that applies such an advance remembers its size. Checkpoints
 * do not store it, so a replica that loads an advanced queue counts anew, as a Prometheus counter does after a restart.
 */
import type { QueueState } from "../queue.ts";

/** A restore advances the tokens of a queue that counts from 1 by at least this much, which takes years of traffic. */
const ADVANCED_TOKENS_MIN = 2 ** 40;
/** A partition that started at the clock advances only by its age. It reaches this distance in twelve hours. */
const ADVANCED_PARTITION_TOKENS_MIN = 2 ** 33;

/** Makes the statistics of a queue that has just been loaded start at its present messages, if it was advanced. */
export function omitSkippedNumbers(queue: QueueState): void {
  const first = queue.partition?.firstNumber ?? 1;
  const tokens = queue.nextToken - first;
  if (tokens < (first === 1 ? ADVANCED_TOKENS_MIN : ADVANCED_PARTITION_TOKENS_MIN)) return;
  queue.skippedTokens = tokens - queue.inFlight;
  queue.skippedSequences = queue.nextSequence - first - (queue.jobs?.followUps ?? 0) - queue.stored;
}
