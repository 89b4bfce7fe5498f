/** The read-only views of job control: counts, results and schedules. */

import {
  hasRecordOfKey,
  messagesOfKey,
  wasCancelledBefore,
} from "../apply/dedup/cancelled-keys.ts";
import { importsOfKey } from "../apply/dedup/imported-keys.ts";
import { listParentsAtRisk } from "../apply/fan-in/parents-at-risk.ts";
import { isNearLimit, limitsGroups, queueAllowance } from "../apply/limits/delivery-limits.ts";
import { findOccupant, newestInSlot } from "../apply/messages/slot-precedence.ts";
import { resultKeyOf } from "../apply/results/results.ts";
import { exceedsHardLimits } from "../apply/sends/store-message.ts";
import { partsOf } from "../format/commands/keyed-batch.ts";
import type { StoredMessage } from "../format/commands/outcome.ts";
import { commandSpec } from "../format/entries/command-spec.ts";
import { sequence as asSequence, type QueueId } from "../format/ids.ts";
import { type Job, PLAIN_JOB } from "../format/messages/job-record.ts";
import type { SendOrder } from "../format/messages/send-order.ts";
import { hasLimits } from "../format/queues/job-attributes.ts";
import { splitSend } from "../format/routing/addressing.ts";
import type { Core } from "../state/core.ts";
import type { ParentList } from "../state/fan-in/waiting-parents.ts";
import { idOf, idOfMoved, locate } from "../state/message-location.ts";
import type { QueueState } from "../state/queue.ts";
import type { EndedMessage } from "../state/queue-jobs.ts";
import type { JobEventCounts } from "../state/statistics/job-events.ts";
import { type SequenceRange, unindexedRanges } from "./messages/unindexed-keys.ts";
import { growsSchedules, type JobMemory, measureJobMemory } from "./queues/job-memory.ts";
import { type PausedBacklog, pausedGroupsOf, viewPausedBacklog } from "./queues/paused-view.ts";
import { type RunnableJobs, viewRunnable } from "./queues/runnable-view.ts";
import type { ResultView } from "./results/result-view.ts";
import { viewResult, watchMessage } from "./results/result-view.ts";
import { RegistryView } from "./schedules/registry-view.ts";
import type { SchedulePage, ScheduleView } from "./schedules/schedule-view.ts";
import {
  dueSchedules,
  listSchedules,
  schedulesOf,
  viewSchedule,
} from "./schedules/schedule-view.ts";

/** The options with which a message is sent again, apart from those that a peek shows. */
export type ResendOptions = Pick<Job, "slot" | "isUnique" | "ttlMs" | "keepResultMs"> & {
  /** Set for an imported message with a slot. */
  readonly order?: SendOrder;
};

/** What the job features currently hold in a queue. */
export interface JobCounts {
  readonly availableHigh: number;
  readonly availableLow: number;
  /** The message groups that are parked because of their limit. */
  readonly limitedGroups: number;
  /** The FIFO groups whose first message is in flight or delayed. */
  readonly blockedGroups: number;
  readonly schedules: number;
  readonly slots: number;
  readonly results: number;
  /** The parents that are closed, wait only for failed children, or have not changed for a day. Absent if it is 0. */
  readonly stalledParents?: number | undefined;
}
/** The counts of a queue that uses no job feature. */
export const NO_JOB_COUNTS: JobCounts = {
  availableHigh: 0,
  availableLow: 0,
  limitedGroups: 0,
  blockedGroups: 0,
  schedules: 0,
  slots: 0,
  results: 0,
};
const NONE_ENDED: readonly EndedMessage[] = [];

/** The job control state of one state machine. */
export class JobsView {
  readonly registry: RegistryView;
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
    this.registry = new RegistryView(core);
  }

  /** Returns the numbers from which the id of the message at a position is derived. A moved message keeps its first. */
  idAt(position: StoredMessage): StoredMessage {
    const queue = this.#core.outboxOwner(position.queueId);
    return (queue && idOfMoved(queue, position.sequence)) ?? position;
  }

  /** Returns the options of the message at a position, including the suspended slot of a dead letter. */
  resendOptions({ queueId, sequence }: StoredMessage): ResendOptions {
    const queue = this.#core.queues.get(queueId);
    const found = queue && locate(queue, sequence);
    const { slot, isUnique, movedSlot, ttlMs, keepResultMs } =
      found?.page.job(found.position) ?? PLAIN_JOB;
    const order = movedSlot?.order;
    return {
      slot: movedSlot?.name ?? slot,
      ttlMs,
      keepResultMs,
      ...(order && { order }),
      ...(isUnique && { isUnique }),
    };
  }

  /** Whether a limit or a paused group may keep a new message of the queue from being leased at once. */
  isLimited(queueId: QueueId): boolean {
    const queue = this.#core.queues.get(queueId);
    if (queue?.jobs === undefined) return false;
    return hasLimits(queue.attributes.jobs) || limitsGroups(queue);
  }

  /** Whether any message group can be at its concurrency limit, or has a hold or a token bucket that is not full. */
  mayLimitGroups(queueId: QueueId): boolean {
    const queue = this.#core.queues.get(queueId);
    if ((queue?.jobs?.buckets.size ?? 0) > 0) return true;
    return queue !== undefined && queue.inFlight > 0 && limitsGroupConcurrency(queue);
  }

  /**
   * Estimates how many messages the concurrency limits will stop withholding when `leases` leases end. The estimate is
   * too high if those leases belong to message groups that are not at their limit.
   */
  freedByEnding(queueId: QueueId, leases: number): number {
    const queue = this.#core.queues.get(queueId);
    if (queue?.jobs === undefined) return 0;
    const ending = Math.min(leases, queue.inFlight);
    const parked = queue.fair?.parkedReady ?? 0;
    const ready = queue.fifo?.groups.inRound ?? queue.available - parked;
    const unparked = parked > 0 && limitsGroupConcurrency(queue) ? Math.min(parked, ending) : 0;
    const allowed = queueAllowance(this.#core, queue, queue.inFlight - ending);
    return Math.min(allowed, ready + unparked) - Math.min(queueAllowance(this.#core, queue), ready);
  }

  /** Whether workers must not prefetch from the queue, because a limit could soon take effect. */
  isNearLimit(queueId: QueueId): boolean {
    const queue = this.#core.queues.get(queueId);
    return queue !== undefined && isNearLimit(this.#core, queue);
  }

  /** Returns the counts that this group has for a queue, or undefined if it has neither the queue nor its schedules. */
  counts(queueId: QueueId): JobCounts | undefined {
    const queue = this.#core.queues.get(queueId);
    const schedules = schedulesOf(this.#core, queueId)?.schedules.size ?? 0;
    if (queue === undefined) return schedules === 0 ? undefined : { ...NO_JOB_COUNTS, schedules };
    const { fair, fifo, jobs } = queue;
    const parked = fair?.parked.size ?? fifo?.groups.parkedCount ?? 0;
    let limitedGroups = parked;
    for (const group of pausedGroupsOf(queue).keys())
      if ((queue.groups?.parkedUntil(group) ?? 0) > 0) limitedGroups -= 1;
    const stalledParents = jobs?.parents?.stalledAt(this.#core.now) ?? 0;
    return {
      ...(stalledParents > 0 && { stalledParents }),
      availableHigh: fair?.readyWith("high") ?? 0,
      availableLow: fair?.readyWith("low") ?? 0,
      limitedGroups,
      blockedGroups: fifo ? fifo.groups.count - fifo.groups.inRound - parked : 0,
      schedules,
      slots: jobs?.slots.size ?? 0,
      results: jobs?.results.size ?? 0,
    };
  }

  /** Returns the available messages of the queue's paused groups, or undefined if there are none. */
  pausedBacklog(queueId: QueueId): PausedBacklog | undefined {
    const queue = this.#core.queues.get(queueId);
    return queue?.attributes.jobs?.pausedGroups && viewPausedBacklog(this.#core, queue);
  }

  /** Counts the jobs that run or could start at the cluster time `nowMs`. Returns undefined for an unknown queue. */
  runnable(queueId: QueueId, nowMs: number): RunnableJobs | undefined {
    const queue = this.#core.queues.get(queueId);
    return queue && viewRunnable(queue, Math.max(nowMs, this.#core.now));
  }

  /** Lists the parents that a recovery from this state would put at risk. */
  parentsAtRisk(): ParentList {
    return listParentsAtRisk(this.#core);
  }

  /** The parents that the last recovery of this Raft group has put at risk, if this process has applied it. */
  get recoveredParents(): ParentList | undefined {
    return this.#core.recoveredParents;
  }

  /** Estimates the memory of each queue's job state. */
  memory(): readonly JobMemory[] {
    return measureJobMemory(this.#core);
  }

  /** Whether a validated `putSchedule` would add a schedule to the queue, or make one larger. */
  growsSchedules(queueId: QueueId, command: Uint8Array): boolean {
    return growsSchedules(schedulesOf(this.#core, queueId), command);
  }

  /** Returns the events that this replica has counted in a queue, or undefined if there were none. */
  events(queueId: QueueId): Readonly<JobEventCounts> | undefined {
    return this.#core.queues.get(queueId)?.events;
  }

  /** Looks up the message with this 16-byte id. Returns undefined if the queue does not exist. */
  result(queueId: QueueId, id: Uint8Array): ResultView | undefined {
    return viewResult(this.#core, queueId, id);
  }

  /** Returns a cheap check that is true until the message with this id leaves its position in the queue. */
  watchMessage(queueId: QueueId, id: Uint8Array): () => boolean {
    return watchMessage(this.#core, queueId, id);
  }

  /** Returns the id of a slot's newest message, or with `hasEnded` that of its last message, if its result is kept. */
  messagesOfSlot(queueId: QueueId, name: string, hasEnded: boolean): readonly StoredMessage[] {
    const queue = this.#core.queues.get(queueId);
    if (!hasEnded) {
      const newest = queue && newestInSlot(queue, name);
      return newest === undefined ? [] : [idOf(newest)];
    }
    // Below level 11, a sealed partition does not learn that a newer generation has had a later job of the slot.
    if (queue?.sealedAtMs !== undefined && !this.#core.rules.sealSupersedesSlotResults) return [];
    const { key, origin } = queue?.jobs?.slotResults.get(name) ?? {};
    if (typeof key === "number") return [{ queueId, sequence: asSequence(key) }];
    return origin === undefined ? [] : [origin];
  }

  /** Whether a validated command is a send whose messages are all unique, and find their slots occupied now. */
  hasOnlyDuplicates(queueId: QueueId, command: Uint8Array): boolean {
    const queue = this.#core.queues.get(queueId);
    if (!queue?.jobs?.slots.size || commandSpec(command).kind !== "sendJobs") return false;
    return splitSend(command).every(
      ({ options }) => findOccupant(this.#core, queue, options) !== undefined,
    );
  }

  /** Whether a validated command is a send that needs a new slot, which a capped queue refuses. */
  exceedsCap(queueId: QueueId, command: Uint8Array): boolean {
    const queue = this.#core.queues.get(queueId);
    if (queue?.isCapped !== true) return false;
    return partsOf(command).some(
      (part) => commandSpec(part).kind === "sendJobs" && exceedsHardLimits(queue, splitSend(part)),
    );
  }

  /** Returns up to `limit` messages that have a result here, but were sent to another queue or partition. */
  foreignResults(queueId: QueueId, limit: number): readonly StoredMessage[] {
    const messages: StoredMessage[] = [];
    for (const message of this.#core.queues.get(queueId)?.jobs?.foreignResults ?? []) {
      if (messages.push(message) === limit) break;
    }
    return messages;
  }

  /** Whether a queue or partition keeps a result of the message. */
  hasResult(queueId: QueueId, message: StoredMessage): boolean {
    const queue = this.#core.queues.get(queueId);
    const key = queue && resultKeyOf(this.#core, queue, message);
    return key !== undefined && queue?.jobs?.results.get(key) !== undefined;
  }

  /** Whether a message of a standard queue was cancelled before the call with this request id began. */
  wasCancelledBefore(message: StoredMessage, callHash: Uint8Array): boolean {
    return wasCancelledBefore(this.#core, message, callHash);
  }

  /** Returns the messages that a standard queue or partition remembers for a deduplication key. */
  messagesOfKey(queueId: QueueId, keyHash: Uint8Array): readonly StoredMessage[] {
    const queue = this.#core.queues.get(queueId);
    if (queue === undefined) return [];
    return importsOfKey(this.#core, queue, keyHash).concat(
      messagesOfKey(this.#core, queue, keyHash),
    );
  }

  /** After `messagesOfKey` has found nothing, returns the messages that may have the key, or undefined if any may. */
  unindexedRanges(queueId: QueueId, keyHash: Uint8Array): readonly SequenceRange[] | undefined {
    const queue = this.#core.queues.get(queueId);
    // A job that was cancelled while it ran stays in the queue, even if its key has been released since.
    if (queue === undefined || hasRecordOfKey(this.#core, queue, keyHash)) return undefined;
    return unindexedRanges(this.#core, queue);
  }

  /** Returns the messages that keep a result and may have ended since the last call. Call it after every entry. */
  drainEnded(): readonly EndedMessage[] {
    const { jobs } = this.#core;
    const { ended } = jobs;
    if (ended.length === 0) return NONE_ENDED;
    jobs.ended = [];
    return ended;
  }

  /** Whether the queue exists, and this is the group that stores its schedules. */
  ownsSchedules(queueId: QueueId): boolean {
    const { rules, queues, catalogue } = this.#core;
    return rules.hasScheduleRegistry
      ? catalogue.byId(queueId)?.state === "active"
      : queues.has(queueId);
  }

  schedule(queueId: QueueId, name: string): ScheduleView | undefined {
    const record = schedulesOf(this.#core, queueId)?.schedules.get(name);
    return record && viewSchedule(queueId, record);
  }

  /** Lists schedules by name. Returns undefined if the queue does not exist. */
  schedules(queueId: QueueId, page: SchedulePage): readonly ScheduleView[] | undefined {
    if (!this.ownsSchedules(queueId)) return undefined;
    return listSchedules(this.#core, queueId, page);
  }

  /** A lower bound of the wall-clock time at which a schedule is due or has to be planned, or infinity. */
  get nextTickMs(): number {
    return this.#core.jobs.ticks.dueAt;
  }

  /** Returns up to `limit` schedules that have not been planned or whose next tick is due, earliest first. */
  dueSchedules(wallMs: number, limit: number): readonly ScheduleView[] {
    return dueSchedules(this.#core, wallMs, limit);
  }
}

function limitsGroupConcurrency({ attributes }: QueueState): boolean {
  const { groupLimit, groupOverrides = [] } = attributes.jobs ?? {};
  return (groupLimit?.inFlight ?? 0) > 0 || groupOverrides.some(({ limit }) => limit.inFlight > 0);
}
