/**
 * Crashes processes during startup, so that the next process finds a half-finished recovery. These crashes destroy no
 * durable data, so they are exempt from the fault budget.
 */
import type { NodeId } from "@kqueuey/base";
import type { StartupCrashes } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";

/** How often to check whether the process has crashed, which also bounds its downtime, in ms. */
const POLL_INTERVAL_MS = 40;

/** Schedules a crash in each process that starts while the fault is active. */
export class StartupCrashInjector {
  readonly #context: NemesisContext;
  /** The active faults, each with its remaining crash points. */
  readonly #active = new Map<StartupCrashes, number[]>();

  constructor(context: NemesisContext) {
    this.#context = context;
    context.onStart = (id) => this.#onStart(id);
  }

  begin(fault: StartupCrashes): boolean {
    this.#active.set(fault, [...fault.effects]);
    this.#context.healLater(fault.durationMs, () => this.#active.delete(fault));
    return true;
  }

  #onStart(id: NodeId): void {
    for (const [fault, effects] of this.#active) {
      const effect = effects.shift();
      if (effect === undefined) continue;
      this.#context.log(id, `will crash at effect ${effect} of its startup`);
      this.#context.cluster.crashAtEffect(id, effect, fault.power ? "power" : "process");
      this.#supervise(fault, id);
      return;
    }
  }

  /** Restarts the node after the crash, or cancels the crash if it has not happened when the fault ends. */
  #supervise(fault: StartupCrashes, id: NodeId): void {
    const { cluster } = this.#context;
    const process = cluster.process(id);
    const poll = (): void => {
      if (!cluster.isUp(id)) this.#context.restart(id);
      else if (cluster.process(id) !== process) return;
      else if (this.#active.has(fault)) this.#context.later(POLL_INTERVAL_MS, poll);
      else process?.disarm();
    };
    this.#context.later(POLL_INTERVAL_MS, poll);
  }
}
