/**
 * Tests the reference model and the checkers on rarely used features: revived leases (extended after they expired) and
 * in-flight limits.
 */
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { Counters } from "../../src/checkers/counters.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { Responses } from "../../src/checkers/responses.ts";
import { HistoryBuilder } from "./history-builder.ts";
import { creation, entryAt, extend, LogBuilder, receive, requestId, send } from "./log-builder.ts";

const { history: NO_HISTORY } = new HistoryBuilder();

/** Builds the queue "orders", with one-second leases and the messages a and b. */
function builder(): LogBuilder {
  const auditor = new Auditor();
  const checkers = [new LogMatching(auditor), new Counters(auditor), new Responses(auditor)];
  return new LogBuilder(checkers).apply(0, ...creation(1, "orders"), send("a"), send("b"));
}

describe("revived leases", () => {
  const leased = (): LogBuilder => builder().apply(100, receive({ limit: 1 }));

  test("the model and the state machine both count a message as in flight after its expired lease is extended", () => {
    expect(
      leased()
        .apply(1_200, extend(1, 1, 500))
        .end(NO_HISTORY),
    ).toEqual([]);
  });

  test("a replica that fails to extend an expired lease is reported", () => {
    const reported = entryAt(3, 1_200, [extend(1, 1, 500)]);
    const run = leased().applyAt(1, entryAt(3, 1_200, [extend(1, 9, 500)]), reported);
    expect(run.end(NO_HISTORY)[0]).toBe(
      "at index 3 node 1 has 2 available, 0 in flight, 0 delayed in queue 1; expected 1, 1, 0",
    );
  });
});

describe("receives with an in-flight limit", () => {
  const bounded = receive({ inFlightMax: 1, request: 1 });
  const full = { kind: "rejected", reason: "in-flight-limit" } as const;
  const { history } = new HistoryBuilder().call(
    [100, 110],
    { kind: "receive", queue: "orders", limit: 10, waitMs: 0, inFlightMax: 1 },
    full,
    { requestKey: requestId(1).key },
  );

  test("the checkers accept the rejection of a receive when the in-flight limit has been reached", () => {
    expect(
      builder()
        .apply(50, receive({ limit: 1 }))
        .apply(100, bounded)
        .end(history),
    ).toEqual([]);
  });

  test("the checkers report the rejection of a receive when the in-flight limit has not been reached", () => {
    expect(builder().apply(100, bounded).end(history)).toEqual([
      "call 1: the response was rejected: in-flight-limit, but the log has granted at index 2",
    ]);
  });
});
