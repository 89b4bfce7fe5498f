/** Tests the checkers of FIFO queues. Each must accept a correct run and report a run with a deliberate violation. */
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import type { Checker } from "../../src/checkers/checker.ts";
import { Counters } from "../../src/checkers/counters.ts";
import { deduplication } from "../../src/checkers/deduplication.ts";
import { FifoOrder } from "../../src/checkers/fifo-order.ts";
import { GroupLock } from "../../src/checkers/group-lock.ts";
import { HistoryChecker } from "../../src/checkers/history-checker.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { ReceiveAttempts } from "../../src/checkers/receive-attempts.ts";
import type { GrantedMessage, Operation } from "../../src/history/event.ts";
import { messageIdOf } from "../../src/workload/response.ts";
import { HistoryBuilder } from "./history-builder.ts";
import { creation, LogBuilder, receive, requestId, sendFifo, tombstone } from "./log-builder.ts";

const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

/** Builds the FIFO queue "orders" with the messages a, b and c in one group. */
function builderFor(make: (auditor: Auditor) => Checker): LogBuilder {
  const auditor = new Auditor();
  const checkers = [new LogMatching(auditor), new Counters(auditor), make(auditor)];
  return new LogBuilder(checkers).apply(
    0,
    ...creation(1, "orders", { fifo: FIFO }),
    sendFifo(["a", "b", "c"]),
  );
}

/** Builds a message as a client received it. Message a has sequence number 1, b has 2 and c has 3. */
function delivered(body: "a" | "b" | "c", token: number, grantedAt: number): GrantedMessage {
  const messageId = messageIdOf(1, 1 + "abc".indexOf(body));
  return { body, messageId, token, receiveCount: 1, grantedAt, deadline: grantedAt + 1_000 };
}

describe("fifo-order", () => {
  const builder = (): LogBuilder => builderFor((auditor) => new FifoOrder(auditor));

  test("messages delivered in order are accepted, in one response or across several", () => {
    const run = builder()
      .apply(100, receive({ limit: 2 }))
      .apply(200, tombstone(1, 1), tombstone(2, 2))
      .apply(300, receive());
    const { history } = new HistoryBuilder()
      .receive([100, 110], [delivered("a", 1, 100), delivered("b", 2, 100)])
      .receive([300, 310], [delivered("c", 3, 300)]);
    expect(run.end(history)).toEqual([]);
  });

  test("a message delivered while an earlier one is still in the queue is reported", () => {
    const { history } = new HistoryBuilder().receive([100, 110], [delivered("b", 1, 100)]);
    expect(builder().end(history)).toEqual([
      "call 1: b was delivered from orders at 100, but the earlier a was in the queue until Infinity",
    ]);
  });

  test("a response with messages out of order is reported", () => {
    const grants = [delivered("b", 1, 100), delivered("a", 2, 100)];
    const { history } = new HistoryBuilder().receive([100, 110], grants);
    expect(builder().end(history)).toHaveLength(1);
  });
});

describe("group-lock", () => {
  const builder = (): LogBuilder =>
    builderFor((auditor) => new GroupLock(auditor)).apply(100, receive({ limit: 2 }));

  test("redelivery of the first message while the second is in flight is accepted", () => {
    const { history } = new HistoryBuilder()
      .receive([100, 110], [delivered("a", 1, 100), delivered("b", 2, 100)])
      .receive([300, 310], [{ ...delivered("a", 3, 300), receiveCount: 2 }]);
    expect(builder().end(history)).toEqual([]);
  });

  test("a message delivered while an earlier one is leased to another receive is reported", () => {
    const { history } = new HistoryBuilder()
      .receive([100, 110], [delivered("a", 1, 100)])
      .receive([300, 310], [delivered("c", 3, 300)]);
    expect(builder().end(history)).toEqual([
      "c was delivered with token 3 at 300, while a was leased with token 1 until 1100",
    ]);
  });
});

describe("deduplication", () => {
  const builder = (): LogBuilder => builderFor(() => new HistoryChecker(deduplication));
  const message = { body: "d", deduplicationId: "id" };
  const again = { ...message, body: "e" };
  const as = (sequence: number): { kind: "sent"; messageIds: number[] } => ({
    kind: "sent",
    messageIds: [sequence],
  });

  test("a duplicate that returns the original id is accepted, as is a new message after the window", () => {
    const { history } = new HistoryBuilder()
      .send([0, 10], [message], as(7))
      .send([200, 210], [again], as(7))
      .send([300_500, 300_510], [{ ...message, body: "f" }], as(8));
    expect(builder().end(history)).toEqual([]);
  });

  test("reuse of a deduplication id after a purge is accepted", () => {
    const { history } = new HistoryBuilder()
      .send([0, 10], [message], as(7))
      .call([20, 30], { kind: "purge", queue: "orders" }, { kind: "done", changed: true })
      .send([200, 210], [again], as(8));
    expect(builder().end(history)).toEqual([]);
  });

  test("a send invoked before its duplicate but stored after a later purge is accepted", () => {
    const { history } = new HistoryBuilder()
      .send([0, 900], [message], as(8))
      .send([40, 50], [again], as(7))
      .call([500, 510], { kind: "purge", queue: "orders" }, { kind: "done", changed: true });
    expect(builder().end(history)).toEqual([]);
  });

  test("two messages stored under one deduplication id are reported", () => {
    const { history } = new HistoryBuilder()
      .send([0, 10], [message], as(7))
      .send([200, 210], [again], as(8));
    expect(builder().end(history)).toEqual(["orders id stored 7 after 0 and 8 by 210"]);
  });
});

describe("receive-attempts", () => {
  const RECEIVE: Operation = {
    kind: "receive",
    queue: "orders",
    limit: 10,
    waitMs: 0,
    attempt: "x",
  };
  const keyed = (number: number): { requestKey: string } => ({
    requestKey: requestId(number).key,
  });
  const tried = (...tokens: number[]): HistoryBuilder =>
    tokens.reduce(
      (builder, token, i) =>
        builder.call(
          [100 + i, 110 + i],
          RECEIVE,
          { kind: "granted", messages: [delivered("a", token, 100)] },
          keyed(i + 1),
        ),
      new HistoryBuilder(),
    );
  const builder = (): LogBuilder =>
    builderFor((auditor) => new ReceiveAttempts(auditor)).apply(
      100,
      receive({ limit: 1, attempt: "x", request: 1 }),
    );
  const again = receive({ limit: 1, attempt: "x", request: 2 });

  test("a retried attempt may return the same receipts, or new ones after the lease has expired", () => {
    expect(builder().apply(200, again).end(tried(1, 1).history)).toEqual([]);
    expect(builder().apply(1_100, again).end(tried(1, 2).history)).toEqual([]);
  });

  test("a retried attempt that returns a new receipt during the first lease is reported", () => {
    expect(builder().apply(200, again).end(tried(1, 2).history)).toEqual([
      "orders x: call 1 was granted a with token 1, but call 2 returned a with token 2",
    ]);
  });
});
