/**
 * Delivers the pending runs of schedules at the leader of group 0. It offers the oldest runs of each lane to the lane's
 * partition, and logs the results. All progress is in the two logs, so the next leader repeats the offers and gets the
 * same results. See docs/internals/schedules.md.
 */
import { ByteWriter, type GroupId, type MonotonicMs } from "@kqueuey/base";
import type { QueueId, RunLane } from "@kqueuey/queue";
import {
  encodeSettleRuns,
  encodeStoreRuns,
  MOVED_SEQUENCE,
  SKIPPED_SEQUENCE,
} from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";
import { isRejected } from "../partitions/partitioned-call.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { ScheduleReplies } from "./schedule-replies.ts";

/** The number of lanes of one group that are served at a time. A group without a quorum delays only its own lanes. */
const LANES_PER_GROUP_MAX = 64;
/** The pause after a group has failed or rejected an offer. */
const OFFER_RETRY_MS = 100;
/** The pause of the lanes whose queues have no memory or disk space for a run. The other lanes continue. */
const FULL_RETRY_MS = 500;
const FULL_CODES: ReadonlySet<string> = new Set(["LIMIT_REACHED", "STORAGE_FULL"]);

/** The work in progress for one Raft group. */
interface GroupProgress {
  /** The partitions whose `storeRuns` or `settleRuns` is in flight. */
  readonly busy: Set<QueueId>;
  retryAtMs: number;
}

/** The dispatcher of one period of leadership. In a data group it has nothing to do. */
export class RunDispatcher {
  readonly #context: LeaderContext;
  readonly #replies: Pick<ScheduleReplies, "runEnded">;
  readonly #groups = new Map<GroupId, GroupProgress>();
  /** The partitions that had no room for their last offer. */
  readonly #full = new Set<QueueId>();
  #retryFullAtMs = 0;
  #nowMs = 0;

  constructor(context: LeaderContext, replies: Pick<ScheduleReplies, "runEnded">) {
    this.#context = context;
    this.#replies = replies;
  }

  /** Starts an offer for each lane that has none in flight. */
  run(nowMs: MonotonicMs, wallMs: number): void {
    this.#nowMs = nowMs;
    const { lanes } = this.#context.machine().jobs.registry;
    if (lanes.size === 0) return;
    if (this.#full.size > 0 && nowMs >= this.#retryFullAtMs) this.#full.clear();
    for (const [group, ofGroup] of lanes) {
      const progress = this.#groups.get(group) ?? { busy: new Set<QueueId>(), retryAtMs: 0 };
      this.#groups.set(group, progress);
      if (nowMs < progress.retryAtMs) continue;
      for (const lane of ofGroup) {
        if (progress.busy.size >= LANES_PER_GROUP_MAX) break;
        if (!progress.busy.has(lane.partition) && !this.#full.has(lane.partition))
          this.#offer(lane, progress, wallMs);
      }
    }
  }

  #offer(lane: RunLane, progress: GroupProgress, wallMs: number): void {
    const context = this.#context;
    const { queueId, partition, group } = lane;
    const offers = context.machine().jobs.registry.offers(lane, wallMs);
    const pause = (): void => {
      progress.busy.delete(partition);
      progress.retryAtMs = this.#nowMs + OFFER_RETRY_MS;
    };
    const onReply = (reply: EngineReply): void => {
      if (reply.kind === "failed" && FULL_CODES.has(reply.code)) {
        if (this.#full.size === 0) this.#retryFullAtMs = this.#nowMs + FULL_RETRY_MS;
        this.#full.add(partition);
        progress.busy.delete(partition);
        return;
      }
      const results = offers.flatMap(({ id, number }, position) => {
        const result = this.#resultOf(partition, reply, position);
        return result === undefined ? [] : [{ id, number, result }];
      });
      if (results.length < offers.length) {
        pause();
        return;
      }
      const settlement = new ByteWriter();
      encodeSettleRuns(settlement, queueId, results);
      const settled = (): void => {
        progress.busy.delete(partition);
        for (const { id, result } of results) {
          if (result !== MOVED_SEQUENCE) this.#replies.runEnded(id, partition, result);
        }
      };
      context.propose(settlement.take(), results.length, { settled, lost: pause });
    };
    const writer = new ByteWriter();
    encodeStoreRuns(writer, partition, offers);
    progress.busy.add(partition);
    context.call(group, { kind: "command", command: writer.take() }, onReply);
  }

  /** Returns the result of one offer, or undefined if the offer must be repeated. */
  #resultOf(partition: QueueId, reply: EngineReply, position: number): number | undefined {
    // The drain monitor waits for a finished partition's lane, but the recovery of its group deletes it at once.
    if (isRejected(reply, "queue-not-found"))
      return this.#context.machine().jobs.registry.isFinished(partition)
        ? MOVED_SEQUENCE
        : undefined;
    if (reply.kind !== "outcome" || reply.outcome.kind !== "job") return undefined;
    // The current leader's offer is stale only if group 0 was salvaged from an older state than the partition.
    const { result, messages } = reply.outcome;
    return result === "stale" ? SKIPPED_SEQUENCE : messages[position]?.sequence;
  }
}
