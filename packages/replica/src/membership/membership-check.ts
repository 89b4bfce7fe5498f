/**
 * Detects a data directory that belongs to a cluster with different members than the configured ones. Starting from it
 * would create a second cluster from the first cluster's data. Newer directories list their members in a file. This
 * check is for older directories, and uses the node ids in the checkpoint, the vote and the log instead.
 */
import type { NodeId } from "@kqueuey/base";
import { logIndex } from "@kqueuey/base";
import { readMatchVector } from "@kqueuey/queue";
import type { Membership } from "@kqueuey/raft";
import type { GroupStore, OpenRejection } from "@kqueuey/storage";
import type { GroupMeta } from "../wire/group-meta.ts";

const CHUNK_BYTES = 1024 * 1024;

/** Passes the node ids found in the data to `done` if they conflict with `initialMembers`, and undefined otherwise. */
export function findMembershipMismatch(
  store: Pick<GroupStore, "readEntries"> & {
    readonly recovered: Pick<GroupStore["recovered"], "hardState" | "base" | "last">;
  },
  {
    initialMembers,
    group,
  }: { readonly initialMembers: Membership; readonly group: GroupMeta | undefined },
  done: (found: readonly NodeId[] | undefined) => void,
): void {
  const expected = new Set(initialMembers.members.map(({ id }) => id));
  const members = group?.membership.membership.members.map(({ id }) => id);
  if (members !== undefined) {
    const isSame = members.length === expected.size && members.every((id) => expected.has(id));
    done(isSame ? undefined : members);
    return;
  }
  const { hardState, base, last } = store.recovered;
  const seen = new Set<NodeId>();
  if (hardState !== undefined && hardState.vote !== 0) seen.add(hardState.vote);
  const compare = (): void => {
    const isKnown = [...seen].every((id) => expected.has(id));
    done(isKnown ? undefined : [...seen].sort((one, other) => one - other));
  };
  const readFrom = (from: number): void => {
    if (from > last.index) {
      compare();
      return;
    }
    const range = { from: logIndex(from), upTo: last.index, bytesMax: CHUNK_BYTES };
    store.readEntries(range, (read) => {
      // Ignore read errors here. The component that needs the entries will hit the error and report it.
      const entries = read.ok && read.value !== "compacted" ? read.value : [];
      for (const { kind, data } of entries) {
        const vector = kind === "commands" ? readMatchVector(data) : undefined;
        for (const { node } of vector ?? []) seen.add(node);
      }
      if (entries.length === 0) compare();
      else readFrom(from + entries.length);
    });
  };
  readFrom(base.index + 1);
}

/** Builds the startup error for a data directory that belongs to other members. */
export function membershipMismatch(
  found: readonly NodeId[],
  initialMembers: readonly NodeId[],
): OpenRejection {
  const named = (ids: readonly NodeId[]) => ids.map((id) => ({ id, address: "" }));
  return { kind: "other-members", found: named(found), expected: named(initialMembers) };
}
