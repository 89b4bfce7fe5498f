/** Tests a message's headline and the current step of its timeline. */
import { create } from "@bufbuild/protobuf";
import { ExplainMessageResponseSchema, PeekedMessageSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { headlineOf, timelineOf } from "./timeline.ts";

/** Returns the text of the current step for a ready message with this explanation. */
function currentTextFor(reason: string, remainingMs?: bigint): string | undefined {
  const message = create(PeekedMessageSchema, { state: "ready" });
  const explanation = { reason, ...(remainingMs !== undefined && { remainingMs }) };
  const timeline = timelineOf(
    message,
    create(ExplainMessageResponseSchema, explanation),
    undefined,
  );
  return timeline.find(({ when }) => when === "now")?.text;
}

test("the headline of a dead letter names its source queue and its failure reason", () => {
  const explained = create(ExplainMessageResponseSchema, { text: "ready", reason: "ready" });
  const headline = (fields: {
    isDeadLetter?: boolean;
    deadLetterSource?: string;
    lastFailure?: string;
  }): string => headlineOf(create(PeekedMessageSchema, { state: "ready", ...fields }), explained);
  expect(
    headline({ isDeadLetter: true, deadLetterSource: "orders", lastFailure: "no total" }),
  ).toBe("Dead-lettered from orders: no total.");
  expect(headline({ isDeadLetter: true, deadLetterSource: "orders" })).toContain(
    "no failure reason was reported",
  );
  expect(headline({ isDeadLetter: true })).toContain("Dead-lettered from a deleted queue");
  expect(headline({ lastFailure: "no total" })).toBe("Ready.");
});

test("a ready message is shown as receivable only if nothing holds it back", () => {
  expect([currentTextFor("ready"), currentTextFor("behind")]).toEqual([
    "It can be received.",
    "It can be received.",
  ]);
  expect(["paused", "full", "blocked"].map((reason) => currentTextFor(reason))).toEqual(
    Array(3).fill("It cannot be received now."),
  );
  expect(currentTextFor("blocked", 14_000n)).toBe("For 14 s more.");
});

test("the timeline distinguishes a postponed message from one that was sent with a delay", () => {
  const message = create(PeekedMessageSchema, { state: "delayed" });
  const titles = (fields: { postponements?: number }): string[] =>
    timelineOf(message, create(ExplainMessageResponseSchema, fields), undefined).map(
      ({ title }) => title,
    );
  expect(titles({ postponements: 2 })).toEqual(["Sent", "Received", "Postponed", "Delayed"]);
  expect(titles({})).toEqual(["Sent", "Delayed"]);
});

test.each([
  [{ state: "in_flight" }, "Received, Postponed, Received again, In flight"],
  [
    { state: "finished", finished: { outcome: "done", interruptions: 1 } },
    "Received, Postponed, Interrupted, Received again, Finished: done",
  ],
  [{ state: "delayed" }, "First attempt, Postponed, Delayed"],
  [{ state: "in_flight", receiveCount: 2 }, "First attempt, 2 attempts, Postponed, In flight"],
])("the timeline of a postponed job with %j is in order", (fields, expected) => {
  const message = create(PeekedMessageSchema, {
    receiveCount: 1,
    firstReceivedAtMs: 15_000n,
    ...fields,
  });
  const explained = create(ExplainMessageResponseSchema, { postponements: 1 });
  const steps = timelineOf(message, explained, undefined);
  const titles = steps.filter(({ when }) => when !== "next").map(({ title }) => title);
  expect(titles.join(", ")).toBe(`Sent, ${expected}`);
});

test.each([
  ["orders", { reason: "dead_letter", deadLetterQueue: "orders.dead" }],
  ["failed-orders", { reason: "ready" }],
])("a dead letter's timeline in %s names the error and ends as a dead letter", (_queue, fields) => {
  const message = create(PeekedMessageSchema, {
    state: "ready",
    receiveCount: 3,
    isDeadLetter: true,
    deadLetterSource: "orders",
    lastFailure: "no total",
  });
  const steps = timelineOf(message, create(ExplainMessageResponseSchema, fields), undefined);
  expect(steps.slice(1).map(({ title, text }) => `${title}. ${text}`)).toEqual([
    "3 attempts. Last error: no total",
    "Dead letter. It does not run in orders again unless it is redriven.",
  ]);
});

test("the timeline of a cancelled job that still runs promises no acknowledgement", () => {
  const message = create(PeekedMessageSchema, {
    state: "in_flight",
    heldBy: { isCancelled: true },
  });
  const steps = timelineOf(message, create(ExplainMessageResponseSchema), 3);
  expect(steps.map(({ title }) => title)).toEqual(["Sent", "Cancelled", "Removed"]);
});

test("the timeline of a redriven job shows the redrive before its next receive", () => {
  const message = create(PeekedMessageSchema, {
    state: "finished",
    receiveCount: 1,
    firstReceivedAtMs: 5n,
    job: { attempts: [{ number: 3, isBeforeRedrive: true }] },
    finished: { outcome: "done" },
  });
  const steps = timelineOf(message, create(ExplainMessageResponseSchema), undefined);
  expect(steps.map(({ title }) => title)).toEqual([
    "Sent",
    "Redriven",
    "Received again",
    "Finished: done",
  ]);
});
