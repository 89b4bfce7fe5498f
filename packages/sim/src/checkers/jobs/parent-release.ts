/**
 * Checks what clients see of parents. A parent is delivered only after the holders of its places have ended as its
 * condition requires, unless a reschedule has accepted incomplete work. Every delivery, also of a dead letter or after
 * a redrive, has the counts of the release. A lookup has counts that the parent had during the call.
 */
import { describeCounts, isComplete, type Parent } from "../../auditor/jobs/fan-in-model.ts";
import type { ChildCounts, GrantedMessage } from "../../history/event.ts";
import type { Call } from "../../history/history.ts";
import { type JobCheck, overlapMs } from "./job-facts.ts";
import { endedBy, type Located, locateParents } from "./located-parents.ts";

/** Compares the deliveries and lookups of parents with the model. */
export const parentRelease: JobCheck = {
  name: "parent-release",
  promise: "a parent runs only once its condition holds, and its counts are right",
  *check({ queues, calls }) {
    const parents = new Map(locateParents(queues).map((each) => [each.parent.id, each]));
    for (const call of calls) {
      const { invoked, completed } = call;
      if (completed?.response.kind === "granted") {
        for (const message of completed.response.messages) {
          const located = parents.get(message.messageId);
          const ended =
            located && endedBy(completed.atMs, located, queues).count(located.parent.total);
          const what = checkDelivery(message, located?.parent, ended);
          if (what !== undefined) yield `${message.body} was delivered ${what}`;
        }
      } else if (invoked.operation.kind === "result") {
        const located = parents.get(invoked.operation.messageId);
        const what = located && checkLookup(call, located);
        if (what !== undefined) yield `call ${invoked.call} for ${located?.parent.body} ${what}`;
      }
    }
  },
};

function checkDelivery(
  { children, grantedAt }: GrantedMessage,
  parent: Parent | undefined,
  ended: ChildCounts | undefined,
): string | undefined {
  if (parent === undefined || ended === undefined)
    return children && `with ${describeCounts(children)}, but is not a parent`;
  if (parent.end?.how !== "forced" && !isComplete(ended, parent.allowsFailures))
    return `when its children had ended with ${describeCounts(ended)}`;
  const [has, wanted] = [describeCounts(children), describeCounts(parent.progress.at(-1)?.counts)];
  const kind = grantedAt === undefined ? "again " : "";
  return has === wanted ? undefined : `${kind}with ${has}, but was released with ${wanted}`;
}

function checkLookup({ invoked, completed }: Call, { parent, home }: Located): string | undefined {
  if (completed?.response.kind !== "result") return undefined;
  const { children, isWaitingParent = false, places } = completed.response;
  const timeOf = (index = Number.POSITIVE_INFINITY): number => home.log.timeOf(index);
  const endedAtMs = timeOf(parent.end?.index);
  if (isWaitingParent ? endedAtMs < invoked.atMs : completed.atMs < endedAtMs)
    return `says that it ${isWaitingParent ? "still waits" : "does not wait"}`;
  if (places !== undefined && places.sentTotal !== parent.sentTotal)
    return `says that it was sent with ${places.sentTotal} places, not ${parent.sentTotal}`;
  const closedAtMs = timeOf(parent.closedAt);
  if (places && (places.isClosed ? completed.atMs < closedAtMs : closedAtMs < invoked.atMs))
    return `says that it is ${places.isClosed ? "closed" : "open"}`;
  if (children === undefined && !isWaitingParent) return undefined;
  const call = { fromMs: invoked.atMs, untilMs: completed.atMs };
  const during = parent.progress
    .filter(({ index }, at) => {
      const untilMs = timeOf(parent.progress[at + 1]?.index);
      return overlapMs({ fromMs: timeOf(index), untilMs }, call) >= 0;
    })
    .map(({ counts }) => describeCounts(counts));
  const has = describeCounts(children);
  return during.includes(has) ? undefined : `returned ${has}, but it had ${during.join(", then ")}`;
}
