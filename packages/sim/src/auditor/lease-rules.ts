/** The reference implementation of what a worker can do with a lease: acknowledge, extend, release, fail or undo it. */

import { assert } from "@kqueuey/base";
import type { Settled } from "../history/event.ts";
import type { AuditedLease, SettleKind } from "./entry-reader.ts";
import { limitsGroups } from "./jobs/job-attributes.ts";
import { PLAIN_JOB } from "./jobs/job-model.ts";
import { storeFailure } from "./jobs/job-rules.ts";
import { endLease, type Message, type Moment, type Queue, reviveLease, setState } from "./model.ts";
import type { Rules } from "./rules.ts";
import { endAttempt, forgetCrash, graceUntil, LEASE_TOTAL_MS_MAX } from "./worker-leases.ts";

/** Executes the commands that present receipts. */
export class LeaseRules {
  readonly #rules: Rules;

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  settle(queue: Queue, kind: SettleKind, lease: AuditedLease, at: Moment): Settled {
    const message = queue.live.get(lease.sequence);
    if (message === undefined || message.state === "outbox") return "gone";
    if (message.token === 0 || message.token !== lease.token)
      return lease.acceptsEarlier ? this.#acknowledgeEarlier(message, lease.token, at) : "stale";
    this.#rules.touched.add(queue);
    switch (kind) {
      case "tombstone":
        // In a FIFO queue the group may have advanced since the lease expired.
        if (queue.fifo !== undefined && isExpired(message, at)) return "not-in-flight";
        return this.#acknowledge(message, at);
      case "undelivered":
        if (message.isRegranted) return "stale";
        return this.#undo(message, at);
      case "extend":
      case "release":
        if (isExpired(message, at))
          return lease.revives && !lease.isFlagged
            ? this.#revive(message, lease.ms, at)
            : "not-in-flight";
        if (kind === "release") message.failure = "";
        return kind === "extend" && lease.ms > 0
          ? this.#extend(message, lease.ms, at, lease.isFlagged)
          : this.#release(message, lease.ms, at, kind === "release" && lease.isFlagged);
      case "fail":
        if (isExpired(message, at)) return "not-in-flight";
        return this.#fail(message, lease, at);
    }
  }

  #acknowledge(message: Message, at: Moment): Settled {
    const endsAs = message.job?.endsAs;
    this.#rules.remove(message, endsAs ?? "tombstoned", at);
    return endsAs === "tombstoned" ? "gone" : "ok";
  }

  /** Unlike the state machine, the model knows to which message each token was granted. */
  #acknowledgeEarlier(message: Message, token: number, at: Moment): Settled {
    const { queue, job = PLAIN_JOB } = message;
    const isOwn = queue.grants.some(
      (each) => each.token === token && each.message.id === message.id,
    );
    const earlierReceives = message.count - message.countOnArrival - Math.sign(message.token);
    if (queue.fifo !== undefined || !isOwn || earlierReceives === 0) return "stale";
    if (job.endsAs) return "gone";
    this.#rules.earlierReceipts += 1;
    if (isExpired(message, at) || (job.slot === "" && !isLimited(queue)))
      return this.#acknowledge(message, at);
    this.#rules.touched.add(queue);
    message.job = { ...job, endsAs: "tombstoned" };
    message.acknowledgedAt = at.index;
    return "ok";
  }

  #extend(message: Message, ms: number, at: Moment, isClaim = false): Settled {
    const { grant } = message;
    assert(grant !== undefined, "a leased message must have a grant");
    if (at.now + ms - grant.grantedAt > LEASE_TOTAL_MS_MAX) return "too-long";
    grant.deadlines.push(at.now + ms);
    forgetCrash(message);
    if (grant.worker !== undefined) {
      grant.worker.graces = 0;
      grant.worker.isUnclaimed &&= !isClaim;
    }
    this.#rules.hold(message, "leased", at.now + ms);
    return message.job?.endsAs ? "cancelled" : "ok";
  }

  /** Reactivates an expired lease, provided that the message has not been granted to another consumer. */
  #revive(message: Message, ms: number, at: Moment): Settled {
    const { queue } = message;
    const isBackingOff = this.#rules.isUniform && message.isBackingOff === true;
    const isWaiting = message.state !== "delayed" || isBackingOff;
    if (!isWaiting || queue.fifo !== undefined || isLimited(queue)) return "not-in-flight";
    if (queue.attributes.jobs.pausedGroups.has(message.group)) return "not-in-flight";
    if (ms === 0 && !isBackingOff) return "ok";
    const settled = ms === 0 ? this.#release(message, 0, at) : this.#extend(message, ms, at);
    if (settled === "too-long") return settled;
    const backoff = isBackingOff ? message.delays.at(-1) : undefined;
    if (backoff !== undefined) backoff.untilMs = at.now;
    if (ms > 0) reviveLease(message);
    return settled;
  }

  #fail(
    message: Message,
    { failure = "", isDeadLetter, isFlagged, ms }: AuditedLease,
    at: Moment,
  ): Settled {
    storeFailure(message, failure);
    if (isDeadLetter !== true || !this.#rules.hasDeadLetterQueue(message.queue)) {
      return this.#release(message, ms, at, isFlagged && !isDeadLetter);
    }
    endLease(message, "released", at.now);
    this.#rules.deadLetter(message, at);
    return "ok";
  }

  #release(message: Message, ms: number, at: Moment, isCrash = false): Settled {
    endAttempt(message, isCrash);
    endLease(message, "released", at.now);
    if (this.#rules.deadLettersImmediately(message)) this.#rules.deadLetter(message, at);
    else if (this.#rules.jobs.dropIfObsolete(message, at)) return "ok";
    else if (ms > 0) this.#rules.hold(message, "delayed", at.now + ms);
    else setState(message, "ready");
    return "ok";
  }

  /** Undoes the grant as if it had never been made. */
  #undo(message: Message, at: Moment): Settled {
    forgetCrash(message);
    message.count -= 1;
    message.token = 0;
    if (message.state === "delayed") {
      endLease(message, "undelivered", at.now);
      return "ok";
    }
    // A message whose lease has expired leaves the ready state first, so that its group moves to the back of the FIFO
    // rotation.
    if (message.state === "ready") setState(message, "gone");
    else endLease(message, "undelivered", at.now);
    this.#rules.requeue(message, at);
    return "ok";
  }
}

function isLimited({ attributes: { jobs } }: Queue): boolean {
  return (
    Number.isFinite(jobs.limit.inFlight) || jobs.limit.rate !== undefined || limitsGroups(jobs)
  );
}

/** Whether the message is no longer leased, or its lease has expired. */
export function isExpired(message: Message, at: Moment): boolean {
  return message.state !== "leased" || Math.max(message.visibleAt, graceUntil(message)) <= at.now;
}
