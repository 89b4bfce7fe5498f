/**
 * Shares the holds of message groups among the partitions of a standard queue, any of which may have messages of a
 * held group. The leader of one partition reads its holds here, and the other partitions apply them as `holdGroups`.
 */

import { decodeSyncQueue } from "../../format/catalogue/sync-commands.ts";
import { COMMAND } from "../../format/commands/command.ts";
import { readReleaseJobs } from "../../format/commands/job-commands.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, keyBytesOf, keyText, readKey } from "../../format/keys.ts";
import { readHoldGroups } from "../../format/limits/hold-groups-command.ts";
import { fieldsOf } from "../../format/routing/addressing.ts";
import type { Core } from "../../state/core.ts";
import { locate } from "../../state/message-location.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, finish, queueOf, reject } from "../call.ts";
import { holdKey } from "../limits/delivery-limits.ts";
import { turnsAway } from "./sealed.ts";

/** A hold of a message group. */
export interface GroupHold {
  /** Identifies the queue and the message group. */
  readonly group: string;
  readonly groupKey: Uint8Array;
  /** In the cluster time of the partition that has the hold. */
  readonly untilMs: number;
}

/** Some message groups by their `keyText`, or all groups of a partition. */
export type GroupSelection = readonly string[] | "all";

const key: Key = new Uint32Array(KEY_WORDS);

/** Applies `holdGroups`. */
export function applyHoldGroups(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  if (queue.fifo !== undefined) {
    reject(core, call, "wrong-kind");
    return;
  }
  core.touch(queue);
  for (const { groupKey, ms } of readHoldGroups(call.reader())) {
    readKey(groupKey, 0, key);
    // The hold would bring back a message group that has left for a newer generation.
    if (queue.keepsGroups && turnsAway(queue, key)) continue;
    holdKey(core, queue, key, core.now + ms);
    core.chain.mix(ms);
  }
  finish(call, true);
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
export function holdsOf(
  core: Core,
  { jobs, publicId }: QueueState,
  groups: GroupSelection,
): GroupHold[] {
  if (jobs === undefined) return [];
  const buckets =
    groups === "all"
      ? [...jobs.buckets.values()]
      : groups.flatMap((group) => jobs.buckets.get(group) ?? []);
  return buckets
    .filter(({ heldUntil }) => heldUntil > core.now)
    .map(({ key: group, heldUntil }) => ({
      group: `${publicId}/${group}`,
      groupKey: keyBytesOf(group),
      untilMs: heldUntil,
    }));
}
