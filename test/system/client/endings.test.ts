/**
 * The cells of the table of endings that depend on a real process: its error events, its signals and its exit. The
 * others are in packages/stack/test/endings.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const shared = shareCluster({ nodes: 1 });

const THROW = 'setTimeout(() => { throw new Error("on purpose"); })';
const REJECT = 'void Promise.reject(new Error("on purpose"))';
const SIGTERM = 'process.kill(process.pid, "SIGTERM")';
const SIGKILL = 'process.kill(process.pid, "SIGKILL")';
const STOP = "() => void worker.stop().then(() => process.exit(1))";
const CLOSE = "() => void client.close().then(() => process.exit(1))";
/** Frameworks end the process by raising the signal again, which runs no exit hook. */
const RAISE = `() => void worker.stop().then(() => ${SIGTERM})`;

/** The event, the listeners of the application, what the handler does, and whether that uses the only attempt. */
const ROWS: readonly (readonly [string, string, string, "dead" | "returned"])[] = [
  ["an exception without a listener", "", THROW, "dead"],
  ["a rejection without a listener", "", REJECT, "dead"],
  ["an exception and a stop", `process.on("uncaughtException", ${STOP})`, THROW, "returned"],
  ["an exception and a close", `process.once("uncaughtException", ${CLOSE})`, THROW, "returned"],
  ["a rejection and a stop", `process.on("unhandledRejection", ${STOP})`, REJECT, "returned"],
  [
    "an exception whose listener exits without a stop",
    'process.on("uncaughtException", () => process.exit(0))',
    THROW,
    "dead",
  ],
  ["SIGKILL", "", SIGKILL, "dead"],
  ["SIGTERM and a stop", `process.on("SIGTERM", ${STOP})`, SIGTERM, "returned"],
  ["SIGTERM and a close", `process.on("SIGTERM", ${CLOSE})`, SIGTERM, "returned"],
  ["SIGTERM, a stop and SIGTERM again", `process.once("SIGTERM", ${RAISE})`, SIGTERM, "returned"],
  [
    "SIGTERM and SIGKILL during the shutdown",
    `process.on("SIGTERM", () => (void worker.stop(), setTimeout(() => ${SIGKILL}, 1_500)))`,
    SIGTERM,
    "returned",
  ],
];

/** The ways in which a handler waits for work that never completes. */
const HANDLERS = {
  "ignores its signal": "(_, job) => new Promise(() => begin())",
  "returns on its signal":
    '(_, job) => new Promise((end) => (job.signal.addEventListener("abort", end), begin()))',
  "takes batches and returns on its signal":
    'batchHandler((_, batch) => new Promise((end) => (batch.signal.addEventListener("abort", end), begin())))',
};

const cells = ROWS.flatMap(([event, listeners, trigger, fate]) =>
  Object.entries(HANDLERS).map(([kind, handler]) => ({
    title: `after ${event}, the last attempt of a handler that ${kind} is ${fate}`,
    fate,
    program: `
      import { batchHandler, createClient } from "@kqueuey/client";
      const [endpoint, name] = process.argv.slice(1);
      const client = createClient({ endpoints: [endpoint] });
      const begin = () => void setTimeout(() => ${trigger});
      const options = { stopTimeoutMs: 2_000, visibilityTimeoutMs: 4_000, onError: () => {} };
      const worker = client.queue(name).work(${handler}, options);
      ${listeners};`,
  })),
);

cells.forEach(({ title, fate, program }, number) => {
  test(title, async () => {
    const cluster = await shared();
    const client = createClient({ endpoints: cluster.endpoints });
    onTestFinished(() => client.close());
    const name = `jobs-${number}`;
    await client.createQueue(name, { attributes: { attempts: 1 } });
    await client.queue(name).send("job");
    const words = ["--input-type=module", "-e", program, cluster.url(1), name];
    const worker = spawn(process.execPath, words, { stdio: "ignore" });
    onTestFinished(() => void worker.kill("SIGKILL"));
    await once(worker, "exit");
    const fates: string[] = [];
    await until(
      async () => {
        const [returned] = await client.queue(name).receive({ waitMs: 200 });
        if (returned !== undefined) fates.push("returned");
        else if ((await client.describeQueue(`${name}.dead`)).available > 0) fates.push("dead");
        return fates.length > 0;
      },
      { what: "the job to return or to be dead-lettered" },
    );
    expect(fates).toEqual([fate]);
  });
});
