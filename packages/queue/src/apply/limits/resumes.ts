/**
 * Lifts the hold and clears the debt of a resumed message group. A queue in group 0 does that at once. For a remote
 * queue, group 0 records the resume in the attributes, and each partition acts on it when they arrive.
 */

import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import { keyTextOf } from "../../format/keys.ts";
import type { GroupChange } from "../../format/limits/change-groups-command.ts";
import { type QueueAttributes, withJobs } from "../../format/queues/attributes.ts";
import { type GroupResumes, latestResume, withResume } from "../../format/queues/group-resumes.ts";
import type { Core } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { liftHoldAndDebt } from "./delivery-limits.ts";
import { reviewAllParked, reviewIfParked } from "./parking.ts";

/**
 * Returns the attributes of a remote queue's next version with the resumes among `changes` recorded in them. Returns
 * undefined if too many resumes are unconfirmed.
 */
export function recordResumes(
  attributes: QueueAttributes,
  changes: readonly GroupChange[],
  { version, confirmed }: Pick<RemoteQueue, "version" | "confirmed">,
): QueueAttributes | undefined {
  let resumes = attributes.jobs?.resumes;
  for (const change of changes) {
    if (change.action !== "resume") continue;
    resumes = withResume(resumes, { key: change.key, version: version + 1 }, confirmed);
    if (resumes === undefined) return undefined;
  }
  return resumes === undefined ? attributes : withJobs(attributes, { ...attributes.jobs, resumes });
}

/** Applies the resumes that a remote queue's attributes have gained since `before`. The caller must have touched it. */
export function applyNewResumes(
  core: Core,
  queue: QueueState,
  before: GroupResumes | undefined,
): void {
  const applied = latestResume(before);
  const { forgottenUpTo = 0, recent = [] } = queue.attributes.jobs?.resumes ?? {};
  if (applied < forgottenUpTo) resumeEveryGroup(core, queue);
  for (const resume of recent) if (resume.version > applied) applyResume(core, queue, resume.key);
}

/**
 * A Raft group that was recovered from an outdated replica may have missed resumes that are no longer listed. It cannot
 * tell which holds they have lifted, and would copy those back to the other partitions.
 */
function resumeEveryGroup(core: Core, queue: QueueState): void {
  for (const bucket of queue.jobs?.buckets.values() ?? []) liftHoldAndDebt(core, queue, bucket.key);
  reviewAllParked(core, queue);
}

/** Applies the resume of the group with this 16-byte key to a queue that the caller has touched. */
export function applyResume(core: Core, queue: QueueState, groupKey: Uint8Array): void {
  liftHoldAndDebt(core, queue, keyTextOf(groupKey));
  reviewIfParked(core, queue, groupKey);
}

/** Returns the version of the recent resume of each group that has one, by the group's `keyText`. */
export function resumeVersions({ attributes }: QueueState): ReadonlyMap<string, number> {
  const recent = attributes.jobs?.resumes?.recent ?? [];
  return new Map(recent.map(({ key, version }) => [keyTextOf(key), version]));
}
