/**
 * The `members` file, which records the cluster's nodes and their addresses in the data directory.
 *
 * Until the first membership change, the file lists the nodes that bootstrapped the cluster. A start whose
 * configuration lists other nodes is then rejected before anything is modified, so a forgotten flag cannot create a
 * second cluster. The check applies once the directory holds cluster data; until then a wrong flag can be corrected.
 * After the first membership change, only the Raft log decides who is a member, and the file follows the log.
 *
 * It is a separate file, which older versions ignore. Layout:
 *
 *     magic u32 | version u16 | cluster id (16) | node id u16 | disk id (16) | log index u53, 0 at bootstrap
 *     member count | member records | if the index is not 0: initial member count, their ids u16 | CRC-32 of all before
 *     member record, prefixed with its length: node id u16 | role u8 | peer address
 *
 * Newer versions may add fields to a record and after the initial members. Readers skip what they do not know.
 */
import type { Crc32, NewerFormat, NodeId, Random, ByteWriter as Writer } from "@kqueuey/base";
import { ByteReader, ByteWriter, equalBytes, nodeId } from "@kqueuey/base";
import type { Disk } from "../io/disk.ts";
import { readWholeFile, type StepDone, writeWholeFile } from "../io/files.ts";
import type { StoreDone } from "../io/store-result.ts";

/** The path of the file in the data directory. */
export const MEMBERS_PATH = "members";
/** "KQMB". */
const MAGIC = 0x424d_514b;
const VERSION = 1;
const VOTER = 1;

/** A cluster member and its peer address. */
export interface MemberAddress {
  readonly id: NodeId;
  /** The address that the other nodes connect to. */
  readonly address: string;
}

/** The contents of the `members` file. */
export interface KnownMembers {
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  /** 16 random bytes. A directory that was wiped gets a new id. */
  readonly diskId: Uint8Array;
  readonly members: readonly MemberAddress[];
  /** Index of the log entry that established this membership, or 0 for the bootstrap membership. */
  readonly index: number;
  /** The nodes that bootstrapped the cluster. */
  readonly initialMembers: readonly NodeId[];
}

/** The I/O needed to read and write the `members` file. */
export interface MemberPorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

/** Encodes the `members` file. */
export function encodeMembers(known: KnownMembers, crc32: Crc32): Uint8Array {
  const writer: Writer = new ByteWriter(256);
  writer.u32(MAGIC);
  writer.u16(VERSION);
  writer.raw(known.clusterId);
  writer.u16(known.nodeId);
  writer.raw(known.diskId);
  writer.u53(known.index);
  writer.varint(known.members.length);
  for (const { id, address } of known.members) {
    const record = new ByteWriter(64);
    record.u16(id);
    record.u8(VOTER);
    record.text(address);
    writer.blob(record.view());
  }
  if (known.index > 0) {
    writer.varint(known.initialMembers.length);
    for (const id of known.initialMembers) writer.u16(id);
  }
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Decodes the `members` file, or returns undefined if it is corrupt. */
export function decodeMembers(
  bytes: Uint8Array,
  crc32: Crc32,
): KnownMembers | NewerFormat | undefined {
  const end = bytes.length - 4;
  if (end < 0 || new ByteReader(bytes, end).u32() !== crc32(bytes.subarray(0, end)))
    return undefined;
  const reader = new ByteReader(bytes, 0, end);
  if (reader.u32() !== MAGIC) return undefined;
  const version = reader.u16();
  if (version > VERSION) return { what: "the list of members", found: version, supported: VERSION };
  const clusterId = new Uint8Array(reader.raw(16));
  const owner = reader.u16();
  const diskId = new Uint8Array(reader.raw(16));
  const index = reader.u53();
  const members: MemberAddress[] = [];
  for (let left = reader.varint(); left > 0 && reader.ok; left--) {
    const record = new ByteReader(reader.blob());
    const id = record.u16();
    record.u8();
    const address = record.text();
    if (!record.ok || id === 0) return undefined;
    members.push({ id: nodeId(id), address });
  }
  const initialMembers = index === 0 ? members.map(({ id }) => id) : readInitialMembers(reader);
  if (!reader.ok || owner === 0) return undefined;
  return { clusterId, nodeId: nodeId(owner), diskId, members, index, initialMembers };
}

function readInitialMembers(reader: ByteReader): NodeId[] {
  const initialMembers: NodeId[] = [];
  for (let left = reader.varint(); left > 0 && reader.ok; left--) {
    const id = reader.u16();
    if (id === 0) reader.fail();
    else initialMembers.push(nodeId(id));
  }
  return initialMembers;
}

/** Reads the file. A missing or corrupt file gives undefined, and the caller then recreates it. */
export function readMembers(
  ports: MemberPorts,
  done: StoreDone<KnownMembers | NewerFormat | undefined>,
): void {
  readWholeFile(ports.disk, MEMBERS_PATH, (read) => {
    if (!read.ok && read.failure.code !== "damaged") done(read);
    else {
      const bytes = read.ok ? read.value : undefined;
      done({ ok: true, value: bytes && decodeMembers(bytes, ports.crc32) });
    }
  });
}

/** Atomically replaces the `members` file. */
export function writeMembers(ports: MemberPorts, known: KnownMembers, done: StepDone): void {
  writeWholeFile(
    ports.disk,
    { path: MEMBERS_PATH, bytes: encodeMembers(known, ports.crc32) },
    done,
  );
}

/** Generates a random id for a data directory. */
export function newDiskId(random: Random): Uint8Array {
  return Uint8Array.from({ length: 16 }, () => random.nextU32() & 0xff);
}

/** Whether two member lists have the same node ids, in any order. */
export function sameIds(
  one: readonly { readonly id: NodeId }[],
  other: readonly { readonly id: NodeId }[],
): boolean {
  const ids = new Set(one.map(({ id }) => id));
  return ids.size === other.length && other.every(({ id }) => ids.has(id));
}

/** Whether both values encode to the same file. */
export function sameMembers(one: KnownMembers, other: KnownMembers, crc32: Crc32): boolean {
  return equalBytes(encodeMembers(one, crc32), encodeMembers(other, crc32));
}
