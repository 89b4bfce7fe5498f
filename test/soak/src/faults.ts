/**
 * The faults of a soak: those of the nemesis, one at a time, drawn from the seed. In the first half any node may be
 * hit by anything, and all at once. In the second half the processes of two nodes live on, so that a leak has the
 * time to show; whatever ends a process or takes its files hits the third, so that the two keep meeting a peer that
 * comes and goes.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Arena } from "../../system/nemesis/arena.ts";
import { Nemesis } from "../../system/nemesis/nemesis.ts";
import { drawStrike } from "../../system/nemesis/plan.ts";
import { Random } from "../../system/nemesis/random.ts";
import type { Strike } from "../../system/nemesis/strike.ts";

export type FaultKind = Strike["kind"];

/** One fault that was done, for the record. Seconds since the load began. */
export interface FaultRecord {
  readonly kind: FaultKind;
  readonly atS: number;
  /** When all nodes agreed on a leader again, voted, and had caught up. */
  readonly healedAtS: number;
}

/** From the healing of one to the next, ms. */
const REST_MS = { from: 8_000, to: 20_000 } as const;

export class Faults {
  readonly done: FaultRecord[] = [];
  readonly #nemesis: Nemesis;
  readonly #random: Random;
  readonly #nowS: () => number;
  /** The node that may be hit by everything for as long as the soak lasts. */
  readonly #victim: number;

  constructor(arena: Arena, seed: number, nowS: () => number) {
    this.#random = new Random(seed);
    this.#nowS = nowS;
    this.#victim = this.#random.pick(arena.ids);
    this.#nemesis = new Nemesis(arena, (line) =>
      console.log(`${nowS().toFixed(0).padStart(6)} s  ${line}`),
    );
  }

  /** Does faults until the signal; each one heals before the next, and before this ends. */
  async run(calmFromS: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(this.#random.between(REST_MS.from, REST_MS.to), undefined, { signal }).catch(
        () => undefined,
      );
      if (signal.aborted) return;
      const strike = drawStrike(this.#random);
      const atS = this.#nowS();
      await this.#nemesis.strike(atS > calmFromS ? aimedAt(this.#victim, strike) : strike);
      this.done.push({ kind: strike.kind, atS, healedAtS: this.#nowS() });
    }
  }
}

const HITS_FILES: ReadonlySet<Strike["kind"]> = new Set([
  "kill",
  "restart",
  "power-loss",
  "damage",
  "old-copy",
  "wipe",
]);

/** The same, but what ends a process or touches its files hits that node alone. */
export function aimedAt(victim: number, strike: Strike): Strike {
  return "who" in strike && HITS_FILES.has(strike.kind) ? { ...strike, who: victim } : strike;
}
