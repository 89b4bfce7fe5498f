/**
 * Generates the steps that list workers. Each leader forgets idle workers at its own times, so the lists
 * of two layouts may differ. Each step therefore receives first, and asserts that the list shows that receive.
 */
import { ok, strictEqual } from "node:assert";
import type { Caller } from "../caller.ts";
import { CLIENT_NAME } from "../deployment.ts";
import { callText, step } from "../step.ts";
import { DRIFT_MS_MAX } from "../timing.ts";
import type { Generator } from "./choices.ts";
import { CONTEXT } from "./find.ts";
import { drain, isNotEmpty } from "./messages.ts";

/** No node fails during the step, so only a few transfers of leadership can interrupt it. */
const ATTEMPTS_MAX = 10;

/** A worker that has just received is listed once, and is busy if it got a message. */
export const LIST_WORKERS: Generator = {
  weight: 1,
  generate(choices) {
    const queue = choices.queue().name;
    const run = (caller: Caller) =>
      receiveAndList(caller, queue, async () => (await caller.client.listWorkers(queue)).workers);
    return [step(callText("receiveAllAndListWorkers", queue), run, isNotEmpty)];
  },
};

/** The list of all workers shows the same, and names the queue. */
export const LIST_CLUSTER_WORKERS: Generator = {
  weight: 1,
  generate(choices) {
    const queue = choices.queue().name;
    const run = (caller: Caller) =>
      receiveAndList(caller, queue, async () => {
        const list = caller.deployment.operation(caller.node, "listClusterWorkers");
        const { workers } = await list(CONTEXT, { after: "" });
        return workers.filter(({ queues }) => queues?.includes(queue));
      });
    return [step(callText("receiveAllAndListClusterWorkers", queue), run, isNotEmpty)];
  },
};

/** Returns the messages that it received. */
async function receiveAndList(
  caller: Caller,
  queue: string,
  list: () => Promise<readonly { name: string; lastSeenAgoMs: number; isBusy: boolean }[]>,
): Promise<readonly unknown[]> {
  const { deployment } = caller;
  const received: unknown[] = [];
  await deployment.avoidFailures();
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const before = deployment.describeLeaders();
    const messages = await drain(caller, queue);
    received.push(...messages);
    const workers = await list();
    const byName = new Map(workers.map((worker) => [worker.name, worker]));
    strictEqual(byName.size, workers.length, "no worker is listed twice");
    // A new leader does not know the workers of its predecessor.
    if (deployment.describeLeaders() !== before) continue;
    const own = byName.get(CLIENT_NAME);
    ok(own !== undefined, "a worker that has just received is listed");
    ok(own.lastSeenAgoMs <= DRIFT_MS_MAX, "the worker was last seen in this round");
    ok(own.isBusy || messages.length === 0, "a worker that holds a message is busy");
    return received;
  }
  throw new Error(`a leader changed during each of ${ATTEMPTS_MAX} attempts to list the workers`);
}
