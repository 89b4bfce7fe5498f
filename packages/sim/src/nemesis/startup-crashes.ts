/**
 * Crashes processes during startup, so that the next process finds a half-finished recovery. These crashes destroy no
 * durable data, so they are exempt from the fault budget.
 */
import type { NodeId } from "@kqueuey/base";
import type { Ground } from "./context.ts";
import type { Relapse } from "./fault.ts";

/** How often to check whether the process has crashed, which also bounds its downtime, in ms. */
const POLL_INTERVAL_MS = 40;

/** Schedules a crash in each process that starts while the fault is active. */
export class Relapses {
  readonly #ground: Ground;
  /** The active faults, each with its remaining crash points. */
  readonly #active = new Map<Relapse, number[]>();

  constructor(ground: Ground) {
    this.#ground = ground;
    ground.onStart = (id) => this.#onStart(id);
  }

  begin(strike: Relapse): boolean {
    this.#active.set(strike, [...strike.effects]);
    this.#ground.mendLater(strike.lastsMs, () => this.#active.delete(strike));
    return true;
  }

  #onStart(id: NodeId): void {
    for (const [strike, effects] of this.#active) {
      const effect = effects.shift();
      if (effect === undefined) continue;
      this.#ground.log(id, `will crash at effect ${effect} of its startup`);
      this.#ground.cluster.crashAtEffect(id, effect, strike.power ? "power" : "process");
      this.#supervise(strike, id);
      return;
    }
  }

  /** Restarts the node after the crash, or cancels the crash if it has not happened when the fault ends. */
  #supervise(strike: Relapse, id: NodeId): void {
    const { cluster } = this.#ground;
    const process = cluster.process(id);
    const poll = (): void => {
      if (!cluster.isUp(id)) this.#ground.restart(id);
      else if (cluster.process(id) !== process) return;
      else if (this.#active.has(strike)) this.#ground.later(POLL_INTERVAL_MS, poll);
      else process?.disarm();
    };
    this.#ground.later(POLL_INTERVAL_MS, poll);
  }
}
