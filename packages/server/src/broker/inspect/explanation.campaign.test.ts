/** Tests the wording and the fields of message explanations. */
import { RESTRICTIONS } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { formatDuration } from "../messages/durations.ts";
import { buildExplanation, type ExplanationFacts } from "./explanation.ts";

type MessageFacts = NonNullable<ExplanationFacts["message"]>;

const READY: MessageFacts = {
  state: "ready",
  sequence: 7,
  receiveCount: 2,
  remainingMs: undefined,
  groupId: undefined,
  lastFailure: undefined,
};
const FACTS: ExplanationFacts = {
  message: READY,
  deadLetterQueue: undefined,
  blocker: undefined,
  pausedForMs: undefined,
  ahead: 0,
  isAheadInGroups: false,
  isNoisy: false,
  isFull: false,
  waiting: 1,
  lastReceiveAgoMs: undefined,
};

function textOf(reasons: Partial<ExplanationFacts>, message: Partial<MessageFacts> = {}): string {
  const { reason, text } = buildExplanation({
    ...FACTS,
    message: { ...READY, ...message },
    ...reasons,
  });
  return `${reason}: ${text}`;
}

describe("buildExplanation", () => {
  test("explains each limit, a hold, a slot, a retry delay and an expired dead letter", () => {
    const job = {
      priority: "normal",
      slot: "sync",
      expiresInMs: undefined,
      attempts: [],
      progress: undefined,
      keepsResult: false,
    } as const;
    const failed = (failure: string) => ({
      lastFailure: failure,
      job: { ...job, attempts: [{ number: 1, failedAtMs: 0, failure }] },
    });
    expect([
      ...RESTRICTIONS.map((reason) =>
        textOf({ restriction: { reason, remainingMs: 5_000 } }, { groupId: "acme" }),
      ),
      textOf({ waitsForSlot: true }, { state: "delayed", job }),
      textOf({}, { state: "delayed", remainingMs: 60_000, ...failed("HTTP 500") }),
      textOf({ deadLetterQueue: "dead" }, { lastFailure: "expired" }),
      textOf({ deadLetterQueue: "dead" }, failed("expired")),
    ]).toEqual([
      "limited: the queue has reached its rate limit, which allows no delivery for 5 s more",
      "limited: the queue has reached its limit of messages in flight: deliveries continue when a worker finishes one",
      "limited: group acme has reached its rate limit, which allows no delivery for 5 s more",
      "limited: group acme has reached its limit of messages in flight: deliveries continue when a worker finishes one",
      "limited: a worker has put group acme on hold for 5 s more",
      "limited: group acme is paused: deliveries continue after `kqueuey group resume`",
      "slot: slot sync has another message in flight: this one is delivered after that one has ended",
      "delayed: delayed for 1 min more before its next attempt; last error: HTTP 500",
      "dead_letter: dead-lettered to dead because its time to live ended",
      "dead_letter: dead-lettered to dead after 2 attempts; last error: expired",
    ]);
  });

  test("explains a message that is gone, moving, in flight, delayed or dead-lettered", () => {
    expect([
      textOf({ message: undefined }),
      textOf({}, { state: "moving" }),
      textOf({}, { state: "in_flight", remainingMs: 14_000 }),
      textOf({}, { state: "in_flight", receiveCount: 1 }),
      textOf({}, { state: "delayed", remainingMs: 999 }),
      textOf({}, { state: "delayed", remainingMs: 1_000 }),
      textOf({ deadLetterQueue: "dead" }),
      textOf({ deadLetterQueue: "dead" }, { receiveCount: 1, lastFailure: "a time-out" }),
    ]).toEqual([
      "gone: gone: it was deleted or redriven, its retention period expired, or it was never in this queue",
      "moving: being moved to another queue",
      "in_flight: leased to a worker for 14 s more, on attempt 2",
      "in_flight: leased to a worker for less than a second more, on attempt 1",
      "delayed: delayed for less than a second more",
      "delayed: delayed for 1 s more",
      "dead_letter: dead-lettered to dead after 2 attempts",
      "dead_letter: dead-lettered to dead after 1 attempt; last error: a time-out",
    ]);
  });

  test("explains a ready message that is held back by a pause, a limit or other messages", () => {
    const blocker = { messageId: "x", remainingMs: 2_000 };
    expect([
      textOf({ pausedForMs: 5_000, isFull: true }),
      textOf({ blocker: { ...blocker, state: "delayed" }, isFull: true }),
      textOf({ blocker: { ...blocker, state: "in_flight" } }, { groupId: "a" }),
      textOf({ isFull: true, isNoisy: true }),
      textOf({ isNoisy: true, ahead: 3 }, { groupId: "a" }),
      textOf({ ahead: 1 }),
      textOf({ ahead: 1_234 }),
      textOf({ ahead: 12, isAheadEstimated: true }),
      textOf({ ahead: 1, isAheadInGroups: true }),
      textOf({ ahead: 2, isAheadInGroups: true }),
    ]).toEqual([
      "paused: the queue has been paused for 5 s: resume it",
      "blocked: its group waits for message x, which is delayed for 2 s more",
      "blocked: group a waits for message x, which is leased to a worker for 2 s more",
      "full: the queue has reached the in-flight limit of FIFO queues",
      "behind: available, but group a has many messages in flight: messages of other groups come first",
      "behind: available: another message comes first",
      "behind: available: 1,234 other messages come first",
      "behind: available: about 12 other messages come first",
      "behind: available: another group comes first",
      "behind: available: 2 other groups come first",
    ]);
  });

  test("the explanation mentions the last receive when no worker is waiting", () => {
    const idle = (lastReceiveAgoMs: number | undefined, ahead = 0): string =>
      textOf({ waiting: 0, lastReceiveAgoMs, ahead });
    expect([idle(undefined), idle(999), idle(1_000, 1)]).toEqual([
      "ready: available: the next receive gets it; no worker has called receive since this leader was elected",
      "ready: available: the next receive gets it; a worker called receive just now",
      "behind: available: another message comes first; no worker has called receive for 1 s",
    ]);
    expect(textOf({ waiting: 0, isNoisy: true })).toMatch(
      /first; no worker has called receive since/,
    );
    expect(textOf({})).toBe("ready: available: the next receive gets it");
  });

  test("the explanation includes machine-readable fields", () => {
    const blocker = { messageId: "x", state: "in_flight", remainingMs: 2_000 } as const;
    expect(buildExplanation({ ...FACTS, blocker })).toMatchObject({
      remainingMs: 2_000,
      sequence: 7,
      receiveCount: 2,
      blockedBy: "x",
    });
    expect(buildExplanation({ ...FACTS, blocker, pausedForMs: 1 }).blockedBy).toBeUndefined();
    expect(buildExplanation({ ...FACTS, message: undefined })).toMatchObject({ receiveCount: 0 });
  });
});

test("a duration is formatted with at most two units", () => {
  const spans = [
    -5, 0, 499, 500, 59_499, 60_000, 61_000, 250_000, 3_600_000, 11_100_000, 86_399_499,
  ];
  expect([...spans, 90_000_000, 86_460_000].map((ms) => formatDuration(ms))).toEqual([
    "0 s",
    "0 s",
    "0 s",
    "1 s",
    "59 s",
    "1 min",
    "1 min 1 s",
    "4 min 10 s",
    "1 h",
    "3 h 5 min",
    "23 h 59 min",
    "1 d 1 h",
    "1 d 1 min",
  ]);
});

test.each([
  [{ postponements: 1 }, "once"],
  [{ postponements: 99 }, "99 times"],
  [
    { postponements: 100, sentAgoMs: 20 * 86_400_000 },
    "at least 100 times since it was sent 20 d ago",
  ],
])("the explanation of a message with %o mentions its postponements", (facts, ending) => {
  expect(textOf(facts, { state: "delayed", remainingMs: 5_000 })).toBe(
    `delayed: delayed for 5 s more; a worker has postponed this message ${ending}`,
  );
});
