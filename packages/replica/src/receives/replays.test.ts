/** Tests the receives with which a client fetches the leases of an abandoned call, in order to release them. */
import { NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { ReceiveHarness } from "../../test/receive-harness.ts";
import type { EngineReply, PollRole } from "../api/engine-request.ts";

/** Completes an attempt of one request, and returns the number of its messages. */
function attempt(harness: ReceiveHarness, role?: PollRole): unknown {
  const replies: EngineReply[] = [];
  harness.receive(replies, role && { role });
  harness.commit();
  harness.read();
  return replies[0]?.kind === "granted" ? replies[0].grant.count : replies[0];
}

test("a replay returns the messages that an earlier attempt has leased", () => {
  const harness = new ReceiveHarness();
  expect([attempt(harness), attempt(harness, "replay")]).toEqual([1, 1]);
  expect(harness.inFlight).toBe(1);
});

test("a replay takes over an earlier attempt that is not yet committed", () => {
  const harness = new ReceiveHarness();
  harness.receive([]);
  expect(attempt(harness, "replay")).toBe(1);
});

test("a replay leases nothing if no earlier attempt did, and neither does an attempt that arrives late", () => {
  const harness = new ReceiveHarness();
  expect([attempt(harness, "replay"), attempt(harness)]).toEqual([0, 0]);
  expect(harness.proposed).toEqual([]);
});

test("an attempt id can still lease messages after a replay", () => {
  const harness = new ReceiveHarness();
  const request = { requestId: NO_REQUEST_ID, attemptKey: new Uint8Array(16).fill(1) };
  harness.receive([], { ...request, role: "replay" });
  harness.receive([], request);
  expect(harness.proposed).toEqual(["receive"]);
});

test("a replay does not compete for messages that another receive has reserved", () => {
  const harness = new ReceiveHarness();
  harness.send([]);
  harness.commit();
  harness.receive([], { requestId: NO_REQUEST_ID, limit: 10, maxBytes: 1 });
  expect(attempt(harness, "replay")).toBe(0);
  expect(harness.inFlight).toBe(1);
});
