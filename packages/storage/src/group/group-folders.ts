/** The folders of the groups in a data directory, and the files that replicas keep beside their stores. */
import { type GroupId, groupId } from "@kqueuey/base";
import { groupFolder } from "../checkpoint/generation.ts";
import type { Disk } from "../io/disk.ts";
import { diskFailure, type StoreDone } from "../io/store-result.ts";

/** The parent of all groups' folders. */
export const GROUPS_FOLDER = "groups";
const GROUP_ID_MAX = 0xffff;

/** The groups that have a folder. */
export interface GroupFolders {
  readonly hosted: readonly GroupId[];
  /** The groups whose drop was interrupted. */
  readonly dropped: readonly GroupId[];
}

/** Returns the name that a group's folder has while the group is being dropped. */
export function droppedFolder(group: GroupId): string {
  return `${groupFolder(group)}.dropped`;
}

/**
 * Returns the folder for a replica's own files, such as its clock anchor. Those of a data group are in the group's
 * folder, so that they are dropped with it. Those of group 0 are at the top of the data directory, which is "".
 */
export function replicaFolder(group: GroupId): string {
  return group === 0 ? "" : groupFolder(group);
}

/** Returns the path of a file in `replicaFolder`. */
export function replicaFile(group: GroupId, name: string): string {
  return group === 0 ? name : `${groupFolder(group)}/${name}`;
}

/** Lists the groups that have a folder. Other names are ignored. */
export function listGroupFolders(disk: Disk, done: StoreDone<GroupFolders>): void {
  disk.list(GROUPS_FOLDER, (listed) => {
    if (!listed.ok) {
      done({ ok: false, failure: diskFailure(listed.error, GROUPS_FOLDER) });
      return;
    }
    const hosted: GroupId[] = [];
    const dropped: GroupId[] = [];
    for (const { name, kind } of listed.value) {
      const [, digits, suffix] = /^(\d{5})(\.dropped)?$/.exec(name) ?? [];
      if (digits === undefined || kind !== "directory" || Number(digits) > GROUP_ID_MAX) continue;
      const group = groupId(Number(digits));
      if (suffix === undefined) hosted.push(group);
      else if (group !== 0) dropped.push(group);
    }
    done({ ok: true, value: { hosted, dropped } });
  });
}
