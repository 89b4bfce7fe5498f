/**
 * Checks the pauses and the limits of single message groups. The model of group 0 merges the commands, so each queue
 * and partition must have exactly the result for its version. A pause must be in force everywhere from its response on.
 * A sealed partition in group 0 does not expose its own attributes, so only its deliveries show what it enforces.
 */
import { toHex } from "@kqueuey/base";
import type { JobAttributes as StoredAttributes } from "@kqueuey/queue";
import { resumes } from "../../auditor/jobs/group-changes.ts";
import type { JobAttributes } from "../../auditor/jobs/job-attributes.ts";
import {
  clusterTimeBefore,
  type JobCheck,
  type JobQueue,
  type TimedSettings,
} from "./job-facts.ts";

/** Compares the attributes in the snapshots and the deliveries with the commands in the log of group 0. */
export const groupChanges: JobCheck = {
  name: "group-changes",
  promise: "a paused group gets no lease, and a change of a group affects only what it names",
  *check({ queues, settings }) {
    for (const queue of queues) {
      const own = settings.filter(({ queueId }) => queueId === queue.model.publicId);
      yield* checkAttributes(queue, own);
      yield* checkPauses(queue, own);
    }
  },
};

/** Says how the pauses and the overrides of a state machine differ from those of the model, if they do. */
export function findGroupDifference(
  stored: StoredAttributes | undefined,
  { pausedGroups, groupOverrides }: JobAttributes,
): string | undefined {
  const has = describe([
    ...(stored?.pausedGroups ?? []).map(({ key }) => [toHex(key), "paused"]),
    ...(stored?.groupOverrides ?? []).map(({ key, limit: { inFlight, rate } }) => [
      toHex(key),
      inFlight || Number.POSITIVE_INFINITY,
      ...(rate ? [rate.count, rate.perMs, rate.burst, rate.unit === "cost"] : []),
    ]),
  ]);
  const wanted = describe([
    ...[...pausedGroups].map((group) => [group, "paused"]),
    ...[...groupOverrides].map(([group, { inFlight, rate }]) => [
      group,
      inFlight,
      ...(rate ? [rate.count, rate.perMs, rate.burst, rate.isInCosts] : []),
    ]),
  ]);
  return has === wanted ? undefined : `has the groups [${has}] instead of [${wanted}]`;
}

function describe(rows: readonly (readonly unknown[])[]): string {
  const lines = rows.map((row) => row.join(" "));
  return lines.sort().join(", ");
}

function* checkAttributes(
  { auditor, model, snapshots }: JobQueue,
  settings: readonly TimedSettings[],
): Iterable<string> {
  for (const [at, { index, version, attributes, storedJobs }] of snapshots.entries()) {
    if (attributes === snapshots[at - 1]?.attributes) continue;
    const synced = version > 0 ? settings.findLast((each) => each.version <= version) : undefined;
    // A sealed partition in group 0 is described with the queue's newest version, which it may not have yet.
    const newest = auditor.jobSettings.findLast(
      (each) => each.queueId === model.id && each.version > 0 && each.index <= index,
    );
    const isSealed = model.sealedAt > 0 && model.sealedAt <= index;
    const expected = (isSealed ? newest : undefined) ?? synced ?? attributes;
    const what = findGroupDifference(storedJobs, expected.jobs);
    if (what !== undefined) yield `at index ${index}, version ${version} of ${model.name} ${what}`;
  }
}

function* checkPauses(queue: JobQueue, settings: readonly TimedSettings[]): Iterable<string> {
  for (const [at, { changes, confirmedAtMs }] of settings.entries()) {
    if (confirmedAtMs === undefined) continue;
    for (const { group } of changes.filter(({ action }) => action === "pause")) {
      const resume = settings.slice(at + 1).find((later) => resumes(later, group));
      // The entries of the response's own millisecond may precede the pause in the log.
      const from = clusterTimeBefore(queue, confirmedAtMs + 1);
      const until = resume ? clusterTimeBefore(queue, resume.atMs) : Number.POSITIVE_INFINITY;
      for (const { body, grantedAt, message } of queue.deliveries) {
        if (from < grantedAt && grantedAt < until && message?.group === group)
          yield `the group of ${body} was paused from ${from} to ${until}, but it was granted at ${grantedAt}`;
      }
    }
  }
}
