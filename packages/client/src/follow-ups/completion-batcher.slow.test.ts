/** Tests how completions share calls, and how they are repeated when their batch leaves them undecided. */

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  decodeFrame,
  descriptorOf,
  type ErrorCode,
  errorToDetail,
  FRAME_KIND,
  METHOD,
  methodName,
} from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { textsIn } from "../../test/job-cluster.ts";
import { batchHandler, createClient, KQueueyError, type Transport } from "../index.ts";
import { createTestCluster, type Verdict } from "../testing/index.ts";

const BODIES = ["a", "b", "c"];

interface Script {
  /** The verdict on each call that completes messages, counted from 1. */
  readonly verdict?: (call: number) => Verdict;
  /** Replaces the outcome of the second entry of each batch. */
  readonly entryError?: ErrorCode;
}

function rewrite(bytes: Uint8Array, script: Script): Uint8Array {
  const { method, payloadStart } = decodeFrame(bytes);
  const [header, payload] = [bytes.subarray(0, payloadStart), bytes.subarray(payloadStart)];
  if (method !== METHOD.completeBatch || script.entryError === undefined) return bytes;
  const { output } = descriptorOf("completeBatch");
  const failed = {
    outcome: "error",
    error: errorToDetail(new KQueueyError(script.entryError, "")),
  };
  const results = fromBinary(output, payload).results.map((each, at) => (at === 1 ? failed : each));
  return Buffer.concat([header, toBinary(output, create(output, { results }))]);
}

async function start(script: Script = {}) {
  const calls: string[] = [];
  let seen = 0;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) => (method === "complete" && script.verdict?.(++seen)) || "answer",
  });
  const connect: Transport["connect"] = (url, events, authorization) => {
    const received = (bytes: Uint8Array) => events.received(rewrite(bytes, script));
    const socket = cluster.transport.connect(url, { ...events, received }, authorization);
    const send = socket.send.bind(socket);
    socket.send = (bytes) => {
      const { kind, method } = decodeFrame(bytes);
      const name = methodName(method);
      if (kind === FRAME_KIND.request && name?.startsWith("complete")) calls.push(name);
      send(bytes);
    };
    return socket;
  };
  const transport = { ...cluster.transport, connect };
  const client = createClient({
    endpoints: cluster.endpoints,
    transport,
    timeoutMs: 2_000,
    maxCallsInFlight: 2,
  });
  // Closing waits for the completions that the node has ignored, until they time out.
  onTestFinished(async () => void (await Promise.all([client.close(), cluster.advance(4_000)])));
  await client.createQueue("q");
  await client.createQueue("other", { attributes: { maximumMessageBytes: 1_024 } });
  const queue = client.queue("q");
  await queue.sendBatch(BODIES.map((body) => ({ body, keepResultMs: 60_000 })));
  /** Completes all messages at once. The array gets each outcome or error code as soon as it is known. */
  const completeAll = async (
    ms: number,
    followUpOf = (message: string) => ({ queue: "other", message }),
  ) => {
    const outcomes: unknown[] = BODIES.map(() => "pending");
    (await queue.receive({ maxMessages: 3 })).forEach((message, at) => {
      const completion = { result: message.text, send: [followUpOf(message.text)] };
      void queue
        .complete(message, completion)
        .catch((error: unknown) => KQueueyError.from(error).code)
        .then((outcome) => {
          outcomes[at] = outcome;
        });
    });
    await cluster.advance(ms);
    return outcomes;
  };
  const stored = async () => (await textsIn(client, "other")).toSorted();
  return { cluster, client, queue, calls, completeAll, stored };
}

test.for(["handler", "batch handler"])("the results of a %s share one call", async (kind) => {
  const { cluster, client, queue, calls } = await start();
  const { messages } = await client.peekMessages("q");
  if (kind === "handler") queue.work(({ text }) => text);
  else
    queue.work(
      batchHandler(
        (all, batch) => {
          for (const each of all) batch.setResult(each, each.text);
        },
        { maxMessages: 3 },
      ),
    );
  await cluster.advance(100);
  expect(calls).toEqual(["completeBatch"]);
  for (const { id, text } of messages) expect(await queue.result(id)).toMatchObject({ data: text });
});

test.for<[string, Script, string[]]>([
  ["repeats the batch", { verdict: (call) => (call === 1 ? "lose" : "answer") }, []],
  [
    "must repeat each entry alone",
    {
      verdict: (call) =>
        (["lose", new KQueueyError("BATCH_TOO_LARGE", "")] as const)[call - 1] ?? "answer",
    },
    BODIES.map(() => "OUTCOME_UNKNOWN"),
  ],
])(
  "a worker that %s after a lost response reports no stored outputs as lost",
  async ([, script, expected]) => {
    const { cluster, queue, stored } = await start(script);
    const codes: string[] = [];
    let resolve = (): void => undefined;
    const finished = new Promise<void>((done) => {
      resolve = done;
    });
    // Only the ineffective completion of an aborted handler reaches onError.
    queue.work(
      async ({ text }, context) => {
        await finished;
        context.send("other", text);
      },
      {
        handlerTimeoutMs: 50,
        onError: (error) => void codes.push(KQueueyError.from(error).code),
      },
    );
    await cluster.advance(100);
    expect(codes.splice(0)).toEqual(BODIES.map(() => "DEADLINE_EXCEEDED"));
    resolve();
    await cluster.advance(1_500);
    expect([codes, await stored()]).toEqual([expected, BODIES]);
  },
);

test("a lone completion does not wait for others", async () => {
  const { queue, calls } = await start();
  // The clock does not advance, so any wait would never end.
  for (const message of await queue.receive({ maxMessages: 3 }))
    await queue.complete(message, { result: 1 });
  expect(calls).toEqual(["complete", "complete", "complete"]);
});

test("a refused completion does not fail the others in its call", async () => {
  const { calls, completeAll, stored } = await start();
  const outcomes = await completeAll(100, (text) => ({
    queue: "other",
    message: text.repeat(text === "b" ? 2_000 : 1),
  }));
  expect(outcomes).toEqual([true, "MESSAGE_TOO_LARGE", true]);
  expect([calls, await stored()]).toEqual([["completeBatch"], ["a", "c"]]);
});

test("a completion that waits for its target does not delay those with other targets", async () => {
  const { completeAll } = await start({ verdict: (call) => (call === 1 ? "ignore" : "answer") });
  const outcomes = await completeAll(100, (message) => ({
    queue: message === "a" ? "q" : "other",
    message,
  }));
  expect(outcomes).toEqual(["pending", true, true]);
});

const first =
  (verdict: Verdict, later: Verdict = "answer") =>
  (call: number) =>
    call === 1 ? verdict : later;
const ALONE = BODIES.map(() => "complete");

test.for<[string, Script, string[]]>([
  ["the response is lost", { verdict: first("lose") }, ["completeBatch", "completeBatch"]],
  [
    "the node refuses the whole batch",
    { verdict: first(new KQueueyError("BATCH_TOO_LARGE", "")) },
    ["completeBatch", ...ALONE],
  ],
  ["one outcome is unknown", { entryError: "OUTCOME_UNKNOWN" }, ["completeBatch", "complete"]],
])("completions are effective once if %s", async ([, script, expected]) => {
  const { calls, completeAll, stored } = await start(script);
  expect(await completeAll(1_500)).toEqual([true, true, true]);
  expect([calls, await stored()]).toEqual([expected, BODIES]);
});

test.for([
  ["THROTTLED", "STORAGE_FULL"],
  ["OUTCOME_UNKNOWN", "DEADLINE_EXCEEDED"],
] as const)(
  "an entry that fails with %s and then finds no room waits alone, and ends with %s",
  async ([entryError, code]) => {
    const verdict = first("answer", new KQueueyError("STORAGE_FULL", ""));
    const { cluster, completeAll } = await start({ entryError, verdict });
    const outcomes = await completeAll(100);
    expect(outcomes).toEqual([true, "pending", true]);
    await cluster.advance(2_000);
    expect(outcomes).toEqual([true, code, true]);
  },
);

test("completions that are repeated alone leave permits for other calls", async () => {
  const { completeAll, stored } = await start({
    verdict: first(new KQueueyError("BATCH_TOO_LARGE", ""), "ignore"),
  });
  await completeAll(100);
  expect(await stored()).toEqual([]);
});

test("a handler that corrects an invalid completion keeps the later messages of its FIFO group", async () => {
  const { cluster, client } = await start();
  await client.createQueue("q.fifo");
  const queue = client.queue("q.fifo");
  await queue.sendBatch(BODIES.map((body) => ({ body, groupId: "g", key: body })));
  const countInFlight = async () =>
    (await client.peekMessages("q.fifo", { state: "in_flight" })).messages.length;
  const before: number[] = [];
  const after: number[] = [];
  queue.work(
    async (message) => {
      before.push(await countInFlight());
      const send = [{ queue: "q", message: "" }];
      await expect(queue.complete(message, { send })).rejects.toThrow();
      // A release would reach the node together with this renewal.
      await message.extend(60_000);
      after.push(await countInFlight());
      await queue.complete(message, { result: 1 });
    },
    { prefetch: 10 },
  );
  await cluster.advance(100);
  expect(Math.max(...before)).toBeGreaterThan(1);
  expect(after).toEqual(before);
});
