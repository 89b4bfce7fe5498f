/**
 * A reference model of a standard queue with job control. It scans a plain list for every decision, and keeps token
 * buckets as amounts of credit, so it shares no data structure with the machine. Dead letters are only counted.
 */
import { DEAD_LETTER_NOW, type JobAttributes, type Limit, PRIORITIES } from "../../src/index.ts";
import type { TestLease } from "../commands.ts";
import type { JobCommand, TestJob } from "../job-driver.ts";

interface Message {
  /** The position in the queue. */
  readonly sequence: number;
  /** The sequence number that the send returned. */
  id: number;
  job: TestJob;
  /** "blocked" waits for the in-flight message of its slot. */
  state: "ready" | "delayed" | "leased" | "blocked";
  until: number;
  token: number;
  receives: number;
  expiresAt: number;
  firstSentAt: number;
  /** The tokens of all its deliveries. */
  tokens: number[];
  endsAs?: "cancelled" | "done";
}

/** The model of one queue. */
export class JobModel {
  now = 1_000;
  deadLetters = 0;
  messages: Message[] = [];
  readonly #jobs: JobAttributes;
  readonly #level: number;
  readonly #maximumReceives: number;
  readonly #results = new Map<number, { status: string; until: number }>();
  /** In ms of refill time, by group. The queue's own bucket has the name "". */
  readonly #buckets = new Map<string, { credit: number; at: number }>();
  readonly #holds = new Map<string, number>();
  #nextSequence = 1;
  #nextToken = 1;

  constructor(jobs: JobAttributes, maximumReceives: number, level: number) {
    this.#level = level;
    this.#jobs = jobs;
    this.#maximumReceives = maximumReceives;
  }

  /** The numbers of available, in-flight and delayed messages. */
  get depth(): number[] {
    const count = (...states: string[]) =>
      this.messages.filter((m) => states.includes(m.state)).length;
    return [count("ready"), count("leased"), count("delayed", "blocked")];
  }

  status(sequence: number): string {
    const state = this.messages.find((m) => m.id === sequence)?.state;
    if (state !== undefined) return state === "leased" ? "running" : "waiting";
    const result = this.#results.get(sequence);
    return result !== undefined && result.until > this.now ? result.status : "unknown";
  }

  advanceTo(now: number): void {
    this.now = now;
    const due = this.messages.filter(
      (m) => ["delayed", "leased"].includes(m.state) && m.until <= now,
    );
    for (const message of due.sort((a, b) => a.until - b.until)) {
      if (message.state === "delayed") message.state = "ready";
      else this.#retry(message, this.#backoff(message) ?? 0);
    }
    for (const message of this.messages) {
      if (message.state !== "leased" && message.expiresAt <= now) this.#expire(message);
    }
  }

  receive(limit: number, leaseMs: number): number[] {
    const leased: number[] = [];
    while (leased.length < limit && this.#allows("", this.#jobs.limit)) {
      const message = this.#next();
      if (message === undefined) break;
      const { group } = message.job;
      this.#charge("", this.#jobs.limit);
      if (group !== undefined) this.#charge(group, this.#limitOf(group));
      message.receives += 1;
      message.token = this.#nextToken++;
      message.tokens.push(message.token);
      this.#put(message, "leased", this.now + leaseMs);
      leased.push(message.sequence);
    }
    return leased;
  }

  /** Applies a command, and returns the sequence numbers of a send, or else the result. */
  apply(command: JobCommand): unknown {
    if (command.op === "sendJobs") return this.#send(command.messages, 0);
    if (command.op === "removeMessages") return this.#remove(command);
    if (command.op === "changeMessage") return this.#change(command);
    if (command.op !== "complete" && command.op !== "releaseJobs") throw new Error(command.op);
    const message = this.#leased(command.lease);
    if (typeof message === "string") return message;
    if (message.endsAs) this.#end(message, message.endsAs);
    if (command.op === "complete") {
      if (message.endsAs) return "gone";
      if (this.#level < 6 && this.#isFull(command.messages ?? [], 1)) return "queue-full";
      this.#end(message, "done");
      for (const job of command.messages ?? []) this.#store(job);
      return "completed";
    }
    if (message.state !== "leased") return "not-in-flight";
    const [, , ms = 0] = command.lease;
    const { group } = message.job;
    const heldUntil = this.now + (command.holdGroupMs ?? 0);
    if (group !== undefined)
      this.#holds.set(group, Math.max(this.#holds.get(group) ?? 0, heldUntil));
    if (message.endsAs) return "ok";
    if (command.isPostponed) {
      message.receives -= 1;
      message.token = 0;
      this.#retry(message, ms);
    } else if (ms === DEAD_LETTER_NOW) this.#end(message, "dead");
    else this.#retry(message, (command.usesRetryPolicy ? this.#backoff(message) : undefined) ?? ms);
    return "ok";
  }

  /** Applies an acknowledgement that accepts the receipt of an earlier delivery. */
  acknowledgeEarlier([sequence, token]: TestLease): string {
    const message = this.messages.find((m) => m.sequence === sequence);
    if (message === undefined) return "gone";
    if (message.token === token) {
      this.#end(message, message.endsAs ?? "done");
      return message.endsAs === "done" ? "gone" : "ok";
    }
    const earlierReceives = message.receives - Math.sign(message.token);
    if (earlierReceives === 0 || !message.tokens.includes(token)) return "stale";
    if (message.endsAs) return "gone";
    const { limit, groupLimit, groupOverrides } = this.#jobs;
    const restriction = message.job.slot ?? limit ?? groupLimit ?? groupOverrides;
    if (message.state === "leased" && restriction !== undefined) message.endsAs = "done";
    else this.#end(message, "done");
    return "ok";
  }

  #leased([sequence, token]: TestLease): Message | "gone" | "stale" {
    const message = this.messages.find((m) => m.sequence === sequence);
    if (message === undefined) return "gone";
    return message.token === token ? message : "stale";
  }

  #next(): Message | undefined {
    const allowed = this.messages.filter(({ state, job: { group } }) => {
      return (
        state === "ready" && (group === undefined || this.#allows(group, this.#limitOf(group)))
      );
    });
    const heads = PRIORITIES.flatMap((priority) => {
      const level = allowed.filter(({ job }) => (job.priority ?? "normal") === priority);
      return level.find(({ receives }) => receives > 0) ?? level[0] ?? [];
    });
    if (this.#nextToken % 10 === 0 && !this.#jobs.strictPriority)
      heads.sort((a, b) => a.sequence - b.sequence);
    return heads[0];
  }

  #limitOf(group: string): Limit | undefined {
    return (
      this.#jobs.groupOverrides?.find((each) => each.group === group)?.limit ??
      this.#jobs.groupLimit
    );
  }

  #allows(group: string, limit: Limit | undefined): boolean {
    if ((this.#holds.get(group) ?? 0) > this.now) return false;
    const running = this.messages.filter(
      (m) => m.state === "leased" && (group === "" || m.job.group === group),
    );
    if (limit?.inFlight && running.length >= limit.inFlight) return false;
    return this.#creditAfterLease(group, limit) >= 0;
  }

  #creditAfterLease(group: string, limit: Limit | undefined): number {
    if (limit?.rate === undefined) return 0;
    const cost = limit.rate.perMs / limit.rate.count;
    const { credit, at } = this.#buckets.get(group) ?? { credit: Infinity, at: 0 };
    return Math.min(credit + this.now - at, limit.rate.burst * cost) - cost;
  }

  #charge(group: string, limit: Limit | undefined): void {
    this.#buckets.set(group, { credit: this.#creditAfterLease(group, limit), at: this.now });
  }

  #waitingIn(slot: string | undefined): Message | undefined {
    return this.messages.find(
      (m) => slot !== undefined && m.job.slot === slot && m.state !== "leased",
    );
  }

  #isFull(jobs: readonly TestJob[], freed: number): boolean {
    const added = jobs.filter(({ slot }, i) => {
      return (
        slot === undefined ||
        (!this.#waitingIn(slot) && jobs.findIndex((job) => job.slot === slot) === i)
      );
    });
    return (
      added.length > 0 &&
      this.messages.length - freed + added.length > (this.#jobs.maxMessages ?? Infinity)
    );
  }

  #send(jobs: readonly TestJob[], freed: number): number[] | string {
    return this.#isFull(jobs, freed) ? "queue-full" : jobs.map((job) => this.#store(job));
  }

  #store(job: TestJob): number {
    const old = this.#waitingIn(job.slot);
    const firstSentAt = old?.receives === 0 ? old.firstSentAt : this.now;
    const latest = job.slot === undefined ? Infinity : firstSentAt + (job.maxDelayMs ?? Infinity);
    const dueAt = Math.max(this.now, Math.min(this.now + (job.delayMs ?? 0), latest));
    if (
      old?.state === "ready" &&
      old.receives === 0 &&
      dueAt === this.now &&
      old.job.group === job.group
    ) {
      this.#replace(old, job);
      this.#start(old, dueAt);
      return old.id;
    }
    if (old !== undefined) this.#end(old, "cancelled");
    const isBlocked = job.slot !== undefined && this.messages.some((m) => m.job.slot === job.slot);
    const times = { until: dueAt, expiresAt: Infinity, firstSentAt };
    const message: Message = {
      id: this.#nextSequence,
      sequence: this.#nextSequence++,
      job,
      state: "blocked",
      token: 0,
      tokens: [],
      receives: 0,
      ...times,
    };
    this.messages.push(message);
    if (!isBlocked) this.#start(message, dueAt);
    return message.sequence;
  }

  #change({
    action,
    message: key,
    includesRunning,
    delayMs = 0,
  }: Extract<JobCommand, { op: "changeMessage" }>): string {
    const message = this.messages.findLast((m) => m.sequence === key || m.job.slot === key);
    if (message === undefined || message.endsAs === "done") return "gone";
    const first = this.messages.find((m) => m.sequence === key || m.job.slot === key);
    if (includesRunning && first?.state === "leased") first.endsAs ??= "cancelled";
    if (message.state === "leased") return includesRunning ? "cancelled" : "in-flight";
    if (action === "retry") return "not-dead-letter";
    if (action === "cancel") this.#end(message, "cancelled");
    else if (message.state === "blocked") message.until = this.now + delayMs;
    else if (message.receives === 0) this.#start(message, this.now + delayMs);
    else this.#put(message, delayMs > 0 ? "delayed" : "ready", this.now + delayMs);
    return action === "cancel" ? "cancelled" : "rescheduled";
  }

  #remove({ removal }: Extract<JobCommand, { op: "removeMessages" }>): string {
    const message = this.messages.find((m) => m.sequence === removal.sequence);
    if (message?.id !== removal.originSequence) return "gone";
    if (message.state === "leased") return "stale";
    this.#end(message, "unknown");
    return "ok";
  }

  #replace(old: Message, job: TestJob): void {
    const keptMs = old.job.keepResultMs ?? 0;
    if (this.#level < 6) {
      old.job = { ...job, keepResultMs: Math.max(job.keepResultMs ?? 0, keptMs) };
      return;
    }
    this.#results.set(old.id, { status: "cancelled", until: this.now + keptMs });
    old.id = this.#nextSequence++;
    old.job = job;
    old.tokens = [];
  }

  #start(message: Message, dueAt: number): void {
    message.expiresAt = dueAt + (message.job.ttlMs ?? Infinity);
    this.#put(message, dueAt > this.now ? "delayed" : "ready", dueAt);
  }

  #put(message: Message, state: Message["state"], until: number): void {
    message.state = state;
    message.until = until;
  }

  #backoff({ receives }: Message): number | undefined {
    const { retry } = this.#jobs;
    return (
      retry &&
      Math.min(retry.maxMs, retry.initialMs * (retry.factorPercent / 100) ** (receives - 1))
    );
  }

  #retry(message: Message, delayMs: number): void {
    if (message.endsAs) this.#end(message, message.endsAs);
    else if (message.receives >= this.#maximumReceives) this.#end(message, "dead");
    else if (this.#waitingIn(message.job.slot) !== undefined) this.#end(message, "cancelled");
    else if (message.expiresAt <= this.now) this.#expire(message);
    else this.#put(message, delayMs > 0 ? "delayed" : "ready", this.now + delayMs);
  }

  #expire(message: Message): void {
    if (this.#jobs.deadLetterExpired) this.deadLetters += 1;
    this.#end(message, "expired");
  }

  #end(message: Message, status: string): void {
    this.messages = this.messages.filter((m) => m !== message);
    if (status === "dead") this.deadLetters += 1;
    this.#results.set(message.id, {
      status,
      until: this.now + (message.job.keepResultMs ?? 0),
    });
    const next = this.#waitingIn(message.job.slot);
    if (next?.state === "blocked") this.#start(next, Math.max(this.now, next.until));
  }
}
