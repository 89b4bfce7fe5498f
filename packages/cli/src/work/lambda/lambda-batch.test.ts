/** Tests how the responses and errors of a Lambda handler become the outcomes of its messages. */
import type { Message } from "@kqueuey/client";
import { expect, test, vi } from "vitest";
import { type BatchResponse, JobFailure } from "../application.ts";
import { findRecordError } from "./function-error.ts";
import { runLambdaBatch } from "./lambda-batch.ts";
import { encodeSqsEvent } from "./sqs-event.ts";

const MESSAGE: Message = {
  id: "",
  queue: "orders",
  body: new Uint8Array(),
  text: "",
  data: undefined,
  attributes: {},
  traceHeader: undefined,
  sender: "shop",
  sentAtMs: 0,
  firstReceivedAtMs: 0,
  attempt: 1,
  isLastAttempt: false,
  fencingToken: 1,
  deadLetterSource: undefined,
  groupId: undefined,
  sequenceNumber: undefined,
  deduplicationId: undefined,
  receiptHandle: "",
  json: vi.fn(),
  remainingMs: vi.fn(),
  ack: vi.fn(),
  extend: vi.fn(),
  release: vi.fn(),
};

const fromRuntime = (text: string): BatchResponse => ({ body: Buffer.from(text) });
const fromEmulator = (text: string, headers = {}) => ({ headers, ...fromRuntime(text) });
const listing = (...ids: unknown[]): string =>
  JSON.stringify({ batchItemFailures: ids.map((itemIdentifier) => ({ itemIdentifier })) });

/** Runs the messages a, b and c, and returns their marks, or the error of the whole batch. */
function run(response: BatchResponse | Error, fields: Partial<Message> = {}): Promise<string> {
  const marks: string[] = [];
  const runBatch = () =>
    response instanceof Error ? Promise.reject(response) : Promise.resolve(response);
  const messages = ["a", "b", "c"].map((id) => ({ ...MESSAGE, ...fields, id }));
  const leases = { watch: () => vi.fn(), readChanges: () => Promise.resolve(new Map()) };
  return runLambdaBatch({ application: { runBatch }, leases, env: {} }, messages, {
    signal: new AbortController().signal,
    fail: ({ id }) => void marks.push(`${id} fails`),
    retryAlone: ({ id }) => void marks.push(`${id} runs alone`),
  }).then(() => marks.join(", "), String);
}

test.each(["", "null", "{}", listing(), '{"batchItemFailures":null}', '"ok"', '{"errorType":"x"}'])(
  "the response %j acknowledges the batch",
  async (text) => expect(await run(fromRuntime(text))).toBe(""),
);

test.each([
  listing("a").slice(0, -1),
  listing("a", ""),
  listing("a", null),
  listing("a", "unknown"),
  listing("a").replace("itemIdentifier", "id"),
  listing("a").replace("batchItemFailures", "failures"),
  JSON.stringify(listing("a")),
  '{"batchItemFailures":["a"]}',
  '{"batchItemFailures":"a"}',
])("the response %s fails the whole batch", async (text) => {
  expect(await run(fromRuntime(text))).toMatch(/^invalid response: /);
});

test.each([
  [{}, "b fails, c fails"],
  [{ isLastAttempt: true }, "b runs alone, c runs alone"],
  [{ sequenceNumber: "1" }, "b fails, c runs alone"],
])("of two listed messages with %j, %s", async (fields, marks) => {
  expect(await run(fromRuntime(listing("c", "b", "c")), fields)).toBe(marks);
});

test.each([
  [listing("b"), "b fails"],
  ['{"errorType":"KeyError","errorMessage":"id","requestId":"1"}', "KeyError: id"],
  ['{"errorType":"KeyError","errorMessage":"id","requestId":""}', "Unavailable: KeyError: id"],
  ['{"errorType":"FullBatchFailureError"}', "a fails, b fails, c fails"],
  ['{"errorMessage":"late"}', "function error: late"],
  ["Task timed out", "invalid response: it is not JSON: Task timed out"],
])("the emulator's response %s with status 200 means %s", async (text, outcome) => {
  expect(await run(fromEmulator(text))).toBe(outcome);
});

test("a response with the header X-Amz-Function-Error fails the batch", async () => {
  const response = fromEmulator('"late"', { "x-amz-function-error": "Unhandled" });
  expect(await run(response)).toBe("function error: late");
});

test.each([
  ['{"errorType":"Runtime.HandlerNotFound"}', "Unavailable: Runtime.HandlerNotFound"],
  ['{"errorType":"Runtime.ExitError"}', "Runtime.ExitError"],
  ["Bad Gateway", "HTTP 502"],
])("the emulator's response %s with status 502 means %s", async (text, outcome) => {
  expect(await run(Object.assign(new JobFailure("HTTP 502"), fromRuntime(text)))).toBe(outcome);
});

test("a record's error in JSON log output is found only for its own invocation", () => {
  const error = { errorType: "Oops", errorMessage: "no", stackTrace: ["Oops: no", "    at f"] };
  const output = JSON.stringify({ requestId: "first", message: { recordErrors: [error] } });
  const expected = { name: "Oops", message: "no", foreignStack: "    at f" };
  expect(findRecordError(output, "first")).toMatchObject(expected);
  expect(findRecordError(output, "second")).toBeUndefined();
});

test("a body that is not UTF-8 is in base64 in the event, with an attribute that says so", () => {
  const event = encodeSqsEvent([{ ...MESSAGE, body: new Uint8Array([0x61, 0xff]) }], {});
  const messageAttributes = { "kqueuey.bodyEncoding": { stringValue: "base64" } };
  expect(JSON.parse(`${event}`)).toMatchObject({ Records: [{ body: "Yf8=", messageAttributes }] });
});

test("the record of a parent has its counts under the names of the SQS API", () => {
  const children = { total: 5, done: 2, failed: 2, pending: 1, failedIndexes: [0, 3] };
  const event = encodeSqsEvent([{ ...MESSAGE, children, hasParent: true }], {});
  expect(JSON.parse(Buffer.from(event).toString()).Records[0].attributes).toMatchObject({
    "kqueuey.childrenTotal": "5",
    "kqueuey.childrenDone": "2",
    "kqueuey.childrenFailed": "2",
    "kqueuey.childrenPending": "1",
    "kqueuey.childrenFailedIndexes": "0,3",
    "kqueuey.hasParent": "true",
  });
});
