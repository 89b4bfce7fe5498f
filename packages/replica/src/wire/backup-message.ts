/**
 * The messages between the node that coordinates a backup and a node that supplies one group's snapshot. They use the
 * bulk channel. Each starts with its kind (u8) and the attempt (u48).
 *
 *     prepare  1                     asks for a snapshot at the end of the attempt's hold
 *     poll     2                     asks for the status, or for the offer once there is one
 *     renew    3                     keeps the snapshot available, and asks for the status
 *     release  4
 *     read     5 · u32 part
 *     status   6 · u8 state
 *     offer    7 · u53 index · u32 chunks · u53 their bytes · u32 key parts · u53 their bytes · manifest
 *     data     8 · u32 part · its bytes
 */
import { ByteReader, ByteWriter, type LogIndex, logIndex } from "@kqueuey/base";

const STATES = ["waiting", "armed", "capturing", "ready", "busy", "failed"] as const;
const KINDS = ["prepare", "poll", "renew", "release", "read", "status", "offer", "data"] as const;

/** How far a node is with a snapshot. `busy` means that the replica is serving another backup. */
export type SupplyState = (typeof STATES)[number];

/** Describes one group's share of a backup: the snapshot's chunks, followed by parts with deduplication keys. */
export interface SnapshotOffer {
  /** The last log entry that the snapshot includes. */
  readonly index: LogIndex;
  readonly manifest: Uint8Array;
  readonly chunkCount: number;
  /** The total size of the chunks. */
  readonly bytes: number;
  readonly keyCount: number;
  /** The total size of the parts with deduplication keys. */
  readonly keyBytes: number;
}

/** A message from the coordinator. */
export type BackupRequest = { readonly attempt: number } & (
  | { readonly kind: "prepare" | "poll" | "renew" | "release" }
  | { readonly kind: "read"; readonly part: number }
);

/** A message to the coordinator. */
export type BackupResponse = { readonly attempt: number } & (
  | { readonly kind: "status"; readonly state: SupplyState }
  | { readonly kind: "offer"; readonly offer: SnapshotOffer }
  | { readonly kind: "data"; readonly part: number; readonly bytes: Uint8Array }
);

/** A message in either direction. */
export type BackupMessage = BackupRequest | BackupResponse;

/** Encodes a backup message. */
export function encodeBackupMessage(message: BackupMessage): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(KINDS.indexOf(message.kind) + 1);
  writer.u48(message.attempt);
  if (message.kind === "read" || message.kind === "data") writer.u32(message.part);
  if (message.kind === "data") writer.raw(message.bytes);
  if (message.kind === "status") writer.u8(STATES.indexOf(message.state));
  if (message.kind === "offer") {
    const { offer } = message;
    writer.u53(offer.index);
    writer.u32(offer.chunkCount);
    writer.u53(offer.bytes);
    writer.u32(offer.keyCount);
    writer.u53(offer.keyBytes);
    writer.raw(offer.manifest);
  }
  return writer.take();
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeBackupMessage(bytes: Uint8Array): BackupMessage | undefined {
  const reader = new ByteReader(bytes);
  const kind = KINDS[reader.u8() - 1];
  const message = kind === undefined ? undefined : readFields(reader, kind, reader.u48());
  return reader.ok && reader.remaining === 0 ? message : undefined;
}

function readFields(
  reader: ByteReader,
  kind: BackupMessage["kind"],
  attempt: number,
): BackupMessage | undefined {
  switch (kind) {
    case "prepare":
    case "poll":
    case "renew":
    case "release":
      return { kind, attempt };
    case "read":
      return { kind, attempt, part: reader.u32() };
    case "data":
      return { kind, attempt, part: reader.u32(), bytes: reader.raw(reader.remaining) };
    case "status": {
      const state = STATES[reader.u8()];
      return state === undefined ? undefined : { kind, attempt, state };
    }
    case "offer": {
      const index = logIndex(reader.u53());
      const chunks = { chunkCount: reader.u32(), bytes: reader.u53() };
      const keys = { keyCount: reader.u32(), keyBytes: reader.u53() };
      const manifest = reader.raw(reader.remaining);
      return { kind, attempt, offer: { index, manifest, ...chunks, ...keys } };
    }
  }
}
