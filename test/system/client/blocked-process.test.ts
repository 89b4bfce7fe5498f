/** Tests what the renewal thread does for the other jobs of a process that is blocked or exits. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createClient, type NewQueueAttributes } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";

const shared = shareCluster({ nodes: 3 });

const PRELUDE = `
import { writeSync } from "node:fs";
import { createClient } from "@kqueuey/client";
const client = createClient({ endpoints: [process.argv[1]] });
const queue = client.queue(process.argv[2]);
// These leases outlast the test, so any redelivered message was returned explicitly.
const options = { visibilityTimeoutMs: 3_600_000 };
const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const blockForever = () => {
  writeSync(1, "blocked");
  block();
};
`;

async function start(name: string, attributes: NewQueueAttributes) {
  const cluster = await shared();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.createQueue(name, { attributes });
  const queue = client.queue(name);
  const run = (program: string) => {
    const args = ["--input-type=module", "-e", PRELUDE + program, cluster.url(2), name];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    return child;
  };
  /** Expects that another worker gets exactly these jobs, each as its body and its attempt. */
  const expectJobs = async (jobs: readonly string[]): Promise<void> => {
    const seen: string[] = [];
    queue.work(({ text, attempt }) => void seen.push(`${text} ${attempt}`));
    await expect.poll(() => seen.toSorted()).toEqual(jobs);
  };
  return { client, queue, run, expectJobs };
}

test.each([1, 3])(
  "the open poll of a blocked process keeps no job from other workers (partitions: %i)",
  async (partitions) => {
    const { queue, run, expectJobs } = await start(`polled-${partitions}`, { partitions });
    await queue.send("report");
    const child = run(`queue.work(async () => {
      await client.describeQueue(queue.name);
      await client.describeQueue(queue.name);
      blockForever();
    }, options);`);
    await once(child.stdout, "data");
    await queue.sendBatch(["a", "b", "c"]);
    await expectJobs(["a 1", "b 1", "c 1"]);
  },
);

test.each([1, 3])(
  "a blocked process returns its unstarted jobs (attempts: %i)",
  async (attempts) => {
    const { queue, run, expectJobs } = await start(`unstarted-${attempts}`, { attempts });
    await queue.sendBatch(["report", "a", "b"]);
    await once(run("queue.work(blockForever, options);").stdout, "data");
    await expectJobs(["a 1", "b 1"]);
  },
);

test("the results of finished jobs do not wait for the next job's computation", async () => {
  const { queue, run } = await start("results", {});
  const ids: string[] = [];
  for (const body of ["a", "b", "c"])
    ids.push((await queue.send({ body, keepResultMs: 600_000 })).messageId);
  await queue.send("report");
  run(
    `queue.work(({ text }) => (text === "report" ? blockForever() : text === "a" ? undefined : text), options);`,
  );
  for (const id of ids) await expect.poll(() => queue.result(id)).toMatchObject({ status: "done" });
});

test.each([1, 3])("an exit during stop() uses no attempt (attempts: %i)", async (attempts) => {
  const { queue, run, expectJobs } = await start(`stopping-${attempts}`, { attempts });
  await queue.send("export");
  const child = run(`const worker = queue.work(() => {
      void worker.stop();
      process.exit(0);
    }, options);`);
  await once(child, "close");
  await expectJobs(["export 1"]);
});

test("an exiting process acknowledges the jobs that it has finished", async () => {
  const { client, queue, run } = await start("exiting", {});
  await queue.sendBatch(["a", "b", "exit"]);
  await once(
    run(`queue.work(({ text }) => text === "exit" && process.exit(1), options);`),
    "close",
  );
  const { messages } = await client.peekMessages(queue.name, { state: "all" });
  expect(messages.map(({ text }) => text)).toEqual(["exit"]);
});

test("an exiting process sends the follow-up messages of the jobs that it has finished", async () => {
  const { queue, run, expectJobs } = await start("chained", { attempts: 2 });
  await queue.sendBatch(["first", "exit"]);
  const child = run(`queue.work(async ({ text }, { send }) => {
    if (text === "first") return send(queue, { body: "next", slot: "s" });
    for (let turn = 0; turn < 20; turn++) await null;
    process.exit(1);
  }, options);`);
  await once(child, "close");
  await expectJobs(["exit 2", "next 1"]);
});

test.each(["uncaughtException", "unhandledRejection"])(
  "a job whose %s stops the worker is a dead letter after ten interruptions and its attempt",
  async (event) => {
    const { queue, run } = await start(event, { attempts: 1 });
    const { messageId } = await queue.send({ body: "poison", keepResultMs: 600_000 });
    const program = `const worker = queue.work(() => new Promise(() => void Promise.reject(new Error("a bug"))), options);
    process.on("${event}", () => {
      void worker.stop();
      process.exit(1);
    });`;
    for (let runs = 1; runs <= 11; runs++) {
      await once(run(program), "close");
      expect(await queue.result(messageId)).toMatchObject({
        status: runs > 10 ? "dead" : "waiting",
      });
    }
  },
);

test.each([1, 3])(
  "a process that keeps blocking still runs jobs (attempts: %i)",
  async (attempts) => {
    const { client, queue, run } = await start(`busy-${attempts}`, { attempts });
    await queue.sendBatch(["start", "a", "b"]);
    run(`const compute = () => setImmediate(() => compute(block(1_500)));
  queue.work(({ text }) => void (text === "start" && compute()), { ...options, concurrency: 1, prefetch: 0 });`);
    await expect
      .poll(() => client.describeQueue(queue.name))
      .toMatchObject({ available: 0, inFlight: 0 });
  },
);
