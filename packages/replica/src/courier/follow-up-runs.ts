/**
 * Plans the runs with which a `ship` takes the follow-up messages of acknowledgements that are not applied yet, so that
 * both commands share one commit. Only an empty lane to a target without partitions gets a run. The courier ships all
 * other follow-up messages once they are in the outbox.
 */
import type { GroupId } from "@kqueuey/base";
import {
  countShippableFollowUps,
  firstLevelWith,
  type LaneRange,
  PARTITIONED,
  PUBLISH_COPIES_MAX,
  type QueueMachine,
  queueId,
  SHIPMENT_MESSAGES_MAX,
} from "@kqueuey/queue";
import type { PendingCommand } from "../proposals/proposals.ts";
import { ExpectedMessages } from "./expected-messages.ts";
import type { LaneTargetsDeps } from "./lane-targets.ts";
import { SHIPMENT_BYTES_MAX } from "./shipment-plan.ts";

const RUNS_LEVEL = firstLevelWith("shipsFollowUpRuns");

/** The collaborators of {@link FollowUpRuns}. */
interface FollowUpRunsDeps {
  readonly group: GroupId;
  readonly node: Pick<LaneTargetsDeps, "metadata">;
  machine(): Pick<QueueMachine, "level" | "topics">;
}

/** The follow-up messages of the acknowledgements in flight, during one period of leadership. */
export class FollowUpRuns {
  readonly expected: ExpectedMessages = new ExpectedMessages();
  readonly #deps: FollowUpRunsDeps;

  constructor(deps: FollowUpRunsDeps) {
    this.#deps = deps;
  }

  /** Announces a valid `complete` that is about to be proposed. Returns the callbacks to use instead of `pending`. */
  expect(source: number, complete: Uint8Array, pending: PendingCommand): PendingCommand {
    if (this.#deps.machine().level < RUNS_LEVEL) return pending;
    const counts = countShippableFollowUps(complete);
    for (const target of counts.keys())
      if (this.#groupOf(target) === undefined) counts.delete(target);
    if (counts.size === 0) return pending;
    return this.expected.track({ source, counts, bytes: complete.length }, pending);
  }

  /** Returns the runs for each target group. Together they stay within the limits of one delivery. */
  plan(
    mayHaveRun: (source: number, target: number) => boolean,
  ): ReadonlyMap<GroupId, readonly LaneRange[]> {
    const runs = new Map<GroupId, LaneRange[]>();
    if (this.expected.bytes > SHIPMENT_BYTES_MAX) return runs;
    let [messages, copies] = [0, 0];
    for (const [queue, counts] of this.expected.sources) {
      for (const [target, count] of counts) {
        const group = mayHaveRun(queue, target) ? this.#groupOf(target) : undefined;
        if (group === undefined) continue;
        messages += count;
        copies += count * this.#subscriptionsOf(target);
        if (messages > SHIPMENT_MESSAGES_MAX || copies > PUBLISH_COPIES_MAX) return runs;
        runs.set(group, [...(runs.get(group) ?? []), { queue, target, count }]);
      }
    }
    return runs;
  }

  /** Returns the group to which a run for this target goes. A queue in this group gets its messages directly. */
  #groupOf(target: number): GroupId | undefined {
    const where = this.#deps.node.metadata()?.transfers.locate(target);
    if (typeof where !== "number" || where === PARTITIONED) return undefined;
    return where !== this.#deps.group || this.#deps.machine().topics.has(target)
      ? where
      : undefined;
  }

  #subscriptionsOf(target: number): number {
    const topic = this.#deps.node.metadata()?.subscriptions.topicById(queueId(target));
    return topic?.subscriptions.length ?? 0;
  }
}
