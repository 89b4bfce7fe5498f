/** Tests that the system tests' history reports each kind of violation, and none for a valid run. */
import { beforeEach, describe, expect, test } from "vitest";
import { type Delivery, History } from "./history.ts";

const first: Delivery = {
  key: "k1",
  messageId: "m1",
  receiptHandle: "r1",
  receiveCount: 1,
  fencingToken: 10,
  calledAtMs: 1_000,
  respondedAtMs: 1_010,
  leaseRemainingMs: 5_000,
};
const second: Delivery = {
  ...first,
  receiptHandle: "r2",
  receiveCount: 2,
  fencingToken: 11,
  calledAtMs: 6_000,
  respondedAtMs: 6_020,
};

describe("History", () => {
  let history = new History();
  beforeEach(() => {
    history = new History();
    history.attempted("k1", 900);
    history.acknowledged("k1", "m1", 950);
  });

  test("a message that is sent, delivered twice and tombstoned causes no violation", () => {
    history.delivered(first);
    history.delivered(second);
    history.tombstoned(second, 6_100, 6_110);
    expect(history.violations()).toEqual([]);
    expect(history.unfinished()).toEqual([]);
  });

  test("an acknowledged message that is never delivered is reported as lost", () => {
    expect(history.violations()).toEqual([
      expect.stringMatching(/never lost: k1: acknowledged .* never delivered/),
    ]);
  });

  test("a send with an unknown outcome may or may not be delivered", () => {
    history.delivered(first);
    history.attempted("k2", 900);
    expect(history.violations()).toEqual([]);
    history.delivered({ ...first, key: "k2", messageId: "m2" });
    expect(history.violations()).toEqual([]);
  });

  test("a delivery of a message that was never sent is a violation", () => {
    history.delivered(first);
    history.delivered({ ...first, key: "k9" });
    expect(history.violations()).toEqual([
      "only messages that were sent are delivered: k9: delivered from work, but never sent",
    ]);
  });

  test("a retried send that was stored twice is a violation", () => {
    history.delivered(first);
    history.delivered({ ...first, messageId: "m2", fencingToken: 10 });
    expect(history.violations()).toEqual([
      expect.stringMatching(/at most once.*: k1: stored as m1, m2/),
    ]);
  });

  test("a grant after an effective tombstone is a violation, even if it was observed first", () => {
    history.delivered(first);
    history.delivered(second);
    history.tombstoned(first, 2_000, 2_010);
    expect(history.violations()).toEqual([
      expect.stringMatching(
        /is final: k1: tombstoned with token 10, but granted again with token 11/,
      ),
    ]);
  });

  test("a redelivery before the lease expired is a violation", () => {
    history.delivered(first);
    history.delivered({ ...second, calledAtMs: 5_000, respondedAtMs: 5_100 });
    expect(history.violations()).toEqual([
      expect.stringMatching(
        /no redelivery before .*: k1: token 11 was delivered 890 ms before token 10/,
      ),
    ]);
  });

  test("a redelivery before the lease's deadline is valid after the holder released it", () => {
    history.delivered(first);
    history.ended(first, 2_000);
    history.delivered({ ...second, calledAtMs: 2_000, respondedAtMs: 2_100 });
    expect(history.violations()).toEqual([]);
  });

  test("a receive count that does not increase is a violation", () => {
    history.delivered(first);
    history.delivered({ ...second, receiveCount: 1 });
    expect(history.violations()).toEqual([
      expect.stringMatching(
        /receive count .*: k1: the grant with token 11 has receive count 1, after count 1/,
      ),
    ]);
  });

  test("a stale read of a changed attribute is a linearizability violation", () => {
    history.delivered(first);
    const counters = { available: 0, inFlight: 0, delayed: 0 };
    history.created({ retentionMs: 60_000 }, 0);
    history.changing({ retentionMs: 60_001 }, performance.now())("done");
    const calledAtMs = performance.now() + 1;
    const reading = { counters, calledAtMs, respondedAtMs: calledAtMs + 1 };
    history.read({ ...reading, attributes: { retentionMs: 60_001 } });
    expect(history.violations()).toEqual([]);
    history.read({ ...reading, attributes: { retentionMs: 60_000 } });
    expect(history.violations()).toEqual([expect.stringMatching(/attributes are linearizable/)]);
  });
});
