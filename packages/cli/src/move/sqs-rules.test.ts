/** Tests which messages can be moved to SQS. */
import { expect, test } from "vitest";
import { parseMessageLine } from "../args/input/message-line.ts";
import { movedMessageOf } from "./file-format.ts";
import { sqsContentOf, unsupportedBySqs } from "./sqs-rules.ts";

const TRAITS = { isFifo: false, messageBytesMax: 1_024, delayMs: 0 };

function messageWith(fields: object) {
  const line = parseMessageLine(JSON.stringify({ body: "x", ...fields }));
  return movedMessageOf(line, { label: "a line", key: "key" });
}

test.each([
  [{ priority: "low" }, "priority"],
  [{ slot: "s" }, "slot"],
  [{ ttlMs: 60_000 }, "time to live"],
  [{ keepResultMs: 1 }, "result"],
  [{ delayMs: 3_600_000 }, "15 minutes"],
  [{ body: "\0" }, "body"],
  [{ body: null, bodyBase64: "/w==" }, "body"],
  [{ groupId: "Acme Inc" }, "group"],
  [{ attributes: { "AWS.x": "1" } }, "AWS.x"],
  [{ attributes: { a: "\0" } }, "attribute a"],
])("SQS cannot hold a message with %j", (fields, reason) => {
  expect(unsupportedBySqs(messageWith(fields), TRAITS, Date.now())).toContain(reason);
});

test.each([
  ["a b", "String", "x", "attribute name"],
  ["a".repeat(257), "String", "x", "attribute name"],
  ["a", "Json", "x", "the type Json"],
  ["a", "String", "", "empty value"],
  ["a", "Number", "x", "a number"],
  ["a", "Number.int", "1".repeat(39), "a number"],
  ["a", "Number", "1e127", "a number"],
  ["a", "Number", "1".repeat(38), "supported"],
])("the attribute rules of SQS are checked in advance (case %#)", (name, type, value, reason) => {
  const message = messageWith({});
  const content = { ...message.content, attributes: { [name]: { type, value } } };
  expect(unsupportedBySqs({ ...message, content }, TRAITS, 0) ?? "supported").toContain(reason);
});

test("a trace header of OpenTelemetry becomes an attribute", () => {
  const message = messageWith({ body: "é😀\n", delayMs: 900_000, traceHeader: "00-a-b-01" });
  expect(unsupportedBySqs(message, TRAITS, Date.now())).toBeUndefined();
  expect(sqsContentOf(message.content)).toMatchObject({
    traceHeader: undefined,
    attributes: { traceparent: { value: "00-a-b-01" } },
  });
});
