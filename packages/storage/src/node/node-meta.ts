/**
 * The `node.meta` file, which is a data directory's identity: its cluster and node, its format version, its boot number
 * (a counter that increases at every start), and whether it has ever held cluster data. The file has 48 bytes:
 *
 *     magic u32 | format u16 | node id u16 | cluster id (16) | boot u53 | used u8 | zeroes | CRC-32 of all before
 */
import {
  assert,
  ByteReader,
  ByteWriter,
  between,
  type Crc32,
  equalBytes,
  LEVEL_MAX,
  type NewerFormat,
  type NodeId,
  nodeId,
  type Random,
} from "@kqueuey/base";
import type { ScrubbedFile } from "../api/store-types.ts";
import type { Disk } from "../io/disk.ts";
import { readWholeFile, type SpaceReserve, writeWholeFile } from "../io/files.ts";
import { diskFailure, type StoreFailure } from "../io/store-result.ts";
import {
  type KnownMembers,
  type MemberAddress,
  newDiskId,
  readMembers,
  sameIds,
  sameMembers,
  writeMembers,
} from "./members-file.ts";

/** "KQND". */
const MAGIC = 0x444e514b;
/**
 * The newest format of the data directory as a whole. A version that does not know the format leaves the directory
 * untouched. The format follows the cluster's feature level; until that is raised, a rollback is possible.
 */
export const DIRECTORY_FORMAT: number = LEVEL_MAX;
/** The first format in which groups are added and dropped. */
export const GROUPS_FORMAT = 3;
const FIRST_FORMAT = 1;
const FORMAT_OFFSET = 4;
const META_BYTES = 48;
const META_PATH = "node.meta";
/**
 * The largest boot number that the Raft log can record. Its records of what each member acknowledged have 48 bits for
 * it.
 */
const RECORDED_BOOT_MAX = 2 ** 48 - 1;
/** A start consumes at most 1/BOOT_PARTS of the remaining boot numbers, so they last about 150 million starts. */
const BOOT_PARTS = 2 ** 22;

/** Why a data directory cannot be opened. Nothing in it was modified. */
export type OpenRejection =
  | { readonly kind: "other-cluster"; readonly found: Uint8Array; readonly expected: Uint8Array }
  | { readonly kind: "other-node"; readonly found: NodeId; readonly expected: NodeId }
  /** The configured members differ from those in the directory. An unknown address is "". */
  | {
      readonly kind: "other-members";
      readonly found: readonly MemberAddress[];
      readonly expected: readonly MemberAddress[];
    }
  | ({ readonly kind: "newer-format" } & NewerFormat)
  | { readonly kind: "damaged-identity"; readonly message: string }
  | { readonly kind: "disk"; readonly failure: StoreFailure };

/** The contents of `node.meta`. */
export interface NodeMeta {
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  /** The boot number, which increases by a random step at every open: 1 … 2^53 - 1. */
  readonly boot: number;
  /** True once cluster data has been made durable in this directory. */
  readonly used: boolean;
  /** 1 … `DIRECTORY_FORMAT`. */
  readonly format: number;
}

/** Encodes the `node.meta` file. */
export function encodeNodeMeta(meta: NodeMeta, crc32: Crc32): Uint8Array {
  assert(meta.clusterId.length === 16, "a cluster id has 16 bytes");
  const writer = new ByteWriter(META_BYTES);
  writer.u32(MAGIC);
  writer.u16(meta.format);
  writer.u16(meta.nodeId);
  writer.raw(meta.clusterId);
  writer.u53(meta.boot);
  writer.u8(meta.used ? 1 : 0);
  while (writer.length < META_BYTES - 4) writer.u8(0);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Decodes the `node.meta` file, or returns why it cannot be used. */
export function decodeNodeMeta(bytes: Uint8Array, crc32: Crc32): NodeMeta | OpenRejection {
  const reader = new ByteReader(bytes);
  const magic = reader.u32();
  const format = reader.u16();
  if (magic === MAGIC && reader.ok && format > DIRECTORY_FORMAT && !isFormatCorrupt(bytes, crc32)) {
    const what = "the directory";
    return { kind: "newer-format", what, found: format, supported: DIRECTORY_FORMAT };
  }
  const id = reader.u16();
  const clusterId = new Uint8Array(reader.raw(16));
  const boot = reader.u53();
  const used = reader.u8() === 1;
  const body = bytes.subarray(0, META_BYTES - 4);
  const isWellFormed = bytes.length === META_BYTES && magic === MAGIC && reader.ok;
  if (!isWellFormed || new ByteReader(bytes, META_BYTES - 4).u32() !== crc32(body)) {
    return { kind: "damaged-identity", message: `${META_PATH} is corrupt` };
  }
  return { clusterId, nodeId: nodeId(id), boot, used, format };
}

/** Whether the checksum is that of a known format. A newer format may have another checksum, but not this one. */
function isFormatCorrupt(bytes: Uint8Array, crc32: Crc32): boolean {
  if (bytes.length !== META_BYTES) return false;
  const body = Uint8Array.from(bytes.subarray(0, META_BYTES - 4));
  const checksum = new ByteReader(bytes, body.length).u32();
  for (let format = FIRST_FORMAT; format <= DIRECTORY_FORMAT; format++) {
    new DataView(body.buffer).setUint16(FORMAT_OFFSET, format, true);
    if (crc32(body) === checksum) return true;
  }
  return false;
}

/**
 * Replaces an unreadable `node.meta` with the identity in the `members` file, and returns undefined if that fails. The
 * boot number and the format are unknown, so no node may start from the result: the disk must keep its writes in
 * memory. Data of a newer release is still rejected, because every file and log entry has a version of its own.
 */
export function substituteNodeMeta(
  ports: Pick<IdentityPorts, "disk" | "crc32">,
  done: (meta: NodeMeta | undefined) => void,
): void {
  readMembers(ports, (read) => {
    const known = read.ok ? read.value : undefined;
    if (known === undefined || "supported" in known) {
      done(undefined);
      return;
    }
    const meta = {
      ...emptyMeta(known.clusterId, known.nodeId),
      used: true,
      format: DIRECTORY_FORMAT,
    };
    writeIdentity(ports, meta, (failure) => done(failure === undefined ? meta : undefined));
  });
}

/** Describes `node.meta` for the scrub. */
export function scrubbedNodeMeta(crc32: Crc32, rewrite: () => void): ScrubbedFile {
  return {
    path: META_PATH,
    isIntact: (bytes) => bytes !== undefined && !("kind" in decodeNodeMeta(bytes, crc32)),
    rewrite,
  };
}

/** The I/O needed to open a directory's identity. */
export interface IdentityPorts {
  readonly disk: Disk;
  readonly crc32: Crc32;
  readonly random: Random;
  /** Released if a full disk would otherwise prevent the node from starting. */
  readonly reserve?: SpaceReserve;
}

/** The identity and membership of an opened directory. */
export interface Identity {
  readonly meta: NodeMeta;
  /** What the `members` file should contain, or undefined if no members are configured. */
  readonly members: KnownMembers | undefined;
  /** Whether the file is up to date. False in a directory that predates the `members` file. */
  readonly isWritten: boolean;
}

/** The configured identity, which the directory must match. */
export interface ExpectedIdentity {
  readonly clusterId: Uint8Array;
  readonly nodeId: NodeId;
  readonly members?: readonly MemberAddress[] | undefined;
  /** If the directory is empty, the node joins an existing cluster instead of bootstrapping one. */
  readonly joins?: boolean | undefined;
}

/** The result of `openIdentity`. */
export type IdentityResult =
  | { readonly ok: true; readonly value: Identity }
  | { readonly ok: false; readonly rejection: OpenRejection };

/** Validates the directory's identity and durably advances its boot number. An empty directory is initialised. */
export function openIdentity(
  ports: IdentityPorts,
  expected: ExpectedIdentity,
  done: (result: IdentityResult) => void,
): void {
  const { disk, crc32 } = ports;
  const { clusterId, nodeId: id } = expected;
  const reject = (rejection: OpenRejection): void => done({ ok: false, rejection });
  readWholeFile(disk, META_PATH, (read) => {
    if (!read.ok) {
      reject({ kind: "disk", failure: read.failure });
      return;
    }
    if (read.value === undefined) {
      checkEmpty(disk, (rejection) => {
        if (rejection !== undefined) reject(rejection);
        else reconcileMembers(ports, { expected, meta: emptyMeta(clusterId, id) }, done);
      });
      return;
    }
    const found = decodeNodeMeta(read.value, crc32);
    if ("kind" in found) reject(found);
    else if (!equalBytes(found.clusterId, expected.clusterId)) {
      reject({ kind: "other-cluster", found: found.clusterId, expected: expected.clusterId });
    } else if (found.nodeId !== expected.nodeId) {
      reject({ kind: "other-node", found: found.nodeId, expected: expected.nodeId });
    } else reconcileMembers(ports, { expected, meta: found }, done);
  });
}

function emptyMeta(clusterId: Uint8Array, id: NodeId): NodeMeta {
  return { clusterId, nodeId: id, boot: 0, used: false, format: FIRST_FORMAT };
}

/** Validates the configured members against the directory's, then advances the boot number. */
function reconcileMembers(
  ports: IdentityPorts,
  opening: { readonly expected: ExpectedIdentity; readonly meta: NodeMeta },
  done: (result: IdentityResult) => void,
): void {
  const { expected, meta } = opening;
  const reject = (rejection: OpenRejection): void => done({ ok: false, rejection });
  const { members: configured } = expected;
  if (configured === undefined) {
    recordBoot(ports, { meta, members: undefined, isWritten: false }, done);
    return;
  }
  readMembers(ports, (read) => {
    if (!read.ok) {
      reject({ kind: "disk", failure: read.failure });
      return;
    }
    const known = read.value;
    if (known !== undefined && "supported" in known) {
      reject({ kind: "newer-format", ...known });
      return;
    }
    const isBootstrapMembership = known === undefined ? expected.joins !== true : known.index === 0;
    if (
      known !== undefined &&
      isBootstrapMembership &&
      meta.used &&
      !sameIds(known.members, configured)
    ) {
      reject({ kind: "other-members", found: known.members, expected: configured });
      return;
    }
    const members: KnownMembers = {
      clusterId: meta.clusterId,
      nodeId: meta.nodeId,
      diskId: known?.diskId ?? newDiskId(ports.random),
      ...(isBootstrapMembership
        ? bootstrapMembership(configured)
        : changedMembership(known, configured, meta.nodeId)),
    };
    const isWritten = known !== undefined && sameMembers(known, members, ports.crc32);
    if (isWritten || (known === undefined && meta.used)) {
      recordBoot(ports, { meta, members, isWritten }, done);
      return;
    }
    writeMembers(ports, members, (failure) => {
      // A full disk must not prevent a start. The write is retried while the node runs.
      const isFull = failure?.code === "no-space";
      if (failure !== undefined && !isFull) reject({ kind: "disk", failure });
      else recordBoot(ports, { meta, members, isWritten: !isFull }, done);
    });
  });
}

type Membership = Pick<KnownMembers, "members" | "index" | "initialMembers">;

function bootstrapMembership(members: readonly MemberAddress[]): Membership {
  return { members, index: 0, initialMembers: members.map(({ id }) => id) };
}

/** After a membership change the log decides who is a member, and the configuration only overrides addresses. */
function changedMembership(
  known: KnownMembers | undefined,
  configured: readonly MemberAddress[],
  self: NodeId,
): Membership {
  if (known === undefined) {
    const initialMembers = configured.map(({ id }) => id).filter((id) => id !== self);
    return { members: configured, index: 1, initialMembers };
  }
  const { index, initialMembers } = known;
  const members = known.members.map(
    (member) => configured.find(({ id }) => id === member.id) ?? member,
  );
  return { members, index, initialMembers };
}

/** Rejects a directory that contains data but no identity. */
function checkEmpty(disk: Disk, done: (rejection: OpenRejection | undefined) => void): void {
  disk.list("", (listed) => {
    if (!listed.ok) {
      done({ kind: "disk", failure: diskFailure(listed.error, "the data directory") });
      return;
    }
    const ours = listed.value.find(({ name }) => name === "wal" || name === "groups");
    if (ours === undefined) done(undefined);
    else {
      const message = `${META_PATH} is missing, but the directory contains the folder ${ours.name}`;
      done({ kind: "damaged-identity", message });
    }
  });
}

/** Returns the next boot number. The step is random, so that two copies of a directory get different numbers. */
export function nextBoot(boot: number, random: Random): number {
  const last = boot < RECORDED_BOOT_MAX ? RECORDED_BOOT_MAX : Number.MAX_SAFE_INTEGER;
  const step = boot === 0 ? 0xffff_ffff : Math.floor((last - boot) / BOOT_PARTS);
  return boot + between(random, 1, Math.min(Math.max(step, 1), 0xffff_ffff));
}

function recordBoot(
  ports: IdentityPorts,
  identity: Identity,
  done: (result: IdentityResult) => void,
): void {
  const { meta } = identity;
  const boot = nextBoot(meta.boot, ports.random);
  assert(Number.isSafeInteger(boot), "boot numbers are exhausted");
  const counted = { ...meta, boot };
  writeIdentity(ports, counted, (failure) => {
    if (failure === undefined) done({ ok: true, value: { ...identity, meta: counted } });
    else done({ ok: false, rejection: { kind: "disk", failure } });
  });
}

/** Atomically replaces `node.meta`. */
export function writeIdentity(
  ports: Pick<IdentityPorts, "disk" | "crc32" | "reserve">,
  meta: NodeMeta,
  done: (failure: StoreFailure | undefined) => void,
): void {
  const bytes = encodeNodeMeta(meta, ports.crc32);
  const { disk, reserve } = ports;
  writeWholeFile(disk, { path: META_PATH, bytes, reserve }, done);
}
