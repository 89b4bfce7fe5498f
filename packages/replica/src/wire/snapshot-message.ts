/**
 * The wire format of snapshot transfers, which use the bulk channel. The follower requests the chunks that it lacks, so
 * an interrupted transfer can resume with any leader that offers the same snapshot.
 */
import type { Term } from "@kqueuey/base";
import {
  ByteReader,
  bool,
  decodeWith,
  encodeWith,
  mapped,
  raw,
  term,
  u32,
  u53,
  union,
} from "@kqueuey/base";

/** A message of a snapshot transfer. */
export type SnapshotMessage =
  | { readonly kind: "offer"; readonly term: Term; readonly manifest: Uint8Array }
  | { readonly kind: "want"; readonly id: Uint8Array; readonly chunkIndex: number }
  | {
      readonly kind: "chunk";
      readonly id: Uint8Array;
      readonly chunkIndex: number;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: "done"; readonly id: Uint8Array; readonly installed: boolean }
  | { readonly kind: "gone"; readonly id: Uint8Array }
  | { readonly kind: "query"; readonly lastIndex: number; readonly wantsSnapshot: boolean }
  | { readonly kind: "size"; readonly bytes: number; readonly heapBytes: number }
  | { readonly kind: "request"; readonly lastIndex: number; readonly bodyBytesMax: number };

const SNAPSHOT_ID = raw(16);
/** The highest tag that this version knows. */
const TAG_MAX = 8;

const MESSAGE = union<SnapshotMessage>({
  // The leader offers a snapshot.
  offer: [1, { term: mapped(u53, term, Number), manifest: raw() }],
  // The follower requests a chunk.
  want: [2, { id: SNAPSHOT_ID, chunkIndex: u32 }],
  chunk: [3, { id: SNAPSHOT_ID, chunkIndex: u32, bytes: raw() }],
  // The follower has installed or abandoned the snapshot.
  done: [4, { id: SNAPSHOT_ID, installed: bool }],
  // The leader no longer has this snapshot.
  gone: [5, { id: SNAPSHOT_ID }],
  // A suspended replica asks how much memory the state needs. The receiver must have the feature `suspension`.
  query: [6, { lastIndex: u53, wantsSnapshot: bool }],
  size: [7, { bytes: u53, heapBytes: u53 }],
  // A full follower asks for a snapshot of limited size.
  request: [8, { lastIndex: u53, bodyBytesMax: u53 }],
});

/** Encodes a snapshot message. */
export function encodeSnapshotMessage(message: SnapshotMessage): Uint8Array {
  return encodeWith(MESSAGE, message);
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeSnapshotMessage(bytes: Uint8Array): SnapshotMessage | undefined {
  return decodeWith(MESSAGE, bytes);
}

/** Returns the message's kind if it is from a newer version. */
export function newerSnapshotKind(bytes: Uint8Array): number | undefined {
  const kind = new ByteReader(bytes).u8();
  return kind > TAG_MAX ? kind : undefined;
}
