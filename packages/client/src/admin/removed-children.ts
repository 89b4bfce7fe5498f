/**
 * Warns that a deletion removes children, and names the repair. The console's dialogs and the command line's prompts
 * both show these texts. A count scans the queue, so a dialog does not repeat it with its other counts.
 */
import {
  formatCount,
  managedQueueNameOf,
  ownerOfManagedQueue,
  type RpcRequestInit,
} from "@kqueuey/contract";
import { CHILD_REPAIR } from "./child-progress.ts";
import type { ClusterReader } from "./cluster-reader.ts";
import type { Removal } from "./removals.ts";

/** A removal, or the purge of a selection of dead letters. */
export type ChildRemoval =
  | Removal
  | {
      readonly kind: "purgeDeadLetters";
      readonly selection: { readonly store: string; readonly token: string };
    };

/** The part of a reader that the count needs. */
export type ChildCounter = Pick<ClusterReader, "countChildren" | "codeOf">;

/** A count that takes longer is abandoned, so that it does not delay the deletion. */
const COUNT_TIMEOUT_MS = 5_000;
const PARENTS_NAMED = 3;
const EFFECT = `A deleted child counts as failed, which stalls a waiting parent unless it allows failures: ${CHILD_REPAIR}.`;

/** Returns the warning for deleting these messages, or undefined if none of them is a child. */
export function describeChildrenAmong(
  messages: readonly { readonly job?: { readonly hasParent?: boolean } | undefined }[],
): string | undefined {
  const count = messages.filter(({ job }) => job?.hasParent === true).length;
  if (count === 0) return undefined;
  return `${messages.length === 1 ? "This message is a child" : `The deleted messages include ${formatChildren(count)}`}. ${EFFECT}`;
}

/**
 * Returns the warning for a removal, or undefined if it deletes no child of a waiting parent. A count that fails finds
 * no children, because a user without parents must not be alarmed, and nothing may prevent the deletion.
 */
export async function describeRemovedChildren(
  readerFor: (signal: AbortSignal) => ChildCounter,
  removal: ChildRemoval,
  signal: AbortSignal,
): Promise<string | undefined> {
  const reader = readerFor(AbortSignal.any([signal, AbortSignal.timeout(COUNT_TIMEOUT_MS)]));
  const settled = await Promise.allSettled(
    requestsOf(removal).map((each) => reader.countChildren(each)),
  );
  const counts = settled.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  const count = counts.reduce((sum, each) => sum + each.count, 0);
  if (count === 0) return undefined;
  const isPartial =
    counts.some((each) => each.isPartial) ||
    settled.some(
      (each) => each.status === "rejected" && reader.codeOf(each.reason) !== "QUEUE_NOT_FOUND",
    );
  const parents = new Set(
    counts.flatMap((each) => each.parents.map(({ id, queue }) => `${id} in ${queue}`)),
  );
  const examples = [...parents].slice(0, PARENTS_NAMED).join(", ");
  const amount = `${isPartial ? "at least " : ""}${formatChildren(count)}`;
  return `The deleted messages include ${amount} of waiting parents${examples && `, such as ${examples}`}. ${EFFECT}`;
}

function requestsOf(removal: ChildRemoval): readonly RpcRequestInit<"countChildren">[] {
  switch (removal.kind) {
    case "purgeDeadLetters":
      return [{ selection: removal.selection }];
    case "purgeQueue":
      return [{ queue: removal.queue }];
    case "deleteQueue": {
      const { queue } = removal;
      const isManaged = ownerOfManagedQueue(queue) !== undefined;
      return isManaged ? [{ queue }] : [{ queue }, { queue: managedQueueNameOf(queue) }];
    }
    // A copy from a topic is never a child.
    case "deleteTopic":
    case "unsubscribe":
    case "discard":
      return [];
  }
}

function formatChildren(count: number): string {
  return count === 1 ? "1 child" : `${formatCount(count)} children`;
}
