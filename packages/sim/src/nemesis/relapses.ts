/**
 * Crashes processes during startup, so that the next process finds a half-finished recovery. These crashes destroy no
 * durable data, so they are exempt from the fault budget.
 */
import type { NodeId } from "@kqueuey/base";
import type { Ground } from "./ground.ts";
import type { Relapse } from "./strike.ts";

/** How often to check whether the process has crashed, which also bounds its downtime, in ms. */
const LOOK_EVERY_MS = 40;

/** Schedules a crash in each process that starts while the fault is active. */
export class Relapses {
  readonly #ground: Ground;
  /** The active faults, each with its remaining crash points. */
  readonly #inForce = new Map<Relapse, number[]>();

  constructor(ground: Ground) {
    this.#ground = ground;
    ground.onStart = (id) => this.#began(id);
  }

  begin(strike: Relapse): boolean {
    this.#inForce.set(strike, [...strike.effects]);
    this.#ground.mendLater(strike.lastsMs, () => this.#inForce.delete(strike));
    return true;
  }

  #began(id: NodeId): void {
    for (const [strike, effects] of this.#inForce) {
      const effect = effects.shift();
      if (effect === undefined) continue;
      this.#ground.log(id, `will crash at effect ${effect} of its start`);
      this.#ground.cluster.crashAtEffect(id, effect, strike.power ? "power" : "process");
      this.#lookAfter(strike, id);
      return;
    }
  }

  /** Restarts the node after the crash, or cancels the crash if it has not happened when the fault ends. */
  #lookAfter(strike: Relapse, id: NodeId): void {
    const { cluster } = this.#ground;
    const process = cluster.process(id);
    const look = (): void => {
      if (!cluster.isUp(id)) this.#ground.restart(id);
      else if (cluster.process(id) !== process) return;
      else if (this.#inForce.has(strike)) this.#ground.later(LOOK_EVERY_MS, look);
      else process?.disarm();
    };
    this.#ground.later(LOOK_EVERY_MS, look);
  }
}
