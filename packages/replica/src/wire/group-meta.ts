/**
 * The encoding of the Raft metadata that a checkpoint stores beside the queue state: the membership and the
 * match records (the highest index that each member is known to have acknowledged).
 *
 *     u8 version 1 · u53 index of the membership entry · u32 last incarnation
 *     u16 count of members · per member u16 node · u32 incarnation · u8 role
 *     u16 count of outgoing · the same
 *     u16 count of records · per record u16 node · u32 incarnation · u53 boot · u53 match
 */
import type { Incarnation, NewerFormat } from "@kqueuey/base";
import { ByteReader, ByteWriter, incarnation, logIndex, nodeId } from "@kqueuey/base";
import type { Member, MemberRole, MembershipAt, RecordedMatch } from "@kqueuey/raft";

/** The Raft metadata of a checkpoint. */
export interface GroupMeta {
  readonly membership: MembershipAt;
  readonly recorded: readonly RecordedMatch[];
}

const VERSION = 1;
const ROLES: readonly MemberRole[] = ["voter", "learner", "joining"];

/** Encodes a checkpoint's Raft metadata. */
export function encodeGroupMeta(meta: GroupMeta): Uint8Array {
  const writer = new ByteWriter();
  const { index, membership } = meta.membership;
  writer.u8(VERSION);
  writer.u53(index);
  writer.u32(membership.lastIncarnation);
  writeMembers(writer, membership.members);
  writeMembers(writer, membership.outgoing);
  writer.u16(meta.recorded.length);
  for (const record of meta.recorded) {
    writer.u16(record.node);
    writer.u32(record.incarnation);
    writer.u53(record.boot);
    writer.u53(record.match);
  }
  return writer.take();
}

/** Describes the format version of the bytes if it is newer than this version supports. */
export function newerGroupMeta(bytes: Uint8Array): NewerFormat | undefined {
  const found = new ByteReader(bytes).u8();
  return found > VERSION ? { what: "the membership", found, supported: VERSION } : undefined;
}

/** Decodes the metadata. Returns undefined if the bytes are malformed or of a newer version. */
export function decodeGroupMeta(bytes: Uint8Array): GroupMeta | undefined {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== VERSION) return undefined;
  const index = logIndex(reader.u53());
  const lastIncarnation = incarnation(reader.u32());
  const members = readMembers(reader);
  const outgoing = readMembers(reader);
  if (members === undefined || outgoing === undefined) return undefined;
  const recorded: RecordedMatch[] = [];
  const count = reader.u16();
  for (let i = 0; i < count && reader.ok; i++) {
    const node = reader.u16();
    const at: Incarnation = incarnation(reader.u32());
    const boot = reader.u53();
    const match = logIndex(reader.u53());
    if (node === 0) return undefined;
    recorded.push({ node: nodeId(node), incarnation: at, boot, match });
  }
  if (!reader.ok || reader.remaining > 0) return undefined;
  return { membership: { index, membership: { members, outgoing, lastIncarnation } }, recorded };
}

function writeMembers(writer: ByteWriter, members: readonly Member[]): void {
  writer.u16(members.length);
  for (const member of members) {
    writer.u16(member.id);
    writer.u32(member.incarnation);
    writer.u8(ROLES.indexOf(member.role));
  }
}

function readMembers(reader: ByteReader): Member[] | undefined {
  const members: Member[] = [];
  const count = reader.u16();
  for (let i = 0; i < count && reader.ok; i++) {
    const id = reader.u16();
    const at = incarnation(reader.u32());
    const role = ROLES[reader.u8()];
    if (id === 0 || role === undefined) return undefined;
    members.push({ id: nodeId(id), incarnation: at, role });
  }
  return reader.ok ? members : undefined;
}
