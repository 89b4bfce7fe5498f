/**
 * Erasure removes the bodies of ended messages from the data directory within a bounded time, whatever the traffic. A
 * pass replaces every file that may hold a body that was dead when the pass began, one file at a time. It only triggers
 * checkpoints, compactions and retirements, so it can be abandoned at any point.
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
/** To spare a peer a snapshot, a pass waits until it is a day late, and for at least ten minutes of an absence. */
const PEER_GRACE = { overdue: 1 / 3, absence: 1 / 432 };
/** Twenty minutes per node id, so that the nodes of a cluster do not all work at once. */
const STAGGER = { step: 1 / 216, nodes: 9 };

/** What erasure needs to know about a running node. */
export interface ErasureContext {
  readonly wallMs: number;
  reachesAllPeers(): boolean;
}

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
  readonly nodeId: number;
}

interface Pass {
  readonly beganMs: number;
  readonly targets: readonly ErasureTarget[];
  /** Each step takes one tick. See `eraseGroupFiles` for the values. */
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
  #peerAwaySinceMs: number | undefined;
  #mayProceed = false;
  #nowMs = 0;
  /** When the last pass of this process was completed, on the monotonic clock. */
  #completedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: EraserDeps) {
    const share = 1 - (deps.nodeId % STAGGER.nodes) * STAGGER.step;
    this.#deps = { ...deps, intervalMs: deps.intervalMs * share };
    this.#schedule = new ErasureSchedule(deps);
  }

  /** Whether a pass is in progress and is not waiting for a peer. */
  get isRunning(): boolean {
    return this.#pass !== undefined && this.#mayProceed;
  }

  /** Whether the running pass is so late that no lagging peer may hold it back any longer. */
  get isGraceOver(): boolean {
    return this.isRunning && this.#isLate;
  }

  /** A pass that follows an overlong one is overdue from its start, but the peers must still get their turn. */
  get #isLate(): boolean {
    const waitedMs = Math.min(this.stats.overdueMs, this.#nowMs - this.#completedMs);
    return waitedMs >= this.#deps.intervalMs * PEER_GRACE.overdue;
  }

  snapshotInstalled(): void {
    this.#hasNewSnapshot = true;
  }

  tick(nowMs: number, context: ErasureContext, isSpaceLow: boolean): void {
    const { wallMs } = context;
    const { intervalMs } = this.#deps;
    if (intervalMs === Number.POSITIVE_INFINITY) return;
    this.#nowMs = nowMs;
    const schedule = this.#schedule;
    // This limit also applies after the wall clock has been set back.
    const waitMsMax = intervalMs * (this.#hasNewSnapshot ? AFTER_SNAPSHOT : 1);
    schedule.dueMs = Math.min(schedule.dueMs, wallMs + waitMsMax);
    schedule.sync(nowMs);
    this.stats.overdueMs = Math.max(0, wallMs - schedule.dueMs);
    this.#pausedUntilMs ??= nowMs + intervalMs * AFTER_START;
    const pass = this.#pass;
    const isDue = pass !== undefined || wallMs >= schedule.dueMs;
    this.#mayProceed =
      isDue &&
      !this.#waitsForPeer(nowMs, context) &&
      [...this.#deps.engines.values()].every(({ isLoaded }) => isLoaded);
    if (pass === undefined) {
      if (this.#mayProceed && nowMs >= this.#pausedUntilMs && !isSpaceLow) this.#begin(wallMs);
    } else if (isSpaceLow || pass.targets.some(({ repairer }) => repairer.isStopped)) {
      this.#pausedUntilMs = nowMs + intervalMs * AFTER_ABANDONING;
      this.#end(pass);
    } else if (this.#mayProceed) this.#step(pass);
  }

  #waitsForPeer(nowMs: number, context: ErasureContext): boolean {
    this.#peerAwaySinceMs = context.reachesAllPeers()
      ? undefined
      : (this.#peerAwaySinceMs ?? nowMs);
    if (this.#peerAwaySinceMs === undefined) return false;
    const { intervalMs } = this.#deps;
    const isBrief = nowMs - this.#peerAwaySinceMs < intervalMs * PEER_GRACE.absence;
    return isBrief || !this.#isLate;
  }

  #begin(beganMs: number): void {
    const targets = [...this.#deps.engines.values()].flatMap((each) => each.erasureTarget() ?? []);
    for (const { compactor } of targets) compactor.isErasing = true;
    this.#hasNewSnapshot = false;
    this.#pass = { beganMs, targets, steps: this.#steps(targets) };
  }

  #step(pass: Pass): void {
    // A snapshot keeps its files, and those of any one group can hold back the whole pass.
    if (this.#isLate) for (const engine of this.#deps.engines.values()) engine.dropUnusedSnapshot();
    for (const { compactor } of pass.targets) {
      this.stats.rewrittenBytes += compactor.rewrittenBytes;
      compactor.rewrittenBytes = 0;
    }
    const step = pass.steps.next();
    if (step.done !== true) {
      this.stats.rewrittenBytes += step.value;
      return;
    }
    this.stats.passes += 1;
    this.#completedMs = this.#nowMs;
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
      while (wal.has(id)) yield 0;
    }
  }
}
