/**
 * The background scrub finds corruption in data that no client reads, while other replicas still have an intact copy.
 * Recovery does not read old message bodies, so the first pass begins soon after a start. Later passes find the
 * corruption that develops while the node runs.
 *
 * A pass first verifies the files that the node can write again from memory (file-scrub.ts), and then the entries of
 * each Raft group (group-scrub.ts), with one read or repair in flight. It has its own rate limit, so it takes nothing
 * from the limit of checkpoints and compaction, and they cannot starve it.
 */
import type { Crc32, GroupId } from "@kqueuey/base";
import type { GroupStoreLimits } from "../api/group-deps.ts";
import type { ScrubbedFile } from "../api/store-types.ts";
import { Pacer } from "../io/pacer.ts";
import { type FileCheck, type FileCheckDeps, FileScrub, wholeFileCheck } from "./file-scrub.ts";
import { groupFileChecks } from "./group-file-checks.ts";
import { GroupScrub, type ScrubTarget } from "./group-scrub.ts";
import { type LogHeaderDeps, logHeaderChecks } from "./log-header-checks.ts";

const BYTES_PER_SECOND = 8 * 1024 * 1024;

/** What the scrub has done since the process started. */
export interface ScrubStats {
  /** The number of completed passes. */
  readonly passes: number;
  /** The completed fraction of the current pass: 0 before the first pass, and 1 between passes. */
  readonly progress: number;
  /** The number of corrupt entries and files that have been found. */
  readonly corruptEntries: number;
  /** Describes a corrupt checkpoint or segment that has not been replaced yet. A restart could not load it. */
  readonly unrepaired?: string | undefined;
}

/** A group's store as the scrub sees it. */
export interface ScrubbedStore {
  /** False while a checkpoint or snapshot is being loaded, because the live bodies are unknown then. */
  readonly isLoaded: boolean;
  scrubTarget(): ScrubTarget;
}

/** Dependencies of `Scrubber`. */
export interface ScrubberDeps extends FileCheckDeps {
  readonly wal: LogHeaderDeps["wal"];
  /** Lists the files that belong to no group. */
  nodeFiles(): readonly ScrubbedFile[];
  readonly stores: ReadonlyMap<GroupId, ScrubbedStore>;
  readonly crc32: Crc32;
  readonly limits: Pick<GroupStoreLimits, "scrubDelayMs" | "scrubIntervalMs">;
}

/** Schedules and paces the passes of one node. */
export class Scrubber {
  readonly #deps: ScrubberDeps;
  readonly #pacer = new Pacer(BYTES_PER_SECOND);
  /** The parts that the current pass has not finished. It is empty between passes. */
  #pending: (FileScrub | GroupScrub)[] = [];
  #entriesInPass = 0;
  #passes = 0;
  #corruptEntries = 0;
  #nowMs = 0;
  /** When the next pass begins. Undefined until all groups have been loaded. */
  #dueMs: number | undefined;

  constructor(deps: ScrubberDeps) {
    this.#deps = deps;
  }

  get isRunning(): boolean {
    return this.#pending.length > 0;
  }

  stats(): ScrubStats {
    const passes = this.#passes;
    const progress = this.isRunning
      ? 1 - this.#entriesLeft() / this.#entriesInPass
      : Math.min(1, passes);
    return {
      passes,
      progress,
      corruptEntries: this.#corruptEntries,
      unrepaired: this.#unrepaired(),
    };
  }

  #unrepaired(): string | undefined {
    if (this.#corruptEntries === 0) return undefined;
    for (const store of this.#deps.stores.values()) {
      const { generation, source } = store.scrubTarget();
      if (generation.corruption !== undefined) return generation.corruption.message;
      const [lost] = source.retired;
      if (lost !== undefined) return `${source.path(lost)} is missing or truncated`;
    }
    const segment = this.#deps.wal.segments().find((each) => each.isCorrupt && !each.isDetached);
    return segment && `WAL segment ${segment.id} has a corrupt header or directory`;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (nowMs < (this.#dueMs ?? nowMs) || !this.#areAllLoaded()) return;
    this.#dueMs ??= nowMs + this.#deps.limits.scrubDelayMs;
    if (!this.isRunning && nowMs >= this.#dueMs) this.#beginPass();
    this.#pacer.tick(nowMs);
    this.#advance();
  }

  /** Stops the scrub permanently. */
  stop(): void {
    this.#pending = [];
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  /** Counts a corrupt entry or file that the scrub or another read has found. */
  readonly foundCorruption = (): void => {
    this.#corruptEntries += 1;
  };

  #beginPass(): void {
    const deps = {
      crc32: this.#deps.crc32,
      spend: (bytes: number) => this.#pacer.spend(bytes),
      foundCorruption: this.foundCorruption,
      // An idle node ticks too rarely for one read per tick.
      stepped: () => this.#advance(),
    };
    this.#pending.push(new FileScrub(this.#fileChecks(), deps));
    for (const store of this.#deps.stores.values())
      this.#pending.push(new GroupScrub({ ...deps, ...store.scrubTarget() }));
    this.#entriesInPass = this.#entriesLeft();
  }

  *#fileChecks(): Generator<FileCheck, void> {
    const deps = this.#deps;
    for (const file of deps.nodeFiles()) yield wholeFileCheck(deps, file);
    for (const store of deps.stores.values()) {
      const target = store.scrubTarget();
      const isStopped = (): boolean => target.repairer.isStopped || !store.isLoaded;
      yield* groupFileChecks({ ...deps, ...target, isStopped });
    }
    yield* logHeaderChecks({ ...deps, unreadable: this.foundCorruption });
  }

  #advance(): void {
    if (!this.isRunning) return;
    while (this.#pending[0]?.isFinished === true) this.#pending.shift();
    const [current] = this.#pending;
    if (current === undefined) {
      this.#passes += 1;
      this.#dueMs = this.#nowMs + this.#deps.limits.scrubIntervalMs;
    } else if (!current.isBusy && this.#pacer.open && this.#areAllLoaded()) current.step();
  }

  #areAllLoaded(): boolean {
    for (const store of this.#deps.stores.values()) if (!store.isLoaded) return false;
    return true;
  }

  #entriesLeft(): number {
    return this.#pending.reduce((sum, { entriesLeft }) => sum + entriesLeft, 0);
  }
}
