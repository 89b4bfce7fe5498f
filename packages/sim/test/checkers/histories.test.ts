/**
 * Tests the history checks with a table of small handwritten histories, each of which is valid or has one violation.
 */
import { describe, expect, test } from "vitest";
import { attributeLinearizability } from "../../src/checkers/attribute-linearizability.ts";
import { judgeHistory } from "../../src/checkers/check-history.ts";
import { deadLetterOnce } from "../../src/checkers/dead-letter-once.ts";
import { delays } from "../../src/checkers/delays.ts";
import type { HistoryJudge } from "../../src/checkers/history-checker.ts";
import { liveLease } from "../../src/checkers/live-lease.ts";
import { noAcknowledgedSendLost } from "../../src/checkers/no-acknowledged-send-lost.ts";
import { noEarlyRedelivery } from "../../src/checkers/no-early-redelivery.ts";
import { nothingInvented } from "../../src/checkers/no-phantom-messages.ts";
import { receiveCount } from "../../src/checkers/receive-count.ts";
import { sentAtMostOnce } from "../../src/checkers/sent-at-most-once.ts";
import { staleReceipt } from "../../src/checkers/stale-receipt.ts";
import { tombstoneFinal } from "../../src/checkers/tombstone-final.ts";
import { HistoryBook } from "./history-builder.ts";

const A = { body: "a" };
const UNKNOWN = { kind: "unknown" } as const;

function sentA(): HistoryBook {
  return new HistoryBook().send([0, 10], [A]);
}

/**
 * Message a is delivered with token 1 and a lease of one second. Cluster time is 1,000 ms ahead of the clients' clock.
 */
function deliveredA(): HistoryBook {
  return sentA().receive([20, 30], [{ ...A, token: 1, grantedAt: 1_025, deadline: 2_025 }]);
}

interface Case {
  readonly judge: HistoryJudge;
  readonly about: string;
  readonly book: HistoryBook;
  /** The expected violation, or undefined if the history is valid. */
  readonly finds?: string;
}

const CASES: readonly Case[] = [
  {
    judge: nothingInvented,
    about: "a message that was sent and then delivered",
    book: deliveredA(),
  },
  {
    judge: nothingInvented,
    about: "a delivery of a send whose outcome is unknown",
    book: new HistoryBook().send([0, "never"], [A]).receive([20, 30], [{ ...A, token: 1 }]),
  },
  {
    judge: nothingInvented,
    about: "a delivery of a message that was never sent",
    book: new HistoryBook().receive([20, 30], [{ ...A, token: 1 }]),
    finds: "a: delivered from orders, but never sent",
  },
  {
    judge: nothingInvented,
    about: "a delivery of a rejected send",
    book: new HistoryBook()
      .send([0, 10], [A], { kind: "refused", reason: "STORAGE_FULL" })
      .receive([20, 30], [{ ...A, token: 1 }]),
    finds: "a: delivered from orders, but never sent",
  },
  {
    judge: sentAtMostOnce,
    about: "a retried send that returns the same message id",
    book: new HistoryBook().send([0, 10], [A]).send([20, 30], [A]),
  },
  {
    judge: sentAtMostOnce,
    about: "a delivery with a different id than the acknowledgement",
    book: sentA().receive([20, 30], [{ ...A, token: 1, messageId: 2 }]),
    finds: "a: stored as 2, 1",
  },
  {
    judge: noEarlyRedelivery,
    about: "a redelivery after the deadline",
    book: deliveredA().receive(
      [1_000, 1_100],
      [{ ...A, token: 2, grantedAt: 2_025, deadline: 3_025, receiveCount: 2 }],
    ),
  },
  {
    judge: noEarlyRedelivery,
    about: "a redelivery before the deadline without a release",
    book: deliveredA().receive(
      [900, 950],
      [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950, receiveCount: 2 }],
    ),
    finds: "a: leased with token 1 until 2025, but granted with token 2 at 1950",
  },
  {
    judge: noEarlyRedelivery,
    about: "an early redelivery after a release whose outcome is unknown",
    book: deliveredA()
      .call(
        [40, "never"],
        { kind: "settle", action: "release", queue: "orders", receipts: [{ ...A, token: 1 }] },
        UNKNOWN,
      )
      .receive([900, 950], [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950 }]),
  },
  {
    judge: noEarlyRedelivery,
    about: "an early redelivery after a release with a stale receipt",
    book: deliveredA()
      .settle([40, 50], "release", { ...A, token: 1 }, "stale")
      .receive([900, 950], [{ ...A, token: 2, grantedAt: 1_950, deadline: 2_950 }]),
    finds: "a: leased with token 1 until 2025, but granted with token 2 at 1950",
  },
  {
    judge: noEarlyRedelivery,
    about: "a redelivery after the remaining lease time, by the clients' clock",
    book: sentA()
      .receive([20, 30], [{ ...A, token: 1, remainingMs: 1_000 }])
      .receive([980, 1_020], [{ ...A, token: 2, remainingMs: 1_000 }]),
  },
  {
    judge: noEarlyRedelivery,
    about: "a redelivery within the remaining lease time, by the clients' clock",
    book: sentA()
      .receive([20, 30], [{ ...A, token: 1, remainingMs: 1_000 }])
      .receive([900, 914], [{ ...A, token: 2, remainingMs: 1_000 }]),
    finds: "a: token 2 was delivered 100 ms before token 1 expired",
  },
  {
    judge: tombstoneFinal,
    about: "a receive that was invoked before the tombstone and completed after it",
    book: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 })
      .receive([35, 70], [{ ...A, token: 1 }]),
  },
  {
    judge: tombstoneFinal,
    about: "a redelivery after a tombstone that was stale",
    book: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 }, "stale")
      .receive([3_000, 3_010], [{ ...A, token: 2 }]),
  },
  {
    judge: tombstoneFinal,
    about: "a grant with a later token than a successful tombstone, even if observed first",
    book: deliveredA()
      .receive([35, 70], [{ ...A, token: 2 }])
      .settle([40, 60], "tombstone", { ...A, token: 1 }),
    finds: "a: tombstoned with token 1, but granted again with token 2",
  },
  {
    judge: tombstoneFinal,
    about: "a delivery with the old token after a successful tombstone",
    book: deliveredA()
      .settle([40, 60], "tombstone", { ...A, token: 1 })
      .receive([100, 110], [{ ...A, token: 1 }]),
    finds: "a: tombstoned by 60, but delivered to a receive invoked at 100",
  },
  {
    judge: staleReceipt,
    about: "a valid newest receipt and an old one that is rejected as stale",
    book: deliveredA()
      .receive([2_000, 2_010], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "tombstone", { ...A, token: 1 }, "stale")
      .settle([2_040, 2_050], "tombstone", { ...A, token: 2 }),
  },
  {
    judge: staleReceipt,
    about: "an old receipt that succeeds concurrently with the next grant",
    book: deliveredA()
      .receive([2_000, 2_050], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "release", { ...A, token: 1 }),
  },
  {
    judge: staleReceipt,
    about: "an old receipt that succeeds after the next grant",
    book: deliveredA()
      .receive([2_000, 2_010], [{ ...A, token: 2 }])
      .settle([2_020, 2_030], "tombstone", { ...A, token: 1 }),
    finds: "a: tombstone succeeded with token 1 after token 2 was delivered",
  },
  {
    judge: staleReceipt,
    about: "a repeated request that returns the result of its first execution",
    book: deliveredA()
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
    judge: staleReceipt,
    about: "a forged receipt that succeeds",
    book: new HistoryBook().settle([0, 10], "extend", { body: "", token: 99, ms: 5 }),
    finds: ": extend succeeded with a forged receipt",
  },
  {
    judge: staleReceipt,
    about: "tokens that decrease",
    book: sentA()
      .receive([20, 30], [{ ...A, token: 7 }])
      .receive([2_000, 2_010], [{ ...A, token: 6 }]),
    finds: "a: token 6 was granted after token 7",
  },
  {
    judge: receiveCount,
    about: "a receive count that includes grants that no client observed",
    book: deliveredA().receive([2_000, 2_010], [{ ...A, token: 5, receiveCount: 3 }]),
  },
  {
    judge: receiveCount,
    about: "a receive count that excludes a grant returned as undelivered",
    book: deliveredA()
      .settle([40, 50], "undelivered", { ...A, token: 1 })
      .receive([2_000, 2_010], [{ ...A, token: 2, receiveCount: 1 }]),
  },
  {
    judge: receiveCount,
    about: "a later grant whose receive count has not increased",
    book: deliveredA().receive([2_000, 2_010], [{ ...A, token: 2, receiveCount: 1 }]),
    finds: "a: the grant with token 2 has receive count 1, after count 1",
  },
  {
    judge: delays,
    about: "a delivery that is early only by clock drift",
    book: new HistoryBook()
      .send([0, 10], [{ ...A, delayMs: 1_000 }])
      .receive([980, 998], [{ ...A, token: 1 }]),
  },
  {
    judge: delays,
    about: "a delivery before the delay has elapsed",
    book: new HistoryBook()
      .send([0, 10], [{ ...A, delayMs: 1_000 }])
      .receive([20, 900], [{ ...A, token: 1 }]),
    finds: "a: sent at 0 with a delay of 1000 ms, but delivered at 900",
  },
  {
    judge: deadLetterOnce,
    about: "a delivery from the source queue and then from the dead-letter queue",
    book: deliveredA().receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" }),
  },
  {
    judge: deadLetterOnce,
    about: "a delivery from the source queue after one from the dead-letter queue",
    book: deliveredA()
      .receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" })
      .receive([3_020, 3_030], [{ ...A, token: 2 }]),
    finds: "a: delivered from orders after it was delivered from dead",
  },
  {
    judge: deadLetterOnce,
    about: "a delivery from a third queue",
    book: deliveredA()
      .receive([3_000, 3_010], [{ ...A, token: 1 }], { queue: "dead" })
      .receive([3_020, 3_030], [{ ...A, token: 1 }], { queue: "other" }),
    finds: "a: delivered from orders, dead and other",
  },
  {
    judge: noAcknowledgedSendLost,
    about: "a delivered acknowledged send and an undelivered send with an unknown outcome",
    book: deliveredA().send([40, "never"], [{ body: "b" }]),
  },
  {
    judge: noAcknowledgedSendLost,
    about: "an undelivered message in a queue that was purged",
    book: sentA().purge([20, 30]),
  },
  {
    judge: noAcknowledgedSendLost,
    about: "an undelivered message whose dead-letter queue was purged",
    book: sentA()
      .call(
        [11, 12],
        { kind: "create", queue: "orders", attributes: {}, deadLetterQueue: "dead" },
        { kind: "done", changed: true },
      )
      .call([20, 30], { kind: "purge", queue: "dead" }, { kind: "done", changed: true }),
  },
  {
    judge: noAcknowledgedSendLost,
    about: "an acknowledged message that is never delivered",
    book: sentA(),
    finds: "a: acknowledged at 10, but never delivered",
  },
  {
    judge: liveLease,
    about: "a delivery before its lease expires",
    book: sentA().receive([20, 30], [{ ...A, token: 1, deadline: 2_000 }], {
      clusterTimeMs: 1_990,
    }),
  },
  {
    judge: liveLease,
    about: "a delivery long after its lease expired",
    book: sentA().receive([20, 30], [{ ...A, token: 1, deadline: 2_000 }], {
      clusterTimeMs: 9_000,
    }),
    finds: "a: node undefined delivered token 1 at 9000, but its lease expired at 2000",
  },
  {
    judge: attributeLinearizability,
    about: "reads concurrent with a write that return the old and then the new value",
    book: new HistoryBook()
      .set([0, 10], { mark: 1 })
      .set([20, 100], { mark: 2 })
      .read([30, 40], { mark: 1 })
      .read([50, 60], { mark: 2 }),
  },
  {
    judge: attributeLinearizability,
    about: "a write with an unknown outcome that takes effect late",
    book: new HistoryBook()
      .set([0, 10], { mark: 1 })
      .set([20, "never"], { mark: 2 })
      .read([30, 40], { mark: 1 })
      .read([500, 510], { mark: 2 }),
  },
  {
    judge: attributeLinearizability,
    about: "a read of the new value followed by a read of the old value",
    book: new HistoryBook()
      .set([0, 10], { mark: 1 })
      .set([20, 100], { mark: 2 })
      .read([30, 40], { mark: 2 })
      .read([50, 60], { mark: 1 }),
    finds: "orders.mark: 2 was written and overwritten while the value was 1",
  },
  {
    judge: attributeLinearizability,
    about: "reads of both values after both writes have completed",
    book: new HistoryBook()
      .set([0, 10], { mark: 1 })
      .set([12, 14], { mark: 2 })
      .read([30, 31], { mark: 1 })
      .read([50, 51], { mark: 2 }),
    finds: "orders.mark: the value was 1 until 30, but also 2 from 14",
  },
  {
    judge: attributeLinearizability,
    about: "a read of an overwritten value",
    book: new HistoryBook()
      .set([0, 10], { mark: 1 })
      .set([20, 30], { mark: 2 })
      .read([40, 50], { mark: 1 }),
    finds: "orders.mark: 2 was written and overwritten while the value was 1",
  },
  {
    judge: attributeLinearizability,
    about: "a read of a value that was never written",
    book: new HistoryBook().set([0, 10], { mark: 1 }).read([20, 30], { mark: 3 }),
    finds: "orders.mark: 3 was read at 20 but never written",
  },
];

describe.each(CASES)("$check.name", ({ judge, about, book, finds }) => {
  test(`the check ${finds === undefined ? "accepts" : "reports"} ${about}`, () => {
    const found: string[] = [];
    judge.judge(book.history, (what) => found.push(what));
    expect(found).toEqual(finds === undefined ? [] : [finds]);
  });
});

describe("judgeHistory", () => {
  test("a history survives a JSON round trip, and an undelivered message counts as lost only after a drain", () => {
    const { history } = sentA();
    const events: unknown = JSON.parse(JSON.stringify(history.events));
    expect(events).toEqual(history.events);
    expect(judgeHistory(history).map((found) => found.checker)).toEqual([
      "no-acknowledged-send-lost",
    ]);
    expect(judgeHistory(history, { drained: false })).toEqual([]);
  });
});
