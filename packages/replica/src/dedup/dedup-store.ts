/**
 * Persists deduplication records across restarts: request ids for as long as clients retry, and deduplication keys for
 * a day. The state machine groups the records by time into periods. A checkpoint contains only the last minute or
 * two. Older periods are archived: this module writes each to its own file and loads the files at startup.
 *
 * The files are named `requests-GROUP-STARTED` or `keys-GROUP-STARTED`. Their layout is:
 * magic u32 · version u8 · start and end of the period in cluster time, u48 each · CRC-32 of the preceding bytes ·
 * for each chunk of records, its length u32, its CRC-32 and its bytes. The records in a missing file, or after a
 * corrupt chunk, expire early unless another replica has the whole period.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import { ByteReader, ByteWriter } from "@kqueuey/base";
import type { ArchivedPeriod, QueueMachine } from "@kqueuey/queue";
import type { DirectoryEntry, Disk, ScrubbedFile, StepDone } from "@kqueuey/storage";
import {
  FileAppender,
  readWholeFile,
  renameDurably,
  replicaFile,
  replicaFolder,
  runSteps,
} from "@kqueuey/storage";

/** "KQRQ". */
const MAGIC = 0x5152_514b;
const VERSION = 1;
/** The number of 64 KiB chunks per write and fsync. Small batches rarely delay the WAL's own fsyncs. */
const CHUNKS_PER_WRITE = 16;
/** The suffix of a file that is still being written. */
const TEMP_SUFFIX = ".tmp";
const PREFIXES = { calls: "requests", keys: "keys" } as const;

interface Ports {
  readonly disk: Disk;
  readonly crc32: Crc32;
}

/** Keeps one group's period files in step with its state machine. */
export class DedupStore {
  readonly #ports: Ports;
  readonly #group: GroupId;
  /** The files on disk, each with the size of its records, or undefined if it is corrupt. */
  readonly #files = new Map<string, number | undefined>();
  readonly #admits: (bytes: number) => boolean;
  #isBusy = false;

  /** `admits` decides whether there is memory to load a file. */
  constructor(ports: Ports, group: GroupId, admits: (bytes: number) => boolean = () => true) {
    this.#admits = admits;
    this.#ports = ports;
    this.#group = group;
  }

  /** Loads all periods. It also removes temporary files left by a crash, which might otherwise remain forever. */
  load(machine: QueueMachine, done: () => void): void {
    const { disk, crc32 } = this.#ports;
    disk.list(replicaFolder(this.#group), (listed) => {
      const names = listed.ok ? this.#evictOldest(listed.value) : [];
      const own = names.filter((name) => {
        const whole = name.endsWith(TEMP_SUFFIX) ? name.slice(0, -TEMP_SUFFIX.length) : name;
        return this.#kindOf(whole) !== undefined;
      });
      const next = (): void => {
        const name = own.shift();
        if (name === undefined) {
          done();
          return;
        }
        const path = replicaFile(this.#group, name);
        if (name.endsWith(TEMP_SUFFIX)) {
          disk.remove(path, next);
          return;
        }
        readWholeFile(disk, path, (read) => {
          const bytes = read.ok ? read.value : undefined;
          const period = bytes === undefined ? undefined : decodePeriod(bytes, crc32);
          const of = this.#kindOf(name);
          if (period !== undefined && of !== undefined) {
            const { startedAt, endedAt, chunks, isWhole } = period;
            // A period is identified by its start time. Load a partial one under a different time, so that the
            // complete one is still fetched from a peer.
            const knownAs = isWhole ? startedAt : startedAt + 1;
            machine.restorePeriod({ of, startedAt: knownAs, endedAt, chunks });
          }
          this.#files.set(path, period?.isWhole === true ? sizeOf(period) : undefined);
          next();
        });
      };
      next();
    });
  }

  /** Writes the next period whose file is missing, is corrupt or has evicted records, or else removes one file. */
  persist(machine: QueueMachine): void {
    if (this.#isBusy) return;
    const expired = new Set(this.#files.keys());
    for (const period of machine.archivedPeriods()) {
      const path = periodPath(this.#group, period);
      if (!expired.delete(path) || this.#files.get(path) !== sizeOf(period)) {
        this.#write(period);
        return;
      }
    }
    for (const path of expired) {
      this.#isBusy = true;
      this.#files.delete(path);
      this.#ports.disk.remove(path, () => {
        this.#isBusy = false;
      });
      return;
    }
  }

  /** Lists the period files for the scrub. `persist` writes a corrupt one again. */
  scrubbedFiles(): readonly ScrubbedFile[] {
    return Array.from(this.#files.keys(), (path) => ({
      path,
      isIntact: (bytes) =>
        // The period may have expired since it was listed.
        this.#files.get(path) === undefined ||
        (bytes !== undefined && decodePeriod(bytes, this.#ports.crc32)?.isWhole === true),
      rewrite: () => {
        this.#files.set(path, undefined);
      },
    }));
  }

  /** Returns the names of the files, except for the oldest periods if memory is short. `persist` removes those. */
  #evictOldest(files: readonly DirectoryEntry[]): readonly string[] {
    const startOf = ({ name }: DirectoryEntry): number => Number(name.split("-")[2]);
    const evicted = new Set<string>();
    const periods = files.filter(({ name }) => this.#kindOf(name) !== undefined);
    for (const { name, bytes } of periods.sort((a, b) => startOf(b) - startOf(a))) {
      if (evicted.size === 0 && this.#admits(bytes)) continue;
      evicted.add(name);
      this.#files.set(replicaFile(this.#group, name), undefined);
    }
    return files.map(({ name }) => name).filter((name) => !evicted.has(name));
  }

  #write(period: ArchivedPeriod): void {
    this.#isBusy = true;
    const { disk, crc32 } = this.#ports;
    const path = periodPath(this.#group, period);
    const temporary = `${path}${TEMP_SUFFIX}`;
    const file = new FileAppender(disk, temporary);
    const finish: StepDone = (failure) => {
      // A failed write is not retried, because a failing disk has more important data to write.
      this.#files.set(path, sizeOf(period));
      this.#isBusy = false;
      if (failure !== undefined) file.discard(() => {});
    };
    const steps = [
      (next: StepDone): void => disk.remove(temporary, () => next(undefined)),
      (next: StepDone): void => file.create(next),
      (next: StepDone): void => file.write([encodeHeader(period, crc32)], next),
    ];
    for (let at = 0; at < period.chunks.length; at += CHUNKS_PER_WRITE) {
      const chunks = period.chunks.slice(at, at + CHUNKS_PER_WRITE);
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

  #kindOf(name: string): ArchivedPeriod["of"] | undefined {
    const [prefix, group, startedAt = ""] = name.split("-");
    if (group !== String(this.#group) || !/^\d{1,15}$/.test(startedAt)) return undefined;
    if (prefix === PREFIXES.calls) return "calls";
    return prefix === PREFIXES.keys ? "keys" : undefined;
  }
}

/** Returns the path of a period's file in the data directory. */
export function periodPath(group: GroupId, { of, startedAt }: ArchivedPeriod): string {
  return replicaFile(group, `${PREFIXES[of]}-${group}-${startedAt}`);
}

/** Encodes the complete file of a period. */
export function encodePeriod(period: ArchivedPeriod, crc32: Crc32): readonly Uint8Array[] {
  return [encodeHeader(period, crc32), ...framed(period.chunks, crc32)];
}

function sizeOf({ chunks }: Pick<ArchivedPeriod, "chunks">): number {
  return chunks.reduce((sum, chunk) => sum + chunk.length, 0);
}

function encodeHeader(period: ArchivedPeriod, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter();
  writer.u32(MAGIC);
  writer.u8(VERSION);
  writer.u48(period.startedAt);
  writer.u48(period.endedAt);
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

/** Decodes the intact prefix of a file. Returns undefined if its header is invalid. */
function decodePeriod(
  bytes: Uint8Array,
  crc32: Crc32,
): (Omit<ArchivedPeriod, "of"> & { readonly isWhole: boolean }) | undefined {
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
