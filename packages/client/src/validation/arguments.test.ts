/** Tests argument validation: every error names the argument, shows its value and says what is expected. */

import { KQueueyError } from "@kqueuey/contract";
import { beforeAll, describe, expect, test } from "vitest";
import { js } from "../../test/untyped.ts";
import type { ClusterClient } from "../api/client-types.ts";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import type { Message } from "../api/types.ts";
import { createClient } from "../client.ts";
import { createAdminClient, RetryLater } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

let client: ClusterClient;
let queue: QueueHandle;
let fifo: QueueHandle;
let message: Message;

beforeAll(async () => {
  const { endpoints, transport } = createTestCluster();
  client = createClient({ endpoints, transport });
  await client.createQueue("q");
  queue = client.queue("q");
  fifo = client.queue("q.fifo");
  await queue.send("x");
  const [received] = await queue.receive();
  if (received === undefined) throw new Error("the message that was sent was not received");
  message = received;
  return () => client.close();
});

const CASES: readonly (readonly [call: string, make: () => unknown, expected: string])[] = [
  ["createClient({})", () => createClient(js({})), "endpoints must be an array of addresses"],
  ["createClient()", () => createClient(js(undefined)), "endpoints must be an array of addresses"],
  [
    "createClient with a string for endpoints",
    () => createClient(js({ endpoints: "http://x" })),
    'such as ["http://127.0.0.1:9324"]',
  ],
  [
    "createClient, openTelemetry",
    () => createClient(js({ endpoints: ["x"], openTelemetry: "on" })),
    'it must be the module: import * as openTelemetry from "@opentelemetry/api"',
  ],
  [
    "createClient, onWaiting",
    () => createClient(js({ endpoints: ["x"], onWaiting: 1 })),
    "onWaiting is 1; it must be a function",
  ],
  ["queue()", () => client.queue(js(undefined)), "the queue name is undefined"],
  ["send()", () => queue.send(js(undefined)), "a message is undefined; it must be a string"],
  ["send(promise)", () => queue.send(js(Promise.resolve("x"))), "a promise (await it)"],
  ["send(object)", () => queue.send(js({ id: 1 })), "a message needs data (JSON) or a body"],
  [
    "send, delay",
    () => queue.send({ body: "x", delayMs: -1 }),
    "delayMs is -1; it must be a whole",
  ],
  [
    "send, delay in the wrong place",
    () => queue.send("x", js({ delay: 5 })),
    "delay has no effect here: write delayMs in the message",
  ],
  ["send, group", () => queue.send({ body: "x", groupId: "" }), 'groupId is ""; it must be'],
  [
    "send, attribute",
    () => queue.send(js({ body: "x", attributes: { n: 7 } })),
    'attributes.n is 7; it must be a string, a Uint8Array or an object such as { type: "Number", value: "7" }',
  ],
  [
    "send, option in the wrong place",
    () => queue.send("x", js({ delayMs: 5 })),
    "delayMs has no effect here: write it in the message",
  ],
  ["send, signal", () => queue.send("x", js({ signal: 5 })), "signal is 5; it must be an AbortS"],
  ["send, no group", () => fifo.send("x"), "q.fifo needs a groupId"],
  ["sendBatch, no group", () => fifo.sendBatch(["x"]), "message 0: a message to the FIFO queue"],
  [
    "send, delay of a FIFO message",
    () => fifo.send({ body: "x", groupId: "a", delayMs: 5 }),
    "set the queue's",
  ],
  [
    "sendBatch()",
    () => queue.sendBatch(js(undefined)),
    "is undefined; it must be an array or iterable of messages",
  ],
  ["sendBatch(text)", () => queue.sendBatch("one"), "use send for a single message"],
  ["receive(null)", () => queue.receive(js(null)), "the last argument of receive is null"],
  [
    "receive, lease",
    () => queue.receive({ visibilityTimeoutMs: 2_592_000_000 }),
    "visibilityTimeoutMs is 2592000000; it must be a number from 0 to 43200000",
  ],
  ["receive, wait", () => queue.receive({ waitMs: 30_000 }), "waitMs is 30000; it must be"],
  ["receive, attempt id", () => queue.receive({ attemptId: "" }), 'attemptId is ""; it must be'],
  [
    "receive, maxMessages",
    () => queue.receive({ maxMessages: 5_000 }),
    "maxMessages is 5000; it must",
  ],
  ["tombstone(message)", () => queue.tombstone(js(message)), "it must be an array of messages"],
  [
    "tombstone, undefined element",
    () => queue.tombstone([js(undefined)]),
    "element 0 of the array is undefined",
  ],
  ["extend()", () => queue.extend([message], js(undefined)), "visibilityTimeoutMs is undefined"],
  ["release", () => queue.release([message], { delayMs: -5 }), "delayMs is -5; it must be a num"],
  ["message.extend", () => message.extend(js("1m")), 'visibilityTimeoutMs is "1m"; it must be'],
  ["message.release", () => message.release(js(5)), "the last argument of release is 5"],
  ["work()", () => queue.work(js(undefined)), "the handler is undefined; it must be a function"],
  [
    "work, concurrency",
    () => queue.work(() => undefined, { concurrency: 0 }),
    "concurrency is 0; it must be 1 to 10000",
  ],
  ["messages", () => queue.messages(js(5)), "the last argument of messages is 5"],
  [
    "createQueue, attribute outside attributes",
    () => client.createQueue("n", js({ delayMs: 5 })),
    'delayMs has no effect here: write createQueue("n", { attributes: { … } })',
  ],
  [
    "ensureQueue, unknown attribute",
    () => client.ensureQueue("n", js({ attributes: { visibilityTimeout: 30 } })),
    "attributes has no option visibilityTimeout: did you mean visibilityTimeoutMs?",
  ],
  [
    "ensureQueue, deadLetter as a string",
    () => client.ensureQueue("n", js({ attributes: { deadLetter: "dead" } })),
    'deadLetter is "dead"; it must be an object, such as { queue: "orders-dead"',
  ],
  [
    "ensureQueue, incomplete deadLetter",
    () => client.ensureQueue("n", js({ attributes: { deadLetter: { queue: "dead" } } })),
    "attempts is undefined; it must be a whole number from 1 to 1000",
  ],
  [
    "createQueue, fifo attribute without a .fifo name",
    () => client.createQueue("n", js({ attributes: { fifo: {} } })),
    "name it n.fifo, or omit fifo",
  ],
  ["createQueue, tags", () => client.createQueue("n", js({ tags: { a: 1 } })), "tags.a is 1; it"],
  [
    "setQueueAttributes",
    () => client.setQueueAttributes("q", { retentionMs: 5 }),
    "retentionMs is 5; it must be a whole number from 60000",
  ],
  [
    "send with the native API's name for the key",
    () => queue.send(js({ body: "x", deduplicationId: "k" })),
    "the property deduplicationId of a message would not be stored",
  ],
  [
    "work with an unknown field in retry",
    () => queue.work(() => {}, js({ retry: { first: 5 } })),
    "retry has no option first",
  ],
  [
    "peekMessages with an unknown state",
    () => client.peekMessages("q", js({ state: "running" })),
    'state is "running"',
  ],
  ["listQueues", () => client.listQueues(js({ prefix: 5 })), "prefix is 5; it must be a string"],
  ["cancelRedrive", () => client.cancelRedrive("q", js(undefined)), "taskId is undefined"],
  [
    "listQueueStats",
    () => client.listQueueStats(js({ queues: "q" })),
    'queues is "q"; it must be an array of queue names, such as ["orders"]',
  ],
  ["clusterStatus", () => client.clusterStatus({ timeoutMs: 0 }), "timeoutMs is 0; it must be a"],
];

test("every option of listQueueStats is accepted", async () => {
  const all = { search: "", queues: ["q"], sort: "name", descending: true, offset: 0, limit: 1 };
  await expect(client.listQueueStats(js(all))).resolves.toBeDefined();
});

describe("argument validation", () => {
  test.each(CASES)(
    "%s fails with an error that explains the mistake",
    async (_call, make, expected) => {
      const error: unknown = await Promise.resolve()
        .then(make)
        .then(() => "no error was thrown")
        .catch((thrown: unknown) => thrown);
      expect(String(error)).toContain(expected);
      expect(KQueueyError.is(error)).toBe(true);
    },
  );
});

test.each<[string, () => unknown]>([
  ["receive has no option max: did you mean maxMessages?", () => queue.receive(js({ max: 1 }))],
  ["for receive, but its type is AbortSignal", () => queue.receive(js(AbortSignal.abort()))],
  ["did you mean concurrency?", () => queue.work(() => 1, js({ concurency: 1 }))],
  ["set the queue attribute attempts", () => queue.work(() => 1, js({ retry: { attempts: 3 } }))],
  ["RetryLater has no option delay", () => new RetryLater("busy", js({ delay: 1 }))],
  [
    "did you mean dryRun?",
    () =>
      createAdminClient({ endpoints: ["http://127.0.0.1:1"] }).removeMember(
        2,
        js({ dryrun: true }),
      ),
  ],
])("an unknown option is an error with the hint %s", async (hint, call) => {
  await expect(Promise.resolve().then(call)).rejects.toThrow(hint);
});
