/**
 * Keeps the queues of one Raft group within their share of memory (see job-memory-monitor.ts). A queue above its
 * share is handled in three stages:
 *
 * 1. It loses results, down to half of the share.
 * 2. Its sends and new schedules are refused.
 * 3. If receives and releases make it grow further, it is capped, and drops the details that they would add.
 *
 * A topic is capped once its copies for full queues use more memory than is still free. Those lanes then overflow, so
 * only its other copies count towards the share at which publishes are refused.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import type { CommandSpec, JobMemory, MemoryLimit, QueueId, QueueMachine } from "@kqueuey/queue";
import { ENTRY_OPERATIONS_MAX, encodeLimitMemory } from "@kqueuey/queue";
import { type Failure, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { type Headroom, type JobMemoryMonitor, SHARE_FACTOR } from "./job-memory-monitor.ts";

const MIB = 1_048_576;
/** A queue is capped above this multiple of its share, and stays capped down to half of that. */
const CAP_FACTOR = 4;
/**
 * Once the budget is exceeded by this part, no queue may add job state. A small queue could otherwise keep filling its
 * dead-letter queue.
 */
const OVERDRAFT = 1 / 4;
/** A send can create about this many bytes of job state for each byte of its command. */
const EXPANSION = 8;
/** Sends with job options are never throttled while fewer bytes than this are waiting to be applied. */
const PROPOSED_BYTES_MIN = 4 * MIB;
const RETRY = failure("THROTTLED", "the memory for job state is almost full: retry shortly");
/** The waiting copies of a topic count as its job state, because a node can hold the backlogs of many Raft groups. */
const BACKLOG_FULL = failure(
  "THROTTLED",
  "the backlog of the topic has reached its share of a node's memory: publish again once its queues have caught up, discard a backlog, or give the nodes more memory",
);

/** The collaborators of {@link MemoryGuard}. */
export interface MemoryGuardDeps {
  group(): GroupId;
  monitor(): JobMemoryMonitor;
  machine(): QueueMachine;
  proposedBytes(): number;
  propose(command: Uint8Array, operations: number, pending: PendingCommand): void;
}

/** A refused call, whose earlier attempt may be among the sends that are still in flight. */
interface Refusal {
  readonly ticket: Ticket;
  readonly command: Uint8Array;
  readonly reply: Failure;
}

/** The memory limits of one period of leadership. */
export class MemoryGuard implements LeaderTask {
  readonly #deps: MemoryGuardDeps;
  /** The monitor's last measurement that this guard has acted on or has to ignore. */
  #measurement = 0;
  #headroom: Headroom = { budget: Infinity, free: Infinity, share: Infinity };
  #limitsInFlight = 0;
  #sendsEnded = 0;
  /** The refusals that wait, by the value of `#sendsEnded` at which they become certain. */
  readonly #refusals = new Map<number, Refusal[]>();

  constructor(deps: MemoryGuardDeps) {
    this.#deps = deps;
  }

  /** Acts on a new measurement: evicts results, and caps or uncaps queues. */
  run(): void {
    const monitor = this.#deps.monitor();
    const group = this.#deps.group();
    if (monitor.measurements === this.#measurement) return;
    this.#measurement = monitor.measurements;
    this.#headroom = monitor.headroomOf(group);
    if (this.#limitsInFlight > 0) return;
    for (const queue of monitor.queuesOf(group)) {
      if (queue.isCapped === undefined) continue;
      const limit = this.#limitFor(queue);
      if (limit.evictBytes > 0 || limit.isCapped !== queue.isCapped)
        this.#propose(queue.queueId, limit);
    }
  }

  /** Returns the error for a validated command that there is no memory for, or undefined if it may be proposed. */
  check(spec: CommandSpec, queueId: QueueId, command: Uint8Array): Failure | undefined {
    const monitor = this.#deps.monitor();
    const machine = this.#deps.machine();
    const addsState =
      spec.kind === "sendJobs" ||
      spec.kind === "sendFifoJobs" ||
      (spec.kind === "putSchedule" && machine.jobs.growsSchedules(queueId, command));
    // A plain message can gain job state later, when it is received or fails.
    if (!addsState && (spec.partitionBy === undefined || monitor.usedBytes === 0)) return undefined;
    const { budget, free, share } = this.#headroom;
    const { bytes, resultBytes, fullLaneBytes } = monitor.usageOf(
      machine.partitions.parentOf(queueId) ?? queueId,
    );
    const evictable = Math.max(0, resultBytes - share / 2);
    const isOverdrawn = free < -OVERDRAFT * budget;
    const isExhausted = addsState && isOverdrawn;
    if (isExhausted || bytes - evictable - (isOverdrawn ? 0 : fullLaneBytes) > share) {
      if (machine.isKnownRequest(command)) return undefined;
      return machine.topics.has(queueId) ? BACKLOG_FULL : limitReached(bytes, isExhausted);
    }
    const proposedMax = Math.max(PROPOSED_BYTES_MIN, free / EXPANSION);
    return addsState && this.#deps.proposedBytes() > proposedMax ? RETRY : undefined;
  }

  /** Replies to a refused call. The error promises that nothing was stored, so it waits for the sends in flight. */
  refuse(refusal: Refusal, sendsInFlight: number): void {
    if (sendsInFlight === 0 || refusal.reply === RETRY) {
      refusal.ticket.reply(refusal.reply);
      return;
    }
    const certainAt = this.#sendsEnded + sendsInFlight;
    const waiting = this.#refusals.get(certainAt);
    if (waiting === undefined) this.#refusals.set(certainAt, [refusal]);
    else waiting.push(refusal);
  }

  /** Records that the oldest send in flight was applied. */
  onSendSettled(): void {
    this.#sendsEnded += 1;
    const certain = this.#refusals.get(this.#sendsEnded);
    if (certain === undefined) return;
    this.#refusals.delete(this.#sendsEnded);
    for (const { ticket, command, reply } of certain)
      ticket.reply(this.#deps.machine().isKnownRequest(command) ? RETRY : reply);
  }

  /** Records that this leader will not learn the outcome of a send. */
  onSendLost(): void {
    const uncertain = [...this.#refusals.values()].flat();
    this.#refusals.clear();
    for (const { ticket } of uncertain) ticket.reply(RETRY);
  }

  #limitFor(queue: JobMemory): MemoryLimit {
    const monitor = this.#deps.monitor();
    const { share } = this.#headroom;
    const { bytes, resultBytes, fullLaneBytes } = monitor.usageOf(queue.publicId);
    if (queue.fullLaneBytes !== undefined)
      return { isCapped: fullLaneBytes > share / SHARE_FACTOR, evictBytes: 0 };
    // Each evicted byte also raises the share.
    const excess = Math.min(bytes - share, resultBytes - share / 2) / (1 + SHARE_FACTOR);
    const capAt = (queue.isCapped === true ? CAP_FACTOR / 2 : CAP_FACTOR) * share;
    return {
      isCapped: bytes - resultBytes > capAt,
      evictBytes: excess > 0 ? Math.ceil((excess * queue.resultBytes) / resultBytes) : 0,
    };
  }

  #propose(queueId: QueueId, limit: MemoryLimit): void {
    const monitor = this.#deps.monitor();
    const writer = new ByteWriter();
    encodeLimitMemory(writer, queueId, limit);
    const ended = (): void => {
      this.#limitsInFlight -= 1;
      this.#measurement = monitor.measurements;
      monitor.invalidate();
    };
    this.#limitsInFlight += 1;
    // An eviction can take the work of a whole entry.
    const operations = limit.evictBytes > 0 ? ENTRY_OPERATIONS_MAX : 1;
    this.#deps.propose(writer.take(), operations, { settled: ended, lost: ended });
  }
}

function limitReached(bytes: number, isExhausted: boolean): Failure {
  const cause = isExhausted
    ? "a node has no memory left for job state"
    : `the queue has reached its share of a node's memory for job state, at ${Math.ceil(bytes / MIB)} MiB`;
  return failure(
    "LIMIT_REACHED",
    `${cause} (slots, failed attempts, rate limits, results and schedules): let workers catch up, remove messages or schedules, or give the nodes more memory`,
  );
}
