/**
 * The encoding of the Raft metadata that a checkpoint stores beside the queue state: the membership and the
 * match records (the highest index that each member is known to have acknowledged). A version byte precedes them.
 */
import type { NewerFormat } from "@kqueuey/base";
import {
  ByteReader,
  ByteWriter,
  decodeWith,
  incarnation,
  list,
  mapped,
  nodeId,
  nonZero,
  oneOf,
  struct,
  u16,
  u32,
  u53,
} from "@kqueuey/base";
import type { Member, Membership, MembershipAt, RecordedMatch } from "@kqueuey/raft";
import { LOG_INDEX } from "./field-codecs.ts";

/** The Raft metadata of a checkpoint. */
export interface GroupMeta {
  readonly membership: MembershipAt;
  readonly recorded: readonly RecordedMatch[];
}

const VERSION = 1;
const NODE_ID = nonZero(u16, nodeId);
const INCARNATION = mapped(u32, incarnation, Number);
const MEMBER = struct<Member>({
  id: NODE_ID,
  incarnation: INCARNATION,
  role: oneOf(["voter", "learner", "joining"]),
});
const MEMBERSHIP = struct<Membership>({
  lastIncarnation: INCARNATION,
  members: list(u16, MEMBER),
  outgoing: list(u16, MEMBER),
});
const MATCH = struct<RecordedMatch>({
  node: NODE_ID,
  incarnation: INCARNATION,
  boot: u53,
  match: LOG_INDEX,
});
const META = struct<GroupMeta>({
  membership: struct<MembershipAt>({ index: LOG_INDEX, membership: MEMBERSHIP }),
  recorded: list(u16, MATCH),
});

/** Encodes a checkpoint's Raft metadata. */
export function encodeGroupMeta(meta: GroupMeta): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(VERSION);
  META.write(writer, meta);
  return writer.take();
}

/** Describes the format version of the bytes if it is newer than this version supports. */
export function newerGroupMeta(bytes: Uint8Array): NewerFormat | undefined {
  const found = new ByteReader(bytes).u8();
  return found > VERSION ? { what: "the membership", found, supported: VERSION } : undefined;
}

/** Decodes the metadata. Returns undefined if the bytes are malformed or of a newer version. */
export function decodeGroupMeta(bytes: Uint8Array): GroupMeta | undefined {
  return bytes[0] === VERSION ? decodeWith(META, bytes.subarray(1)) : undefined;
}
