/**
 * The root of a snapshot: its table of contents, which is sent ahead of the chunks and which `SnapshotSender` calls
 * `manifest`. It holds the checkpoint's metadata and, for each file of the receiver's new directory, its length and the
 * digests of its chunks.
 *
 *     file header | metadata | file count u32 | files: kind u8, number u32, length u53 | 16 bytes per chunk | CRC-32
 */
import { assert, ByteReader, ByteWriter, type Crc32, type GroupId, must } from "@kqueuey/base";
import { SNAPSHOT_CHUNK_BYTES_MAX } from "../api/snapshot-transfer.ts";
import type { CheckpointMeta } from "../api/store-types.ts";
import { decodeMeta, encodeMeta } from "../checkpoint/manifest.ts";
import {
  checkFileHeader,
  encodeFileHeader,
  FILE_HEADER_BYTES,
  numberedName,
} from "../io/file-header.ts";
import type { DecodeProblem } from "../io/store-result.ts";

/** Length of a chunk digest. */
export const DIGEST_BYTES = 16;

/** The kinds of file in a snapshot. */
export type SnapshotFileKind = "manifest" | "pages" | "bodies";
const KINDS: readonly SnapshotFileKind[] = ["manifest", "pages", "bodies"];

/** One file of the receiver's new generation. */
export interface SnapshotFile {
  readonly kind: SnapshotFileKind;
  /** 0 for the manifest. */
  readonly number: number;
  readonly length: number;
}

/** A decoded snapshot root. */
export interface SnapshotRoot {
  readonly meta: CheckpointMeta;
  readonly files: readonly SnapshotFile[];
  /** 16 bytes per chunk, in file order. */
  readonly digests: Uint8Array;
}

/** The location of a chunk within a snapshot's files. */
export interface SnapshotChunkLocation {
  readonly file: SnapshotFile;
  readonly position: number;
  readonly length: number;
}

/** The number of chunks in a file of this length. */
export function chunkCountOf(length: number): number {
  return Math.ceil(length / SNAPSHOT_CHUNK_BYTES_MAX);
}

/** The name of a snapshot file in its generation's directory. */
export function snapshotFileName(file: SnapshotFile): string {
  return file.kind === "manifest" ? "manifest" : numberedName(file.kind, file.number);
}

/** Maps chunk numbers to file ranges and digests. */
export class SnapshotChunkList {
  readonly #root: SnapshotRoot;
  /** The number of each file's first chunk, followed by the total chunk count. */
  readonly #firsts: number[] = [0];

  constructor(root: SnapshotRoot) {
    this.#root = root;
    let count = 0;
    for (const file of root.files) {
      count += chunkCountOf(file.length);
      this.#firsts.push(count);
    }
  }

  get count(): number {
    return must(this.#firsts.at(-1), "the chunk count");
  }

  get bodyBytes(): number {
    const bodies = this.#root.files.filter(({ kind }) => kind === "bodies");
    return bodies.reduce((sum, { length }) => sum + length, 0);
  }

  get bytes(): number {
    return this.#root.files.reduce((sum, file) => sum + file.length, 0);
  }

  locate(number: number): SnapshotChunkLocation {
    assert(number >= 0 && number < this.count, "chunk number is in range");
    let at = 0;
    while (must(this.#firsts[at + 1], "the next file's first chunk") <= number) at += 1;
    const file = must(this.#root.files[at], "a file of the snapshot");
    const position =
      (number - must(this.#firsts[at], "the file's first chunk")) * SNAPSHOT_CHUNK_BYTES_MAX;
    return { file, position, length: Math.min(SNAPSHOT_CHUNK_BYTES_MAX, file.length - position) };
  }

  /** The range of the file's chunk numbers: the first, and one past the last. */
  ofFile(file: SnapshotFile): { readonly from: number; readonly upTo: number } {
    const at = this.#root.files.indexOf(file);
    return {
      from: must(this.#firsts[at], "the file's first chunk"),
      upTo: must(this.#firsts[at + 1], "the next file's first chunk"),
    };
  }

  digest(number: number): Uint8Array {
    return this.#root.digests.subarray(number * DIGEST_BYTES, (number + 1) * DIGEST_BYTES);
  }
}

/** Encodes a snapshot root. */
export function encodeRoot(group: GroupId, root: SnapshotRoot, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter(256 + root.digests.length);
  writer.raw(encodeFileHeader({ kind: "snapshot", group, number: 0 }, crc32));
  encodeMeta(writer, root.meta);
  writer.u32(root.files.length);
  for (const file of root.files) {
    writer.u8(KINDS.indexOf(file.kind));
    writer.u32(file.number);
    writer.u53(file.length);
  }
  writer.raw(root.digests);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Decodes and validates a root from untrusted bytes, or returns the problem with it. */
export function decodeRoot(
  bytes: Uint8Array,
  group: GroupId,
  crc32: Crc32,
): SnapshotRoot | { readonly problem: DecodeProblem } {
  const problem = checkFileHeader(bytes, { kind: "snapshot", group, number: 0 }, crc32);
  if (problem !== undefined) return { problem };
  const end = bytes.length - 4;
  if (end < FILE_HEADER_BYTES) return { problem: "is truncated" };
  if (new ByteReader(bytes, end).u32() !== crc32(bytes.subarray(0, end))) {
    return { problem: "is corrupt (checksum mismatch)" };
  }
  const reader = new ByteReader(bytes, FILE_HEADER_BYTES, end);
  const meta = decodeMeta(reader);
  const files: SnapshotFile[] = [];
  const names = new Set<string>();
  const count = reader.u32();
  let chunks = 0;
  for (let at = 0; at < count && reader.ok; at++) {
    const kind = KINDS[reader.u8()];
    const number = reader.u32();
    const length = reader.u53();
    if (kind === undefined || length === 0)
      return { problem: "lists an empty file or a file of an unknown kind" };
    const file = { kind, number, length };
    names.add(snapshotFileName(file));
    files.push(file);
    chunks += chunkCountOf(length);
  }
  if (!reader.ok || reader.remaining !== chunks * DIGEST_BYTES) return { problem: "is malformed" };
  if (names.size !== files.length || !names.has("manifest"))
    return { problem: "lists a file twice or lacks a manifest" };
  return { meta, files, digests: new Uint8Array(reader.raw(reader.remaining)) };
}
