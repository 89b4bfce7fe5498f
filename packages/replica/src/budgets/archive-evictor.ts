/**
 * Keeps the archived request ids and deduplication ids of all replicas on a node within one allowance. The archives
 * are not replicated, so this needs no log entry. The queues that have the most ids lose their oldest, whatever their
 * Raft group.
 */
import { bytesToEvict, type MemoryMeter } from "@kqueuey/queue";

type Archive = MemoryMeter["archives"][number];

/** An eviction shrinks the archives to this fraction of the allowance, so that the next one does not follow at once. */
const LOW_WATERMARK = 15 / 16;
/** Each step processes a few hundred records. */
const STEPS_PER_TICK = 64;
const QUEUES_PER_STEP = 256;

/** Evicts ids in small steps. */
export class ArchiveEvictor {
  #eviction: Iterator<undefined> | undefined;

  /** Starts an eviction if the archives exceed the allowance and none is running. */
  limit(archives: readonly Archive[], allowance: number): void {
    if (archivedBytes(archives) > allowance) this.#eviction ??= evict(archives, allowance);
  }

  get isEvicting(): boolean {
    return this.#eviction !== undefined;
  }

  tick(): void {
    for (let step = 0; step < STEPS_PER_TICK && this.#eviction !== undefined; step++)
      if (this.#eviction.next().done === true) this.#eviction = undefined;
  }
}

/** Returns the memory of the records in the archives. */
export function archivedBytes(archives: readonly Archive[]): number {
  return archives.reduce((sum, { recordBytes }) => sum + recordBytes, 0);
}

function* evict(archives: readonly Archive[], allowance: number): Generator<undefined> {
  const excess = archivedBytes(archives) - allowance * LOW_WATERMARK;
  // The ids of one queue in one archive are one holder, whose number is its position in `owners`.
  const owners: Archive[] = [];
  const sizes = new Map<number, number>();
  for (const archive of archives) {
    for (const bytes of (yield* archive.usageByQueue()).values()) {
      sizes.set(owners.push(archive) - 1, bytes);
      if (owners.length % QUEUES_PER_STEP === 0) yield;
    }
  }
  const parts = new Map<Archive | undefined, number>();
  for (const [holder, bytes] of bytesToEvict(sizes, excess))
    parts.set(owners[holder], (parts.get(owners[holder]) ?? 0) + bytes);
  // An eviction copies the records that remain, so the archives take turns.
  for (const [archive, bytes] of parts) {
    archive?.beginEviction(bytes);
    // The archive of a replica that has stopped can wait forever for an unfinished period.
    while (archive?.continueEviction() === true && !archive.isWaiting) yield;
  }
}
