/** Tests `kqueuey work --lambda` with AWS's runtime interface clients and Powertools' batch processors. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SendMessageCommand, SQSClient } from "@aws-sdk/client-sqs";
import { describe, expect, onTestFinished, test } from "vitest";
import { shareCluster } from "../../harness/fixture.ts";
import { until } from "../../harness/until.ts";
import { prepareWork, printed } from "../work-fixture.ts";
import { AWS_ENV, deploy, processedIn } from "./handlers.ts";

const cluster = shareCluster({ nodes: 1 });
const ONE_PROCESS = ["--concurrency", "1"];

describe.each([
  ["Python", "ValueError", "app.py"],
  ["Node", "RangeError", "app.mjs"],
] as const)("a Powertools handler in %s", (language, exception, file) => {
  test.for(["standard", "fifo"])(
    "on a %s queue, good messages run once, and bad ones are dead letters with their exceptions",
    async (kind, { skip }) => {
      const isFifo = kind === "fifo";
      const { queue, folder, work, deadLetters } = await prepareWork(await cluster(), { isFifo });
      const bodies = ["a1", "bad a2", "a3", "a4", "b1", "b2", "bad b3", "b4"];
      await queue.sendBatch(
        bodies.map((body, index) => ({
          body,
          ...(isFifo && { groupId: index < 4 ? "a" : "b", key: `${index}` }),
        })),
      );
      await work([...ONE_PROCESS, ...deploy(language, folder, skip), `app.${kind}`], AWS_ENV);
      expect(await deadLetters()).toEqual({
        "bad a2": `${exception}: cannot process bad a2`,
        "bad b3": `${exception}: cannot process bad b3`,
      });
      // The sort is stable, so for FIFO it keeps the order within each group.
      const byGroup = (a: string, b: string): number => a.charCodeAt(0) - b.charCodeAt(0);
      const processed = processedIn(folder).sort(isFifo ? byGroup : undefined);
      expect(processed).toEqual(["a1", "a3", "a4", "b1", "b2", "b4"]);
    },
  );

  test("a handler that cannot be loaded uses no attempts", async ({ skip }) => {
    const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
    const runtime = deploy(language, folder, skip);
    renameSync(join(folder, file), join(folder, "absent"));
    await queue.send({ body: "a" });
    const worker = await work([...runtime, "app.standard"], AWS_ENV);
    await printed(worker, "jobs wait in the queue: Runtime.ImportModuleError");
    renameSync(join(folder, "absent"), join(folder, file));
    expect([await deadLetters(), processedIn(folder)]).toEqual([{}, ["a"]]);
  });
});

test("the event has the attributes and digests of the SQS API", async ({ skip }) => {
  const running = await cluster();
  const { queue, folder, work, deadLetters } = await prepareWork(running, { isFifo: true });
  const [endpoint = ""] = running.endpoints;
  const credentials = { accessKeyId: "test", secretAccessKey: "test" };
  const sqs = new SQSClient({ endpoint, region: "us-east-1", credentials });
  onTestFinished(() => sqs.destroy());
  const sent = await sqs.send(
    new SendMessageCommand({
      QueueUrl: `${endpoint}/000000000000/${queue.name}`,
      MessageBody: "é😀",
      MessageGroupId: "group",
      MessageDeduplicationId: "once",
      MessageAttributes: {
        size: { DataType: "Number.int", StringValue: "7" },
        icon: { DataType: "Binary", BinaryValue: Uint8Array.of(0, 255) },
      },
    }),
  );
  await work([...deploy("Python", folder, skip), "app.echo"], AWS_ENV);
  expect(await deadLetters()).toEqual({});
  const lists = { stringListValues: [], binaryListValues: [] };
  const record = {
    messageId: sent.MessageId,
    receiptHandle: expect.any(String),
    body: "é😀",
    attributes: {
      ApproximateReceiveCount: "1",
      ApproximateFirstReceiveTimestamp: expect.stringMatching(/^\d{13}$/),
      SentTimestamp: expect.stringMatching(/^\d{13}$/),
      SenderId: expect.any(String),
      SequenceNumber: sent.SequenceNumber,
      MessageGroupId: "group",
      MessageDeduplicationId: "once",
    },
    messageAttributes: {
      size: { dataType: "Number.int", stringValue: "7", ...lists },
      icon: { dataType: "Binary", binaryValue: "AP8=", ...lists },
    },
    md5OfBody: sent.MD5OfMessageBody,
    md5OfMessageAttributes: sent.MD5OfMessageAttributes,
    eventSource: "aws:sqs",
    eventSourceARN: `arn:aws:sqs:us-east-1:000000000000:${queue.name}`,
    awsRegion: "us-east-1",
  };
  expect(JSON.parse(processedIn(folder).join())).toEqual({
    event: { Records: [record] },
    arn: `arn:aws:lambda:us-east-1:000000000000:function:${queue.name.replace(".", "-")}`,
    hasTime: true,
  });
});

test("each runtime has its own temporary folder, and the worker warns that /tmp is shared", async ({
  skip,
}) => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
  await queue.sendBatch(["a", "b"]);
  const worker = await work(
    ["--batch", "1", ...deploy("Python", folder, skip), "app.temporary"],
    AWS_ENV,
  );
  await printed(worker, "pass --concurrency 1");
  expect(await deadLetters()).toEqual({});
  const zone = process.env["TZ"] ?? "UTC";
  expect(processedIn(folder).sort()).toEqual([`a a ${zone}`, `b b ${zone}`]);
});

test("the work that a failed invocation leaves running ends before its repeat starts", async ({
  skip,
}) => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
  await queue.sendBatch(["a", "b"]);
  const worker = await work(
    [...ONE_PROCESS, ...deploy("Python", folder, skip), "app.careless"],
    AWS_ENV,
  );
  await printed(worker, "too many records");
  expect(await deadLetters()).toEqual({});
});

test("only the message that crashes the runtime uses an attempt", async ({ skip }) => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
  await queue.sendBatch([{ body: "crash" }, { body: "a" }]);
  await work([...ONE_PROCESS, ...deploy("Python", folder, skip), "app.standard"], AWS_ENV);
  expect(await deadLetters()).toEqual({ crash: "exit code 3: out of luck" });
  expect(processedIn(folder)).toContain("a");
});

test("a handler that exceeds the job timeout fails", async ({ skip }) => {
  const { queue, folder, work, deadLetters } = await prepareWork(await cluster());
  await queue.send({ body: "wait" });
  const runtime = deploy("Python", folder, skip);
  await work(["--job-timeout", "200ms", ...runtime, "app.standard"], AWS_ENV);
  expect(await deadLetters()).toEqual({ wait: "timed out after 200ms" });
});

test.for(["finishes", "is terminated too", "outlasts the stop timeout"])(
  "a stop uses no attempt if the handler %s",
  async (fate, { skip }) => {
    const { client, queue, folder, work } = await prepareWork(await cluster());
    await queue.send({ body: "wait" });
    const stopTimeout = ["--stop-timeout", fate.startsWith("outlasts") ? "3s" : "100s"];
    const runtime = deploy("Python", folder, skip);
    const worker = await work([...stopTimeout, ...runtime, "app.standard"], AWS_ENV);
    const pid = await until(() => /process (\d+)\./.exec(worker.stdout)?.[1], {
      what: "the handler to start",
    });
    worker.signal("SIGTERM");
    await printed(worker, "stopping");
    if (fate === "finishes") writeFileSync(join(folder, "continue"), "");
    if (fate === "is terminated too") process.kill(Number(pid), "SIGTERM");
    expect(await worker.ended()).toMatchObject({ code: 0 });
    expect(await client.describeQueue(`dead-${queue.name}`)).toMatchObject({ available: 0 });
    const { available, delayed, inFlight } = await client.describeQueue(queue.name);
    expect(available + delayed + inFlight).toBe(fate === "finishes" ? 0 : 1);
  },
);
