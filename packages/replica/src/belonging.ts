/**
 * Who wrote a directory that does not name its members, as none did before there was a file for it. Checkpoint, vote
 * and log name nodes, too; a start that leaves one of them out would begin a second cluster with the first one's data.
 */
import type { NodeId } from "@kqueuey/base";
import { logIndex } from "@kqueuey/base";
import { readMatchVector } from "@kqueuey/queue";
import type { Membership } from "@kqueuey/raft";
import type { GroupStore, OpenRejection } from "@kqueuey/storage";
import type { GroupMeta } from "./wire/group-meta.ts";

const CHUNK_BYTES = 1024 * 1024;

/** Gives the nodes of the cluster that the data belongs to, if `founders` are others; else undefined. */
export function findOtherMembers(
  store: Pick<GroupStore, "readEntries"> & {
    readonly recovered: Pick<GroupStore["recovered"], "hardState" | "base" | "last">;
  },
  { founders, group }: { readonly founders: Membership; readonly group: GroupMeta | undefined },
  done: (found: readonly NodeId[] | undefined) => void,
): void {
  const expected = new Set(founders.members.map(({ id }) => id));
  const members = group?.membership.membership.members.map(({ id }) => id);
  if (members !== undefined) {
    const isSame = members.length === expected.size && members.every((id) => expected.has(id));
    done(isSame ? undefined : members);
    return;
  }
  const { hardState, base, last } = store.recovered;
  const seen = new Set<NodeId>();
  if (hardState !== undefined && hardState.vote !== 0) seen.add(hardState.vote);
  const judge = (): void => {
    const isKnown = [...seen].every((id) => expected.has(id));
    done(isKnown ? undefined : [...seen].sort((one, other) => one - other));
  };
  const readOn = (from: number): void => {
    if (from > last.index) {
      judge();
      return;
    }
    const range = { from: logIndex(from), upTo: last.index, bytesMax: CHUNK_BYTES };
    store.readEntries(range, (read) => {
      // What can't be read is met again, and told, by whoever needs it.
      const entries = read.ok && read.value !== "compacted" ? read.value : [];
      for (const { kind, data } of entries) {
        const vector = kind === "commands" ? readMatchVector(data) : undefined;
        for (const { node } of vector ?? []) seen.add(node);
      }
      if (entries.length === 0) judge();
      else readOn(from + entries.length);
    });
  };
  readOn(base.index + 1);
}

export function otherMembers(found: readonly NodeId[], founders: readonly NodeId[]): OpenRejection {
  const named = (ids: readonly NodeId[]) => ids.map((id) => ({ id, address: "" }));
  return { kind: "other-members", found: named(found), expected: named(founders) };
}
