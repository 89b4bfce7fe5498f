/**
 * Creates a data group. Its first log entry is a membership entry that makes the founder the only voter. Every replica
 * therefore learns the initial membership from the log or from a snapshot, and never from the layout.
 */
import { incarnation, logIndex, type NodeId, term } from "@kqueuey/base";
import type { Entry, HardState, Membership } from "@kqueuey/raft";
import { bootstrapMembership, encodeMembership } from "@kqueuey/raft";
import type { GroupRecovered, GroupStore, StoreDone } from "@kqueuey/storage";

/** The membership of a data group before its first log entry. */
export const NO_MEMBERS: Membership = {
  members: [],
  outgoing: [],
  lastIncarnation: incarnation(0),
};

/** Durably writes the first entry to an empty store, and returns the state that a restart would now recover. */
export function foundGroup(
  store: Pick<GroupStore, "append" | "recovered">,
  founder: NodeId,
  done: StoreDone<GroupRecovered>,
): void {
  const first = { index: logIndex(1), term: term(1) };
  const membership = bootstrapMembership([founder]);
  const entry: Entry = { kind: "membership", data: encodeMembership(membership), ...first };
  const hardState: HardState = {
    term: first.term,
    vote: founder,
    incarnation: membership.lastIncarnation,
    commit: logIndex(0),
  };
  store.append({ hardState, entries: [entry] }, (written) => {
    if (!written.ok) {
      done(written);
      return;
    }
    const termRuns = [{ from: first.index, term: first.term }];
    const log = { hardState, last: first, termRuns, membershipEntries: [entry] };
    done({ ok: true, value: { ...store.recovered, ...log } });
  });
}
