/**
 * The backup file format, which is also the format in which a node streams a backup:
 *
 *     "KQBK" u32 · version u16 · wall time u48 · manifest length u32 · manifest · CRC-32 of everything before
 *     then, for each snapshot chunk, its length u32 and its bytes
 *
 * The manifest lists the number of chunks and the digest of each, so a reader can verify that the backup is complete.
 */
import { createHash } from "node:crypto";
import {
  ByteReader,
  ByteWriter,
  equalBytes,
  groupId,
  type WallTimeMs,
  wallTime,
} from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import {
  DIGEST_BYTES,
  decodeRoot,
  SNAPSHOT_CHUNK_BYTES_MAX,
  SnapshotChunkList,
} from "@kqueuey/storage";
import { nodeCrc32 } from "../host/crc32.ts";
import { isValidKeyFrame, KEYS_BYTES_MAX, KEYS_HEAD_BYTES, keysLength } from "./dedup-frames.ts";

const MAGIC = 0x4b42_514b;
const VERSION = 1;
const HEAD_BYTES = 16;
/** The manifest takes about 16 bytes per MiB of state. */
const MANIFEST_BYTES_MAX = 1_024 * 1_048_576;

/** The header of a backup, with values decoded from its manifest. */
export interface BackupHead {
  readonly madeAtMs: WallTimeMs;
  readonly manifest: Uint8Array;
  /** The snapshot chunks that the manifest lists. */
  readonly list: SnapshotChunkList;
  /** The total size of all chunks. */
  readonly bytes: number;
  /** The index of the last Raft log entry included in the backup. */
  readonly index: number;
}

/** One verified snapshot chunk of a backup. */
export interface BackupChunk {
  readonly number: number;
  readonly bytes: Uint8Array;
}

/** Encodes the header, the manifest and their checksum. */
export function encodeBackupHead(manifest: Uint8Array, madeAtMs: WallTimeMs): Uint8Array {
  const writer = new ByteWriter(HEAD_BYTES + manifest.length + 4);
  writer.u32(MAGIC);
  writer.u16(VERSION);
  writer.u48(madeAtMs);
  writer.u32(manifest.length);
  writer.raw(manifest);
  writer.u32(nodeCrc32(writer.view()));
  return writer.take();
}

/** Encodes the length prefix of a snapshot chunk. */
export function encodeChunkLength(length: number): Uint8Array {
  const writer = new ByteWriter(4);
  writer.u32(length);
  return writer.take();
}

/** Reads and verifies a backup sequentially. Throws MALFORMED_REQUEST if it is truncated or corrupt. */
export class BackupReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #buffered: Uint8Array = new Uint8Array(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async head(): Promise<BackupHead> {
    const start = await this.#take(HEAD_BYTES, "it is too short");
    const reader = new ByteReader(start);
    if (reader.u32() !== MAGIC) throw invalidBackup("it was not created by kqueuey backup");
    const version = reader.u16();
    if (version > VERSION)
      throw invalidBackup(
        `it has format version ${version}, but this version of KQueuey reads only ${VERSION}`,
      );
    const madeAtMs = wallTime(reader.u48());
    const length = reader.u32();
    if (length > MANIFEST_BYTES_MAX) throw invalidBackup("its header is corrupt");
    const manifest = await this.#take(length, TRUNCATED);
    const crc = new ByteReader(await this.#take(4, TRUNCATED)).u32();
    if (crc !== nodeCrc32(manifest, nodeCrc32(start))) throw invalidBackup("its header is corrupt");
    const root = decodeRoot(manifest, groupId(0), nodeCrc32);
    if ("problem" in root)
      throw invalidBackup("its manifest cannot be read by this version of KQueuey");
    const list = new SnapshotChunkList(root);
    return { madeAtMs, manifest, list, bytes: list.bytes, index: root.meta.index };
  }

  /** Yields the snapshot chunks. Call it after `head`. */
  async *chunks({ list }: BackupHead): AsyncGenerator<BackupChunk, void> {
    for (let number = 0; number < list.count; number++) {
      const length = new ByteReader(await this.#take(4, TRUNCATED)).u32();
      if (length > SNAPSHOT_CHUNK_BYTES_MAX) throw invalidBackup(`chunk ${number + 1} is corrupt`);
      const bytes = await this.#take(length, TRUNCATED);
      const digest = createHash("sha256").update(bytes).digest().subarray(0, DIGEST_BYTES);
      if (!equalBytes(digest, list.digest(number)))
        throw invalidBackup(`chunk ${number + 1} is corrupt`);
      yield { number, bytes };
    }
  }

  /**
   * Yields the deduplication key frames that follow the chunks (see `dedup-frames.ts`). Backups from older versions
   * have none.
   */
  async *keys(): AsyncGenerator<Uint8Array, void> {
    if (await this.#isAtEnd()) return;
    for (;;) {
      const head = await this.#take(KEYS_HEAD_BYTES, TRUNCATED);
      const length = keysLength(head);
      if (length > KEYS_BYTES_MAX)
        throw invalidBackup("its deduplication keys are corrupt; use another backup");
      const frame = Buffer.concat([head, await this.#take(length, TRUNCATED)]);
      if (length > 0 && !isValidKeyFrame(frame))
        throw invalidBackup("its deduplication keys are corrupt; use another backup");
      yield frame;
      if (length === 0) return;
    }
  }

  async #isAtEnd(): Promise<boolean> {
    while (this.#buffered.length === 0) {
      const next = await this.#source.next();
      if (next.done === true) return true;
      this.#buffered = next.value;
    }
    return false;
  }

  /** Reads exactly `length` bytes into a new buffer. Fails with the reason `otherwise` if the input ends first. */
  async #take(length: number, otherwise: string): Promise<Uint8Array> {
    const taken = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      if (this.#buffered.length === 0) {
        const next = await this.#source.next();
        if (next.done === true) throw invalidBackup(otherwise);
        this.#buffered = next.value;
      }
      const part = this.#buffered.subarray(0, length - filled);
      taken.set(part, filled);
      filled += part.length;
      this.#buffered = this.#buffered.subarray(part.length);
    }
    return taken;
  }
}

const TRUNCATED = "it is truncated";

function invalidBackup(what: string): KQueueyError {
  // The detail marks the error as one about a backup, to which the advice about malformed requests does not apply.
  const details = { place: "backup" };
  return new KQueueyError("MALFORMED_REQUEST", `the backup is not valid: ${what}`, { details });
}
