/**
 * Tests the checker of fair queues, in which quiet message groups are served before noisy groups (those with many
 * in-flight messages). It must accept a correct run and report a run with a deliberate violation.
 */
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { QuietFirst } from "../../src/checkers/quiet-first.ts";
import type { GrantedMessage } from "../../src/history/event.ts";
import { messageIdOf } from "../../src/workload/response.ts";
import { HistoryBuilder } from "./history-builder.ts";
import { creation, entryAt, LogBuilder, receive, sendGrouped } from "./log-builder.ts";

const FAIRNESS = { inFlightMin: 2, inFlightPercent: 50 };

/** Messages a to d are in one group, with a and b in flight. Message e is in another group and f in none. */
function builder(): LogBuilder {
  const auditor = new Auditor();
  return new LogBuilder([new LogMatching(auditor), new QuietFirst(auditor)])
    .apply(
      0,
      ...creation(1, "orders", { fairness: FAIRNESS }),
      sendGrouped({ a: "loud", b: "loud", c: "loud", d: "loud", e: "still", f: undefined }),
    )
    .apply(100, receive({ limit: 2 }));
}

function delivered(body: string, token: number, grantedAt: number): GrantedMessage {
  const messageId = messageIdOf(1, 1 + "abcdef".indexOf(body));
  return { body, messageId, token, receiveCount: 1, grantedAt, deadline: grantedAt + 1_000 };
}

describe("quiet-first", () => {
  test("deliveries in order, with the noisy group last, are accepted", () => {
    const run = builder()
      .apply(200, receive({ limit: 3 }))
      .apply(300, receive());
    const { history } = new HistoryBuilder()
      .receive([100, 110], [delivered("a", 1, 100), delivered("b", 2, 100)])
      .receive([200, 210], [delivered("e", 3, 200), delivered("f", 4, 200), delivered("c", 5, 200)])
      .receive([300, 310], [delivered("d", 6, 300)]);
    expect(run.end(history)).toEqual([]);
  });

  test("a message of a noisy group delivered before one of a quiet group is reported", () => {
    const run = builder().apply(200, receive({ limit: 2 }));
    const { history } = new HistoryBuilder().receive([200, 210], [delivered("c", 3, 200)]);
    expect(run.end(history)).toEqual([
      "call 1: c, of a noisy group, was delivered before f, which should have come first",
    ]);
  });

  test("a response with quiet messages out of order is reported", () => {
    const run = builder().apply(200, receive({ limit: 2 }));
    const grants = [delivered("f", 3, 200), delivered("e", 4, 200)];
    const { history } = new HistoryBuilder().receive([200, 210], grants);
    expect(run.end(history)).toEqual([
      "call 1: e, of a quiet group, was delivered before f, which should have come first",
    ]);
  });

  test("a delivery of a message that was not ready is reported", () => {
    const run = builder().apply(200, receive({ limit: 2 }));
    const { history } = new HistoryBuilder().receive([200, 210], [delivered("a", 3, 200)]);
    expect(run.end(history)).toEqual(["call 1: a was delivered but was not ready"]);
  });

  test("a replica with wrong fairness counters is reported", () => {
    const reported = entryAt(3, 200, [receive({ limit: 2 })]);
    const run = builder().applyAt(1, entryAt(3, 200, [receive({ limit: 4 })]), reported);
    const expected = "expected 0, 2";
    expect(run.end(new HistoryBuilder().history)[0]).toBe(
      `at index 3 node 1 has 1 noisy groups in queue 1 and 0 available in quiet groups; ${expected}`,
    );
  });
});
