/**
 * Tests the history checks with a table of small handwritten histories, each of which is valid or has one violation.
 */
import { describe, expect, test } from "vitest";
import { attributeLinearizability } from "../../src/checkers/attribute-linearizability.ts";
import { checkHistory } from "../../src/checkers/check-history.ts";
import { deadLetterOnce } from "../../src/checkers/dead-letter-once.ts";
import { delays } from "../../src/checkers/delays.ts";
import type { HistoryCheck } from "../../src/checkers/history-checker.ts";
import { liveLease } from "../../src/checkers/live-lease.ts";
import { noAcknowledgedSendLost } from "../../src/checkers/no-acknowledged-send-lost.ts";
import { noEarlyRedelivery } from "../../src/checkers/no-early-redelivery.ts";
import { noPhantomMessages } from "../../src/checkers/no-phantom-messages.ts";
import { receiveCount } from "../../src/checkers/receive-count.ts";
import { sentAtMostOnce } from "../../src/checkers/sent-at-most-once.ts";
import { staleReceipt } from "../../src/checkers/stale-receipt.ts";
import { tombstoneFinal } from "../../src/checkers/tombstone-final.ts";
import { HistoryBuilder } from "./history-builder.ts";

const A = { body: "a" };
const UNKNOWN = { kind: "unknown" } as const;

function sentA(): HistoryBuilder {
  return new HistoryBuilder().send([0, 10], [A]);
}

/**
 * Message a is delivered with token 1 and a lease of one second. Cluster time is 1,000 ms ahead of the clients' clock.
 */
function deliveredA(): HistoryBuilder {
  return sentA().receive([20, 30], [{ ...A, token: 1, grantedAt: 1_025, deadline: 2_025 }]);
}

interface Case {
  readonly check: HistoryCheck;
  readonly about: string;
  readonly builder: HistoryBuilder;
  /** The expected violation, or undefined if the history is valid. */
  readonly finds?: string;
}

const CASES: readonly Case[] = [
  {
    check: noPhantomMessages,
    about: "a message that was sent and then delivered",
    builder: deliveredA(),
  },
  {
    check: noPhantomMessages,
    about: "a delivery of a send whose outcome is unknown",
    builder: new HistoryBuilder().send([0, "never"], [A]).receive([20, 30], [{ ...A, token: 1 }]),
  },
  {
    check: noPhantomMessages,
    about: "a delivery of a message that was never sent",
    builder: new HistoryBuilder().receive([20, 30], [{ ...A, token: 1 }]),
    finds: "a: delivered from orders, but never sent",
  },
  {
    check: noPhantomMessages,
    about: "a delivery of a rejected send",
    builder: new HistoryBuilder()
      .send([0, 10], [A], { kind: "rejected", reason: "STORAGE_FULL" })
      .receive([20, 30], [{ ...A, token: 1 }]),
    finds: "a: delivered from orders, but never sent",
  },
  {
    check: sentAtMostOnce,
    about: "a retried send that returns the same message id",
    builder: new HistoryBuilder().send([0, 10], [A]).send([20, 30], [A]),
  },
  {
    check: sentAtMostOnce,
    about: "a delivery whose message id differs from the one that the send returned",
    builder: sentA().receive([20, 30], [{ ...A, token: 1, messageId: 2 }]),
    finds: "a: stored as 2, 1",
  },
  {
    check: noEarlyRedelivery,
    about: "a redelivery after the deadline",
    builder: deliveredA().receive(
      [1_000, 1_100],
      [{ ...A, token: 2, grantedAt: 2_025, deadline: 3_025, receiveCount: 2 }],
    ),
  },
  {
    check: noEarlyRedelivery,
    about: "a redelivery before the deadline without a release",
    builder: deliveredA().receive(
      [900, 950],
      [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950, receiveCount: 2 }],
    ),
    finds: "a: leased with token 1 until 2025, but granted with token 2 at 1950",
  },
  {
    check: noEarlyRedelivery,
    about: "an early redelivery after a release whose outcome is unknown",
    builder: deliveredA()
      .call(
        [40, "never"],
        { kind: "settle", action: "release", queue: "orders", receipts: [{ ...A, token: 1 }] },
        UNKNOWN,
      )
      .receive([900, 950], [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950 }]),
  },
  {
    check: noEarlyRedelivery,
    about: "an early redelivery after a release with a stale receipt",
    builder: deliveredA()
      .settle([40, 50], "release", { ...A, token: 1 }, "stale")
      .receive([900, 950], [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950 }]),
    finds: "a: leased with token 1 until 2025, but granted with token 2 at 1950",
  },
  {
    check: noEarlyRedelivery,
    about: "a redelivery after the remaining lease time, by the clients' clock",
    builder: sentA()
      .receive([20, 30], [{ ...A, token: 1, remainingMs: 1_000 }])
      .receive([980, 1_020], [{ ...A, token: 2, remainingMs: 1_000 }]),
  },
  {
    check: noEarlyRedelivery,
    about: "a redelivery within the remaining lease time, by the clients' clock",
    builder: sentA()
      .receive([20, 30], [{ ...A, token: 1, remainingMs: 1_000 }])
      .receive([900, 914], [{ ...A, token: 2, remainingMs: 1_000 }]),
    finds: "a: token 2 was delivered 100 ms before token 1 expired",
  },
  {
    check: tombstoneFinal,
    about: "a receive that was invoked before the tombstone and completed after it",
    builder: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 })
      .receive([35, 70], [{ ...A, token: 1 }]),
  },
  {
    check: tombstoneFinal,
    about: "a redelivery after a tombstone that was stale",
    builder: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 }, "stale")
      .receive([3_000, 3_010], [{ ...A, token: 2 }]),
  },
  {
    check: tombstoneFinal,
    about: "a grant with a later token than a successful tombstone, even if observed first",
    builder: deliveredA()
      .receive([35, 70], [{ ...A, token: 2 }])
      .settle([40, 60], "tombstone", { ...A, token: 1 }),
    finds: "a: tombstoned with token 1, but granted again with token 2",
  },
  {
    check: tombstoneFinal,
    about: "a delivery with the old token after a successful tombstone",
    builder: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 })
      .receive([100, 110], [{ ...A, token: 1 }]),
    finds: "a: tombstoned by 60, but delivered to a receive invoked at 100",
  },
  {
    check: staleReceipt,
    about: "a valid newest receipt and an old one that is rejected as stale",
    builder: deliveredA()
      .receive([2_000, 2_010], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "tombstone", { ...A, token: 1 }, "stale")
      .settle([2_040, 2_050], "tombstone", { ...A, token: 2 }),
  },
  {
    check: staleReceipt,
    about: "an old receipt that succeeds concurrently with the next grant",
    builder: deliveredA()
      .receive([2_000, 2_050], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "release", { ...A, token: 1 }),
  },
  {
    check: staleReceipt,
    about: "an old receipt that succeeds after the next grant",
    builder: deliveredA()
      .receive([2_000, 2_010], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "tombstone", { ...A, token: 1 }),
    finds: "a: tombstone succeeded with token 1 after token 2 was delivered",
  },
  {
    check: staleReceipt,
    about: "a repeated request that returns the result of its first execution",
    builder: deliveredA()
      .settle([40, 50], "release", { ...A, token: 1 })
      .receive([60, 70], [{ ...A, token: 2 }])
      .call(
        [80, 90],
        { kind: "settle", action: "release", queue: "orders", receipts: [{ ...A, token: 1 }] },
        { kind: "settled", results: ["ok"] },
        { repeats: 3 },
      ),
  },
  {
    check: staleReceipt,
    about: "a forged receipt that succeeds",
    builder: new HistoryBuilder().settle([0, 10], "extend", { body: "", token: 99, ms: 5 }),
    finds: ": extend succeeded with a forged receipt",
  },
  {
    check: staleReceipt,
    about: "tokens that decrease",
    builder: sentA()
      .receive([20, 30], [{ ...A, token: 7 }])
      .receive([2_000, 2_010], [{ ...A, token: 6 }]),
    finds: "a: token 6 was granted after token 7",
  },
  {
    check: receiveCount,
    about: "a receive count that includes grants that no client observed",
    builder: deliveredA().receive([2_000, 2_010], [{ ...A, token: 5, receiveCount: 3 }]),
  },
  {
    check: receiveCount,
    about: "a receive count that excludes a grant returned as undelivered",
    builder: deliveredA()
      .settle([40, 50], "undelivered", { ...A, token: 1 })
      .receive([2_000, 2_010], [{ ...A, token: 2, receiveCount: 1 }]),
  },
  {
    check: receiveCount,
    about: "a later grant whose receive count has not increased",
    builder: deliveredA().receive([2_000, 2_010], [{ ...A, token: 2, receiveCount: 1 }]),
    finds: "a: the grant with token 2 has receive count 1, after count 1",
  },
  {
    check: delays,
    about: "a delivery that is early only by clock drift",
    builder: new HistoryBuilder()
      .send([0, 10], [{ ...A, delayMs: 1_000 }])
      .receive([980, 998], [{ ...A, token: 1 }]),
  },
  {
    check: delays,
    about: "a delivery before the delay has elapsed",
    builder: new HistoryBuilder()
      .send([0, 10], [{ ...A, delayMs: 1_000 }])
      .receive([20, 900], [{ ...A, token: 1 }]),
    finds: "a: sent at 0 with a delay of 1000 ms, but delivered at 900",
  },
  {
    check: deadLetterOnce,
    about: "a delivery from the source queue and then from the dead-letter queue",
    builder: deliveredA().receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" }),
  },
  {
    check: deadLetterOnce,
    about: "a delivery from the source queue after one from the dead-letter queue",
    builder: deliveredA()
      .receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" })
      .receive([3_020, 3_030], [{ ...A, token: 2 }]),
    finds: "a: delivered from orders after it was delivered from dead",
  },
  {
    check: deadLetterOnce,
    about: "a delivery from a third queue",
    builder: deliveredA()
      .receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" })
      .receive([3_020, 3_030], [{ ...A, token: 1 }], { queue: "other" }),
    finds: "a: delivered from orders, dead and other",
  },
  {
    check: noAcknowledgedSendLost,
    about: "a delivered acknowledged send and an undelivered send with an unknown outcome",
    builder: deliveredA().send([40, "never"], [{ body: "b" }]),
  },
  {
    check: noAcknowledgedSendLost,
    about: "an undelivered message in a queue that was purged",
    builder: sentA().purge([20, 30]),
  },
  {
    check: noAcknowledgedSendLost,
    about: "an undelivered message whose dead-letter queue was purged",
    builder: sentA()
      .call(
        [11, 12],
        { kind: "create", queue: "orders", attributes: {}, deadLetterQueue: "dead" },
        { kind: "done", changed: true },
      )
      .call([20, 30], { kind: "purge", queue: "dead" }, { kind: "done", changed: true }),
  },
  {
    check: noAcknowledgedSendLost,
    about: "an acknowledged message that is never delivered",
    builder: sentA(),
    finds: "a: acknowledged at 10, but never delivered",
  },
  {
    check: liveLease,
    about: "a delivery before its lease expires",
    builder: sentA().receive([20, 30], [{ ...A, token: 1, deadline: 2_000 }], {
      clusterTimeMs: 1_990,
    }),
  },
  {
    check: liveLease,
    about: "a delivery long after its lease expired",
    builder: sentA().receive([20, 30], [{ ...A, token: 1, deadline: 2_000 }], {
      clusterTimeMs: 9_000,
    }),
    finds: "a: node undefined delivered token 1 at 9000, but its lease expired at 2000",
  },
  {
    check: attributeLinearizability,
    about: "reads concurrent with a write that return the old and then the new value",
    builder: new HistoryBuilder()
      .set([0, 10], { mark: 1 })
      .set([20, 100], { mark: 2 })
      .read([30, 40], { mark: 1 })
      .read([50, 60], { mark: 2 }),
  },
  {
    check: attributeLinearizability,
    about: "a write with an unknown outcome that takes effect late",
    builder: new HistoryBuilder()
      .set([0, 10], { mark: 1 })
      .set([20, "never"], { mark: 2 })
      .read([30, 40], { mark: 1 })
      .read([500, 510], { mark: 2 }),
  },
  {
    check: attributeLinearizability,
    about: "a read of the new value followed by a read of the old value",
    builder: new HistoryBuilder()
      .set([0, 10], { mark: 1 })
      .set([20, 100], { mark: 2 })
      .read([30, 40], { mark: 2 })
      .read([50, 60], { mark: 1 }),
    finds: "orders.mark: 2 was written and overwritten while the value was 1",
  },
  {
    check: attributeLinearizability,
    about: "reads of both values after both writes have completed",
    builder: new HistoryBuilder()
      .set([0, 10], { mark: 1 })
      .set([12, 14], { mark: 2 })
      .read([30, 31], { mark: 1 })
      .read([50, 51], { mark: 2 }),
    finds: "orders.mark: the value was 1 until 30, but also 2 from 14",
  },
  {
    check: attributeLinearizability,
    about: "a read of an overwritten value",
    builder: new HistoryBuilder()
      .set([0, 10], { mark: 1 })
      .set([20, 30], { mark: 2 })
      .read([40, 50], { mark: 1 }),
    finds: "orders.mark: 2 was written and overwritten while the value was 1",
  },
  {
    check: attributeLinearizability,
    about: "a read of a value that was never written",
    builder: new HistoryBuilder().set([0, 10], { mark: 1 }).read([20, 30], { mark: 3 }),
    finds: "orders.mark: 3 was read at 20 but never written",
  },
];

describe.each(CASES)("$check.name", ({ check, about, builder, finds }) => {
  test(`the check ${finds === undefined ? "accepts" : "reports"} ${about}`, () => {
    const found: string[] = [];
    check.check(builder.history, (what) => found.push(what));
    expect(found).toEqual(finds === undefined ? [] : [finds]);
  });
});

describe("checkHistory", () => {
  test("a history survives a JSON round trip, and an undelivered message counts as lost only after a drain", () => {
    const { history } = sentA();
    const events: unknown = JSON.parse(JSON.stringify(history.events));
    expect(events).toEqual(history.events);
    expect(checkHistory(history).map((found) => found.checker)).toEqual([
      "no-acknowledged-send-lost",
    ]);
    expect(checkHistory(history, { drained: false })).toEqual([]);
  });
});
