/**
 * Recognises a steady stream of requests at a leader, and uses it to save work.
 *
 * A worker's acknowledgement would take a replication round of its own, for which the next send would have to wait.
 * While entries follow each other closely, acknowledgements that release no other work are therefore deferred until
 * the next entry. If that entry does not come, its sender may be waiting for the acknowledgement, so the leader backs
 * off. A deferred acknowledgement is proposed in the first run after `GAP_MS_MAX`, at the latest on the next tick.
 */
import { COMMAND, type QueueId, type QueueMachine, queueIdOf } from "@kqueuey/queue";

/** Traffic is steady while the entries that cannot be deferred are less than this far apart. */
export const GAP_MS_MAX = 8;
/** Larger batches of acknowledgements are worth their own round. */
export const DEFERRED_OPERATIONS_MAX = 64;
/** The number of steady entries before deferring starts. It doubles whenever the next entry does not come. */
const BACKOFF_ENTRIES = { min: 16, max: 4_096 };
/** Each success multiplies the backoff by this factor, so 22 successes make up for one failure. */
const BACKOFF_DECAY = 31 / 32;
/** Nothing is deferred this close to a deadline, which may be that of the acknowledged lease. */
const DEADLINE_MARGIN_MS = 100;
/** Traffic is plain once it has consisted of sends, receives and acknowledgements for this long. */
export const PLAIN_AFTER_MS = 500;

const ACKNOWLEDGEMENTS: ReadonlySet<unknown> = new Set([
  COMMAND.tombstone,
  COMMAND.tombstoneRanges,
]);
const SENDS_AND_RECEIVES: ReadonlySet<unknown> = new Set([
  COMMAND.send,
  COMMAND.sendBatch,
  COMMAND.receive,
]);

/** The collaborators of {@link SteadyTraffic}. */
export interface SteadyTrafficDeps {
  machine(): QueueMachine;
  /** Returns true if a receive is waiting on the queue, and no caller is waiting for a result. */
  hasOnlyIdleWorkers(queue: QueueId): boolean;
}

/** Follows the commands of one period of leadership. */
export class SteadyTraffic {
  readonly #deps: SteadyTrafficDeps;
  /** The queue of each acknowledgement in the open entry, and the number of their leases. */
  #queues: QueueId[] = [];
  #operations = 0;
  /** True if the open entry has a command that is never deferred. */
  #isUrgent = false;
  #hasDeferred = false;
  #lastUrgentMs = Number.NEGATIVE_INFINITY;
  #steadyUntilMs = Number.NEGATIVE_INFINITY;
  #plainFromMs = 0;
  #backoffEntries = BACKOFF_ENTRIES.min;
  #entriesToSkip = BACKOFF_ENTRIES.min;

  constructor(deps: SteadyTrafficDeps) {
    this.#deps = deps;
  }

  /** Records a command that was added to the open entry. */
  recordCommand(command: Uint8Array, operations: number, nowMs: number): void {
    if (ACKNOWLEDGEMENTS.has(command[0])) {
      this.#operations += operations;
      if (this.#operations > DEFERRED_OPERATIONS_MAX) this.#isUrgent = true;
      if (!this.#isUrgent) this.#queues.push(queueIdOf(command));
      return;
    }
    this.#isUrgent = true;
    if (!SENDS_AND_RECEIVES.has(command[0])) this.#plainFromMs = nowMs + PLAIN_AFTER_MS;
  }

  /** Records that the open entry was proposed. */
  recordEntry(nowMs: number): void {
    const isOnTime = nowMs - this.#lastUrgentMs < GAP_MS_MAX;
    if (this.#hasDeferred && !isOnTime) {
      this.#backoffEntries = Math.min(2 * this.#backoffEntries, BACKOFF_ENTRIES.max);
      this.#entriesToSkip = this.#backoffEntries;
    } else if (this.#hasDeferred && this.#isUrgent)
      this.#backoffEntries = Math.max(this.#backoffEntries * BACKOFF_DECAY, BACKOFF_ENTRIES.min);
    if (this.#isUrgent) {
      this.#lastUrgentMs = nowMs;
      if (isOnTime) this.#steadyUntilMs = nowMs + GAP_MS_MAX;
      if (isOnTime && this.#entriesToSkip > 0) this.#entriesToSkip -= 1;
    }
    this.#queues = [];
    this.#operations = 0;
    this.#isUrgent = false;
    this.#hasDeferred = false;
  }

  /** Decides whether the open entry waits for another command. */
  defersEntry(nowMs: number, clusterNow: number): boolean {
    if (this.#isUrgent || this.#entriesToSkip > 0 || nowMs >= this.#steadyUntilMs) return false;
    const dueMs = this.#deps.machine().nextDue();
    if (dueMs !== undefined && dueMs < clusterNow + DEADLINE_MARGIN_MS) return false;
    for (const queue of this.#queues) if (!this.#mayWait(queue)) return false;
    this.#hasDeferred = true;
    return true;
  }

  /** Returns true during steady traffic that needs none of the leader's optional features. */
  isPlain(nowMs: number): boolean {
    if (nowMs >= this.#steadyUntilMs || nowMs < this.#plainFromMs) return false;
    return this.#deps.machine().transfers.isIdle;
  }

  /** In a FIFO queue or under a limit, an acknowledgement can make the next message available. */
  #mayWait(queue: QueueId): boolean {
    const machine = this.#deps.machine();
    if (machine.attributes(queue)?.fifo !== undefined || machine.jobs.isLimited(queue))
      return false;
    return machine.receivable(queue) === 0 && this.#deps.hasOnlyIdleWorkers(queue);
  }
}
