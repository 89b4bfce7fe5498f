/** Finds the node that a response names as the leader, so that the client's next call needs no forwarding. */
import type { NodeId } from "@kqueuey/base";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../../broker/queue-directory.ts";

/** Returns the leader of the queue's group, or of group 0 if there is no such queue. It is 0 if it is unknown. */
export function leaderOfQueue(
  engine: Pick<NodeEngine, "layout" | "replica" | "leaderOf">,
  queue: string | undefined,
): NodeId | 0 {
  if (queue === undefined || engine.layout === undefined) return engine.leaderOf(CATALOGUE);
  return engine.leaderOf(engine.replica(CATALOGUE)?.machine.findQueue(queue)?.group ?? CATALOGUE);
}
