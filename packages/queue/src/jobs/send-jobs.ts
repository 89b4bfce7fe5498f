/** Applies sends of messages with job options. */
import { readSendJobs } from "../commands/job-commands.ts";
import { type Core, STEP } from "../core.ts";
import { isKeyHash } from "../dedup/request-hash.ts";
import { sequence } from "../ids.ts";
import { type Call, queueOf, reject, rejectAsFull } from "../operations/call.ts";
import { completeSend } from "../operations/send-fifo.ts";
import { exceedsHardLimits, exceedsLength, storeMessage } from "./store-message.ts";

/** Applies `sendJobs` or `sendFifoJobs`. */
export function applySendJobs(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const isFifo = call.kind === "sendFifoJobs";
  if (isFifo !== (queue.fifo !== undefined)) {
    reject(core, call, "wrong-kind");
    return;
  }
  if (!isFifo && queue.sealedAtMs !== undefined) {
    reject(core, call, "moved");
    return;
  }
  const messages = readSendJobs(call.reader(), isFifo);
  if (exceedsHardLimits(queue, messages)) {
    reject(core, call, "limit-reached");
    return;
  }
  if (exceedsLength(core, queue, messages)) {
    rejectAsFull(core, call, queue, messages.length);
    return;
  }
  core.touch(queue);
  // The tag precedes the hash.
  if (call.requestId !== undefined && isKeyHash(call.requestId, 1)) queue.keyedAtMs = core.now;
  const first = queue.nextSequence;
  core.chain.mix(STEP.send);
  core.chain.number(queue.id);
  const sequences = new Float64Array(messages.length);
  for (const [i, message] of messages.entries())
    sequences[i] = storeMessage(core, queue, message, messages.length - i);
  const hasDuplicates = isFifo && queue.nextSequence - first < messages.length;
  completeSend(call, queue, sequences, hasDuplicates ? sequence(first) : undefined);
}
