/**
 * Erasure removes the bodies of ended messages from the data directory within a bounded time, whatever the traffic. A
 * pass replaces every file that may hold a body that was dead when the pass began, one file at a time. It only triggers
 * checkpoints, compactions and retirements, so it can be abandoned at any point, and the next pass profits from its work.
 */
import type { GroupId } from "@kqueuey/base";
import type { StoragePorts } from "../api/store-types.ts";
import type { GroupEngine } from "../group/group-engine.ts";
import { type ErasureTarget, eraseGroupFiles } from "../group/group-erasure.ts";
import type { Wal } from "../wal/types.ts";
import { ErasureSchedule } from "./erasure-schedule.ts";

// These durations are fractions of the interval between two passes, and the comments give their defaults.
/** A minute, for which a starting node has more urgent work. */
const AFTER_START = 1 / 4_320;
/** An hour, because an abandoned pass may itself have made space low. */
const AFTER_ABANDONING = 1 / 72;
/** Six hours. A snapshot contains dead bodies, which could otherwise survive by moving from node to node. */
const AFTER_SNAPSHOT = 1 / 12;
/** A day, for which the log is left alone so that an absent follower can return without a snapshot. */
const FOLLOWER_GRACE = 1 / 3;

/** What erasure has done since the process started. */
export interface ErasureStats {
  readonly passes: number;
  /** The size of the checkpoints and bodies that the passes have written again. */
  readonly rewrittenBytes: number;
  /** How long ago the unfinished pass became due, or 0 between passes. */
  readonly overdueMs: number;
}

interface EraserDeps extends Pick<StoragePorts, "disk" | "crc32"> {
  readonly wal: Pick<Wal, "has" | "segments" | "retire" | "setErasing">;
  readonly engines: ReadonlyMap<GroupId, GroupEngine>;
  readonly intervalMs: number;
}

interface Pass {
  readonly beganMs: number;
  readonly targets: readonly ErasureTarget[];
  /** Each step takes one tick, and yields the number of bytes that it has had rewritten. */
  readonly steps: Generator<number, void>;
}

/** Schedules and runs the passes of one node. */
export class Eraser {
  readonly stats: { -readonly [Name in keyof ErasureStats]: number } = {
    passes: 0,
    rewrittenBytes: 0,
    overdueMs: 0,
  };
  readonly #deps: EraserDeps;
  readonly #schedule: ErasureSchedule;
  #pass: Pass | undefined;
  #pausedUntilMs: number | undefined;
  #hasNewSnapshot = false;

  constructor(deps: EraserDeps) {
    this.#deps = deps;
    this.#schedule = new ErasureSchedule(deps);
  }

  /** Whether a pass is in progress and is not waiting for a follower. */
  get isRunning(): boolean {
    return this.#pass !== undefined && this.#mayProceed();
  }

  snapshotInstalled(): void {
    this.#hasNewSnapshot = true;
  }

  tick(nowMs: number, wallMs: number, isSpaceLow: boolean): void {
    const { intervalMs } = this.#deps;
    if (intervalMs === Number.POSITIVE_INFINITY) return;
    const schedule = this.#schedule;
    // This limit also applies after the wall clock has been set back.
    const waitMsMax = intervalMs * (this.#hasNewSnapshot ? AFTER_SNAPSHOT : 1);
    schedule.dueMs = Math.min(schedule.dueMs, wallMs + waitMsMax);
    schedule.sync(nowMs);
    this.stats.overdueMs = Math.max(0, wallMs - schedule.dueMs);
    this.#pausedUntilMs ??= nowMs + intervalMs * AFTER_START;
    const pass = this.#pass;
    if (pass === undefined) {
      if (wallMs >= schedule.dueMs && nowMs >= this.#pausedUntilMs && !isSpaceLow)
        this.#begin(wallMs);
    } else if (isSpaceLow || pass.targets.some(({ repairer }) => repairer.isStopped)) {
      this.#pausedUntilMs = nowMs + intervalMs * AFTER_ABANDONING;
      this.#end(pass);
    } else if (this.#mayProceed()) this.#step(pass);
  }

  #mayProceed(): boolean {
    const waits = this.stats.overdueMs < this.#deps.intervalMs * FOLLOWER_GRACE;
    for (const { isLoaded, isFollowerAway } of this.#deps.engines.values())
      if (!isLoaded || (isFollowerAway && waits)) return false;
    return true;
  }

  #begin(beganMs: number): void {
    if (!this.#mayProceed()) return;
    const targets = [...this.#deps.engines.values()].flatMap((each) => each.erasureTarget() ?? []);
    for (const { compactor } of targets) compactor.isErasing = true;
    this.#hasNewSnapshot = false;
    this.#pass = { beganMs, targets, steps: this.#steps(targets) };
  }

  #step(pass: Pass): void {
    const step = pass.steps.next();
    if (step.done !== true) {
      this.stats.rewrittenBytes += step.value;
      return;
    }
    this.stats.passes += 1;
    this.#schedule.dueMs = pass.beganMs + this.#deps.intervalMs;
    this.#end(pass);
  }

  #end({ targets }: Pass): void {
    for (const { compactor } of targets) compactor.isErasing = false;
    this.#deps.wal.setErasing(false);
    this.#pass = undefined;
  }

  /**
   * Any WAL file may hold dead bodies: in a rejected command, a truncated entry, or what remains from before it was
   * recycled. Retiring the active segment makes a spare one active, so the spares get their turn too.
   */
  *#steps(targets: readonly ErasureTarget[]): Generator<number, void> {
    for (const target of targets) yield* eraseGroupFiles(target);
    const { wal } = this.#deps;
    const lastId = wal.setErasing(true);
    for (let [oldest] = wal.segments(); oldest && oldest.id <= lastId; [oldest] = wal.segments()) {
      const { id, lastGroup } = oldest;
      // A segment cannot be sealed before its first write, and a reclaimed one stays while it is being read.
      if (lastGroup === 0 || !wal.has(id)) {
        yield 0;
        continue;
      }
      wal.retire(id, "age");
      yield targets.reduce((sum, { map }) => sum + map.ledger.liveBytes(id), 0);
      while (wal.has(id)) yield 0;
    }
  }
}
