/**
 * Injects the nemesis's faults during a soak run, one at a time, drawn from the seed.
 *
 * In the first half, any fault may hit any node or all of them. In the second half, faults that stop a process or
 * modify its files hit only one node. The other two processes then run long enough for a leak to show, while their peer
 * keeps leaving and rejoining.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Fault } from "../../system/nemesis/fault.ts";
import { Nemesis } from "../../system/nemesis/nemesis.ts";
import { drawFault } from "../../system/nemesis/plan.ts";
import { Random } from "../../system/nemesis/random.ts";
import type { Testbed } from "../../system/nemesis/testbed.ts";

/** The name of a kind of fault. */
export type FaultKind = Fault["kind"];

/** A record of one injected fault. Times are seconds since the load started. */
export interface FaultRecord {
  readonly kind: FaultKind;
  readonly atS: number;
  /** When all nodes were voters again, agreed on a leader and had caught up. */
  readonly healedAtS: number;
}

/** The pause between recovery from one fault and the next fault, in milliseconds. */
const REST_MS = { from: 8_000, to: 20_000 } as const;

/** Draws faults, injects them and records each one. */
export class FaultSchedule {
  readonly injected: FaultRecord[] = [];
  readonly #nemesis: Nemesis;
  readonly #random: Random;
  readonly #nowS: () => number;
  /** The only node that is stopped or corrupted in the second half. */
  readonly #victim: number;

  constructor(testbed: Testbed, seed: number, nowS: () => number) {
    this.#random = new Random(seed);
    this.#nowS = nowS;
    this.#victim = this.#random.pick(testbed.ids);
    this.#nemesis = new Nemesis(testbed, (line) =>
      console.log(`${nowS().toFixed(0).padStart(6)} s  ${line}`),
    );
  }

  /**
   * Injects faults until `signal` aborts. The cluster recovers from each fault before the next one and before this
   * returns.
   */
  async run(singleVictimFromS: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(this.#random.between(REST_MS.from, REST_MS.to), undefined, { signal }).catch(
        () => undefined,
      );
      if (signal.aborted) return;
      const fault = drawFault(this.#random);
      const atS = this.#nowS();
      await this.#nemesis.inject(atS > singleVictimFromS ? retarget(this.#victim, fault) : fault);
      this.injected.push({ kind: fault.kind, atS, healedAtS: this.#nowS() });
    }
  }
}

const DISRUPTIVE_KINDS: ReadonlySet<Fault["kind"]> = new Set([
  "kill",
  "restart",
  "power-loss",
  "corruption",
  "stale-restore",
  "wipe",
]);

/** Redirects a fault that stops a process or modifies its files to `victim`. Other faults are returned unchanged. */
export function retarget(victim: number, fault: Fault): Fault {
  return "target" in fault && DISRUPTIVE_KINDS.has(fault.kind)
    ? { ...fault, target: victim }
    : fault;
}
