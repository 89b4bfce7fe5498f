/**
 * Shares the holds of message groups among the partitions of a standard queue, any of which may have messages of a
 * held group. The leader of one partition reads its holds here, and the other partitions apply them as `holdGroups`.
 * A copy must not bring back a hold that a resume has lifted: see docs/internals/groups/partitions.md.
 */

import { decodeSyncQueue } from "../../format/catalogue/sync-commands.ts";
import { COMMAND } from "../../format/commands/command.ts";
import { readReleaseJobs } from "../../format/commands/job-commands.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, keyBytesOf, keyText, readKey } from "../../format/keys.ts";
import {
  BEFORE_RESUMES,
  type ResumeOrder,
  readHoldGroups,
} from "../../format/limits/hold-groups-command.ts";
import { latestResume } from "../../format/queues/group-resumes.ts";
import { fieldsOf } from "../../format/routing/addressing.ts";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, finish, queueOf, reject } from "../call.ts";
import { holdKey } from "../limits/delivery-limits.ts";
import { resumeVersions } from "../limits/resumes.ts";
import { turnsAway } from "./sealed.ts";

/** A hold of a message group. */
export interface GroupHold {
  /** The partition that has the hold. */
  readonly source: QueueId;
  /** The `keyText` of the message group. */
  readonly group: string;
  readonly groupKey: Uint8Array;
  /** In the cluster time of the partition that has the hold. */
  readonly untilMs: number;
  readonly order: ResumeOrder;
}

/** Some message groups by their `keyText`, or all groups of a partition. */
export type GroupSelection = readonly string[] | "all";

const key: Key = new Uint32Array(KEY_WORDS);

/** Applies either form of `holdGroups`. After the rejection `wrong-state`, the source must read its holds again and retry. */
export function applyHoldGroups(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  if (queue.fifo !== undefined) {
    reject(core, call, "wrong-kind");
    return;
  }
  const holds = readHoldGroups(call.reader(), call.kind === "holdGroupsInOrder");
  if (!holds.every(({ order = BEFORE_RESUMES }) => canJudge(queue, order))) {
    reject(core, call, "wrong-state");
    return;
  }
  core.touch(queue);
  const resumedAt = resumeVersions(queue);
  for (const { groupKey, ms, order = BEFORE_RESUMES } of holds) {
    readKey(groupKey, 0, key);
    if ((resumedAt.get(keyText(key)) ?? 0) > order.seen) continue;
    // The hold would bring back a message group that has left for a newer generation.
    if (queue.keepsGroups && turnsAway(queue, key)) continue;
    holdKey(core, queue, key, core.now + ms);
    core.chain.mix(ms);
  }
  finish(call, true);
}

/**
 * Whether a partition can judge a copied hold. It must have applied the resume that the hold follows, which
 * would otherwise lift it, and it must still list every resume that the source had not seen.
 */
function canJudge({ attributes }: QueueState, { seen, needed }: ResumeOrder): boolean {
  const resumes = attributes.jobs?.resumes;
  return needed <= latestResume(resumes) && seen >= (resumes?.forgottenUpTo ?? 0);
}

/** Whether a valid command tells a partition that it is sealed. */
export function isSeal(command: Uint8Array): boolean {
  if (command[0] !== COMMAND.syncQueue) return false;
  return decodeSyncQueue(fieldsOf(command)).queue?.partition?.isSealed === true;
}

/**
 * Returns the groups that a valid `releaseJobs` asks to hold. It returns "all" if a message has left the queue, because
 * the command may be a retry whose first attempt held an unknown group.
 */
export function groupsToHold(queue: QueueState, command: Uint8Array): GroupSelection {
  const groups: string[] = [];
  for (const { sequence, holdGroupMs } of readReleaseJobs(fieldsOf(command))) {
    if (holdGroupMs === 0) continue;
    const found = locate(queue, sequence);
    if (found === undefined || found.page.state(found.position) === STATE.dead) return "all";
    const group = found.page.group(found.position);
    if (group > 0 && queue.fair !== undefined)
      groups.push(keyText(queue.fair.tenants.keyOf(group)));
  }
  return groups;
}

/** Returns the holds of the selected groups that are in force. */
export function holdsOf(core: Core, queue: QueueState, groups: GroupSelection): GroupHold[] {
  const { jobs } = queue;
  if (jobs === undefined) return [];
  const seen = latestResume(queue.attributes.jobs?.resumes);
  const resumedAt = resumeVersions(queue);
  const buckets =
    groups === "all"
      ? [...jobs.buckets.values()]
      : groups.flatMap((group) => jobs.buckets.get(group) ?? []);
  return buckets
    .filter(({ heldUntil }) => heldUntil > core.now)
    .map(({ key: group, heldUntil }) => ({
      source: queue.id,
      group,
      groupKey: keyBytesOf(group),
      untilMs: heldUntil,
      order: { seen, needed: resumedAt.get(group) ?? 0 },
    }));
}
