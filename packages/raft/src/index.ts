/**
 * The Raft protocol as a pure state machine. A `Raft` instance is one node's state in one group. It reads no clock, has
 * no randomness of its own and does no I/O: the driver reports events to it, and it returns the resulting work in a
 * `Ready`.
 *
 * In addition to standard Raft, the package detects nodes that lost their state. It uses these terms:
 *
 * - Boot: one start of a node's process, identified by an increasing boot number.
 * - Incarnation: a number that identifies one lifetime of a node's data. A node that lost its data gets a higher one.
 * - Probation: the state of a node that has no incarnation. It receives entries but does not count towards a quorum.
 * - Match vector: the index that each member has acknowledged. The leader regularly writes one into the log.
 *
 * The driver must do the following, in this order:
 *
 * 1. **Start.** Recover the log, make what was read durable, and construct `Raft` from it (`RaftInitial`). Before that,
 *    increase `boot` by a random step and persist it. A data directory that is empty, corrupt or provably stale starts
 *    with `probation: true`.
 * 2. **Report events.** Call `tick` by `nextTimerMs`, `step` for each message from a peer, `peerDisconnected` when a
 *    connection is refused or closed, and `heardFrom` when bytes arrive that do not form a complete message yet. Call
 *    `stalled` after a pause of the process, and `propose`, `readIndex` and the other methods on behalf of clients.
 *    Then, if `hasReady()` is true, call `ready()` and process the result as follows.
 * 3. **Send** `messages` immediately, in any order. Losing, duplicating or delaying them is safe. A leader sends its
 *    appends in parallel with its own write. Nothing in `messages` depends on a write that is not yet durable.
 * 4. **Write** `hardState`, then `entries`, as one write after all earlier ones, and call `persisted(writeId)` when it
 *    is durable. An entry at or below the last written index truncates the old suffix. Writes complete in order. Never
 *    retry a failed write: stop the process. If a written entry contains a match vector, call `recordMatchVector`.
 * 5. **Apply** `committed` in order, each entry once, then call `applied`. Only `commands` entries go to the state
 *    machine. If `entries` is empty, read the range from storage first. An entry may be applied before this node's own
 *    write of it is durable, but a checkpoint must wait for that write. If an applied entry contains a match vector,
 *    call `recordMatchVector` again.
 * 6. **Respond** to `readStates` once their index is applied, to `readEntries` with `entriesRead`, and to
 *    `sendSnapshots` with `snapshotSent`, even if the transfer failed.
 * 7. **Install snapshots.** When a snapshot has been received completely, call `beginSnapshotInstall`. If it returns
 *    true, make the snapshot durable, load it and call `snapshotInstalled`, or call `snapshotAborted` on failure. Until
 *    then, each `Ready` contains only messages and hard state.
 * 8. **Compact.** When storage drops a prefix of its log, call `compact`.
 * 9. **Handle loss of leadership.** When `softState` shows that this node is no longer the leader, fail its pending
 *    reads. The outcome of a proposal depends on the entry that is applied at its index: the same term means success,
 *    and any other term means failure.
 *
 * Sources: the extended Raft paper (cited as "paper"), Ongaro's dissertation (cited as "dissertation"), and the public
 * design of etcd's Raft library.
 */
export { applyChange, bootstrapMembership, isJoint } from "./confchange/change.ts";
export {
  decodeMembership,
  decodeMembershipAt,
  encodeMembership,
  encodeMembershipAt,
} from "./confchange/codec.ts";
export type { RaftConfig } from "./config.ts";
export { raftConfig } from "./config.ts";
export {
  describeEntries,
  describeEntry,
  describeHardState,
  describeMember,
  describeMembership,
  describeMessage,
  describeReady,
  describeRecord,
} from "./describe.ts";
export type * from "./message.ts";
export { majoritySize } from "./quorum/majority.ts";
export { Raft, RECORDED_BOOT_MAX } from "./raft.ts";
export type * from "./ready.ts";
export type { Refounding } from "./refound.ts";
export type * from "./results.ts";
export type * from "./types.ts";
export { ENTRY_KIND_CODES, entryKindOf } from "./types.ts";
