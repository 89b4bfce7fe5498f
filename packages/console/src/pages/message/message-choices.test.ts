/** Tests which actions the message page offers. */
import { create } from "@bufbuild/protobuf";
import { ExplainMessageResponseSchema, PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { choicesOf } from "./message-choices.ts";

/** Returns the choices of a user who gets only the explanation. */
function choicesFor(explanation: { reason: string; deadLetterQueue?: string }) {
  const explained = create(ExplainMessageResponseSchema, explanation);
  return choicesOf("orders", { explained, message: undefined });
}

test("the actions of a message are disabled with the reason while it runs", () => {
  expect(choicesFor({ reason: "delayed" })).toEqual({ queue: "orders" });
  expect(choicesFor({ reason: "in_flight" })?.disabledReason).toContain("A worker is processing");
  expect(choicesFor({ reason: "gone" })).toBeUndefined();
});

test("a dead letter can be redriven from the page of its source and of its dead-letter queue", () => {
  expect(choicesFor({ reason: "dead_letter", deadLetterQueue: "dead" })).toEqual({
    queue: "dead",
    isDeadLetter: true,
    source: "orders",
  });
  const explained = create(ExplainMessageResponseSchema, { reason: "ready" });
  const message = create(PeekedMessageSchema, {
    state: "ready",
    isDeadLetter: true,
    deadLetterSource: "orders",
  });
  expect(choicesOf("dead", { explained, message })).toEqual({
    queue: "dead",
    isDeadLetter: true,
    source: "orders",
  });
});

test("a dead letter of a deleted queue is a dead letter without a source", () => {
  const explained = create(ExplainMessageResponseSchema, { reason: "ready" });
  const message = create(PeekedMessageSchema, { state: "ready", isDeadLetter: true });
  expect(choicesOf("dead", { explained, message })).toEqual({ queue: "dead", isDeadLetter: true });
});
