/**
 * The part of the checker `restored-backup` that concerns topics. Once the restored cluster has emptied its lanes, each
 * copy that was in a queue or in a lane at the instant of the backup must be in a queue once, unless it could be
 * undeliverable or expire. A copy that had been acknowledged, purged or dropped must not return.
 */
import { type GroupId, must } from "@kqueuey/base";
import { encodeDiscardCopies, NO_REQUEST_ID, type QueueMachine } from "@kqueuey/queue";
import type { Queue } from "../../auditor/model.ts";
import type { Copy } from "../../auditor/topics/topic-model.ts";
import { GROUP, type SimCluster } from "../../cluster/cluster.ts";
import type { MessageId } from "../../history/event.ts";
import { setRequest } from "../../workload/admin-requests.ts";
import { commandOf } from "../../workload/commands.ts";
import { REDRIVEN_PREFIX } from "../../workload/redriver.ts";
import type { RequestIds } from "../../workload/request-ids.ts";
import { messageIdOf } from "../../workload/response.ts";
import { blockedLanes } from "../../workload/topics/blocked-lanes.ts";
import { SMALL_MESSAGE_BYTES_MAX, SUBSCRIBER_PREFIX } from "../../workload/topics/topic-plan.ts";
import type { GroupAudit } from "../observed-groups.ts";
import { idOf, targetAt } from "./topic-facts.ts";

const EVERYTHING = { order: "all", after: 0, limit: Number.POSITIVE_INFINITY } as const;

/** What the models say about the copies in one backup. */
export class RestoredCopies {
  /** The number of copies that were in a lane. */
  readonly waiting: number;
  readonly #expected = new Map<MessageId, "present" | "absent" | "either">();

  constructor(audits: ReadonlyMap<GroupId, GroupAudit>, indexes: ReadonlyMap<GroupId, number>) {
    const models = [...audits].map(([group, { auditor }]) => ({
      auditor,
      index: indexes.get(group) ?? 0,
    }));
    const metadata = must(audits.get(GROUP), "the model of group 0").auditor;
    const queues = models.flatMap(({ auditor }) => [...auditor.allQueues.values()]);
    const isDeliverable = (copy: Copy): boolean => {
      const { isOpen, queue } = targetAt(metadata, copy, false, indexes.get(GROUP) ?? 0);
      const takesAll = queues.every((each) => each.publicId !== queue || !mayRefuse(each));
      return isOpen && takesAll && copy.diversions.length === 0;
    };
    for (const { auditor, index } of models) {
      const published = [...auditor.topics.all.values()]
        .flatMap(({ publications }) => publications)
        .filter((publication) => publication.index <= index);
      for (const copy of published.flatMap(({ copies }) => copies)) {
        const ifWaiting = isDeliverable(copy) ? "present" : "either";
        this.#expected.set(idOf(copy), copy.leftAt > index ? ifWaiting : "absent");
      }
    }
    this.waiting = [...this.#expected.values()].filter((each) => each !== "absent").length;
    for (const { auditor, index } of models) {
      const stored = auditor.topics.offers.flatMap(({ message }) => message ?? []);
      for (const { id, leftAt } of stored.filter(({ arrivedAt }) => arrivedAt <= index))
        this.#expected.set(id, leftAt === 0 || leftAt > index ? "present" : "absent");
    }
    for (const { id, options } of models.flatMap(({ auditor }) => auditor.topics.offers)) {
      if (options.ttlMs > 0 && this.#expected.get(id) === "present")
        this.#expected.set(id, "either");
    }
  }

  /** Compares the restored queues with the models. With `mayShrink`, a pending purge or deletion may remove copies. */
  findDifference(machines: readonly QueueMachine[], mayShrink: boolean): string | undefined {
    if (this.#expected.size === 0) return undefined;
    const found = machines
      .flatMap((machine) => machine.queueIds().map((id) => machine.peek(id, EVERYTHING)))
      .flatMap((view) => view?.messages ?? [])
      .map(({ originQueue, originSequence }) => messageIdOf(originQueue, originSequence));
    for (const [id, expected] of this.#expected) {
      const count = found.filter((each) => each === id).length;
      const least = expected === "present" && !mayShrink ? 1 : 0;
      if (count < least || count > (expected === "absent" ? 0 : 1))
        return `the restored cluster has the copy ${id} ${count} times`;
    }
    return undefined;
  }
}

/** A restored cluster has no consumers, so its lanes and redrives finish only if no target has a maximum length. */
export function liftMaximumLengths(cluster: SimCluster, ids: RequestIds): void {
  const leader = cluster.leader();
  const machine = cluster.leadingReplica()?.machine;
  if (leader === undefined || machine === undefined) return;
  const queues = [SUBSCRIBER_PREFIX, REDRIVEN_PREFIX].flatMap((prefix) =>
    machine.list({ prefix, after: "", limit: 100 }),
  );
  for (const { name, queueId: id, group } of queues) {
    if ((machine.attributes(id)?.jobs?.maxMessages ?? 0) === 0) continue;
    const { request } = setRequest({ name, id, group }, { jobs: { maxMessages: 0 } }, ids.next());
    cluster.engine(leader)?.call(GROUP, request, () => undefined);
  }
}

/** A restored cluster has no operator either, so the kept copies that no queue accepts would wait for ever. */
export function discardBlockedCopies(cluster: SimCluster): void {
  const leader = cluster.leader();
  const machine = cluster.leadingReplica()?.machine;
  if (leader === undefined || machine === undefined) return;
  for (const { subscription, holder } of blockedLanes(cluster, machine)) {
    const selected = { subscription: subscription.id, before: Number.MAX_SAFE_INTEGER };
    const command = { requestId: NO_REQUEST_ID, queueId: holder.queueId, ...selected };
    const request = commandOf((writer) => encodeDiscardCopies(writer, command));
    cluster.engine(leader)?.call(holder.group, request, () => undefined);
  }
}

/** Whether the queue has had a maximum length, or has a low size limit. */
function mayRefuse(queue: Queue): boolean {
  return queue.wasBounded || queue.number("maximumMessageBytes") <= SMALL_MESSAGE_BYTES_MAX;
}
