/**
 * The wire format of frames between nodes, version 1. The transport adds a length prefix.
 *
 *     raft        u8 1 · repeated { u16 group · u8 flags · u48 cluster time · u32 length · Raft message }
 *                   flags: 1 for the leader's time, 2 for a follower's catch-up estimate
 *     request     u8 2 · u53 serial · u16 group · u32 precondition · engine request
 *                   precondition: HAS_PRECONDITION plus its value; anything lower means none
 *     reply       u8 3 · u53 serial · engine reply
 *     cancel      u8 4 · u53 serial
 *     greet       u8 5 · u8 state · u53 term             the data directory's state, for bootstrapping
 *     snapshot    u8 6 · u16 group · snapshot message    on the bulk channel
 *     hash        u8 7 · u16 group · u53 index · text    the sender's state hash at that index
 *     status      u8 8 · u8 role · u53 term · u53 applied index · text client URL    of group 0, twice a second
 *     features    u8 9 · u16 count · texts · members · text · text lineage · space report
 *                   see features.ts and space-report.ts
 *                   members: u16 count · { u16 node · text address }
 *                   text: node information for operators
 *                   lineage: omitted if the data was never restored; see lineage-filter.ts
 *     conditions  u8 10 · text of comma-separated names
 *     repair      u8 11 · u16 group · repair message
 *     dedup       u8 12 · u16 group · dedup message
 *     traced      u8 13 · text call id · as request
 *     groups      u8 14 · u8 is current · u32 probe · u53 echoed boot · u32 echoed probe · report
 *                   see group-report.ts and routing/metadata-lag.ts
 *     backup      u8 15 · u16 group · backup message     on the bulk channel
 *     health      u8 16 · report                         see health-report.ts
 *     memory      u8 17 · u53 budget · u53 used · with the feature `suspension`: u53 capacity · u53 heap capacity
 *
 * Kinds 64 and 65 are reserved for the server's peer-relay.ts, which takes them before they reach the engine.
 * Kind 66 carries other frames over a slow link; see link-message.ts.
 *
 * The decoder accepts any bytes and returns undefined if they are malformed. A kind above those in the table is from a
 * newer version. Such frames are ignored, so that later versions can add kinds.
 */
import type { ClusterTimeMs, GroupId, LogIndex, Term } from "@kqueuey/base";
import {
  ByteReader,
  ByteWriter,
  clusterTime,
  groupId,
  logIndex,
  nodeId,
  term,
} from "@kqueuey/base";
import type { MemberAddress } from "@kqueuey/storage";
import { FEATURES_MAX } from "./features.ts";
import { type GroupsReport, readGroupsReport, writeGroupsReport } from "./group-report.ts";
import { type HealthReport, readHealthReport, writeHealthReport } from "./health-report.ts";
import { readSpaceReport, type SpaceReport, writeSpaceReport } from "./space-report.ts";

/** One group's Raft message within a frame. Messages of several groups can share a frame. */
export interface RaftPacket {
  readonly group: GroupId;
  /** The leader's cluster time when the frame was built. Undefined if the sender is not the leader. */
  readonly clusterTime: ClusterTimeMs | undefined;
  /** A follower's catch-up estimate of cluster time, for a new leader. */
  readonly estimatedTime: ClusterTimeMs | undefined;
  /** An encoded RaftMessage. */
  readonly message: Uint8Array;
}

/** A packet to send, with its message given as chunks. */
export interface OutgoingPacket extends Omit<RaftPacket, "message"> {
  readonly message: readonly Uint8Array[];
}

/**
 * The state of a data directory. `fresh` is empty, `new` belongs to a cluster that has had no election yet, and
 * `member` belongs to an established cluster.
 */
export type DirectoryState = "fresh" | "new" | "member";

/** A decoded frame. */
export type Frame =
  | { readonly kind: "raft"; readonly packets: readonly RaftPacket[] }
  | {
      readonly kind: "request";
      readonly serial: number;
      readonly group: GroupId;
      /** The attribute precondition, from 0 to 2^31 - 1. See attribute-precondition.ts. */
      readonly precondition: number | undefined;
      /** Identifies the call in log output. */
      readonly callId?: string | undefined;
      readonly request: Uint8Array;
    }
  | { readonly kind: "reply"; readonly serial: number; readonly reply: Uint8Array }
  | { readonly kind: "cancel"; readonly serial: number }
  | { readonly kind: "greet"; readonly state: DirectoryState; readonly term: Term }
  | { readonly kind: "snapshot"; readonly group: GroupId; readonly message: Uint8Array }
  | {
      readonly kind: "repair" | "dedup" | "backup";
      readonly group: GroupId;
      readonly message: Uint8Array;
    }
  | {
      readonly kind: "hash";
      readonly group: GroupId;
      readonly index: LogIndex;
      readonly hash: string;
    }
  | {
      readonly kind: "status";
      readonly role: NodeRole;
      readonly term: Term;
      readonly applied: LogIndex;
      readonly clientUrl: string;
    }
  | {
      readonly kind: "features";
      readonly names: readonly string[];
      readonly members: readonly MemberAddress[];
      /** Opaque node information for operators. */
      readonly nodeInfo: string;
      /** The lineage of the sender's data. Absent if the data was never restored. */
      readonly lineage?: string;
      /** Absent while the sender has ample disk space. */
      readonly space?: SpaceReport;
    }
  | { readonly kind: "health"; readonly report: HealthReport }
  | {
      readonly kind: "memory";
      readonly budgetBytes: number;
      readonly usedBytes: number;
      readonly capacity?: { readonly bytes: number; readonly heapBytes: number };
    }
  | { readonly kind: "conditions"; readonly names: readonly string[] }
  | {
      readonly kind: "groups";
      /** True if the sender's copy of group 0 is recent enough for it to serve calls. */
      readonly isCurrent: boolean;
      /** The number that the sender asks the receiver to echo. */
      readonly probe: number;
      /** The latest probe that the sender has from the receiver, and the boot that sent it. Both are 0 if none. */
      readonly echo: { readonly boot: number; readonly probe: number };
      readonly report: GroupsReport;
    };

/** A node's role in group 0, as shown to operators. */
export type NodeRole = "leader" | "follower" | "candidate" | "learner" | "probation" | "unknown";

const RAFT = 1;
const REQUEST = 2;
const REPLY = 3;
const CANCEL = 4;
const GREET = 5;
const SNAPSHOT = 6;
const HASH = 7;
const STATUS = 8;
const FEATURES = 9;
const CONDITIONS = 10;
const REPAIR = 11;
const DEDUP = 12;
const TRACED_REQUEST = 13;
const GROUPS = 14;
const BACKUP = 15;
const HEALTH = 16;
const MEMORY = 17;
const CARRIERS = { snapshot: SNAPSHOT, repair: REPAIR, dedup: DEDUP, backup: BACKUP } as const;
const FROM_LEADER = 1;
const ESTIMATED = 2;
/**
 * Marks the field as a precondition. A lower value means that the request has none.
 */
const HAS_PRECONDITION = 0x8000_0000;
const ROLES: readonly NodeRole[] = [
  "leader",
  "follower",
  "candidate",
  "learner",
  "probation",
  "unknown",
];
const STATES: readonly DirectoryState[] = ["fresh", "new", "member"];

/** A reusable writer for frame headers, which are small and are copied out of it. */
const head = new ByteWriter();

/** Encodes Raft messages as the chunks of one frame, without copying their bytes. */
export function raftFrame(packets: readonly OutgoingPacket[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  head.truncate(0);
  head.u8(RAFT);
  for (const packet of packets) {
    head.u16(packet.group);
    head.u8(timeFlagOf(packet));
    head.u48(packet.clusterTime ?? packet.estimatedTime ?? 0);
    let length = 0;
    for (const chunk of packet.message) length += chunk.length;
    head.u32(length);
    chunks.push(head.take(), ...packet.message);
  }
  return chunks;
}

function timeFlagOf({ clusterTime: leaderTime, estimatedTime }: OutgoingPacket): number {
  if (leaderTime !== undefined) return FROM_LEADER;
  return estimatedTime === undefined ? 0 : ESTIMATED;
}

/** Encodes any frame except `raft` as chunks. */
export function controlFrame(frame: Exclude<Frame, { kind: "raft" }>): Uint8Array[] {
  head.truncate(0);
  switch (frame.kind) {
    case "request":
      if (frame.callId === undefined) head.u8(REQUEST);
      else {
        head.u8(TRACED_REQUEST);
        head.text(frame.callId);
      }
      head.u53(frame.serial);
      head.u16(frame.group);
      head.u32(frame.precondition === undefined ? 0 : HAS_PRECONDITION + frame.precondition);
      return [head.take(), frame.request];
    case "reply":
      head.u8(REPLY);
      head.u53(frame.serial);
      return [head.take(), frame.reply];
    case "cancel":
      head.u8(CANCEL);
      head.u53(frame.serial);
      return [head.take()];
    case "greet":
      head.u8(GREET);
      head.u8(STATES.indexOf(frame.state));
      head.u53(frame.term);
      return [head.take()];
    case "snapshot":
    case "repair":
    case "dedup":
    case "backup":
      head.u8(CARRIERS[frame.kind]);
      head.u16(frame.group);
      return [head.take(), frame.message];
    case "hash":
      head.u8(HASH);
      head.u16(frame.group);
      head.u53(frame.index);
      head.text(frame.hash);
      return [head.take()];
    case "status":
      head.u8(STATUS);
      head.u8(ROLES.indexOf(frame.role));
      head.u53(frame.term);
      head.u53(frame.applied);
      head.text(frame.clientUrl);
      return [head.take()];
    case "features":
      writeFeatures(frame);
      return [head.take()];
    case "conditions":
      head.u8(CONDITIONS);
      head.text(frame.names.join(","));
      return [head.take()];
    case "memory":
      writeMemory(head, frame);
      return [head.take()];
    case "health":
      head.u8(HEALTH);
      writeHealthReport(head, frame.report);
      return [head.take()];
    case "groups":
      writeGroups(frame);
      return [head.take()];
  }
}

function writeFeatures(frame: Extract<Frame, { kind: "features" }>): void {
  head.u8(FEATURES);
  head.u16(frame.names.length);
  for (const name of frame.names) head.text(name);
  head.u16(frame.members.length);
  for (const { id, address } of frame.members) {
    head.u16(id);
    head.text(address);
  }
  head.text(frame.nodeInfo);
  if (frame.lineage !== undefined || frame.space !== undefined) head.text(frame.lineage ?? "");
  if (frame.space !== undefined) writeSpaceReport(head, frame.space);
}

function writeGroups(frame: Extract<Frame, { kind: "groups" }>): void {
  head.u8(GROUPS);
  head.u8(frame.isCurrent ? 1 : 0);
  head.u32(frame.probe);
  head.u53(frame.echo.boot);
  head.u32(frame.echo.probe);
  writeGroupsReport(head, frame.report);
}

/** Decodes a frame, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeFrame(bytes: Uint8Array): Frame | undefined {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  switch (kind) {
    case RAFT:
      return decodeRaft(reader);
    case REQUEST:
      return decodeRequestOf(reader);
    case TRACED_REQUEST:
      return decodeRequestOf(reader, reader.text());
    case REPLY: {
      const serial = reader.u53();
      const reply = reader.raw(reader.remaining);
      return reader.ok ? { kind: "reply", serial, reply } : undefined;
    }
    case CANCEL: {
      const serial = reader.u53();
      return reader.ok && reader.remaining === 0 ? { kind: "cancel", serial } : undefined;
    }
    case GREET: {
      const state = STATES[reader.u8()];
      const at = reader.u53();
      if (!reader.ok || state === undefined || reader.remaining > 0) return undefined;
      return { kind: "greet", state, term: term(at) };
    }
    case SNAPSHOT:
      return decodeCarrier(reader, "snapshot");
    case REPAIR:
      return decodeCarrier(reader, "repair");
    case DEDUP:
      return decodeCarrier(reader, "dedup");
    case BACKUP:
      return decodeCarrier(reader, "backup");
    case HASH: {
      const group = reader.u16();
      const index = reader.u53();
      const hash = reader.text();
      if (!reader.ok || reader.remaining > 0) return undefined;
      return { kind: "hash", group: groupId(group), index: logIndex(index), hash };
    }
    case STATUS: {
      const role = ROLES[reader.u8()];
      const at = reader.u53();
      const applied = reader.u53();
      const clientUrl = reader.text();
      if (!reader.ok || role === undefined || reader.remaining > 0) return undefined;
      return { kind: "status", role, term: term(at), applied: logIndex(applied), clientUrl };
    }
    case FEATURES:
      return decodeFeatures(reader);
    case CONDITIONS: {
      const names = reader.text();
      if (!reader.ok || reader.remaining > 0) return undefined;
      return { kind: "conditions", names: names === "" ? [] : names.split(",") };
    }
    case GROUPS:
      return decodeGroups(reader);
    case MEMORY:
      return decodeMemory(reader);
    case HEALTH:
      return decodeHealth(reader);
    default:
      return undefined;
  }
}

/** Returns true if the frame that starts with `bytes` is a features frame. */
export function isFeaturesFrame(bytes: Uint8Array | undefined): boolean {
  return bytes?.[0] === FEATURES;
}

/** Returns true if the frame that starts with `bytes` holds Raft messages. */
export function isRaftFrame(bytes: Uint8Array): boolean {
  return bytes[0] === RAFT;
}

/** Returns true if the frame that starts with `bytes` is a forwarded request or its response. */
export function isCallFrame(bytes: Uint8Array | undefined): boolean {
  const kind = bytes?.[0];
  return kind === REQUEST || kind === TRACED_REQUEST || kind === REPLY;
}

/** Returns true if the frame that starts with `bytes` is the response to a forwarded request. */
export function isReplyFrame(bytes: Uint8Array): boolean {
  return bytes[0] === REPLY;
}

/** Returns true if the frame that starts with `bytes` holds a repair message. */
export function isRepairFrame(bytes: Uint8Array): boolean {
  return bytes[0] === REPAIR;
}

/** Returns true if the frame that starts with `bytes` is a status frame. */
export function isStatusFrame(bytes: Uint8Array): boolean {
  return bytes[0] === STATUS;
}

/** Returns true if the frame that starts with `bytes` replicates or compares the state of a group. */
export function isReplicationFrame(bytes: Uint8Array | undefined): boolean {
  const kind = bytes?.[0];
  return kind === RAFT || kind === SNAPSHOT || kind === HASH || kind === DEDUP;
}

/** Returns the frame's kind if it is from a newer version. */
export function newerFrameKind(bytes: Uint8Array): number | undefined {
  const kind = new ByteReader(bytes).u8();
  return kind > MEMORY ? kind : undefined;
}

function decodeRequestOf(reader: ByteReader, callId?: string): Frame | undefined {
  const serial = reader.u53();
  const group = reader.u16();
  const word = reader.u32();
  const request = reader.raw(reader.remaining);
  if (!reader.ok) return undefined;
  const precondition = word >= HAS_PRECONDITION ? word - HAS_PRECONDITION : undefined;
  const trace = callId === undefined ? {} : { callId };
  return { kind: "request", serial, group: groupId(group), precondition, ...trace, request };
}

/** Decodes a frame that only wraps a message between a group's replicas. */
function decodeCarrier(reader: ByteReader, kind: keyof typeof CARRIERS): Frame | undefined {
  const group = reader.u16();
  const message = reader.raw(reader.remaining);
  return reader.ok ? { kind, group: groupId(group), message } : undefined;
}

function writeMemory(head: ByteWriter, frame: Extract<Frame, { kind: "memory" }>): void {
  head.u8(MEMORY);
  head.u53(frame.budgetBytes);
  head.u53(frame.usedBytes);
  if (frame.capacity === undefined) return;
  head.u53(frame.capacity.bytes);
  head.u53(frame.capacity.heapBytes);
}

function decodeMemory(reader: ByteReader): Frame | undefined {
  const usage = { kind: "memory", budgetBytes: reader.u53(), usedBytes: reader.u53() } as const;
  const frame =
    reader.remaining === 0
      ? usage
      : { ...usage, capacity: { bytes: reader.u53(), heapBytes: reader.u53() } };
  return reader.ok && reader.remaining === 0 ? frame : undefined;
}

function decodeHealth(reader: ByteReader): Frame | undefined {
  const report = readHealthReport(reader);
  return report && { kind: "health", report };
}

function decodeGroups(reader: ByteReader): Frame | undefined {
  const isCurrent = reader.u8() === 1;
  const probe = reader.u32();
  const echo = { boot: reader.u53(), probe: reader.u32() };
  const report = readGroupsReport(reader);
  if (!reader.ok || reader.remaining > 0) return undefined;
  return { kind: "groups", isCurrent, probe, echo, report };
}

/** Decodes a features frame. Trailing bytes are for newer versions, and fields that older versions omit are empty. */
function decodeFeatures(reader: ByteReader): Frame | undefined {
  const count = reader.u16();
  if (count > FEATURES_MAX) return undefined;
  const names: string[] = [];
  for (let i = 0; i < count && reader.ok; i++) names.push(reader.text());
  if (!reader.ok) return undefined;
  const members = decodeMembers(reader);
  const nodeInfo = reader.text();
  const lineage = reader.text();
  const space = reader.remaining > 0 ? readSpaceReport(reader) : undefined;
  const optional = { ...(lineage === "" ? {} : { lineage }), ...(space && { space }) };
  return { kind: "features", names, members, nodeInfo, ...optional };
}

/** Decodes the member list. Returns an empty list if it is absent or malformed. */
function decodeMembers(reader: ByteReader): MemberAddress[] {
  const count = reader.u16();
  const members: MemberAddress[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    const id = reader.u16();
    const address = reader.text();
    if (id > 0) members.push({ id: nodeId(id), address });
  }
  return reader.ok ? members : [];
}

function decodeRaft(reader: ByteReader): Frame | undefined {
  const packets: RaftPacket[] = [];
  while (reader.ok && reader.remaining > 0) {
    const group = reader.u16();
    const flags = reader.u8();
    const time = reader.u48();
    const message = reader.raw(reader.u32());
    if (!reader.ok) return undefined;
    packets.push({
      group: groupId(group),
      clusterTime: (flags & FROM_LEADER) === 0 ? undefined : clusterTime(time),
      estimatedTime: flags === ESTIMATED ? clusterTime(time) : undefined,
      message,
    });
  }
  return packets.length > 0 ? { kind: "raft", packets } : undefined;
}
