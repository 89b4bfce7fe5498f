/** Tests how the leader validates, throttles and dispatches commands, receives and reads. */
import { ByteWriter, groupId, monotonic, nodeId, term } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeDeliver,
  encodeFail,
  encodePurgeQueue,
  encodeRaiseLevel,
  encodeReceive,
  encodeUndelivered,
  fencingToken,
  LEVEL_MAX,
  NO_REQUEST_ID,
  type Outcome,
  queueId,
  type RequestId,
  sequence,
} from "@kqueuey/queue";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { encodeCommand } from "../../../queue/test/commands.ts";
import { publish } from "../../../queue/test/topic-commands.ts";
import { AdmissionBench, PROPOSED_BYTES_MAX, QUEUE } from "../../test/admission-bench.ts";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import { creationOf, sendOf } from "../testing/manual-log.ts";
import { receivePrecondition, sendPrecondition } from "./attribute-precondition.ts";

const NAMED: RequestId = { kind: "hash", hash: new Uint8Array(16).fill(7) };
const DONE: Outcome = { kind: "done", changed: true, replayed: false };

function commandOf(encode: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  encode(writer);
  return writer.take();
}

const SEND = sendOf(QUEUE, ["one"]);
const PURGE = commandOf((writer) =>
  encodePurgeQueue(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE, intervalMs: undefined }),
);
const RECEIVE = commandOf((writer) =>
  encodeReceive(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE, limit: 2, maxBytes: 1_000 }),
);
const LEASE = { sequence: sequence(1), token: fencingToken(1) };

function undelivered(requestId: RequestId): Uint8Array {
  return commandOf((writer) =>
    encodeUndelivered(writer, { requestId, queueId: QUEUE, leases: [LEASE] }),
  );
}

let bench = new AdmissionBench();
beforeEach(() => {
  bench = new AdmissionBench();
});

test("a replay is served only after the leader has confirmed its leadership", () => {
  const replay = { kind: "receive", command: RECEIVE, waitMs: 0, role: "replay" } as const;
  const [deposed] = [bench.submit(replay), bench.submit(replay)];
  bench.reads.get(0)?.lost();
  expect(deposed.replies).toMatchObject([{ kind: "not-leader" }]);
  expect(bench.receives).toEqual([]);
  bench.reads.get(1)?.serve();
  expect(bench.receives).toMatchObject([{ role: "replay" }]);
});

describe("a leader that is not ready yet", () => {
  const describeQueue = { kind: "describe", queueId: QUEUE } as const;
  beforeEach(() => {
    bench.isReady = false;
  });

  test("requests that arrive before the leader is ready are then processed in order, except for cancelled ones", () => {
    const [first, gone, last] = [SEND, PURGE, PURGE].map((command) =>
      bench.submit({ kind: "command", command }),
    );
    if (gone !== undefined) gone.ticket.cancelled = true;
    bench.isReady = true;
    bench.requests.admit(monotonic(9));
    expect(bench.proposed).toHaveLength(2);
    for (const pending of bench.proposed) pending.settled(DONE);
    expect([first, gone, last].map((submitted) => submitted?.replies.length)).toEqual([1, 0, 1]);
    bench.requests.admit(monotonic(9));
    expect(bench.proposed).toHaveLength(2);
  });

  test("requests that arrive before the leader is ready are throttled beyond proposedBytesMax", () => {
    const command = {
      kind: "command",
      command: new Uint8Array(PROPOSED_BYTES_MAX - 3 * 200),
    } as const;
    const fill = (): void => {
      const codes = [command, describeQueue, describeQueue, describeQueue].map((request) =>
        bench.immediateReply(request),
      );
      expect(codes).toEqual([undefined, undefined, undefined, "THROTTLED"]);
    };
    fill();
    bench.isReady = true;
    bench.requests.admit(monotonic(9));
    bench.isReady = false;
    fill();
  });

  test("requests that wait for the leader to be ready are redirected when another node becomes leader", () => {
    const { replies } = bench.submit(describeQueue);
    bench.requests.loseAll(nodeId(2));
    bench.requests.loseAll(nodeId(3));
    expect(replies).toMatchObject([{ kind: "not-leader", leader: 2 }]);
  });
});

describe("a command", () => {
  test("a command is proposed and its caller gets the outcome, or a redirect if it is lost", () => {
    const { replies } = bench.submit({ kind: "command", command: PURGE });
    expect([replies.length, bench.expected]).toEqual([0, 0]);
    bench.proposed[0]?.settled(DONE);
    expect(replies).toMatchObject([{ kind: "outcome", outcome: DONE }]);
    const { replies: lost } = bench.submit({ kind: "command", command: SEND });
    expect(bench.expected).toBe(1);
    bench.role = { role: "follower", leader: nodeId(2), term: term(2) };
    bench.proposed[1]?.lost();
    expect(lost).toMatchObject([{ kind: "not-leader", leader: 2 }]);
  });

  test("a command request is rejected unless it holds exactly one complete command other than a receive", () => {
    const two = new Uint8Array([...PURGE, ...PURGE]);
    for (const command of [new Uint8Array(0), PURGE.slice(1), two, RECEIVE]) {
      expect(bench.command(command)).toBe("MALFORMED_REQUEST");
    }
    expect(bench.proposed).toHaveLength(0);
  });

  test("a command that some member does not support is rejected", () => {
    bench = new AdmissionBench(1);
    const fail = commandOf((writer) => {
      const leases = [{ ...LEASE, ms: 0, failure: "why" }];
      encodeFail(writer, { requestId: NAMED, queueId: QUEUE, leases });
    });
    const raise = commandOf((writer) => encodeRaiseLevel(writer, { requestId: NAMED, level: 2 }));
    expect([bench.command(fail), bench.command(raise)]).toEqual(["wrong-state", "wrong-state"]);
    bench.supportedLevel = LEVEL_MAX;
    expect([bench.command(fail), bench.command(raise)]).toEqual(["wrong-state", undefined]);
    bench.log.write(raise);
    expect(bench.command(fail)).toBeUndefined();
  });

  test("undoing leases is always accepted from a client, and from a node only if the leader still allows it", () => {
    expect(bench.command(undelivered(NO_REQUEST_ID))).toBe("wrong-state");
    expect(bench.command(undelivered(NAMED))).toBeUndefined();
    bench.mayUndo = true;
    expect(bench.command(undelivered(NO_REQUEST_ID))).toBeUndefined();
  });

  test("a command is throttled while too many bytes are in flight", () => {
    bench.proposedBytes = PROPOSED_BYTES_MAX - PURGE.length;
    expect(bench.command(PURGE)).toBeUndefined();
    bench.proposedBytes += 1;
    expect(bench.command(PURGE)).toBe("THROTTLED");
  });

  test("a command that ends leases is admitted beyond the limit that throttles sends", () => {
    bench.proposedBytes = PROPOSED_BYTES_MAX;
    expect(bench.command(SEND)).toBe("THROTTLED");
    expect(bench.command(undelivered(NAMED))).toBeUndefined();
  });

  test("a node's command to undo undelivered leases is never throttled", () => {
    bench.mayUndo = true;
    bench.proposedBytes = 2 * PROPOSED_BYTES_MAX;
    expect(bench.command(undelivered(NO_REQUEST_ID))).toBeUndefined();
    expect(bench.command(undelivered(NAMED))).toBe("THROTTLED");
  });

  test("a send on a full disk gets STORAGE_FULL only when no other send is in flight", () => {
    bench.submit({ kind: "command", command: SEND });
    bench.submit({ kind: "command", command: SEND });
    bench.isFull = true;
    expect([bench.command(SEND), bench.command(PURGE)]).toEqual(["THROTTLED", undefined]);
    bench.proposed[0]?.settled(DONE);
    expect(bench.command(SEND)).toBe("THROTTLED");
    bench.proposed[1]?.lost();
    expect(bench.command(SEND)).toBe("STORAGE_FULL");
    bench.proposed[2]?.settled(DONE);
    expect(bench.command(SEND)).toBe("STORAGE_FULL");
  });

  test("on a full disk, a new publish is refused and a retry is admitted", () => {
    const data = new AdmissionBench();
    const [first, second] = [publish([{ to: [2] }], { id: "first" }), publish([{ to: [2] }])];
    vi.spyOn(data.log.machine, "isKnownRequest").mockImplementation((command) => command === first);
    data.isFull = true;
    expect([data.command(second), data.command(first)]).toEqual(["STORAGE_FULL", undefined]);
  });

  test("on a full disk, a new delivery from another group is refused and a repeated one gets its results", () => {
    const delivery = (number: number): Uint8Array =>
      commandOf((writer) =>
        encodeDeliver(writer, { group: groupId(7), number, messages: [undefined] }),
      );
    bench.log.write(delivery(1));
    bench.isFull = true;
    expect([bench.command(delivery(1)), bench.command(delivery(2))]).toEqual([
      "outcome",
      "STORAGE_FULL",
    ]);
    expect(bench.proposed).toEqual([]);
  });
});

describe("job control", () => {
  test("a description has the job counts of its queue", () => {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    const queue = queueId(2);
    const leader = new AdmissionBench();
    const { machine } = leader.log;
    leader.log.write(creationOf(queue, "a.fifo", { attributes: { ...DEFAULT_ATTRIBUTES, fifo } }));
    const messages = [{ size: 1, group: "a", deduplicationId: "a" }];
    leader.log.write(encodeCommand({ op: "sendFifo", queue, messages }));
    leader.log.receive(queue, 1);
    expect(machine.jobs.counts(queue)?.blockedGroups).toBe(1);
    const read = (): EngineReply | undefined => {
      const { replies } = leader.submit({ kind: "describe", queueId: queue });
      [...leader.reads.values()].at(-1)?.serve();
      return replies[0];
    };
    expect(read()).toMatchObject({ jobCounts: { blockedGroups: 1 } });
  });
});

describe("a receive", () => {
  const submitReceive = (command: Uint8Array): string | undefined =>
    bench.immediateReply({ kind: "receive", command, waitMs: 7 });

  test("a valid receive is passed to the receive handler", () => {
    expect(submitReceive(RECEIVE)).toBeUndefined();
    const submitted = { queue: QUEUE, maxMessages: 2, waitMs: 7, isReplaceable: false, nowMs: 5 };
    expect(bench.receives).toEqual([{ command: RECEIVE, ...submitted }]);
  });

  test("a malformed or throttled receive is not passed to the receive handler", () => {
    for (const command of [new Uint8Array(0), new Uint8Array([...RECEIVE, 0]), PURGE]) {
      expect(submitReceive(command)).toBe("MALFORMED_REQUEST");
    }
    bench.proposedBytes = PROPOSED_BYTES_MAX;
    expect(submitReceive(RECEIVE)).toBe("THROTTLED");
    expect(bench.receives).toHaveLength(0);
  });
});

describe("a read", () => {
  const READS: readonly (readonly [EngineRequest, object])[] = [
    [{ kind: "describe", queueId: QUEUE }, { view: { name: "orders" } }],
    [{ kind: "moveTasks", queueId: QUEUE }, { tasks: [] }],
    [
      { kind: "find", name: "nobody" },
      { kind: "found", entry: undefined },
    ],
    [
      { kind: "list", prefix: "", after: "", limit: 9 },
      { kind: "listed", names: [] },
    ],
    [
      {
        kind: "inspect",
        query: { kind: "explain", queueId: queueId(9), id: new Uint8Array(16) },
      },
      { kind: "inspected", result: { kind: "no-queue" } },
    ],
  ];

  test.each(READS)("%o is served once leadership is confirmed", (request, expected) => {
    const { replies } = bench.submit(request);
    expect(replies).toHaveLength(0);
    bench.reads.get(0)?.serve();
    expect(replies).toMatchObject([expected]);
  });

  test("the send rate is zero at the first request and is measured from there", () => {
    const about = { search: "", names: [], sort: "name", descending: false } as const;
    const query = { kind: "stats", ...about, offset: 0, limit: 1 } as const;
    const sentAt = (nowMs: number): unknown => {
      const { replies } = bench.submit({ kind: "inspect", query }, nowMs);
      for (const read of bench.reads.values()) read.serve();
      bench.reads.clear();
      return replies;
    };
    const rate = (sent: number): object => [{ result: { total: { sent } } }];
    expect(sentAt(0)).toMatchObject(rate(0));
    bench.log.write(SEND);
    expect(sentAt(1_000)).toMatchObject(rate(1_000));
  });

  test("a read is redirected without leadership and throttled when too many are waiting", () => {
    const request = { kind: "find", name: "orders" } as const;
    const { replies } = bench.submit(request);
    bench.reads.get(0)?.lost();
    expect(replies).toMatchObject([{ kind: "not-leader", leader: 1 }]);
    bench.reads.clear();
    bench.read = { ok: false, reason: "full" };
    expect(bench.immediateReply(request)).toBe("THROTTLED");
    bench.read = { ok: false, reason: "not-leader" };
    expect([bench.immediateReply(request), bench.reads.size]).toEqual(["not-leader", 0]);
  });
});

test("a request validated against stale attributes is not executed and gets the current attributes", () => {
  const sends = sendPrecondition(DEFAULT_ATTRIBUTES);
  const receives = receivePrecondition(DEFAULT_ATTRIBUTES);
  const submitted: readonly EngineRequest[] = [
    { kind: "command", command: SEND, precondition: sends },
    { kind: "receive", command: RECEIVE, waitMs: 0, precondition: receives },
    { kind: "command", command: SEND, precondition: sends + 1 },
    { kind: "receive", command: RECEIVE, waitMs: 0, precondition: receives + 1 },
  ];
  const replies = submitted.map((request) => bench.submit(request).replies);
  expect([bench.proposed.length, bench.receives.length, bench.reads.size]).toEqual([1, 1, 2]);
  for (const read of bench.reads.values()) read.serve();
  expect(replies.map(([reply]) => reply?.kind)).toEqual([
    undefined,
    undefined,
    "described",
    "described",
  ]);
});
