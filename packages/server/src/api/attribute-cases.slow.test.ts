/**
 * Replays the recorded results of queue attributes in the native API and the SQS API. Each line of a file in
 * testdata/attributes has calls on a new queue, and after "=>" the error or the resulting attributes. The first line
 * shows the defaults, which the other lines leave out. `vitest --update` records the result of a new line.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { create } from "@bufbuild/protobuf";
import { SetQueueAttributesRequestSchema } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { EngineSpy } from "../../test/engine-spy.ts";
import { context } from "../../test/partition-bench.ts";
import { startConnectFixture } from "../../test/rpc/connect-fixture.ts";
import { QUEUES_URL, SqsCaller } from "../../test/sqs/sqs-caller.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { fromSetQueueAttributesRequest } from "./rpc/proto-conversion.ts";
import { SQS_LIMITS } from "./sqs/limits.ts";

/** One API. `create` and `set` resolve with the error, if there is one. */
interface Api {
  create(queue: string, attributes: string): Promise<string | undefined>;
  set(queue: string, attributes: string): Promise<string | undefined>;
  describe(queue: string): Promise<readonly string[]>;
  delete(queue: string): Promise<unknown>;
}

const SQS_JOB_ATTRIBUTES =
  "RetryPolicy Limit GroupLimit GroupOverrides MaxMessages DeadLetterExpired StrictPriority"
    .split(" ")
    .map((name) => `KQueuey.${name}`);

async function replay(name: string, api: Api): Promise<string> {
  let defaults: readonly string[] | undefined;
  let transcript = "";
  for (const line of readFileSync(pathOf(name), "utf8").trimEnd().split("\n")) {
    const [input = ""] = line.split(" => ");
    const queue = input.includes(".fifo") ? "q.fifo" : "q";
    let error: string | undefined;
    for (const step of input.split(" ; ")) {
      const [verb, ...words] = step.split(" ");
      error ??= await api[verb === "set" ? "set" : "create"](queue, words.join(" "));
    }
    const all = error === undefined ? await api.describe(queue) : [error];
    const shown = all.filter((each) => defaults?.includes(each) !== true);
    transcript += `${input} => ${shown.join(" ") || "defaults"}\n`;
    defaults ??= all;
    await api.delete(queue);
  }
  return transcript;
}

function pathOf(name: string): string {
  return fileURLToPath(new URL(`../../testdata/attributes/${name}.txt`, import.meta.url));
}

test("the native API gives the recorded result for each attribute value", async () => {
  const fixture = await startConnectFixture();
  onTestFinished(() => fixture[Symbol.asyncDispose]());
  const call = async (method: string, request: object) => {
    const response = await fetch(`${fixture.server.url}/kqueuey.v1.QueueService/${method}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(request),
    });
    return Object(await response.json());
  };
  const write = (method: string) => async (queue: string, attributes: string) => {
    const { message, details } = await call(method, { queue, attributes: JSON.parse(attributes) });
    if (message === undefined) return undefined;
    const error = details?.[0].debug;
    return `${error?.code} ${JSON.stringify(error?.details ?? {})} ${message}`;
  };
  await call("CreateQueue", { queue: "dead" });
  const transcript = await replay("native", {
    create: write("CreateQueue"),
    set: write("SetQueueAttributes"),
    describe: async (queue) =>
      Object.entries((await call("DescribeQueue", { queue })).attributes).map(
        ([name, value]) => `${name}=${JSON.stringify(value)}`,
      ),
    delete: (queue) => call("DeleteQueue", { queue }),
  });
  await expect(transcript).toMatchFileSnapshot(pathOf("native"));
});

test.each(["aws", "relaxed"] as const)(
  "the SQS API with %s limits gives the recorded result for each attribute value",
  async (limits) => {
    const sqs = new SqsCaller({}, { limits: SQS_LIMITS[limits] });
    const call = (action: string, queue: string, input: object = {}) =>
      sqs.call(action, {
        ...(action === "CreateQueue"
          ? { QueueName: queue }
          : { QueueUrl: `${QUEUES_URL}/${queue}` }),
        ...input,
      });
    const write = (action: string) => async (queue: string, text: string) => {
      const pairs = text === "" ? [] : text.split(" ").map((pair) => pair.split("="));
      const reply = await call(action, queue, { Attributes: Object.fromEntries(pairs) });
      if (reply.status === 200) return undefined;
      return `${reply.headers["x-amzn-query-error"]} ${String(reply.output["message"])}`;
    };
    await sqs.createQueue("dead");
    const transcript = await replay(`sqs-${limits}`, {
      create: write("CreateQueue"),
      set: write("SetQueueAttributes"),
      describe: async (queue) => {
        const input = { AttributeNames: ["All", ...SQS_JOB_ATTRIBUTES] };
        const { output } = await call("GetQueueAttributes", queue, input);
        return Object.entries(Object(output["Attributes"]))
          .filter(([name]) => !/Timestamp|Approximate|Arn/.test(name))
          .map((pair) => pair.join("="));
      },
      delete: (queue) => call("DeleteQueue", queue),
    });
    await expect(transcript).toMatchFileSnapshot(pathOf(`sqs-${limits}`));
  },
);

// A retry through a node of another release is recognised only if both nodes derive the same request id.
test("an update of every attribute has the recorded request id and command bytes", async () => {
  const { broker, node } = new MemoryCluster();
  await broker.createQueue(context("create"), "q", { attributes: {}, extra: {}, tags: {} });
  const request = create(SetQueueAttributesRequestSchema, {
    attributes: {
      partitions: 1,
      jobs: {
        strictPriority: true,
        deadLetterExpired: false,
        maxMessages: 9,
        groupOverrides: { groups: { b: { rate: { count: 2 } }, a: {} } },
        groupLimit: {},
        limit: { rate: { burst: 3, count: 7 }, inFlight: 4 },
        retry: { jitterPercent: 5, factor: 1.15, initialMs: 6 },
      },
      fairness: { inFlightPercent: 7, inFlightMin: 8 },
      deadLetter: { maximumReceives: 2, queue: "q" },
      receiveWaitMs: 1,
      maximumMessageBytes: 2_000,
      retentionMs: 70_000,
      delayMs: 4,
      visibilityTimeoutMs: 5,
    },
  });
  const { attributes } = fromSetQueueAttributesRequest(request);
  const spy = new EngineSpy(node.engine);
  await broker.setQueueAttributes(context("set"), "q", { attributes, extra: {} });
  const commands = spy.take().filter((each) => each.kind === "command");
  const hex = commands.map(({ command }) => Buffer.from(command).toString("hex")).join("\n");
  await expect(hex.replace(/.{1,100}/g, "$&\n")).toMatchFileSnapshot(pathOf("set-command"));
});
