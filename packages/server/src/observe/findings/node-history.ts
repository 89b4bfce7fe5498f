/** Keeps samples of a node's counters, so that its checks can judge the recent past instead of its whole lifetime. */
import type { NodeEngine } from "@kqueuey/replica";
import type { Histogram } from "../metrics/histogram.ts";

const SAMPLE_EVERY_MS = 10_000;
/** The longest period that a check looks back. */
const KEPT_MS = 1_800_000;

/** The counters of a node at one time. */
export interface Sample {
  readonly atMs: number;
  readonly syncTimes: Histogram;
  readonly loop: { readonly active: number; readonly idle: number };
  /** The early evictions by kind. Undefined while the node is not ready, because its replay counts old ones again. */
  readonly evictions: ReadonlyMap<string, number> | undefined;
}

/** The samples of the last half hour. */
export class NodeHistory {
  readonly startedAtMs: number;
  readonly #engine: NodeEngine;
  readonly #syncTimes: Histogram;
  /** The oldest sample is first. */
  readonly #samples: Sample[] = [];

  constructor(engine: NodeEngine, syncTimes: Histogram, nowMs: number) {
    this.#engine = engine;
    this.#syncTimes = syncTimes;
    this.startedAtMs = nowMs;
  }

  /** Stores a sample if one is due. Call it about once a second. */
  tick(nowMs: number): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && nowMs - last.atMs < SAMPLE_EVERY_MS) return;
    this.#samples.push(this.read(nowMs));
    while (nowMs - (this.#samples[0]?.atMs ?? nowMs) > KEPT_MS) this.#samples.shift();
  }

  /** Reads the counters without storing them. */
  read(nowMs: number): Sample {
    const engine = this.#engine;
    const evictions = new Map<string, number>();
    for (const { machine } of engine.replicas())
      for (const [kind, count] of Object.entries(machine.earlyEvictions))
        evictions.set(kind, count + (evictions.get(kind) ?? 0));
    return {
      atMs: nowMs,
      syncTimes: this.#syncTimes.copy(),
      loop: performance.eventLoopUtilization(),
      evictions: engine.unreadyReason() === undefined ? evictions : undefined,
    };
  }

  /** The stored samples, oldest first. */
  get samples(): readonly Sample[] {
    return this.#samples;
  }
}
