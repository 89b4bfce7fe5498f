/** Describes the progress of a parent's children, in the words that the command line and the console both show. */
import { formatCount } from "@kqueuey/contract";
import type { ChildCounts } from "../api/new-message.ts";

const CHILD_STATES: ReadonlyMap<string, string> = new Map([
  ["dead", "dead letter"],
  ["in_flight", "in flight"],
  ["waiting", "waiting for children"],
]);

/** How to repair a parent whose failed children have no dead letters. */
export const CHILD_REPAIR = "to send failed children again, call fanOut with the parent's id";

/** Returns a phrase such as "7 of 10 done, 1 failed, 2 pending". */
export function describeChildCounts({ total, done, failed, pending }: ChildCounts): string {
  const parts = [`${formatCount(done)} of ${formatCount(total)} done`];
  if (failed > 0) parts.push(`${formatCount(failed)} failed`);
  if (pending > 0) parts.push(`${formatCount(pending)} pending`);
  return parts.join(", ");
}

/** Lists the indexes of the failed children, or returns undefined if none has failed. */
export function describeFailedChildren({ failed, failedIndexes }: ChildCounts): string | undefined {
  if (failed === 0) return undefined;
  const unlisted = formatCount(failed - failedIndexes.length);
  if (failedIndexes.length === 0) return `${unlisted} whose indexes are not on record`;
  const list = failedIndexes.toSorted((a, b) => a - b).join(", ");
  const noun = failed === 1 ? "index" : "indexes";
  return failed > failedIndexes.length
    ? `${noun} ${list}, and ${unlisted} more`
    : `${noun} ${list}`;
}

/** Names the state of a listed child. */
export function describeChildState(state: string): string {
  return CHILD_STATES.get(state) ?? state;
}

/** The fields of a listed descendant that the client's type and the API's type have in common. */
interface Listed {
  readonly queue: string;
  readonly messageId: string;
  readonly state: string;
  readonly parent?: { readonly id: string; readonly index?: number | undefined } | undefined;
  readonly children?: ChildCounts | undefined;
}

/**
 * Names the repair for the failed children that no longer have a message, or returns undefined if there are none. They
 * may belong to the parent `id` or to a waiting parent below it. A repair covers only one parent, so the text names a
 * nested one. `listed` must be the complete listing of the parent's descendants.
 */
export function describeMissingChildren(
  id: string,
  counts: ChildCounts,
  listed: readonly Listed[],
): string | undefined {
  const held = new Set(listed.map(({ parent }) => `${parent?.id} ${parent?.index}`));
  const nested = listed.flatMap(({ queue, messageId, state, children }) =>
    state === "waiting" && children
      ? { messageId, children, owner: ` of the parent ${messageId} in ${queue}` }
      : [],
  );
  const parents = [{ messageId: id.toLowerCase(), children: counts, owner: "" }, ...nested];
  const [first, ...others] = parents.flatMap(({ messageId, children, owner }) => {
    const missing = children.failedIndexes.filter((index) => !held.has(`${messageId} ${index}`));
    return missing.length === 0 ? [] : { missing: missing.toSorted((a, b) => a - b), owner };
  });
  if (first === undefined) return undefined;
  const { missing, owner } = first;
  const subject =
    missing.length === 1
      ? `the failed child with the index ${missing.join()}${owner} has`
      : `the failed children with the indexes ${missing.join(", ")}${owner} have`;
  const further =
    others.length === 1 ? "1 more parent has" : `${formatCount(others.length)} more parents have`;
  const rest = others.length === 0 ? "" : `, and ${further} such children`;
  return `${subject} no dead letter to redrive${rest}: ${CHILD_REPAIR}`;
}
