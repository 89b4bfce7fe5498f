/** Applies sends to standard queues. */

import { QUEUE_DEFAULT } from "../../format/commands/command.ts";
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { durationMs } from "../../format/duration.ts";
import type { Sequence } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS } from "../../format/keys.ts";
import type { Core } from "../../state/core.ts";
import { STEP } from "../../state/core.ts";
import { takeSequence } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { queueOf, reject, rejectAsFull } from "../call.ts";
import { appendRange, passMessage } from "../messages/ranges.ts";
import {
  openPage,
  putDelayed,
  putReady,
  trackEnqueueSecond,
} from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { applySendJobs } from "./send-jobs.ts";

const groupKey: Key = new Uint32Array(KEY_WORDS);

/**
 * Applies `send`, `sendBatch` or `sendGrouped`. The last has a group key before each record, which is all zero for no
 * group.
 */
export function applySend(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  if (queue.fifo !== undefined) {
    reject(core, call, "wrong-kind");
    return;
  }
  const isBatch = call.kind === "sendBatch";
  if (queue.sealedAtMs !== undefined) {
    // A sealed partition keeps only messages with a routing key, which those of a stored batch never have.
    if (isBatch) reject(core, call, "moved");
    else applySendJobs(core, call);
    return;
  }
  const count = call.u16();
  if (count > core.roomIn(queue)) {
    rejectAsFull(core, call, queue, count);
    return;
  }
  core.touch(queue);
  // The tag precedes the hash.
  const isKeyed = call.requestId !== undefined && isKeyHash(call.requestId, 1);
  if (isKeyed && core.rules.tracksKeyedSends) queue.keyedAtMs = core.now;
  const first = queue.nextSequence;
  const second = Math.floor(core.now / 1_000);
  const index = call.index;
  for (let i = 0; i < count; i++) {
    const delayWord = isBatch ? QUEUE_DEFAULT : call.u32();
    const delayMs = delayWord === QUEUE_DEFAULT ? queue.attributes.delayMs : durationMs(delayWord);
    const isOfGroup = call.kind === "sendGrouped" && call.key(groupKey) && isGroup(groupKey);
    const offset = call.at;
    const sizeClass = passMessage(call, isBatch);
    const page = openPage(core, queue, count - i, second);
    takeSequence(queue);
    const position = page.append(index, offset, { sizeClass, second });
    if (isOfGroup) {
      joinTenant(core, page, position, groupKey);
      core.chain.mix(groupKey[0] ?? 0);
    }
    if (delayMs > 0) {
      putDelayed(core, page, position, core.now + delayMs);
      core.chain.mix(delayMs);
    } else {
      putReady(core, page, position);
      const max = count - i - 1;
      if (max > 0 && call.kind !== "sendGrouped")
        i += appendRange(core, call, page, { max, delayWord });
    }
  }
  trackEnqueueSecond(core, queue, second);
  core.stored += count;
  core.addedBodies.add(index, count);
  core.chain.mix(STEP.send);
  core.chain.number(queue.id);
  core.chain.number(first);
  core.chain.mix(count);
  const record = call.beginRecord();
  record?.u48(first);
  record?.u16(count);
  if (!call.needsOutcome) return;
  call.outcome = {
    kind: "sent",
    queueId: queue.id,
    firstSequence: first as Sequence,
    count,
    replayed: false,
  };
}

function isGroup(key: Key): boolean {
  return key.some((word) => word !== 0);
}
