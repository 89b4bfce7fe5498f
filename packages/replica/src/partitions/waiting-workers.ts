/**
 * The workers whose long polls wait at this node for a partitioned queue. No leader sees those receives, so a watch
 * reports their workers. Each watch names only the new ones, and all are named again every few seconds.
 */
import { hasNamedWorker, workerOfReceive } from "@kqueuey/queue";
import type { WorkerName } from "../api/engine-request.ts";
import { LISTED_WORKERS_MAX } from "../api/inspect-query.ts";

/** It is shorter than a watch, so that each renewal names the workers to a leader that may be new. */
const REPEAT_AFTER_MS = 5_000;

/** The waiting workers of one queue. */
export class WaitingWorkers {
  readonly #byText = new Map<string, { readonly name: WorkerName; polls: number }>();
  readonly #unreported = new Set<WorkerName>();
  #extraPolls = 0;
  #repeatAtMs = 0;

  /** The number of long polls from named workers that have another one waiting. */
  get extraPolls(): number {
    return this.#extraPolls;
  }

  /** Records that a receive has begun (1) or ended (-1) its wait. */
  count(command: Uint8Array, change: 1 | -1): void {
    const text = workerOfReceive(command);
    if (text === "") return;
    const known = this.#byText.get(text);
    if (known === undefined) {
      const name = { text, isName: hasNamedWorker(command) };
      this.#byText.set(text, { name, polls: 1 });
      this.#unreported.add(name);
      return;
    }
    known.polls += change;
    if (known.polls === 0) {
      this.#byText.delete(text);
      this.#unreported.delete(known.name);
    } else if (known.name.isName) this.#extraPolls += change;
  }

  /** Returns the workers that the next watch reports. */
  takeUnreported(nowMs: number): readonly WorkerName[] {
    if (nowMs >= this.#repeatAtMs) {
      this.#repeatAtMs = nowMs + REPEAT_AFTER_MS;
      for (const { name } of this.#byText.values()) this.#unreported.add(name);
    }
    const names = [...this.#unreported].slice(0, LISTED_WORKERS_MAX);
    for (const name of names) this.#unreported.delete(name);
    return names;
  }
}
