/** Tests what happens to a worker's messages when its process crashes or is killed. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text as readText } from "node:stream/consumers";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const shared = shareCluster({ nodes: 1 });

/** A worker that handles one message at a time and prefetches the rest. The message "poison" crashes the process. */
const WORKER = `
import { createClient } from "@kqueuey/client";
const client = createClient({ endpoints: [process.argv[1]] });
client.queue("jobs").work((message) => {
  if (message.text !== "poison") return console.log(message.text, message.attempt);
  setTimeout(() => { throw new Error("uncaught on purpose"); });
  return new Promise(() => {});
}, { concurrency: 1, prefetch: 9 });
`;

test("a poison message that crashes its worker is dead-lettered without affecting the prefetched messages", async () => {
  const cluster = await shared();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.createQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives: 2 };
  // The leases outlast the test, so any redelivered message was released explicitly.
  const attributes = { deadLetter, visibilityTimeoutMs: 600_000 };
  await client.createQueue("jobs", { attributes });
  const neighbours = Array.from({ length: 9 }, (_, i) => `neighbour-${i}`);
  // A worker starts to prefetch after its first response.
  await client.queue("jobs").sendBatch(neighbours.toSpliced(1, 0, "poison"));
  const done: string[] = [];
  for (let crashes = 0; crashes < 2; crashes++) {
    const worker = spawn(process.execPath, ["--input-type=module", "-e", WORKER, cluster.url(1)], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    onTestFinished(() => void worker.kill("SIGKILL"));
    worker.stdout.setEncoding("utf8").on("data", (text: string) => {
      done.push(...text.split("\n").filter((line) => line !== ""));
    });
    await once(worker, "close");
  }
  // The poison message has used up its attempts. The next receive dead-letters it and returns any unhandled messages.
  await until(
    async () => {
      for (const message of await client.queue("jobs").receive({ maxMessages: 10, waitMs: 100 })) {
        done.push(`${message.text} ${message.attempt}`);
      }
      return (await client.describeQueue("dead")).available === 1;
    },
    { what: "the poison message to be dead-lettered" },
  );
  expect(done.sort()).toEqual(neighbours.map((name) => `${name} 1`));
});

/** A worker that prints "renewed" once its lease has been renewed, and then never finishes. */
const HOLDER = `
import { createClient } from "@kqueuey/client";
const client = createClient({ endpoints: [process.argv[1]] });
client.queue("held").work(async (message) => {
  for (let last = Infinity; ; ) {
    const left = message.remainingMs();
    if (left > last && left <= 60_000) break;
    last = left;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  console.log("renewed");
  await new Promise(() => {});
});
`;

test("a killed worker's message is redelivered within seconds, even with a long visibility timeout", async () => {
  const cluster = await shared();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.createQueue("held", { attributes: { visibilityTimeoutMs: 600_000 } });
  await client.queue("held").send("job");
  const holder = spawn(process.execPath, ["--input-type=module", "-e", HOLDER, cluster.url(1)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void holder.kill("SIGKILL"));
  await once(holder.stdout, "data");
  holder.kill("SIGKILL");
  // The lease has grown to three times the age of the job, which depends on how soon the renewal thread connected.
  const again: [string, number][] = [];
  client.queue("held").work(({ text, attempt }) => void again.push([text, attempt]));
  await expect.poll(() => again).toEqual([["job", 2]]);
});

/** A worker without `onError` whose only job fails. */
const FAILING = `
import { createClient } from "@kqueuey/client";
const client = createClient({ endpoints: [process.argv[1]] });
await client.createQueue("failing-" + process.pid);
const queue = client.queue("failing-" + process.pid);
await queue.send("job");
queue.work(() => {
  void client.close();
  throw new Error("a bug in the handler");
});
`;

test.each(["0", "1"])("a failure is printed once with NODE_NO_WARNINGS=%s", async (value) => {
  const cluster = await shared();
  const worker = spawn(process.execPath, ["--input-type=module", "-e", FAILING, cluster.url(1)], {
    env: { ...process.env, NODE_NO_WARNINGS: value },
  });
  onTestFinished(() => void worker.kill("SIGKILL"));
  expect((await readText(worker.stderr)).match(/a bug in the handler/g)).toHaveLength(1);
});
