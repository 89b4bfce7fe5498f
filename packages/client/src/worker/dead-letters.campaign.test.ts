/** Tests dead-lettering by a worker. */
import { DeleteQueueCommand, GetQueueUrlCommand, SQSClient } from "@aws-sdk/client-sqs";
import { expect, test } from "vitest";
import type { StandardSchema } from "../api/standard-schema.ts";
import type { WorkOptions } from "../api/types.ts";
import { DeliveredMessage } from "../consumer/delivered-message.ts";
import { DeadLetter } from "../index.ts";
import { startTestCluster } from "../testing/index.ts";
import { DeadLetters } from "./dead-letters.ts";

async function start({ maximumReceives = 5 } = {}) {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("dead");
  const deadLetter = { queue: "dead", maximumReceives };
  await client.createQueue("jobs", { attributes: { deadLetter } });
  return { kq, client, jobs: client.queue("jobs"), dead: client.queue("dead") };
}

test("a message whose handler throws DeadLetter skips its retries, keeps the reason and can be redriven", async () => {
  const { kq, client, jobs, dead } = await start();
  const { messageId } = await jobs.send({ body: "x", attributes: { colour: "red" } });
  const errors: unknown[] = [];
  const counts: number[] = [];
  const worker = jobs.work(
    ({ attempt }) => {
      counts.push(attempt);
      if (attempt === 1) throw new Error("not yet");
      if (counts.length === 2) throw new DeadLetter("no such colour\nat all");
    },
    { onError: (error) => errors.push(error) },
  );
  await kq.until(async () => (await client.describeQueue("dead")).available === 1);
  expect(await client.describeQueue("jobs")).toMatchObject({ available: 0, inFlight: 0 });
  const [letter] = await dead.receive({ visibilityTimeoutMs: 0 });
  expect(letter).toMatchObject({
    id: messageId,
    text: "x",
    attributes: { colour: "red" },
    deadLetterSource: "jobs",
    lastError: "no such colour at all",
  });
  expect(errors.map(String)).toEqual(["Error: not yet", "DeadLetter: no such colour\nat all"]);
  expect(worker.stats()).toMatchObject({ completed: 0, failed: 2 });

  await client.redrive("dead");
  await kq.until(() => worker.stats().completed === 1);
  // The redrive resets the receive count, so the handler failed once more.
  expect(counts).toEqual([1, 2, 1, 2]);
  await worker.stop();
  await kq.stop();
});

test("if the dead-letter queue was deleted, a DeadLetter is retried with backoff", async () => {
  const { kq, client, jobs } = await start();
  const errors: string[] = [];
  const handler = (): never => {
    throw new DeadLetter("no good");
  };
  const worker = jobs.work(handler, { onError: (error) => errors.push(String(error)) });
  await jobs.send("x");
  await kq.until(async () => (await client.describeQueue("dead")).available === 1);
  // Only the SQS API deletes a dead-letter queue that is in use.
  const sqs = new SQSClient(kq.sqs);
  const { QueueUrl } = await sqs.send(new GetQueueUrlCommand({ QueueName: "dead" }));
  await sqs.send(new DeleteQueueCommand({ QueueUrl }));
  await jobs.send("y");
  await kq.until(() => errors.length === 4);
  const failure = "DeadLetter: no good";
  expect(errors).toEqual([failure, failure, failure, expect.stringContaining("does not exist")]);
  await kq.advance("500ms");
  expect(errors.length).toBe(4);
  await worker.stop();
  await kq.stop();
});

test("without a dead-letter queue, a DeadLetter is retried and onError explains why", async () => {
  const kq = await startTestCluster();
  const client = kq.client();
  await client.createQueue("jobs", { attributes: { attempts: 0 } });
  await client.queue("jobs").send("x");
  const errors: string[] = [];
  let attempts = 0;
  const worker = client.queue("jobs").work(
    () => {
      attempts += 1;
      if (attempts === 1) throw new DeadLetter("no good");
    },
    { onError: (error) => errors.push(String(error)) },
  );
  await kq.until(() => worker.stats().completed === 1);
  await worker.stop();
  expect(errors).toEqual([
    "DeadLetter: no good",
    expect.stringContaining("jobs has no dead-letter queue"),
  ]);
  await kq.stop();
});

/** A minimal schema that requires an `id`. */
const ORDER: StandardSchema<{ id: number }> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) =>
      typeof value === "object" && value !== null && "id" in value
        ? { value: { id: Number(value.id) } }
        : { issues: [{ message: "expected a number", path: ["id"] }] },
  },
};

test("invalid data is dead-lettered at once with invalidData dead-letter, and retried by default", async () => {
  const { kq, client, jobs, dead } = await start({ maximumReceives: 2 });
  const errors: string[] = [];
  const ids: number[] = [];
  const onError = (error: unknown): void => void errors.push(String(error));
  const work = (options: WorkOptions) =>
    client.queue("jobs", { schema: ORDER }).work((message) => void ids.push(message.data.id), {
      onError,
      ...options,
    });
  await jobs.sendBatch(['{"sum":1}', '{"id":7}']);
  let worker = work({ invalidData: "dead-letter" });
  await kq.until(() => worker.stats().completed + worker.stats().failed === 2);
  await worker.stop();
  const [letter] = await dead.receive();
  const reason = /^message \S+ does not match the schema of jobs: id: expected a number$/;
  expect(letter?.lastError).toMatch(reason);
  expect(letter?.deadLetterSource).toBe("jobs");
  expect([ids, errors.length]).toEqual([[7], 1]);

  await jobs.send("{}");
  worker = work({});
  await kq.until(async () => (await client.describeQueue("dead")).available === 1);
  await worker.stop();
  expect(errors.length).toBe(3);
  await kq.stop();
});

test("without a schema, a body that is not JSON is dead-lettered when the handler reads data", async () => {
  const { kq, client, jobs } = await start();
  await jobs.sendBatch(["no JSON", "read as text"]);
  const worker = jobs.work((message) => void (message.text === "read as text" || message.data), {
    invalidData: "dead-letter",
    onError: () => undefined,
  });
  await kq.until(async () => (await client.describeQueue("dead")).available > 0);
  await worker.stop();
  const wrong: object = { invalidData: "drop" };
  expect(() => jobs.work(() => undefined, wrong)).toThrow('"retry" or "dead-letter"');
  await kq.stop();
});

test("after a failed policy lookup, the next dead letter looks up the policy again", async () => {
  const { kq, client, jobs } = await start();
  await jobs.send("x");
  const [message] = await jobs.receive();
  if (!(message instanceof DeliveredMessage)) throw new Error("nothing was received");
  let hasLeader = false;
  const letters = new DeadLetters("jobs", {
    timers: kq.transport.timers,
    describe: (queue) =>
      hasLeader ? client.describeQueue(queue) : Promise.reject(new Error("no leader")),
  });
  await expect(letters.prepare(message, "no good")).rejects.toThrow("no leader");
  hasLeader = true;
  await expect(letters.prepare(message, "no good")).resolves.toBeUndefined();
  await kq.stop();
});
