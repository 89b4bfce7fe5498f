/**
 * The reference implementation of what job control adds to the life of a message: backoff, the time to live, the
 * succession in a slot, and results. `Rules` calls it whenever a lease ends or a message leaves its queue.
 */
import type { MessageStatus } from "../../history/event.ts";
import type { Moment } from "../model.ts";
import {
  endLease,
  isRedelivered,
  type Message,
  type Queue,
  retentionMsOf,
  setState,
} from "../model.ts";
import type { RetryPolicy } from "./job-attributes.ts";
import { PLAIN_JOB } from "./job-model.ts";
import { receivableAt, wakeGroups } from "./limits.ts";

const ATTEMPTS_MAX = 10;
const CRASH_BACKOFF = { initialMs: 2_500, maxMs: 60_000, factorPercent: 200, jitterPercent: 20 };
const CRASH_EXPIRY_MARGIN_MS = 3_600_000;
const UNKNOWN: MessageStatus = { status: "unknown", value: "", progress: "", failure: "" };

/** The general rules on which those of job control build. */
export interface JobRulesDeps {
  readonly queues: ReadonlyMap<number, Queue>;
  readonly touched: Set<Queue>;
  readonly backsOffCrashes: boolean;
  hold(message: Message, state: "delayed", untilMs: number): void;
  requeue(message: Message, at: Moment): void;
  remove(
    message: Message,
    fate: "tombstoned" | "cancelled" | "replaced" | "expired",
    at: Moment,
  ): void;
  deadLetter(message: Message, at: Moment, status?: "expired"): void;
  isExhausted(message: Message): boolean;
  hasDeadLetterQueue(queue: Queue): boolean;
  isUnderRetention(message: Message): boolean;
}

/** Applies the rules of job control to single messages. */
export class JobRules {
  /** The longest delay that the crash backoff has given a message. */
  longestCrashDelayMs = 0;
  readonly #rules: JobRulesDeps;

  constructor(rules: JobRulesDeps) {
    this.#rules = rules;
  }

  /** Makes a message ready or delayed, and records the delay for the checkers. */
  putDue(message: Message, dueAt: number, at: Moment): void {
    const last = message.delays.at(-1);
    if (last !== undefined) last.untilMs = Math.min(last.untilMs, at.now);
    // A FIFO message group goes to the back of the rotation even if its head was ready before.
    setState(message, "gone");
    if (dueAt <= at.now) {
      setState(message, "ready");
      return;
    }
    message.delays.push({ fromMs: at.now, untilMs: dueAt });
    this.#rules.hold(message, "delayed", dueAt);
  }

  /** Like `putDue`, but also starts the message's time to live from the time at which it is due. */
  putFirstDue(message: Message, dueAt: number, at: Moment): void {
    this.putDue(message, dueAt, at);
    this.startTimeToLive(message, dueAt, at);
  }

  /** Sets the expiry of a new message. One that has expired in transit is hidden until the next entry removes it. */
  startTimeToLive(message: Message, dueAt: number, at: Moment): void {
    const { ttlMs } = message.job ?? PLAIN_JOB;
    if (ttlMs === 0) return;
    message.expiresAt = Math.max(1, dueAt + ttlMs);
    if (hasExpired(message, at)) this.putDue(message, at.now + 1, at);
  }

  /** Handles the expiry of a lease. */
  expireLease(message: Message, at: Moment): void {
    endLease(message, "deadline", at.now);
    const delayMs = policyDelayMs(message);
    if (
      delayMs !== undefined ||
      message.job !== undefined ||
      message.queue.attributes.jobs.historyMs > 0
    )
      recordFailedAttempt(message, "lease expired");
    this.retryAfter(message, delayMs ?? this.#crashDelayMs(message, at), at);
    message.isBackingOff = message.state === "delayed";
  }

  /** Returns the delay of a job whose worker's lease has expired, in a queue without a retry policy. */
  #crashDelayMs(message: Message, at: Moment): number {
    const { grant, crashes, expiresAt } = message;
    if (!this.#rules.backsOffCrashes || grant?.worker === undefined || crashes.length < 2) return 0;
    const soon = at.now + CRASH_EXPIRY_MARGIN_MS;
    if (expiresAt > 0 && expiresAt <= soon) return 0;
    if (outlivesRetention(this.#rules, message, soon)) return 0;
    const ms = backoffMs(CRASH_BACKOFF, message.count - message.countOnArrival, message.sequence);
    this.longestCrashDelayMs = Math.max(this.longestCrashDelayMs, ms);
    return ms;
  }

  /** Makes a message whose lease has ended available after a delay, unless it has no further attempt. */
  retryAfter(message: Message, delayMs: number, at: Moment): void {
    const rules = this.#rules;
    const dueAt = at.now + delayMs;
    if (delayMs === 0 || rules.isExhausted(message)) rules.requeue(message, at);
    else if (this.dropIfObsolete(message, at)) return;
    else if (outlivesRetention(rules, message, dueAt) && rules.hasDeadLetterQueue(message.queue))
      rules.deadLetter(message, at);
    else this.putDue(message, dueAt, at);
  }

  /** Removes a message that was cancelled, has a successor or is past its time to live. Returns whether it did. */
  dropIfObsolete(message: Message, at: Moment): boolean {
    if (message.job?.endsAs) this.#rules.remove(message, message.job.endsAs, at);
    else if (successorOf(message) !== undefined) this.#rules.remove(message, "replaced", at);
    else if (hasExpired(message, at)) this.#expire(message, at);
    else return false;
    return true;
  }

  #expire(message: Message, at: Moment): void {
    const rules = this.#rules;
    const { queue } = message;
    if (rules.isExhausted(message)) rules.deadLetter(message, at);
    else if (queue.attributes.jobs.deadLetterExpired && rules.hasDeadLetterQueue(queue)) {
      message.failure = "expired";
      rules.deadLetter(message, at, "expired");
    } else rules.remove(message, "expired", at);
  }

  /** Runs `leave`, which takes a message out of its queue, and then lets the next message of its slot take its turn. */
  handOver(message: Message, at: Moment, leave: () => void): void {
    const next = successorOf(message);
    leave();
    if (next !== undefined) this.putFirstDue(next, Math.max(at.now, next.job?.dueAt ?? 0), at);
  }

  /** Runs the timers that are due, queue by queue. No run has enough of them to use up an entry's steps. */
  advanceTime(at: Moment): void {
    const queues = [...this.#rules.queues.values()].filter(({ jobs }) => jobs.isUsed);
    for (const queue of queues.sort((a, b) => a.id - b.id)) {
      wakeGroups(queue, at.now);
      const expired = [...queue.live.values()]
        .filter((each) => isWaiting(each) && hasExpired(each, at))
        .sort((a, b) => a.expiresAt - b.expiresAt || a.sequence - b.sequence);
      for (const message of expired) this.#expire(message, at);
      for (const [id, { expiresAt }] of queue.jobs.results) {
        if (expiresAt > at.now) continue;
        queue.jobs.results.delete(id);
        this.#rules.touched.add(queue);
      }
    }
  }

  /** Records what reads and receives would find in a queue that the entry at `index` has changed. */
  recordState(queue: Queue, index: number): void {
    const { statuses, results, availability } = queue.jobs;
    const heads = [...queue.live.values()].filter((each) => this.#isDeliverable(each));
    availability.push({
      index,
      receivableAt: receivableAt(queue, heads),
      grants: queue.grants.length,
    });
    const present = new Map<Message["id"], Message>();
    for (const message of queue.live.values()) {
      if (message.state === "outbox" || !keepsResult(message)) continue;
      present.set(message.id, message);
      if (!statuses.has(message.id)) statuses.set(message.id, []);
    }
    for (const id of results.keys()) if (!statuses.has(id)) statuses.set(id, []);
    for (const [id, timeline] of statuses) {
      const message = present.get(id);
      const status = message === undefined ? (results.get(id) ?? UNKNOWN) : statusOf(message);
      const last = timeline.at(-1);
      if (last === undefined || !isSameStatus(last, status)) timeline.push({ index, ...status });
    }
  }

  #isDeliverable(message: Message): boolean {
    if (message.state !== "ready" || this.#rules.isExhausted(message)) return false;
    return message.queue.fifo?.groups.isHead(message) ?? true;
  }
}

/** Records a message that leaves its queue in the history, and stores its result if its sender wants one. */
export function storeResult(
  message: Message,
  result: Pick<MessageStatus, "status" | "value">,
  at: Moment,
): void {
  message.queue.jobs.history.finished(message, result.status, at.now);
  if (!keepsResult(message)) return;
  const { progress, keepResultMs } = message.job ?? PLAIN_JOB;
  const failure = result.status === "done" ? "" : message.failure;
  const expiresAt = at.now + keepResultMs;
  message.queue.jobs.results.set(message.id, { progress, failure, expiresAt, ...result });
}

/** A queue also keeps the result of a message that was sent to another queue, unless it is a dead letter. */
function keepsResult({ job, id, queue, source }: Message): boolean {
  if (job === undefined || job.keepResultMs === 0) return false;
  return String(id).startsWith(`${queue.id}/`) || source === 0;
}

function statusOf({ state, job, failure }: Message): MessageStatus {
  const status = state === "leased" ? "running" : "waiting";
  return { status, value: "", progress: job?.progress ?? "", failure };
}

/** Whether two lookups of a message have the same response. */
export function isSameStatus(a: MessageStatus, b: MessageStatus): boolean {
  const isSameEnd = a.status === b.status && a.value === b.value;
  return isSameEnd && a.progress === b.progress && a.failure === b.failure;
}

function isWaiting({ state }: Message): boolean {
  return state === "ready" || state === "delayed";
}

/** Whether the message is past its time to live. */
export function hasExpired({ expiresAt }: Message, at: Moment): boolean {
  return expiresAt > 0 && expiresAt <= at.now;
}

/** Returns the messages of a slot, oldest first. */
export function messagesInSlot(queue: Queue, slot: string): Message[] {
  if (slot === "") return [];
  return [...queue.live.values()].filter(({ job }) => job?.slot === slot);
}

function successorOf(message: Message): Message | undefined {
  const [first, second] = messagesInSlot(message.queue, message.job?.slot ?? "");
  return first === message ? second : undefined;
}

/** Whether the message waits for the in-flight message of its slot. */
export function isSuccessor(message: Message): boolean {
  return messagesInSlot(message.queue, message.job?.slot ?? "")[1] === message;
}

/** Whether the message has never been received from its current queue and is ready. */
export function isFresh(message: Message): boolean {
  return message.state === "ready" && !isRedelivered(message);
}

/** Whether the message's retention period ends by the cluster time `time`. */
export function outlivesRetention(rules: JobRulesDeps, message: Message, time: number): boolean {
  if (!rules.isUnderRetention(message)) return false;
  return time >= (message.enqueuedSecond + Math.ceil(retentionMsOf(message) / 1_000)) * 1_000;
}

/** Makes the message's retention period start at the cluster time `dueAt`. */
export function restartRetention(message: Message, dueAt: number): void {
  message.enqueuedSecond = Math.floor(dueAt / 1_000);
}

/** Sets the failure reason of a message. A capped queue only replaces reasons. */
export function storeFailure(message: Message, failure: string): void {
  if (!message.queue.jobs.isCapped || message.failure !== "") message.failure = failure;
}

/** Adds a failed attempt to the message's record. */
export function recordFailedAttempt(message: Message, failure: string): void {
  if (message.queue.jobs.isCapped) return;
  const job = message.job ?? PLAIN_JOB;
  const attempts = [...job.attempts, { number: message.count, failure }].slice(-ATTEMPTS_MAX);
  message.job = { ...job, attempts };
}

/** Returns the delay that the queue's retry policy gives the message now, or undefined if there is no policy. */
export function policyDelayMs(message: Message): number | undefined {
  const { retry } = message.queue.attributes.jobs;
  return retry && backoffMs(retry, message.count - message.countOnArrival, message.sequence);
}

/** The hash that selects the jitter is part of the replicated behaviour, so the model has to use the same one. */
function backoffMs(policy: RetryPolicy, attempt: number, sequence: number): number {
  let ms = policy.initialMs;
  for (let n = 1; n < attempt; n++) ms = Math.min(policy.maxMs, (ms * policy.factorPercent) / 100);
  const mixed = Math.imul(sequence ^ Math.imul(attempt, 0x9e37_79b1), 0x85eb_ca6b);
  const fraction = (Math.imul(mixed ^ (mixed >>> 15), 0xc2b2_ae35) >>> 16) / 0x1_0000;
  return Math.ceil(ms * (1 - fraction * (policy.jitterPercent / 100)));
}
