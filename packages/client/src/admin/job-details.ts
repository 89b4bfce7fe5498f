/** Converts the job control state in descriptions and inspections to the public types. */
import type {
  ChildCounts as ChildCountsMessage,
  JobCounts as CountsMessage,
  JobDetails as DetailsMessage,
} from "@kqueuey/contract";
import type { JobDetails } from "../api/inspect-types.ts";
import type { ChildCounts, Priority } from "../api/new-message.ts";
import type { JobCounts } from "../api/queue-types.ts";

/** Converts the job counts of a queue. */
export function jobCountsOf({ $typeName, $unknown, ...counts }: CountsMessage): JobCounts {
  return counts;
}

/** Converts the job details of a message. */
export function jobDetailsOf(message: DetailsMessage): JobDetails {
  const { slot, expiresInMs, progress, keepsResult, children, childrenUnchangedMs } = message;
  const { parentQueue, parentId, childIndex = 0, cost } = message;
  return {
    priority: priorityOf(message.priority),
    slot,
    expiresInMs: expiresInMs === undefined ? undefined : Number(expiresInMs),
    attempts: message.attempts.map(
      ({ number, failedAtMs, failure, stack, worker, isBeforeRedrive }) => ({
        number,
        failedAtMs: Number(failedAtMs),
        error: failure,
        ...(stack !== undefined && { stack }),
        ...(worker !== undefined && { worker }),
        ...(isBeforeRedrive && { isBeforeRedrive }),
      }),
    ),
    progress,
    keepsResult,
    ...(cost !== undefined && { cost }),
    ...(children && { children: childCountsOf(children) }),
    ...(childrenUnchangedMs !== undefined && { childrenUnchangedMs: Number(childrenUnchangedMs) }),
    ...(message.isClosed && { isClosed: true }),
    ...(message.hasParent && { hasParent: true }),
    ...(parentQueue !== undefined && { parentQueue }),
    ...(parentId !== undefined && { parentId, childIndex }),
  };
}

/** Converts the progress of a parent. */
export function childCountsOf({ $typeName, $unknown, ...counts }: ChildCountsMessage): ChildCounts {
  return counts;
}

/** Converts the name of a priority. The protocol's default, an empty string, is `normal`. */
export function priorityOf(name: string): Priority {
  return name === "high" || name === "low" ? name : "normal";
}
