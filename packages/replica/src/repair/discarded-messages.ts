/**
 * Persists the list of messages whose bodies are lost on all replicas and that an operator has discarded. The leader
 * can delete such a message only when a receive leases it, which may be much later, so the list must survive restarts.
 * Every node keeps its own list because any node may become leader.
 *
 * The file's layout is: magic u32 · version u8 · message count · entry u53 and offset u32 per
 * message · CRC-32 of the preceding bytes. A missing or invalid file counts as an empty list.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import { ByteReader, ByteWriter, logIndex, RecentMap } from "@kqueuey/base";
import type { BodyRef, Disk, ScrubbedFile } from "@kqueuey/storage";
import { readWholeFile, replicaFile, writeWholeFile } from "@kqueuey/storage";

/** "KQGU". */
const MAGIC = 0x5547_514b;
const VERSION = 1;
/** The maximum length of the list. The oldest items are evicted first. */
const DISCARDED_MAX = 100_000;

interface Ports {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

/** Replaces the stored list. `done` receives true if the write is durable. */
type Write = (refs: readonly BodyRef[], done: (ok: boolean) => void) => void;

/** The discarded messages of one group, identified by the location of their bodies. */
export class DiscardedMessages {
  readonly #refs = new RecentMap<string, BodyRef>(DISCARDED_MAX);
  readonly #write: Write;
  #isWriting = false;
  #isStored: boolean;
  /** The callbacks that wait for the write after the one in flight. */
  #waiting: ((ok: boolean) => void)[] = [];

  constructor(refs: readonly BodyRef[], write: Write) {
    this.#write = write;
    this.#isStored = refs.length > 0;
    for (const ref of refs) this.#refs.set(keyOf(ref), ref);
  }

  /** Whether the list has a file. */
  get isStored(): boolean {
    return this.#isStored;
  }

  has(ref: BodyRef): boolean {
    return this.#refs.has(keyOf(ref));
  }

  /** Adds messages with immediate effect. `done` receives true once they are durable, and false if the write fails. */
  add(refs: readonly BodyRef[], done: (ok: boolean) => void): void {
    for (const ref of refs) this.#refs.set(keyOf(ref), ref);
    this.#waiting.push(done);
    this.#persist();
  }

  #persist(): void {
    if (this.#isWriting || this.#waiting.length === 0) return;
    this.#isWriting = true;
    const callbacks = this.#waiting;
    this.#waiting = [];
    this.#write([...this.#refs.values()], (ok) => {
      this.#isWriting = false;
      this.#isStored ||= ok;
      for (const callback of callbacks) callback(ok);
      this.#persist();
    });
  }
}

/** Loads the group's list from disk. */
export function openDiscardedMessages(
  ports: Ports,
  group: GroupId,
  done: (discarded: DiscardedMessages) => void,
): void {
  const { disk, crc32 } = ports;
  const path = pathOf(group);
  const write: Write = (refs, written) => {
    const bytes = encodeList(refs, crc32);
    writeWholeFile(disk, { path, bytes }, (failure) => written(failure === undefined));
  };
  readWholeFile(disk, path, (read) => {
    const bytes = read.ok ? read.value : undefined;
    done(new DiscardedMessages(bytes === undefined ? [] : decodeList(bytes, crc32), write));
  });
}

/** Describes the group's list for the scrub. The file does not exist until a message has been discarded. */
export function scrubbedDiscards(
  discarded: DiscardedMessages,
  group: GroupId,
  crc32: Crc32,
): ScrubbedFile {
  const mayBeMissing = !discarded.isStored;
  return {
    path: pathOf(group),
    isIntact: (bytes) => (bytes === undefined ? mayBeMissing : hasValidChecksum(bytes, crc32)),
    rewrite: () => discarded.add([], () => undefined),
  };
}

function pathOf(group: GroupId): string {
  return replicaFile(group, `given-up-${group}`);
}

function encodeList(refs: readonly BodyRef[], crc32: Crc32): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(MAGIC);
  writer.u8(VERSION);
  writer.varint(refs.length);
  for (const { entry, offset } of refs) {
    writer.u53(entry);
    writer.u32(offset);
  }
  writer.u32(crc32(writer.view()));
  return writer.take();
}

function hasValidChecksum(bytes: Uint8Array, crc32: Crc32): boolean {
  const end = bytes.length - 4;
  return end > 0 && new ByteReader(bytes, end).u32() === crc32(bytes.subarray(0, end));
}

function decodeList(bytes: Uint8Array, crc32: Crc32): readonly BodyRef[] {
  if (!hasValidChecksum(bytes, crc32)) return [];
  const reader = new ByteReader(bytes, 0, bytes.length - 4);
  if (reader.u32() !== MAGIC || reader.u8() !== VERSION) return [];
  const refs: BodyRef[] = [];
  for (let left = reader.varint(); left > 0 && reader.ok; left--) {
    refs.push({ entry: logIndex(reader.u53()), offset: reader.u32() });
  }
  return reader.ok ? refs : [];
}

/** Returns a map key for a body reference. */
export function keyOf(ref: BodyRef): string {
  return `${ref.entry}/${ref.offset}`;
}
