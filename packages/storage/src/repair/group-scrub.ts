/**
 * One pass of the scrub (see scrubber.ts) over one Raft group. It compares the stored data with the checksums in the
 * entry map, for every entry that has live bodies or that a restart would replay.
 *
 * The pass keeps only a log index between its steps, and looks each entry up directly before reading it. It therefore
 * follows the moves of compaction, and keeps no segment from being reclaimed.
 */
import { type Crc32, type LogIndex, logIndex, must } from "@kqueuey/base";
import { INCOMPLETE_BLOCK } from "../bodies/body-block.ts";
import type { EntryLocation, EntryMap } from "../bodies/entry-map.ts";
import { CHUNK_ENTRIES } from "../bodies/map-chunk.ts";
import { IN_MEMORY } from "../bodies/segment-ledger.ts";
import { runSteps, type StepDone } from "../io/files.ts";
import type { StoreFailure } from "../io/store-result.ts";
import type { BodyRepairer } from "./body-repair.ts";
import { READ_BYTES_MAX, STEP_BYTES_MIN } from "./file-scrub.ts";
import type { GroupFileDeps } from "./group-file-checks.ts";

/** Entries separated by a larger gap are read separately. */
const GAP_BYTES_MAX = 32 * 1024;

/** The parts of a group's store that the scrub uses. */
export interface ScrubTarget
  extends Omit<GroupFileDeps, "crc32" | "isStopped" | "hasLost" | "rewriting"> {
  readonly map: EntryMap;
  readonly repairer: BodyRepairer;
}

/** Dependencies of `GroupScrub`. */
export interface GroupScrubDeps extends ScrubTarget {
  readonly crc32: Crc32;
  spend(bytes: number): void;
  foundCorruption(): void;
  /** Called when a step has completed, possibly within the call of `step`. */
  stepped(): void;
}

interface StoredEntry {
  readonly index: LogIndex;
  readonly location: EntryLocation;
}

/** Verifies and repairs a group's entries in the order of the log. */
export class GroupScrub {
  readonly #deps: GroupScrubDeps;
  /** The unfinished chunks of the entry map, the next one last. Chunks that are added later wait for the next pass. */
  readonly #chunks: number[];
  #nextIndex = 0;
  #entriesLeft: number;
  #isBusy = false;

  constructor(deps: GroupScrubDeps) {
    this.#deps = deps;
    this.#chunks = deps.map.chunkNumbers().reverse();
    this.#entriesLeft = deps.map.entries;
  }

  /** An estimate of the remaining work, which is at least 1. */
  get entriesLeft(): number {
    return Math.max(1, this.#entriesLeft);
  }

  /** True while a step is reading or repairing. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** True after the last step, and as soon as the store has stopped or a snapshot has replaced its data. */
  get isFinished(): boolean {
    return this.#deps.repairer.isStopped || (this.#chunks.length === 0 && !this.#isBusy);
  }

  /** Verifies the next run of neighbouring entries. The pass must be neither busy nor finished. */
  step(): void {
    const deps = this.#deps;
    const run = this.#takeRun();
    const [first, last] = [run[0]?.location, run.at(-1)?.location];
    if (first === undefined || last === undefined) {
      deps.spend(STEP_BYTES_MIN);
      deps.stepped();
      return;
    }
    const { segment, position } = first;
    const length = last.position + last.length - position;
    deps.spend(Math.max(STEP_BYTES_MIN, length));
    this.#isBusy = true;
    deps.source.read({ segment, position, length }, (read) => {
      if (deps.repairer.isStopped) return;
      if (read.ok) this.#verify(run, read.value, position);
      else this.#readFailed(read.failure);
    });
  }

  /**
   * A corrupt file fails the store, and the next start rebuilds the replica. An I/O error is only counted, because a
   * restart would meet it again. It may also be transient, so a repair could replace intact data with a partial copy.
   */
  #readFailed(failure: StoreFailure): void {
    this.#isBusy = false;
    if (failure.code === "io") this.#deps.foundCorruption();
    else this.#deps.failed(failure);
  }

  /** Advances within the current chunk, and returns the needed entries that one read can cover. */
  #takeRun(): StoredEntry[] {
    const start = must(this.#chunks.at(-1), "an unfinished chunk") * CHUNK_ENTRIES;
    const run: StoredEntry[] = [];
    for (let index = Math.max(start, this.#nextIndex); index < start + CHUNK_ENTRIES; index++) {
      const location = this.#deps.map.locate(index);
      if (location === undefined) continue;
      if (location.segment !== IN_MEMORY && location.length > 0 && this.#isNeeded(index)) {
        this.#nextIndex = index;
        if (!continuesRun(run, location)) return run;
        run.push({ index: logIndex(index), location });
      }
      this.#entriesLeft -= 1;
    }
    this.#chunks.pop();
    return run;
  }

  #isNeeded(index: number): boolean {
    const { map, generation } = this.#deps;
    return index > (generation.meta?.index ?? 0) || map.counts(index).live > 0;
  }

  /** Checks the entries in `bytes`, which were read at `position`, and repairs the corrupt ones in sequence. */
  #verify(run: readonly StoredEntry[], bytes: Uint8Array, position: number): void {
    const corrupt = run.filter(({ location }) => {
      if (location.kind === INCOMPLETE_BLOCK) return true;
      const from = location.position - position;
      return this.#deps.crc32(bytes.subarray(from, from + location.length)) !== location.crc;
    });
    runSteps(
      corrupt.map((entry) => (next: StepDone) => this.#repair(entry, () => next(undefined))),
      () => {
        this.#isBusy = false;
        this.#deps.stepped();
      },
    );
  }

  #repair({ index, location }: StoredEntry, done: () => void): void {
    const { map, repairer, generation } = this.#deps;
    if (location.kind === INCOMPLETE_BLOCK) {
      // The message of the missing body may have ended since.
      repairer.repair(index, () => {
        if (repairer.hasLost(index)) this.#deps.foundCorruption();
        done();
      });
      return;
    }
    // A checkpoint keeps the node able to restart even if no peer has the entry.
    generation.lastCorruptEntry = Math.max(generation.lastCorruptEntry, index);
    this.#deps.foundCorruption();
    if (repairer.isStopped || !this.#isNeeded(index)) done();
    else if (map.counts(index).live > 0) repairer.repair(index, done);
    // This entry may be uncommitted, and another one may take its index. It must be fetched whole, by its checksum.
    else repairer.entries.fetch({ index, location, isRequired: false }, done);
  }
}

function continuesRun(run: readonly StoredEntry[], next: EntryLocation): boolean {
  const first = run[0]?.location;
  const last = run.at(-1)?.location;
  if (first === undefined || last === undefined) return true;
  const gap = next.position - last.position - last.length;
  const isNear = next.segment === first.segment && gap >= 0 && gap <= GAP_BYTES_MAX;
  return isNear && next.position + next.length - first.position <= READ_BYTES_MAX;
}
