/**
 * The wire format of snapshot transfers, which use the bulk channel. The follower requests the chunks that it lacks, so
 * an interrupted transfer can resume with any leader that offers the same snapshot.
 *
 *     offer   u8 1 · u53 Raft term · manifest          the leader offers a snapshot
 *     want    u8 2 · 16 snapshot id · u32 chunk        the follower requests a chunk
 *     chunk   u8 3 · 16 snapshot id · u32 chunk · bytes
 *     done    u8 4 · 16 snapshot id · u8 1 installed, 0 abandoned
 *     gone    u8 5 · 16 snapshot id                    the leader no longer has this snapshot
 */
import type { Term } from "@kqueuey/base";
import { ByteReader, ByteWriter, term } from "@kqueuey/base";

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
  | { readonly kind: "gone"; readonly id: Uint8Array };

const ID_BYTES = 16;
const OFFER = 1;
const WANT = 2;
const CHUNK = 3;
const DONE = 4;
const GONE = 5;

/** Encodes a snapshot message. */
export function encodeSnapshotMessage(message: SnapshotMessage): Uint8Array {
  const writer = new ByteWriter();
  switch (message.kind) {
    case "offer":
      writer.u8(OFFER);
      writer.u53(message.term);
      writer.raw(message.manifest);
      break;
    case "want":
      writer.u8(WANT);
      writer.raw(message.id);
      writer.u32(message.chunkIndex);
      break;
    case "chunk":
      writer.u8(CHUNK);
      writer.raw(message.id);
      writer.u32(message.chunkIndex);
      writer.raw(message.bytes);
      break;
    case "done":
      writer.u8(DONE);
      writer.raw(message.id);
      writer.u8(message.installed ? 1 : 0);
      break;
    case "gone":
      writer.u8(GONE);
      writer.raw(message.id);
      break;
  }
  return writer.take();
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeSnapshotMessage(bytes: Uint8Array): SnapshotMessage | undefined {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  if (kind === OFFER) {
    const at = reader.u53();
    const manifest = reader.raw(reader.remaining);
    return reader.ok ? { kind: "offer", term: term(at), manifest } : undefined;
  }
  const id = reader.raw(ID_BYTES);
  switch (kind) {
    case WANT: {
      const chunkIndex = reader.u32();
      return isFullyRead(reader) ? { kind: "want", id, chunkIndex } : undefined;
    }
    case CHUNK: {
      const chunkIndex = reader.u32();
      const rest = reader.raw(reader.remaining);
      return reader.ok ? { kind: "chunk", id, chunkIndex, bytes: rest } : undefined;
    }
    case DONE: {
      const installed = reader.u8() === 1;
      return isFullyRead(reader) ? { kind: "done", id, installed } : undefined;
    }
    case GONE:
      return isFullyRead(reader) ? { kind: "gone", id } : undefined;
    default:
      return undefined;
  }
}

/** Returns the message's kind if it is from a newer version. */
export function newerSnapshotKind(bytes: Uint8Array): number | undefined {
  const kind = new ByteReader(bytes).u8();
  return kind > GONE ? kind : undefined;
}

function isFullyRead(reader: ByteReader): boolean {
  return reader.ok && reader.remaining === 0;
}
