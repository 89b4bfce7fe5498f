/** Describes the parents that were waiting at a recovery, which may have lost the places that handlers had added. */
import type { GroupRecovery } from "@kqueuey/client";
import { escapeControls, formatCount } from "../render/table.ts";
import { pluralize } from "./format.ts";

const RISK =
  "If the handlers of their children send further parents, they may run before that work is done. Check their results, or cancel their flows and start them again.";
const LISTING = "kqueuey message peek QUEUE --state delayed";

/** Returns the lines that name the parents, or no lines if none is at risk. */
export function describeParentsAtRisk(parents: GroupRecovery["waitingParents"]): readonly string[] {
  if (parents === undefined) return [];
  const { count, first } = parents;
  if (count === undefined)
    return [
      `The parents that were waiting for children could not be read. List them now: ${LISTING}`,
      RISK,
    ];
  const others = count - first.length;
  return [
    `${pluralize(count, "parent")} ${count === 1 ? "was" : "were"} waiting for children:`,
    ...first.map(({ queue, messageId }) => `  ${escapeControls(queue)} ${messageId}`),
    ...(others > 0
      ? [`  and ${formatCount(others)} more, which this command lists: ${LISTING}`]
      : []),
    RISK,
  ];
}
