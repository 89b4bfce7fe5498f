/**
 * Makes a change of a queue's access policy apply to the caller's next call on the same node. Calls are authorized
 * against this node's replica of group 0. A client talks to the leader of the queue's group, whose
 * replica of group 0 may still lack the change when the response arrives.
 */
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";
import { awaitLocalApply } from "../settings/local-apply.ts";

/** The extra attribute that holds a queue's access policy. */
export const POLICY_ATTRIBUTE = "Policy";

/** Returns the text of a queue's policy in this node's replica, or undefined if the queue has none or does not exist. */
export function localPolicy(
  engine: Pick<NodeEngine, "replica">,
  queue: string,
): string | undefined {
  const machine = engine.replica(METADATA_GROUP)?.machine;
  const entry = machine?.findQueue(queue);
  return entry && machine?.extraAttribute(entry.queueId, POLICY_ATTRIBUTE);
}

/**
 * Runs `change`, and resolves once this node enforces `policy` or a concurrent change. An empty policy is a removal,
 * and undefined means that the change leaves the policy alone. A result of false means that nothing was changed.
 */
export async function withLocalPolicy<T>(
  deps: { readonly host: Host; readonly engine: NodeEngine; readonly settings: ClusterSettings },
  { queue, policy }: { readonly queue: string; readonly policy: string | undefined },
  change: () => Promise<T>,
): Promise<T> {
  if (policy === undefined) return change();
  const { engine, settings } = deps;
  const current = (): string => localPolicy(engine, queue) ?? "";
  const before = current();
  const result = await change();
  if (result !== false)
    await awaitLocalApply(deps, settings, () => current() === policy || current() !== before);
  return result;
}
