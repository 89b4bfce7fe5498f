/**
 * The scripted load of a cost case. Its bursts start at the same virtual times for every seed and every version of the
 * product, so only the product decides how much work they cause.
 */
import { assert, Prng } from "@kqueuey/base";
import type { StackCluster } from "../src/cluster/stack-cluster.ts";

/** The arrivals of one period of load. */
export interface Script {
  readonly durationMs: number;
  readonly bursts: number;
  /** The number of sends that start together in each burst. */
  readonly sendsPerBurst: number;
}

/** Applications that are connected and wait for their load. */
export interface Load {
  /** The number of jobs that one send causes. The default is 1. */
  readonly jobsPerSend?: number;
  /** Makes one send. The sends of a run are numbered from 0. */
  send(index: number): Promise<unknown>;
}

/** The arrival times do not depend on the seed of the run. */
const ARRIVALS_SEED = 1;
/** The time that the last acknowledgements need to be committed and applied on all replicas. */
const TAIL_MS = 100;

/** Plays scripts, and verifies that every job was handled once. */
export class LoadDriver {
  readonly #stack: StackCluster;
  #sends = 0;
  #handled = 0;

  constructor(stack: StackCluster) {
    this.#stack = stack;
  }

  /** The handlers call this function once for each job. */
  readonly recordJob = (): void => {
    this.#handled += 1;
  };

  /** Plays a script and waits until its jobs have ended. Returns the number of jobs. */
  async play(load: Load, { durationMs, bursts, sendsPerBurst }: Script): Promise<number> {
    const stack = this.#stack;
    const jobs = bursts * sendsPerBurst * (load.jobsPerSend ?? 1);
    const expected = this.#handled + jobs;
    const random = new Prng(ARRIVALS_SEED);
    const burst = async (position: number): Promise<void> => {
      // Equal intervals would keep a fixed phase to the nodes' timers, and the counts would depend on that phase.
      const intervalMs = durationMs / bursts;
      await stack.sleep(Math.floor((position + random.between(0, 99) / 100) * intervalMs));
      await Promise.all(Array.from({ length: sendsPerBurst }, () => load.send(this.#sends++)));
    };
    await Promise.all([
      stack.sleep(durationMs),
      ...Array.from({ length: bursts }, (_, position) => burst(position)),
    ]);
    await stack.until(() => this.#handled >= expected);
    if (jobs > 0) await stack.sleep(TAIL_MS);
    const handled = this.#handled - expected + jobs;
    assert(handled === jobs, `the handlers ran ${handled} times for ${jobs} jobs`);
    return jobs;
  }
}
