/**
 * Tests the checkers that compare a run with the auditor's reference model. Each must accept a correct run and report a
 * run with a deliberate violation.
 */

import { groupId, logIndex, term } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { AuditedDeadLetters } from "../../src/checkers/audited-dead-letters.ts";
import { AuditedDelays } from "../../src/checkers/audited-delays.ts";
import type { Checker } from "../../src/checkers/checker.ts";
import { Counters } from "../../src/checkers/counters.ts";
import { LeaseExpiry } from "../../src/checkers/lease-expiry.ts";
import { LinearizableReads } from "../../src/checkers/linearizable-reads.ts";
import { LogMatching } from "../../src/checkers/log-matching.ts";
import { MessageFate } from "../../src/checkers/message-fate.ts";
import { OneLeaseAtATime } from "../../src/checkers/one-lease-at-a-time.ts";
import { Responses } from "../../src/checkers/responses.ts";
import { StateEquality } from "../../src/checkers/state-equality.ts";
import type { ClientResponse, Operation } from "../../src/history/event.ts";
import { History } from "../../src/history/history.ts";
import { messageIdOf } from "../../src/workload/response.ts";
import { HistoryBuilder } from "./history-builder.ts";
import {
  creation,
  entryAt,
  LogBuilder,
  receive,
  requestId,
  send,
  tombstone,
} from "./log-builder.ts";

const A = { body: "a" };
const FIRST = messageIdOf(1, 1);

function builderFor(make: (auditor: Auditor) => Checker): LogBuilder {
  const auditor = new Auditor();
  return new LogBuilder([new LogMatching(auditor), make(auditor)]);
}

/** Builds a log with one message, sent at time 0 and leased from 100 to 1,100. */
function grantedA(make: (auditor: Auditor) => Checker): LogBuilder {
  return builderFor(make)
    .apply(0, ...creation(1, "orders"), send("a", { request: 1 }))
    .apply(100, receive({ request: 2 }));
}

function keyed(number: number): { requestKey: string } {
  return { requestKey: requestId(number).key };
}

const SEND: Operation = { kind: "send", queue: "orders", messages: [A] };
const RECEIVE: Operation = { kind: "receive", queue: "orders", limit: 10, waitMs: 0 };

function granted(changes: object = {}): ClientResponse {
  const message = {
    ...A,
    messageId: FIRST,
    token: 1,
    receiveCount: 1,
    grantedAt: 100,
    deadline: 1_100,
  };
  return { kind: "granted", messages: [{ ...message, ...changes }] };
}

describe("responses checker", () => {
  const make = (auditor: Auditor): Checker => new Responses(auditor);
  const tombstoned: Operation = {
    kind: "settle",
    action: "tombstone",
    queue: "orders",
    receipts: [{ ...A, token: 1 }],
  };

  test("responses that match the log are accepted", () => {
    const builder = grantedA(make).apply(200, tombstone(1, 1, 3));
    const { history } = new HistoryBuilder()
      .call([0, 10], SEND, { kind: "sent", messageIds: [FIRST] }, keyed(1))
      .call([20, 30], RECEIVE, granted(), keyed(2))
      .call([40, 50], tombstoned, { kind: "settled", results: ["ok"] }, keyed(3));
    expect(builder.end(history)).toEqual([]);
  });

  test.each([
    [
      "a different body",
      granted({ body: "b" }),
      `the response has b (${FIRST}) instead of a (${FIRST})`,
    ],
    [
      "a token that was never issued",
      granted({ token: 2 }),
      "a was granted with token 2, which is not in the log",
    ],
    [
      "a different receive count",
      granted({ receiveCount: 2 }),
      "a has receive count 1, but the response says 2",
    ],
    [
      "a different deadline",
      granted({ deadline: 1_200 }),
      "a is leased until 1100, but the response says 1200",
    ],
    [
      "a different grant time",
      granted({ grantedAt: 99 }),
      "a was granted at 100, but the response says 99",
    ],
  ])("a response whose grant has %s is reported", (_, response, what) => {
    const { history } = new HistoryBuilder().call([20, 30], RECEIVE, response, keyed(2));
    expect(grantedA(make).end(history)).toEqual([`call 1: ${what}`]);
  });

  test("a successful response to a request with a stale receipt is reported", () => {
    const builder = grantedA(make)
      .apply(2_000, receive())
      .apply(2_100, tombstone(1, 1, 3));
    const response: ClientResponse = { kind: "settled", results: ["ok"] };
    const { history } = new HistoryBuilder().call([40, 50], tombstoned, response, keyed(3));
    expect(builder.end(history)).toEqual([
      "call 1: the response was settled ok, but the log has settled stale at index 4",
    ]);
  });

  test("an acknowledged send that is not in the log is reported", () => {
    const response: ClientResponse = { kind: "sent", messageIds: [FIRST] };
    const { history } = new HistoryBuilder().call([0, 10], SEND, response, keyed(9));
    expect(grantedA(make).end(history)).toEqual([
      `call 1: the response was sent as ${FIRST}, but the log has no such request`,
    ]);
  });
});

describe("counters", () => {
  const make = (auditor: Auditor): Checker => new Counters(auditor);

  test("a replica with correct counters is accepted", () => {
    expect(grantedA(make).apply(1_100).end(new History())).toEqual([]);
  });

  test("wrong counters are reported at the first index where they differ", () => {
    const builder = builderFor(make).apply(0, ...creation(1, "orders"));
    builder.applyAt(1, entryAt(2, 10, [send("a"), send("b")]), entryAt(2, 10, [send("a")]));
    expect(builder.end(new History())[0]).toBe(
      "at index 2 node 1 has 2 available, 0 in flight, 0 delayed in queue 1; expected 1, 0, 0",
    );
  });
});

describe("state-equality", () => {
  const create = entryAt(1, 0, creation(1, "orders"));

  test("replicas that applied the same entries are accepted", () => {
    const builder = new LogBuilder([new StateEquality()]).applyAt(1, create).applyAt(2, create);
    expect(builder.end(new History())).toEqual([]);
  });

  test("a replica whose state has diverged is reported", () => {
    const builder = new LogBuilder([new StateEquality()]).applyAt(1, create).applyAt(2, create);
    builder
      .applyAt(1, entryAt(2, 10, [send("a")]))
      .applyAt(2, entryAt(2, 10, [send("b"), send("c")]));
    const [first, second] = builder.end(new History());
    expect(first).toMatch(/^at index 2 node 2 has hash [0-9a-f]+, but node 1 has [0-9a-f]+$/);
    expect(second).toBe("at index 2 the states of nodes 2 and 1 differ");
  });
});

describe("message-fate", () => {
  const make = (auditor: Auditor): Checker => new MessageFate(auditor);
  const sent = (id = FIRST): History =>
    new HistoryBuilder().call([0, 10], SEND, { kind: "sent", messageIds: [id] }).history;

  test("acknowledged messages that are in flight or tombstoned are accepted", () => {
    expect(grantedA(make).end(sent())).toEqual([]);
    expect(grantedA(make).apply(200, tombstone(1, 1)).end(sent())).toEqual([]);
  });

  test("an acknowledged message that is not in the log is reported", () => {
    expect(grantedA(make).end(sent(messageIdOf(1, 2)))).toEqual([
      "a: acknowledged at 10, but not in the log",
    ]);
  });

  test("a message acknowledged with another message's id is reported", () => {
    const builder = builderFor(make).apply(0, ...creation(1, "orders"), send("b"));
    expect(builder.end(sent())).toEqual(["a: acknowledged with the id of b"]);
  });

  test("a replica that keeps the body of a removed message is reported", () => {
    const builder = grantedA(make);
    builder.applyAt(1, entryAt(3, 200, []), entryAt(3, 200, [tombstone(1, 1)]));
    expect(builder.end(sent())).toEqual([
      "node 1 has 1 more live bodies in entry 1 than the model",
    ]);
  });
});

describe("one-lease-at-a-time", () => {
  const make = (auditor: Auditor): Checker => new OneLeaseAtATime(auditor);
  const second = { ...A, token: 2, receiveCount: 2, grantedAt: 1_100, deadline: 2_100 };
  const first = { ...A, token: 1, grantedAt: 100, deadline: 1_100 };

  test("consecutive leases are accepted", () => {
    const builder = grantedA(make).apply(1_100, receive());
    const { history } = new HistoryBuilder().receive([20, 30], [first]).receive([40, 50], [second]);
    expect(builder.end(history)).toEqual([]);
  });

  test("overlapping leases are reported", () => {
    const builder = grantedA(make).apply(1_100, receive());
    const early = { ...second, grantedAt: 1_000 };
    const { history } = new HistoryBuilder().receive([20, 30], [first]).receive([40, 50], [early]);
    expect(builder.end(history)).toEqual([
      "a: leased with token 1 until 1100, and with token 2 from 1000",
    ]);
  });
});

describe("lease-expiry", () => {
  const make = (auditor: Auditor): Checker => new LeaseExpiry(auditor);

  test("a lease that is requeued soon after its deadline is accepted", () => {
    expect(grantedA(make).apply(1_000).apply(1_150).end(new History())).toEqual([]);
  });

  test("a late requeue is accepted if the leader changed in between", () => {
    const builder = grantedA(make)
      .apply(1_000)
      .applyAt(1, entryAt(4, 9_000, [], 2));
    expect(builder.end(new History())).toEqual([]);
  });

  test("a late requeue is accepted if the deadline precedes a new leader's first entry, which has no timestamp", () => {
    const noop: Entry = {
      index: logIndex(3),
      term: term(2),
      kind: "noop",
      data: new Uint8Array(0),
    };
    const builder = grantedA(make)
      .skip(1, noop)
      .applyAt(1, entryAt(4, 9_000, [], 2));
    expect(builder.end(new History())).toEqual([]);
  });

  test("a late requeue under a stable leader is reported", () => {
    expect(grantedA(make).apply(1_000).apply(9_000).end(new History())).toEqual([
      "a with token 1: the lease expired at 1100, but the message was requeued at 9000",
    ]);
  });
});

describe("audited-delays", () => {
  const make = (auditor: Auditor): Checker => new AuditedDelays(auditor);
  const builder = (): LogBuilder =>
    builderFor(make)
      .apply(0, ...creation(1, "orders"), send("a", { delayMs: 500 }))
      .apply(500, receive());

  test("a grant after the delay is accepted", () => {
    const grant = { ...A, token: 1, grantedAt: 500, deadline: 1_500 };
    expect(builder().end(new HistoryBuilder().receive([20, 30], [grant]).history)).toEqual([]);
  });

  test("a grant before the delay expires is reported", () => {
    const grant = { ...A, token: 1, grantedAt: 400, deadline: 1_400 };
    expect(builder().end(new HistoryBuilder().receive([20, 30], [grant]).history)).toEqual([
      "a: delayed until 500, but granted at 400",
    ]);
  });
});

describe("audited-dead-letters", () => {
  const make = (auditor: Auditor): Checker => new AuditedDeadLetters(auditor);
  const deadLetter = { queueId: queueId(2), group: groupId(0), maximumReceives: 1 };
  /**
   * The message is granted at 100 with token 1, dead-lettered at 1,100 and granted from the dead-letter queue at 1,200.
   */
  const builder = (): LogBuilder =>
    builderFor(make)
      .apply(0, ...creation(1, "orders", { deadLetter }), ...creation(2, "dead"), send("a"))
      .apply(100, receive())
      .apply(1_100)
      .apply(1_200, receive({ queue: 2 }));
  const first = { ...A, messageId: FIRST, token: 1 };

  test("a delivery from the dead-letter queue after the move is accepted", () => {
    const { history } = new HistoryBuilder()
      .receive([20, 30], [first])
      .receive([40, 50], [{ ...first, receiveCount: 2 }], { queue: "dead" });
    expect(builder().end(history)).toEqual([]);
  });

  test("a delivery from the source queue after the move is reported", () => {
    // The log grants another message with token 2, but the client receives the first message instead.
    const late = builder().apply(1_300, send("b")).apply(1_400, receive());
    const { history } = new HistoryBuilder().receive([60, 70], [{ ...first, token: 2 }]);
    expect(late.end(history)).toEqual([
      "a: left orders at index 3, but was granted from it at index 6",
    ]);
  });
});

describe("linearizable-reads", () => {
  const make = (auditor: Auditor): Checker => new LinearizableReads(auditor);
  const read = (from: number, to: number, available: number): History => {
    const counters = { available, inFlight: 0, delayed: 0 };
    const response: ClientResponse = { kind: "described", attributes: { delayMs: 0 }, counters };
    return new HistoryBuilder().call([from, to], { kind: "describe", queue: "orders" }, response)
      .history;
  };
  /** The queue is empty from time 10, holds one message from 100 and two from 200. */
  const builder = (): LogBuilder =>
    builderFor(make)
      .apply(0, ...creation(1, "orders"))
      .step(1, 10)
      .apply(90, send("a"))
      .step(1, 100)
      .apply(190, send("b"))
      .step(1, 200);

  test.each([
    ["throughout the call", 120, 150, 1],
    ["at the start of the call", 50, 150, 0],
    ["at the end of the call", 50, 150, 1],
    ["since the last entry", 201, 210, 2],
  ])("a read of the state that held %s is accepted", (_, from, to, available) => {
    expect(builder().end(read(from, to, available))).toEqual([]);
  });

  test("a read of a state that was overwritten before the call is reported", () => {
    expect(builder().end(read(210, 220, 1))).toEqual([
      "call 1 on orders returned 1 available, 0 in flight, 0 delayed, which was never true between indexes 3 and 3",
    ]);
  });

  test("a read of a state that arose only after the response is reported", () => {
    expect(builder().end(read(120, 150, 2))[0]).toContain("never true between indexes 2 and 2");
  });
});
