/** Tests short polls that arrive while proposed receives have reserved all available messages. */
import { NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { ReceiveHarness } from "../../test/receive-harness.ts";
import type { EngineReply } from "../api/engine-request.ts";

/** Returns a handler whose queue has three messages. */
function withThreeMessages(): ReceiveHarness {
  const harness = new ReceiveHarness();
  harness.send([]);
  harness.send([]);
  harness.commit();
  return harness;
}

/** Submits five short polls for ten messages each before any is committed, and returns how many messages each gets. */
function pollConcurrently(harness: ReceiveHarness, maxBytes: number): unknown[] {
  const polls = Array.from({ length: 5 }, (): EngineReply[] => []);
  for (const replies of polls) {
    harness.receive(replies, { requestId: NO_REQUEST_ID, limit: 10, maxBytes });
  }
  harness.commit();
  harness.read();
  return polls.map(([reply]) => (reply?.kind === "granted" ? reply.grant.count : reply));
}

test("concurrent short polls get the messages that did not fit into the responses of earlier ones", () => {
  expect(pollConcurrently(withThreeMessages(), 1)).toEqual([1, 1, 1, 0, 0]);
});

test("no more concurrent short polls are written to the log than there are messages", () => {
  const harness = withThreeMessages();
  expect(pollConcurrently(harness, 1_000)).toEqual([3, 0, 0, 0, 0]);
  expect(harness.proposed.filter((kind) => kind === "receive")).toHaveLength(3);
});

test("a long poll waits outside the log until the earlier receive has left messages behind", () => {
  const harness = withThreeMessages();
  const request = { requestId: NO_REQUEST_ID, limit: 10, maxBytes: 1, waitMs: 1_000 };
  harness.receive([], request);
  harness.receive([], request);
  expect(harness.receives.waiting).toBe(1);
  harness.commit();
  harness.commit();
  expect(harness.inFlight).toBe(2);
});
