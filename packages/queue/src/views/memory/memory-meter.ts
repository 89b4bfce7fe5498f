/**
 * Keeps a running estimate of the memory of one state machine. It is not replicated, so no command may depend on it.
 *
 * An update measures the queues that commands have named, and those that had changed when they were last measured.
 * Timers and deliveries change other queues too, so a sweep visits all of them in small steps. The sweep stops once it
 * has seen every queue since the last log entry, and an idle group then costs nothing.
 */

import { ByteReader } from "@kqueuey/base";
import { type CommandKind, fieldsOffset } from "../../format/commands/command.ts";
import { readCompletion } from "../../format/commands/job-commands.ts";
import { queueId as asQueueId, type QueueId } from "../../format/ids.ts";
import { isTopicName } from "../../format/queues/topic-names.ts";
import type { Core } from "../../state/core.ts";
import type { PeriodStore } from "../../state/dedup/period-store.ts";
import type { FlowTally } from "../../state/statistics/flow-tally.ts";
import { growsDefinitions } from "./definition-sizes.ts";
import { MemoryUsage, QueueMemory } from "./queue-memory.ts";

/** The maximum numbers of changed queues and of other queues that one update measures. */
const CHANGED_MAX = 2_048;
const SWEPT_MAX = 256;
/** A large definition takes longer to measure, so each part of this size counts as one more queue. */
const DEFINITION_BYTES_PER_STEP = 16_384;

/** The memory of one Raft group's replica, as of the last update. */
export class MemoryMeter {
  readonly totals: MemoryUsage = new MemoryUsage();
  /** The queues that have a backlog or evictable records, or are capped. */
  readonly holders: Map<number, QueueMemory> = new Map();
  readonly #core: Core;
  readonly #queues = new Map<QueueId, QueueMemory>();
  /** The sums over the partitions that have ids of their own, by the id of their queue. */
  readonly #partitioned = new Map<QueueId, MemoryUsage>();
  #sweep: Iterator<QueueId> | undefined;
  #unswept = 0;
  #steps = 0;
  #appliedIndex = 0;
  #storageBytesPerMessage = 0;
  #unreportedBytes = 0;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The archived request ids and deduplication ids, which each node evicts on its own. */
  get archives(): readonly PeriodStore[] {
    return this.#core.requests.archive.stores;
  }

  /** The state machine counts the messages that queues pass on in each tally that the caller adds to this set. */
  get flowTallies(): Set<FlowTally> {
    return this.#core.flowTallies;
  }

  /** The memory of the request ids of the last two minutes, which are replicated state. */
  get ledgerBytes(): number {
    const { requests } = this.#core;
    const [chunk] = requests.allUnits();
    return chunk === undefined ? 0 : requests.bytes - requests.archive.bytes;
  }

  /** Returns one figure of a queue, summed over its partitions in this Raft group. */
  bytesOf(publicId: QueueId, part: "backlog" | "fullLanes"): number {
    const own = this.holders.get(publicId)?.[part] ?? 0;
    return own + (this.#partitioned.get(publicId)?.[part] ?? 0);
  }

  /** Whether a validated command would add a queue, topic, partition or subscription, or enlarge one. */
  growsDefinitions(kind: CommandKind, id: QueueId | 0, command: Uint8Array): boolean {
    return growsDefinitions(this.#core, kind, id, command);
  }

  /** Returns the target of each follow-up message of a validated `complete`. */
  targetsOfCompletion(command: Uint8Array): QueueId[] {
    const { messages } = readCompletion(new ByteReader(command, fieldsOffset(command)));
    return messages.map(({ target }) => asQueueId(target));
  }

  /** Returns the number of messages, in any state, of one queue or partition. */
  messagesOf(id: QueueId): number {
    return this.#core.outboxOwner(id)?.stored ?? 0;
  }

  /** Whether the catalogue, which only group 0 has, lists a topic with this id. */
  listsTopic(id: QueueId): boolean {
    return isTopicName(this.#core.catalogue.byId(id)?.name ?? "");
  }

  /**
   * Sets the memory that the store uses to locate `bodies` live bodies. Log entries mix the bodies of several queues, so
   * each message counts with the mean. A small change of the mean is ignored, because it would change every queue.
   */
  setStorageBytes(bytes: number, bodies: number): void {
    const mean = Math.round(bytes / Math.max(1, bodies));
    if (Math.abs(mean - this.#storageBytesPerMessage) <= mean / 16) return;
    this.#storageBytesPerMessage = mean;
    this.#unswept = this.#queues.size;
  }

  /** Measures a bounded number of queues. A sweep takes at least `sweepUpdates` updates. */
  update(sweepUpdates = 1): this {
    const core = this.#core;
    core.unmeasured ??= allQueueIds(core);
    const { unmeasured } = core;
    if (core.appliedIndex !== this.#appliedIndex) this.#unswept = this.#queues.size;
    this.#appliedIndex = core.appliedIndex;
    this.#measureUnreported();
    let left = unmeasured.size;
    this.#steps = 0;
    for (const id of unmeasured) {
      if (left-- === 0 || this.#steps >= CHANGED_MAX) break;
      unmeasured.delete(id);
      if (this.#measure(id)) unmeasured.add(id);
    }
    this.#steps = 0;
    const sweptMax = Math.min(SWEPT_MAX, this.#queues.size / sweepUpdates);
    while (this.#steps < sweptMax && this.#unswept > 0) {
      const id = this.#nextOfSweep();
      if (id !== undefined && this.#measure(id)) unmeasured.add(id);
      this.#unswept -= 1;
    }
    return this;
  }

  /** Measures a queue at once if a command may have emptied it since the last update. */
  updateIfDrained(id: QueueId): void {
    if (this.#core.unmeasured?.has(id) === true && this.messagesOf(id) === 0) this.#measure(id);
  }

  /** The unreported blocks of fan-in belong to no queue, so only the totals include them. */
  #measureUnreported(): void {
    const change = this.#core.unreported.bytes - this.#unreportedBytes;
    this.#unreportedBytes += change;
    this.totals.backlog += change;
    this.totals.heap += change;
  }

  #nextOfSweep(): QueueId | undefined {
    const next = this.#sweep?.next();
    if (next?.done === false) return next.value;
    const sweep = this.#queues.keys();
    this.#sweep = sweep;
    return sweep.next().value;
  }

  /** Returns true if the queue has changed since an earlier measurement. */
  #measure(id: QueueId): boolean {
    const before = this.#queues.get(id);
    const after = new QueueMemory(this.#core, id, this.#storageBytesPerMessage);
    this.#steps += 1 + Math.floor(after.definitions / DEFINITION_BYTES_PER_STEP);
    if (before !== undefined && isSame(before, after)) return false;
    if (before === undefined) this.#unswept += 1;
    else this.#count(before, -1);
    this.#count(after, 1);
    if (after.total > 0) this.#queues.set(id, after);
    else this.#queues.delete(id);
    if (after.total > after.definitions || after.isCapped === true) this.holders.set(id, after);
    else this.holders.delete(id);
    return before !== undefined;
  }

  #count(queue: QueueMemory, sign: 1 | -1): void {
    this.totals.add(queue, sign);
    if (queue.publicId === queue.queueId) return;
    const sum = this.#partitioned.get(queue.publicId) ?? new MemoryUsage();
    sum.add(queue, sign);
    if (sum.total > 0) this.#partitioned.set(queue.publicId, sum);
    else this.#partitioned.delete(queue.publicId);
  }
}

function allQueueIds({ queueOrder, remnants, catalogue }: Core): Set<QueueId> {
  const ids = new Set(queueOrder);
  for (const { id } of remnants.values()) ids.add(id);
  for (const { queueId } of catalogue.units()) ids.add(queueId);
  return ids;
}

function isSame(a: QueueMemory, b: QueueMemory): boolean {
  return (
    a.backlog === b.backlog &&
    a.evictable === b.evictable &&
    a.definitions === b.definitions &&
    a.fullLanes === b.fullLanes &&
    a.isCapped === b.isCapped
  );
}
