/**
 * The logic of the renewal thread. It gets time and I/O through ports, so that the stack simulator can run it too.
 *
 * The thread knows every lease and when the main thread should renew it. If a renewal is overdue, this thread makes it
 * instead. It does so until the main thread resumes or has been blocked for longer than `blockedMaxMs`. It also keeps
 * trying after a lease's deadline, because the cluster extends the leases of workers after an outage.
 *
 * If the main thread is running, a late renewal usually means that the cluster is slow, and a second call would add to
 * its load. The thread then waits longer if the lease has time to spare. It still renews the lease before it is at
 * risk, because the main thread may be too busy, or its connection may be congested.
 */
import { elapsedMs } from "../async/elapsed.ts";
import { SharedCalls } from "../rpc/shared-calls.ts";
import { grownLeaseMs } from "./lease-growth.ts";
import { SharedRing } from "./shared-ring.ts";
import { NO_MARKS, StartMarks } from "./start-marks.ts";
import { Takeover, type UnstartedJobs } from "./takeover.ts";
import { type Post, ThreadCalls } from "./thread-calls.ts";
import {
  type ExitCall,
  type FromThread,
  HEARTBEAT,
  IDLE_SLEEP_MS,
  type LeaseRef,
  type ThreadBatch,
  type ThreadMemory,
  type ToThread,
} from "./thread-messages.ts";

/** The clock and the I/O of the renewal thread. */
export interface StandbyPorts {
  /** Reads the clock that the threads share. */
  nowMs(): number;
  readonly post: Post;
  /** Returns the next message from the main thread, if there is one. */
  receive(): ToThread | undefined;
  send(message: FromThread): void;
  /** Lets the exiting process end. */
  exited(): void;
}

interface Batch {
  readonly spec: ThreadBatch;
  /** A lower bound on `renewAtMs` of all leases in the batch. */
  renewAtMs: number;
  /** The leases by index. The map is built on demand, which is rarely necessary. */
  leases: Map<number, Lease> | undefined;
}

interface Lease extends LeaseRef {
  readonly spec: ThreadBatch;
  untilMs: number;
  /** When the main thread should have renewed the lease. */
  dueMs: number;
  /** When this thread renews the lease. */
  renewAtMs: number;
  /** How much later it does so while the main thread is running. */
  slackMs: number;
  busy: boolean;
  /** When the job started or, if this thread does not know that, when it was last known to be waiting. */
  startedMs: number;
  progress?: string | undefined;
}

const ENTRIES_MAX = 1_000;
const PART_BYTES = 8;
/**
 * This thread renews a lease once less than this fraction of it is left, not counting its growth. The main thread
 * should have renewed the lease by then.
 */
const LEFT_MIN = 0.4;
const RETRY_MS_MAX = 500;
/** How long each node may take to respond while the process is waiting to exit. */
const EXIT_POLL_TIMEOUT_MS = 300;
const EXIT_REQUEST_TIMEOUT_MS = 1_500;
/** The interval between connectivity probes, until one succeeds. */
const PROBE_PAUSE_MS = 5_000;
/** The sleep between checks, unless a short lease requires more frequent ones. */
const SLEEP_MS = 100;
/** The main thread counts as blocked when its heartbeat has stopped for this long. */
const BLOCKED_MS = 1_000;

/** Stands in for the main thread of one client. */
export class StandbyRenewer {
  readonly #ports: StandbyPorts;
  readonly #ring: SharedRing;
  readonly #marks: StartMarks;
  readonly #heartbeat: Int32Array;
  readonly #calls: ThreadCalls;
  readonly #takeover: Takeover;
  readonly #batches = new Map<number, Batch>();
  #lastContactMs: number;
  #lastRunMs: number;
  #sleepMs = SLEEP_MS;
  #lastBeat = 0;
  #lastBeatMs = 0;
  /** Until when the silence after the latest heartbeat is expected, if the client is idle. */
  #idleUntilMs = 0;
  /** How long this thread has run since the heartbeat last changed. */
  #silentMs = 0;
  /** The earliest time of the next connectivity probe. It is infinite once a node has responded. */
  #probeMs = 0;
  #hasReportedFailure = false;
  #identity: ToThread["identity"];

  constructor(memory: ThreadMemory, ports: StandbyPorts) {
    this.#ports = ports;
    this.#ring = new SharedRing(memory.ring);
    this.#marks = new StartMarks(memory.marks);
    this.#heartbeat = new Int32Array(memory.heartbeat);
    this.#calls = new ThreadCalls(ports.post);
    this.#takeover = new Takeover({
      ...ports,
      shared: new SharedCalls(memory.calls),
      calls: this.#calls,
    });
    this.#lastContactMs = ports.nowMs();
    this.#lastRunMs = this.#lastContactMs;
  }

  /** Whether a request is in flight. */
  get isBusy(): boolean {
    return this.#calls.inFlight > 0;
  }

  /** How long the thread may sleep before the next `run`. The main thread wakes it when the client stops being idle. */
  get sleepMs(): number {
    return Math.max(this.#sleepMs, this.#idleLeftMs);
  }

  /** How much longer the silence of an idle main thread is expected. It is 0 or less if the client is not idle. */
  get #idleLeftMs(): number {
    if (Atomics.load(this.#heartbeat, HEARTBEAT.isIdle) === 0) return 0;
    return this.#idleUntilMs - this.#ports.nowMs();
  }

  /** Reads everything that the main thread has reported, and starts the requests that are due. */
  run(): void {
    for (;;) {
      const message = this.#ports.receive();
      this.#calls.urls = message?.urls ?? this.#calls.urls;
      this.#identity = message?.identity ?? this.#identity;
      // Read the ring first, because the message may refer to batches that were written there before it.
      for (let batch = this.#ring.read(); batch !== undefined; batch = this.#ring.read())
        this.#add(batch);
      if (message === undefined) break;
      this.#handle(message);
    }
    if (this.#hasJustBlocked()) this.#takeover.begin(this.#takeUnstarted());
    this.#renewOverdue();
    this.#takeover.run();
  }

  #add(spec: ThreadBatch): void {
    this.#lastContactMs = this.#ports.nowMs();
    const renewAtMs = spec.untilMs - spec.leaseMs * LEFT_MIN;
    this.#batches.set(spec.id, { spec, renewAtMs, leases: undefined });
    this.#silentMs = 0;
    this.#sleepMs = Math.min(this.#sleepMs, spec.leaseMs / 20);
    if (this.#lastContactMs >= this.#probeMs) void this.#probe();
  }

  #handle({ progress, added, renewed = [], remaining = [], ended = [], exit }: ToThread): void {
    // Progress does not count as contact, because a handler that blocks the main thread may report it too.
    if (progress !== undefined) {
      const lease = this.#find(progress);
      if (lease !== undefined) lease.progress = progress.text;
      return;
    }
    this.#lastContactMs = this.#ports.nowMs();
    if (added !== undefined) this.#add(added);
    for (const renewal of renewed) {
      const [batch, lease] = [this.#batches.get(renewal.batch), this.#find(renewal)];
      if (batch === undefined || lease === undefined) continue;
      const { untilMs, growthMs } = renewal;
      lease.untilMs = untilMs;
      lease.progress = renewal.progress;
      lease.startedMs = renewal.startedMs ?? this.#lastContactMs;
      lease.dueMs = untilMs - growthMs - lease.spec.leaseMs / 2;
      lease.renewAtMs = untilMs - growthMs - lease.spec.leaseMs * LEFT_MIN;
      lease.slackMs = Math.min(growthMs / 2, lease.spec.leaseMs);
      // The main thread may have shortened the lease.
      batch.renewAtMs = Math.min(batch.renewAtMs, lease.renewAtMs);
    }
    for (const { batch: id, indexes } of remaining) {
      const batch = this.#batches.get(id);
      const kept = new Set(indexes);
      if (batch !== undefined)
        batch.leases = new Map([...leasesOf(batch)].filter(([at]) => kept.has(at)));
    }
    for (const id of ended) this.#batches.delete(id);
    if (exit !== undefined) void this.#exit(exit);
  }

  #find({ batch: id, at }: LeaseRef): Lease | undefined {
    const batch = this.#batches.get(id);
    return batch && leasesOf(batch).get(at);
  }

  async #exit(calls: readonly ExitCall[]): Promise<void> {
    this.#batches.clear();
    await this.#takeover.cancelPolls(EXIT_POLL_TIMEOUT_MS);
    const send = ({ method, request }: ExitCall) =>
      this.#calls.call(method, request, EXIT_REQUEST_TIMEOUT_MS);
    const unordered = calls.filter(({ isOrdered }) => isOrdered !== true).map(send);
    for (const call of calls) if (call.isOrdered === true) await send(call);
    await Promise.all(unordered);
    this.#ports.exited();
  }

  /** Returns true once for each `BLOCKED_MS` without a heartbeat, apart from the expected silence of an idle client. */
  #hasJustBlocked(): boolean {
    const nowMs = this.#ports.nowMs();
    const beat = Atomics.load(this.#heartbeat, HEARTBEAT.count);
    if (beat !== this.#lastBeat) this.#recordBeat(nowMs);
    // After a pause of the whole process, the main thread is about to continue too.
    const passedMs = this.#idleLeftMs > 0 ? 0 : Math.min(nowMs - this.#lastRunMs, BLOCKED_MS / 2);
    this.#silentMs = beat === this.#lastBeat ? this.#silentMs + passedMs : 0;
    this.#lastBeat = beat;
    this.#lastRunMs = nowMs;
    if (this.#silentMs < BLOCKED_MS) return false;
    this.#silentMs = 0;
    return true;
  }

  #recordBeat(nowMs: number): void {
    const ageMs = (nowMs - Atomics.load(this.#heartbeat, HEARTBEAT.atMs)) | 0;
    // The heartbeat came after the previous run. It states another time if a user's test has faked the clock.
    const isPlausible = ageMs >= 0 && ageMs <= nowMs - this.#lastRunMs + 1;
    this.#lastBeatMs = nowMs;
    this.#idleUntilMs = nowMs - (isPlausible ? ageMs : 0) + IDLE_SLEEP_MS;
  }

  #takeUnstarted(): UnstartedJobs[] {
    return [...this.#batches.values()].flatMap((batch) => {
      const { id, queue, firstMark } = batch.spec;
      if (firstMark === NO_MARKS) return [];
      const leases = leasesOf(batch);
      const taken = [...leases.values()].filter(({ at }) =>
        this.#marks.takeBack(id, firstMark + at),
      );
      if (taken.length === 0) return [];
      for (const { at } of taken) leases.delete(at);
      this.#ports.send({ returned: { queue, leases: taken.map(refOf) } });
      return { queue, handles: taken.map(handleOf), isOpen: () => this.#batches.has(id) };
    });
  }

  #renewOverdue(): void {
    if (this.#batches.size === 0) this.#sleepMs = SLEEP_MS;
    const nowMs = this.#ports.nowMs();
    const isMainRunning = nowMs - this.#lastBeatMs < BLOCKED_MS / 2;
    const byCall = new Map<string, Lease[]>();
    for (const batch of this.#batches.values()) {
      if (nowMs < batch.renewAtMs) continue;
      for (const lease of leasesOf(batch).values()) {
        if (lease.busy || nowMs < lease.renewAtMs || nowMs > this.#hungAtMs(lease)) continue;
        if (isMainRunning && nowMs < lease.renewAtMs + lease.slackMs) continue;
        // The first characters of a receipt name its Raft group. One call for two groups would fail if either is down.
        const key = `${batch.spec.leaseMs} ${batch.spec.queue} ${handleOf(lease).slice(0, 4)}`;
        const due = byCall.get(key) ?? [];
        if (due.push(lease) === 1) byCall.set(key, due);
      }
    }
    for (const due of byCall.values()) {
      for (let at = 0; at < due.length; at += ENTRIES_MAX)
        void this.#renew(due.slice(at, at + ENTRIES_MAX));
    }
  }

  #hungAtMs({ dueMs, spec }: Lease): number {
    return Math.max(this.#lastContactMs, dueMs) + spec.blockedMaxMs;
  }

  /** A renewal never moves the deadline back, and does not grow beyond the time at which the process counts as hung. */
  #lengthOf(lease: Lease, nowMs: number): number {
    const { spec, untilMs } = lease;
    const grownMs = Math.min(
      grownLeaseMs(spec, nowMs - spec.receivedMs),
      this.#hungAtMs(lease) - nowMs,
    );
    return Math.ceil(Math.max(spec.leaseMs, grownMs, untilMs - nowMs));
  }

  async #renew(due: readonly Lease[]): Promise<void> {
    const spec = due[0]?.spec;
    if (spec === undefined) return;
    const { queue, leaseMs } = spec;
    const sentMs = this.#ports.nowMs();
    const details = this.#describeWorker(spec, sentMs);
    const entries = due.map((lease) => ({
      receiptHandle: handleOf(lease),
      visibilityTimeoutMs: this.#lengthOf(lease, sentMs),
      progress: lease.progress,
      runningMs:
        details && this.#mayBeRunning(lease) ? elapsedMs(lease.startedMs, sentMs) : undefined,
    }));
    for (const lease of due) lease.busy = true;
    // A slow node gets half of the time that is left, and another node the rest. After the deadline there is no hurry.
    const leftMs = Math.min(...due.map(({ untilMs }) => untilMs)) - sentMs;
    const response = await this.#calls.call(
      "Extend",
      { queue, entries, omitSuccesses: true, ...details },
      leftMs > 0 ? Math.max(leaseMs / 5, leftMs / 2) : leaseMs / 2,
    );
    const retryAtMs = this.#ports.nowMs() + Math.min(RETRY_MS_MAX, leaseMs / 20);
    for (const lease of due) {
      lease.busy = false;
      lease.slackMs = 0;
      lease.renewAtMs = Math.max(lease.renewAtMs, retryAtMs);
    }
    if (response === undefined) {
      if (!this.#hasReportedFailure) this.#ports.send({ failure: this.#calls.lastFailure });
      this.#hasReportedFailure = true;
      return;
    }
    const others = new Map(response.results?.map(({ index = 0, outcome }) => [index, outcome]));
    const renewed = due.flatMap((lease, at) => {
      if ((others.get(at) ?? "effective") !== "effective") return [];
      const lengthMs = entries[at]?.visibilityTimeoutMs ?? leaseMs;
      lease.untilMs = Math.max(lease.untilMs, sentMs + lengthMs);
      lease.renewAtMs = Math.max(lease.renewAtMs, sentMs + leaseMs * (1 - LEFT_MIN));
      return { ...refOf(lease), lengthMs };
    });
    const ended = due
      .filter((_, at) => ["gone", "stale"].includes(others.get(at) ?? ""))
      .map(refOf);
    for (const { batch, at } of ended) this.#batches.get(batch)?.leases?.delete(at);
    // The response lists an effective renewal only if its message has been cancelled.
    const cancelled = due.filter((_, at) => others.get(at) === "effective").map(refOf);
    this.#ports.send({ renewed: { sentMs, leases: renewed }, ended, cancelled });
  }

  #describeWorker({ concurrency }: ThreadBatch, nowMs: number): object | undefined {
    if (this.#identity === undefined || concurrency === 0) return undefined;
    const { name, host, startedMs } = this.#identity;
    const report = { host, uptimeMs: elapsedMs(startedMs, nowMs), concurrency };
    return { worker: name, report };
  }

  #mayBeRunning({ spec: { id, firstMark }, at }: Lease): boolean {
    return firstMark === NO_MARKS || !this.#marks.isWaiting(id, firstMark + at);
  }

  /** Checks that HTTP reaches a node. Some proxies pass the client's WebSocket connections but not HTTP requests. */
  async #probe(): Promise<void> {
    this.#probeMs = this.#lastContactMs + PROBE_PAUSE_MS;
    if ((await this.#calls.call("ListQueues", { limit: 1 })) === undefined) return;
    this.#probeMs = Number.POSITIVE_INFINITY;
    this.#ports.send({ isConnected: true });
  }
}

function leasesOf(batch: Batch): Map<number, Lease> {
  if (batch.leases !== undefined) return batch.leases;
  const { spec } = batch;
  const { receipts, leaseMs, untilMs } = spec;
  const count = "parts" in receipts ? receipts.parts.length / PART_BYTES : receipts.length;
  const dueMs = untilMs - leaseMs / 2;
  batch.leases = new Map();
  for (let at = 0; at < count; at++) {
    batch.leases.set(at, {
      batch: spec.id,
      at,
      spec,
      untilMs,
      dueMs,
      renewAtMs: batch.renewAtMs,
      slackMs: 0,
      busy: false,
      startedMs: spec.receivedMs,
    });
  }
  return batch.leases;
}

function refOf({ batch, at }: LeaseRef): LeaseRef {
  return { batch, at };
}

function handleOf({ at, spec }: Lease): string {
  const { receipts } = spec;
  if (!("parts" in receipts)) return receipts[at] ?? "";
  const { head, parts, tail } = receipts;
  const part = parts.subarray(at * PART_BYTES, (at + 1) * PART_BYTES);
  return Buffer.concat([head, part, tail]).toString("base64url");
}
