/** Tests the reasons that a leader reports for its empty responses. */
import { monotonic } from "@kqueuey/base";
import { NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { QUEUE, ReceiveHarness } from "../../test/receive-harness.ts";
import type { EmptyReason } from "../api/empty-receive.ts";

const SHORT = { requestId: NO_REQUEST_ID };
const LONG = { requestId: NO_REQUEST_ID, waitMs: 1_000 };

/** Leases the only message of the queue. */
function lease(bench: ReceiveHarness, how: Parameters<ReceiveHarness["read"]>[0] = "read"): void {
  bench.receive([], SHORT);
  bench.commit();
  bench.read(how);
}

test("a receive that gets a message reports nothing, and the next one reports the queue's counts", () => {
  const bench = new ReceiveHarness();
  lease(bench);
  expect(bench.emptyReceives).toEqual([]);
  bench.receive([], SHORT);
  expect(bench.emptyReceives).toEqual([
    { queue: "orders", reason: "no-messages", available: 0, inFlight: 1, delayed: 0 },
  ]);
});

test.each<[string, EmptyReason, (bench: ReceiveHarness) => void]>([
  [
    "a long poll that expires",
    "no-messages",
    (bench) => {
      lease(bench);
      bench.receive([], LONG);
      bench.receives.tick(monotonic(1_000));
    },
  ],
  [
    "a receive from a paused queue",
    "paused",
    (bench) => {
      bench.paused.set([QUEUE]);
      bench.receive([], SHORT);
    },
  ],
  [
    "a short poll behind another receive",
    "reserved",
    (bench) => {
      bench.receive([], SHORT);
      bench.receive([], SHORT);
    },
  ],
  [
    "an attempt that its retry replaces",
    "superseded",
    (bench) => {
      bench.receive([]);
      bench.receive([]);
    },
  ],
  ["a receive whose only body is lost", "bodies-lost", (bench) => lease(bench, "lost")],
  [
    "a long poll at a stopping node",
    "shutdown",
    (bench) => {
      lease(bench);
      bench.receive([], LONG);
      bench.receives.endAll();
    },
  ],
])("%s reports the reason %s", (_what, reason, act) => {
  const bench = new ReceiveHarness();
  act(bench);
  expect(bench.emptyReceives).toMatchObject([{ reason }]);
});
