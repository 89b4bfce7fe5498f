/** Finds the copies that wait for an operator, because their subscription keeps them and no queue accepts them. */
import type { GroupId } from "@kqueuey/base";
import { type QueueId, type QueueMachine, queueId, type SubscriptionLane } from "@kqueuey/queue";
import type { SimCluster } from "../../cluster/cluster.ts";
import { POLICY_ATTRIBUTE, permitsCopies } from "../../cluster/topic-ports.ts";

/** A blocked lane, and the topic or partition that has its copies. */
interface BlockedLane extends SubscriptionLane {
  readonly holder: { readonly queueId: QueueId; readonly group: GroupId };
}

/** Lists the blocked lanes. A dead-letter lane is listed only once the other lane of its subscription is empty. */
export function blockedLanes(cluster: SimCluster, catalogue: QueueMachine): BlockedLane[] {
  return cluster.activeGroups.flatMap((group) => {
    const transfers = cluster.leadingReplica(group)?.machine.transfers;
    return [...(transfers?.lanes ?? [])].flatMap(({ source, target }) => {
      const lane = catalogue.subscriptions.lane(target);
      if (lane?.subscription.copyPolicy !== "keep" || isAccepted(catalogue, lane)) return [];
      if (lane.isDeadLetter && transfers?.lane(source, target - 1) !== undefined) return [];
      return { ...lane, holder: { queueId: queueId(source), group } };
    });
  });
}

function isAccepted(catalogue: QueueMachine, { queue, isTrusted }: SubscriptionLane): boolean {
  const entry = catalogue.findQueue(queue);
  if (entry?.state !== "active") return false;
  return permitsCopies(catalogue.extraAttribute(entry.queueId, POLICY_ATTRIBUTE), isTrusted);
}
