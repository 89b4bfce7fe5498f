/**
 * The report in which a node tells its peers about its replicas of data groups, and its encoding.
 *
 *     report   u53 boot · u53 metadata index · u16 count · replicas
 *     replica  u16 group · u53 term · u53 applied index · u8 flags · leader, if flag 2 is set ·
 *              log, if flag 4 is set
 *                flags: 1 if the replica is counted, 2 if it is the leader, 4 if it knows no leader, 8 if it is stopped
 *     leader   u48 cluster time · u32 epoch · u16 length · membership, which is empty if there is none
 *     log      u53 last term · u53 last index · u8 can vote · u16 length · membership
 */
import type { ByteReader, ByteWriter, ClusterTimeMs, GroupId, LogIndex, Term } from "@kqueuey/base";
import { clusterTime, groupId, logIndex, term } from "@kqueuey/base";
import { decodeMembership, encodeMembership, type Membership } from "@kqueuey/raft";

/** What only the leader of a data group reports. */
export interface LeaderReport {
  /** The group's cluster time when the report was built. */
  readonly clusterTime: ClusterTimeMs;
  /** The epoch of the placement that the group has applied, or 0. */
  readonly epoch: number;
  /** The membership, if it is committed, is not joint, and this leader has applied an entry of its own term. */
  readonly membership: Membership | undefined;
}

/** What a replica reports while it knows no leader. A recovery chooses its survivor from these reports. */
export interface LeaderlessReport {
  readonly lastTerm: Term;
  readonly lastIndex: LogIndex;
  /** False if the replica is in probation. */
  readonly canVote: boolean;
  /** The latest membership in the replica's log, or undefined if the log has none. */
  readonly membership: Membership | undefined;
}

/** The state of one replica of a data group. */
export interface ReplicaReport {
  readonly group: GroupId;
  readonly term: Term;
  readonly applied: LogIndex;
  /** True if the replica is a voter whose acknowledgements the group's leader counts, and is not behind. */
  readonly isCounted: boolean;
  /** Defined if this replica is the leader and has begun to serve requests. */
  readonly leader: LeaderReport | undefined;
  readonly leaderless?: LeaderlessReport;
  /** Set if a bug has stopped the replica. */
  readonly isStopped?: true;
}

/** A node's report. */
export interface GroupsReport {
  /** The boot number of the node's process. */
  readonly boot: number;
  /** The index of group 0 that the node has applied. */
  readonly metadataIndex: LogIndex;
  /** The node's replicas of data groups, ordered by group. */
  readonly replicas: readonly ReplicaReport[];
}

const IS_COUNTED = 1;
const IS_LEADER = 2;
const IS_LEADERLESS = 4;
const IS_STOPPED = 8;

/** Encodes a report. */
export function writeGroupsReport(writer: ByteWriter, report: GroupsReport): void {
  writer.u53(report.boot);
  writer.u53(report.metadataIndex);
  writer.u16(report.replicas.length);
  for (const replica of report.replicas) {
    const { group, term: at, applied, isCounted, isStopped, leader, leaderless } = replica;
    writer.u16(group);
    writer.u53(at);
    writer.u53(applied);
    const role = (leader ? IS_LEADER : 0) | (leaderless ? IS_LEADERLESS : 0);
    writer.u8((isCounted ? IS_COUNTED : 0) | (isStopped ? IS_STOPPED : 0) | role);
    if (leader !== undefined) {
      writer.u48(leader.clusterTime);
      writer.u32(leader.epoch);
      writeMembership(writer, leader.membership);
    }
    if (leaderless !== undefined) {
      writer.u53(leaderless.lastTerm);
      writer.u53(leaderless.lastIndex);
      writer.u8(leaderless.canVote ? 1 : 0);
      writeMembership(writer, leaderless.membership);
    }
  }
}

function writeMembership(writer: ByteWriter, membership: Membership | undefined): void {
  const bytes = membership && encodeMembership(membership);
  writer.u16(bytes?.length ?? 0);
  if (bytes !== undefined) writer.raw(bytes);
}

/** Decodes a report. The caller must check `reader.ok`. */
export function readGroupsReport(reader: ByteReader): GroupsReport {
  const boot = reader.u53();
  const metadataIndex = logIndex(reader.u53());
  const replicas: ReplicaReport[] = [];
  for (let left = reader.u16(); left > 0 && reader.ok; left--) {
    const group = groupId(reader.u16());
    const at = term(reader.u53());
    const applied = logIndex(reader.u53());
    const flags = reader.u8();
    const leader = (flags & IS_LEADER) === 0 ? undefined : readLeader(reader);
    const replica = { group, term: at, applied, isCounted: (flags & IS_COUNTED) !== 0, leader };
    if ((flags & IS_LEADERLESS) !== 0)
      replicas.push({ leaderless: readLeaderless(reader), ...replica });
    else replicas.push((flags & IS_STOPPED) === 0 ? replica : { isStopped: true, ...replica });
  }
  return { boot, metadataIndex, replicas };
}

function readLeader(reader: ByteReader): LeaderReport {
  const time = clusterTime(reader.u48());
  const epoch = reader.u32();
  return { clusterTime: time, epoch, membership: readMembership(reader) };
}

function readLeaderless(reader: ByteReader): LeaderlessReport {
  const lastTerm = term(reader.u53());
  const lastIndex = logIndex(reader.u53());
  const canVote = reader.u8() === 1;
  return { lastTerm, lastIndex, canVote, membership: readMembership(reader) };
}

function readMembership(reader: ByteReader): Membership | undefined {
  const bytes = reader.raw(reader.u16());
  const membership = decodeMembership(bytes);
  if (bytes.length > 0 && membership === undefined) reader.fail();
  return membership;
}
