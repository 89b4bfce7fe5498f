/**
 * The messages between the node that coordinates a backup and a node that supplies one group's snapshot. They use the
 * bulk channel.
 */
import type { LogIndex } from "@kqueuey/base";
import { decodeWith, encodeWith, oneOf, raw, struct, u32, u48, u53, union } from "@kqueuey/base";
import { LOG_INDEX } from "./field-codecs.ts";

const STATES = ["waiting", "armed", "capturing", "ready", "busy", "failed"] as const;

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

const OFFER = struct<SnapshotOffer>({
  index: LOG_INDEX,
  chunkCount: u32,
  bytes: u53,
  keyCount: u32,
  keyBytes: u53,
  manifest: raw(),
});

const MESSAGE = union<BackupMessage>({
  // Asks for a snapshot at the end of the attempt's freeze.
  prepare: [1, { attempt: u48 }],
  // Asks for the status, or for the offer once there is one.
  poll: [2, { attempt: u48 }],
  // Keeps the snapshot available, and asks for the status.
  renew: [3, { attempt: u48 }],
  release: [4, { attempt: u48 }],
  read: [5, { attempt: u48, part: u32 }],
  status: [6, { attempt: u48, state: oneOf(STATES) }],
  offer: [7, { attempt: u48, offer: OFFER }],
  data: [8, { attempt: u48, part: u32, bytes: raw() }],
});

/** Encodes a backup message. */
export function encodeBackupMessage(message: BackupMessage): Uint8Array {
  return encodeWith(MESSAGE, message);
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeBackupMessage(bytes: Uint8Array): BackupMessage | undefined {
  return decodeWith(MESSAGE, bytes);
}
