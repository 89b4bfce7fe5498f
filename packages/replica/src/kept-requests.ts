/**
 * Request ids for as long as clients try again, and keys for a day, across restarts. A checkpoint has those of the last
 * minute or two; what a replica knows beyond that it writes down here, an age at a time, and takes in again when it is
 * started.
 *
 * A file for each age, `requests-GROUP-STARTED` or `keys-GROUP-STARTED`, which older programs pass over: magic u32 ·
 * version u8 · cluster time before its first record u48, and after its last u48 · CRC-32 of all before · for each chunk
 * of records its length u32, its CRC-32 and its bytes. Without it, or from what is damaged on, ids are forgotten early,
 * unless another replica has the whole age.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ArchivedGeneration, QueueMachine } from "@kqueuey/queue";
import type { Disk, StepDone } from "@kqueuey/storage";
import { FileAppender, readWholeFile, renameDurably, runSteps } from "@kqueuey/storage";

/** "KQRQ". */
const MAGIC = 0x5152_514b;
const VERSION = 1;
/** 64 KiB each: what is written and synced at a time, so that the log's own syncs seldom wait for it. */
const CHUNKS_AT_A_TIME = 16;
/**
 * Chunks of an ended minute that are taken over at a look, five times a second: a full one has a thousand, and a
 * checkpoint forgets it a minute later. Entries do it, too, but after a busy minute there may be few.
 */
const TAKEN_OVER_AT_A_LOOK = 5;
/** Of a file that is being written. */
const UNFINISHED = ".tmp";
const PREFIXES = { calls: "requests", keys: "keys" } as const;

interface Ports {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

export class KeptRequests {
  readonly #ports: Ports;
  readonly #group: GroupId;
  /** Files that are there. */
  readonly #kept = new Set<string>();
  /** Those of them that are written anew when their ages are known. */
  readonly #damaged = new Set<string>();
  #isBusy = false;

  constructor(ports: Ports, group: GroupId) {
    this.#ports = ports;
    this.#group = group;
  }

  /** Takes in what is on disk, and removes what a crash left half-written: its age may never come again. */
  recall(machine: QueueMachine, done: () => void): void {
    const { disk, crc32 } = this.#ports;
    disk.list("", (listed) => {
      const names = listed.ok ? listed.value.map(({ name }) => name) : [];
      const own = names.filter((name) => {
        const whole = name.endsWith(UNFINISHED) ? name.slice(0, -UNFINISHED.length) : name;
        return this.#kindOf(whole) !== undefined;
      });
      const next = (): void => {
        const name = own.shift();
        if (name === undefined) {
          done();
          return;
        }
        if (name.endsWith(UNFINISHED)) {
          disk.remove(name, next);
          return;
        }
        readWholeFile(disk, name, (read) => {
          const bytes = read.ok ? read.value : undefined;
          const age = bytes === undefined ? undefined : decodeAge(bytes, crc32);
          const of = this.#kindOf(name);
          if (age !== undefined && of !== undefined) {
            const { startedAt, endedAt, chunks, isWhole } = age;
            // A part goes by a name that no age has: by its own it would pass for the whole, which others may have.
            const knownAs = isWhole ? startedAt : startedAt + 1;
            machine.restoreGeneration({ of, startedAt: knownAs, endedAt, chunks });
          }
          this.#kept.add(name);
          if (age?.isWhole !== true) this.#damaged.add(name);
          next();
        });
      };
      next();
    });
  }

  /** Writes down the next age that is not on disk, or removes one that nobody asks for any more. */
  keep(machine: QueueMachine): void {
    for (let chunk = 0; chunk < TAKEN_OVER_AT_A_LOOK; chunk++) machine.archiveNextChunk();
    if (this.#isBusy) return;
    const past = new Set(this.#kept);
    for (const age of machine.archivedGenerations()) {
      const path = pathOfAge(this.#group, age);
      if (!past.delete(path) || this.#damaged.has(path)) {
        this.#write(age);
        return;
      }
    }
    for (const path of past) {
      this.#isBusy = true;
      this.#ports.disk.remove(path, () => {
        this.#kept.delete(path);
        this.#damaged.delete(path);
        this.#isBusy = false;
      });
      return;
    }
  }

  #write(age: ArchivedGeneration): void {
    this.#isBusy = true;
    const { disk, crc32 } = this.#ports;
    const path = pathOfAge(this.#group, age);
    const temporary = `${path}${UNFINISHED}`;
    const file = new FileAppender(disk, temporary);
    const finish: StepDone = (failure) => {
      // What could not be written is not tried again: there are more important things to write to such a disk.
      this.#kept.add(path);
      this.#damaged.delete(path);
      this.#isBusy = false;
      if (failure !== undefined) file.discard(() => {});
    };
    const steps = [
      (next: StepDone): void => disk.remove(temporary, () => next(undefined)),
      (next: StepDone): void => file.create(next),
      (next: StepDone): void => file.write([encodeHead(age, crc32)], next),
    ];
    for (let at = 0; at < age.chunks.length; at += CHUNKS_AT_A_TIME) {
      const chunks = age.chunks.slice(at, at + CHUNKS_AT_A_TIME);
      steps.push(
        (next) => file.write(framed(chunks, crc32), next),
        (next) => file.sync(next),
      );
    }
    steps.push(
      (next) => file.sync(next),
      (next) => file.close(next),
      (next) => renameDurably(disk, { from: temporary, to: path }, next),
    );
    runSteps(steps, finish);
  }

  #kindOf(name: string): ArchivedGeneration["of"] | undefined {
    const [prefix, group, startedAt = ""] = name.split("-");
    if (group !== String(this.#group) || !/^\d{1,15}$/.test(startedAt)) return undefined;
    if (prefix === PREFIXES.calls) return "calls";
    return prefix === PREFIXES.keys ? "keys" : undefined;
  }
}

/** The name of an age's file in a node's directory. */
export function pathOfAge(group: GroupId, { of, startedAt }: ArchivedGeneration): string {
  return `${PREFIXES[of]}-${group}-${startedAt}`;
}

/** The whole file of an age. */
export function encodeAge(age: ArchivedGeneration, crc32: Crc32): readonly Uint8Array[] {
  return [encodeHead(age, crc32), ...framed(age.chunks, crc32)];
}

function encodeHead(age: ArchivedGeneration, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(MAGIC);
  writer.u8(VERSION);
  writer.u48(age.startedAt);
  writer.u48(age.endedAt);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

function framed(chunks: readonly Uint8Array[], crc32: Crc32): Uint8Array[] {
  return chunks.flatMap((chunk) => {
    const writer = new ByteWriter();
    writer.u32(chunk.length);
    writer.u32(crc32(chunk));
    return [writer.take(), chunk];
  });
}

/** What can be read of it; undefined for what is no such file. */
function decodeAge(
  bytes: Uint8Array,
  crc32: Crc32,
): (Omit<ArchivedGeneration, "of"> & { readonly isWhole: boolean }) | undefined {
  const reader = new ByteReader(bytes);
  const isKnown = reader.u32() === MAGIC && reader.u8() === VERSION;
  const startedAt = reader.u48();
  const endedAt = reader.u48();
  const checked = bytes.subarray(0, reader.position);
  if (!isKnown || reader.u32() !== crc32(checked) || !reader.ok) return undefined;
  const chunks: Uint8Array[] = [];
  while (reader.remaining > 0) {
    const length = reader.u32();
    const sum = reader.u32();
    const chunk = reader.raw(length);
    if (!reader.ok || crc32(chunk) !== sum) return { startedAt, endedAt, chunks, isWhole: false };
    chunks.push(chunk);
  }
  return { startedAt, endedAt, chunks, isWhole: true };
}
