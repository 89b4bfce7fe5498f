/**
 * Generates samples of jobs that are sent one per call. A sample lasts from the first send until the workers have
 * acknowledged the last job. Jobs are tracked by number, so a repeated job cannot hide a lost one.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Measurements } from "../load-protocol.ts";
import { type Application, type Applications, isExport } from "./application.ts";
import { FEATURES, type Feature } from "./features.ts";

const CALLERS = 256;
/** The callers wait while this many jobs are unfinished. */
const WINDOW = 2_000;
/** The time for the first receives of new workers to reach the servers. */
const WORKER_START_MS = 100;

/** Runs one application at a time. Its workers run only during its samples. */
export class JobLoad {
  readonly #applications: Applications;
  readonly #opened = new Map<string, Application>();
  /** For each unfinished job, the number of handlers that have yet to report it. */
  readonly #unfinished = new Map<number, number>();
  readonly #waitingCallers: (() => void)[] = [];
  /** The first number depends on the time, so that a replacement of this process repeats no deduplication key. */
  #nextId = Date.now() * 1_000;

  constructor(applications: Applications) {
    this.#applications = applications;
  }

  checkFeature(name: string): Measurements {
    return { isSupported: Number(this.#applications.supports(findFeature(name))) };
  }

  async runFeature(name: string, ms: number): Promise<Measurements> {
    const feature = findFeature(name);
    return this.#saturate(await this.#open(feature), ms, feature.window ?? WINDOW, () => 1);
  }

  async runShop(ms: number): Promise<Measurements> {
    const shop = this.#opened.get("shop") ?? (await this.#applications.shop(this.#onFinished));
    this.#opened.set("shop", shop);
    return this.#saturate(shop, ms, WINDOW, (id) => (isExport(id) ? 2 : 1));
  }

  async #open(feature: Feature): Promise<Application> {
    const application =
      this.#opened.get(feature.name) ??
      (await this.#applications.feature(feature, this.#onFinished));
    this.#opened.set(feature.name, application);
    return application;
  }

  async #saturate(
    application: Application,
    ms: number,
    window: number,
    reportsOf: (id: number) => number,
  ): Promise<Measurements> {
    const stopWorkers = await application.startWorkers();
    await pause(WORKER_START_MS);
    const [firstId, startedMs] = [this.#nextId, performance.now()];
    const produce = async (): Promise<void> => {
      while (performance.now() < startedMs + ms) {
        if (this.#unfinished.size >= window) {
          await this.#nextFinish();
          continue;
        }
        const id = this.#nextId++;
        this.#unfinished.set(id, reportsOf(id));
        await application.send(id);
      }
    };
    // Each finished job wakes one caller, so more callers than the window would never all wake up.
    await Promise.all(Array.from({ length: Math.min(CALLERS, window) }, produce));
    while (this.#unfinished.size > 0) await this.#nextFinish();
    const drainedMs = performance.now();
    await stopWorkers();
    const [operations, endMs] = [this.#nextId - firstId, performance.now()];
    return {
      operations,
      perSecond: (operations * 1_000) / (endMs - startedMs),
      workerStopMs: endMs - drainedMs,
    };
  }

  #nextFinish(): Promise<void> {
    return new Promise((resolve) => this.#waitingCallers.push(resolve));
  }

  readonly #onFinished = (id: number): void => {
    const reports = this.#unfinished.get(id) ?? 0;
    if (reports > 1) this.#unfinished.set(id, reports - 1);
    else if (this.#unfinished.delete(id)) this.#waitingCallers.pop()?.();
  };
}

function findFeature(name: string): Feature {
  const feature = FEATURES.find((each) => each.name === name);
  if (feature === undefined) throw new Error(`there is no feature "${name}"`);
  return feature;
}
