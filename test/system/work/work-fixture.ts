/** Gives each test of `kqueuey work` its own queue, dead-letter queue and folder. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ClusterClient, createClient, type QueueHandle } from "@kqueuey/client";
import { onTestFailed, onTestFinished } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { Program } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";

/** The resources of one test. */
export interface WorkFixture {
  readonly client: ClusterClient;
  readonly queue: QueueHandle;
  /** The working directory and the temporary folder of the workers. */
  readonly folder: string;
  /** Starts `kqueuey work` on the queue, and waits until it has started. `enter` is a command prefix. */
  readonly work: (
    args: readonly string[],
    env?: Record<string, string>,
    enter?: readonly string[],
  ) => Promise<Program>;
  /** Waits until the queue is empty, and returns the reasons of its dead letters by body. */
  readonly deadLetters: () => Promise<Record<string, string | undefined>>;
}

let queues = 0;

/** Creates the resources. By default, a message has only one attempt, so that every counted attempt is noticed. */
export async function prepareWork(
  cluster: Cluster,
  options: { readonly attempts?: number; readonly isFifo?: boolean } = {},
): Promise<WorkFixture> {
  const client = createClient({ endpoints: cluster.endpoints });
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-test-"));
  onTestFinished(async () => {
    await client.close();
    rmSync(folder, { recursive: true, force: true });
  });
  queues += 1;
  const name = `jobs-${queues}${options.isFifo === true ? ".fifo" : ""}`;
  const deadLetter = { queue: `dead-${name}`, maximumReceives: options.attempts ?? 1 };
  await client.createQueue(deadLetter.queue);
  await client.createQueue(name, { attributes: { deadLetter, retry: { initialMs: 10 } } });
  return {
    client,
    queue: client.queue(name),
    folder,
    work: async (args, env, enter = []) => {
      const worker = new Program(["work", name, ...args], {
        enter,
        cwd: folder,
        env: { KQUEUEY_ENDPOINT: cluster.endpoints.join(), TMPDIR: folder, ...env },
      });
      onTestFailed(() => console.log(worker.output.slice(-4_000)));
      onTestFinished(() => worker.kill());
      await until(() => worker.output !== "", { what: "the worker to start" });
      return worker;
    },
    deadLetters: async () => {
      const isEmpty = async (): Promise<boolean> => {
        const { available, inFlight, delayed } = await client.describeQueue(name);
        return available + inFlight + delayed === 0;
      };
      await until(isEmpty, { what: `${name} to be empty` });
      const letters = await client.queue(deadLetter.queue).receive({ maxMessages: 100 });
      return Object.fromEntries(letters.map(({ text, lastError }) => [text, lastError]));
    },
  };
}

/** Waits until the worker has printed `text`. */
export async function printed(worker: Program, text: string): Promise<void> {
  await until(() => worker.output.includes(text), { what: `the output "${text}"` });
}
