/**
 * Receives from a FIFO queue. Message groups are served round-robin, and each supplies the ready messages at its front.
 * A receive that is retried with the same attempt id gets the same messages and fencing tokens, provided that none of
 * the messages has changed since.
 */

import { type ByteReader, ByteWriter } from "@kqueuey/base";
import type { Key } from "../../format/keys.ts";
import {
  ATTEMPT_BYTES_MAX,
  COMMAND_OPERATIONS_MAX,
  FIFO_IN_FLIGHT_MAX,
} from "../../format/limits.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import type { FifoState } from "../../state/order/fifo-state.ts";
import { FLAG_REISSUED, STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";
import type { Call } from "../call.ts";
import { isExhausted, moveToDeadLetterQueue } from "../dead-letters/dead-letter.ts";
import { limitOfGroup, limitsGroups } from "../limits/delivery-limits.ts";
import { skipIfLimited } from "../limits/parking.ts";
import { hasExpired } from "../messages/job-index.ts";
import { detach, putLeased } from "../messages/state-transitions.ts";
import {
  type Allowance,
  type Grant,
  grant,
  hasToken,
  payForLease,
  removeExpired,
} from "./granting.ts";

/** Leases messages to the call, taking the message groups in round-robin order. */
export function chooseFromGroups(
  core: Core,
  call: Call,
  from: { readonly queue: QueueState; readonly fifo: FifoState; readonly allowance: Allowance },
): void {
  const { queue, fifo, allowance } = from;
  // A group leaves the round-robin list when its first message is leased, when a limit parks it, or when all its
  // remaining messages are removed.
  let group = fifo.groups.roundFirst;
  while (group !== 0 && allowance.messages > 0 && queue.inFlight < FIFO_IN_FLIGHT_MAX) {
    if (!chooseFrom(core, call, { group, queue, fifo, allowance })) return;
    group = fifo.groups.roundFirst;
  }
}

/** Leases the ready messages at the front of one group. Returns false if the receive's budget is used up. */
function chooseFrom(
  core: Core,
  call: Call,
  from: {
    readonly group: number;
    readonly queue: QueueState;
    readonly fifo: FifoState;
    readonly allowance: Allowance;
  },
): boolean {
  const { group, queue, fifo, allowance } = from;
  const isLimited = limitsGroups(queue);
  // Only the front of a group is ever leased, so capping each receive caps the group's in-flight messages.
  const most = isLimited ? (limitOfGroup(queue, group)?.inFlight ?? 0) : 0;
  const end = most === 0 ? Number.POSITIVE_INFINITY : call.leased.count + most;
  let reference = fifo.groups.first(group);
  while (reference !== NO_REFERENCE && call.leased.count < end) {
    const page = core.pool.pageOf(reference);
    const position = positionOf(reference);
    const state = page.state(position);
    if (state !== STATE.fresh && state !== STATE.redelivered) return true;
    reference = page.next(position);
    if (state === STATE.redelivered && isExhausted(core, page, position)) {
      if (allowance.moves === 0) return false;
      allowance.moves -= 1;
      core.touch(page);
      detach(core, page, position);
      moveToDeadLetterQueue(core, page, position);
      continue;
    }
    if (page.jobs !== undefined && hasExpired(core, page, position)) {
      if (!removeExpired(core, page, position, allowance)) return false;
      continue;
    }
    if (isLimited && skipIfLimited(core, queue, group, allowance)) return !allowance.isInterrupted;
    const bytes = sizeOfClass(page.sizeClass(position));
    if (allowance.messages === 0 || page.queue.inFlight >= FIFO_IN_FLIGHT_MAX) return false;
    if (bytes > allowance.bytes && call.leased.count > 0) return false;
    allowance.messages -= 1;
    allowance.bytes -= bytes;
    grant(core, page, position, allowance.leaseMs);
    page.clearFlag(position, FLAG_REISSUED);
    call.leased.add(page, position);
    if (queue.attributes.jobs?.limit !== undefined) payForLease(core, page, position, allowance);
  }
  return true;
}

const scratch = new ByteWriter(256);

/** Records the call's leases under the key of its receive attempt id. */
export function recordAttempt(
  core: Core,
  call: Call,
  attempt: { readonly fifo: FifoState; readonly key: Key; readonly grant: Grant },
): void {
  scratch.truncate(0);
  scratch.u48(core.now + attempt.grant.leaseMs);
  scratch.u48(attempt.grant.grantFirst);
  scratch.u16(call.leased.count);
  scratch.u32(attempt.grant.leaseMs);
  call.leased.writeSequences(scratch);
  attempt.fifo.attempts.record(attempt.key, core.now, scratch.view());
  attempt.fifo.attempts.expire(core.now, ATTEMPT_BYTES_MAX);
}

/**
 * Repeats an earlier receive attempt: restarts its leases and returns the same messages to this call. Returns undefined
 * if the attempt is unknown, if its leases have expired, or if any of its messages was deleted, extended or released.
 */
export function repeatAttempt(
  core: Core,
  call: Call,
  attempt: { readonly queue: QueueState; readonly fifo: FifoState; readonly key: Key },
): Grant | undefined {
  const { queue, fifo, key } = attempt;
  const reader = fifo.attempts.find(key, core.now);
  if (reader === undefined) return undefined;
  const deadline = reader.u48();
  const grantFirst = reader.u48();
  // The ranges of sequence numbers imply the message count.
  reader.skip(2);
  const leaseMs = reader.u32();
  if (deadline <= core.now) return undefined;
  if (!findUntouched(call, { queue, reader, grantFirst, deadline })) {
    call.leased.clear();
    return undefined;
  }
  call.leased.forEachMessage((page, position) => {
    core.touch(page);
    detach(core, page, position);
    page.setFlag(position, FLAG_REISSUED);
    page.setLeaseMs(position, leaseMs);
    putLeased(core, page, position, core.now + leaseMs);
  });
  const repeated = { grantFirst, leaseMs };
  recordAttempt(core, call, { fifo, key, grant: repeated });
  return repeated;
}

function findUntouched(
  call: Call,
  grantOf: {
    readonly queue: QueueState;
    readonly reader: ByteReader;
    readonly grantFirst: number;
    readonly deadline: number;
  },
): boolean {
  const { queue, reader, grantFirst, deadline } = grantOf;
  let token = grantFirst;
  while (reader.remaining > 0 && reader.ok) {
    const first = reader.u48();
    const end = first + reader.u16();
    for (let sequence = first; sequence < end; sequence++, token++) {
      const page = queue.find(sequence);
      if (page === undefined) return false;
      const position = sequence - page.firstSequence;
      if (page.state(position) !== STATE.leased || page.visibleAt(position) !== deadline)
        return false;
      if (!hasToken(page, position, token)) return false;
      call.leased.add(page, position);
    }
  }
  return true;
}

/**
 * Validates a receive attempt record that was loaded from a checkpoint. Returns a description of the problem, if any.
 */
export function checkAttempt(queue: QueueState, reader: ByteReader): string | undefined {
  reader.skip(6);
  const grantFirst = reader.u48();
  const count = reader.u16();
  reader.skip(4);
  let messages = 0;
  while (reader.remaining > 0 && reader.ok) {
    const first = reader.u48();
    const length = reader.u16();
    messages += length;
    if (first === 0 || first + length > queue.nextSequence)
      return "a receive attempt record has an invalid sequence number";
  }
  const fits = reader.ok && messages === count && count > 0 && count <= COMMAND_OPERATIONS_MAX;
  if (!fits) return "a receive attempt record is malformed";
  return grantFirst + count > queue.nextToken
    ? "a receive attempt record has tokens that have not been issued"
    : undefined;
}
