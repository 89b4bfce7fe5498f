/** Tests the peek, explain and queue statistics queries on a leader. */
import { ByteWriter, encodeUtf8, monotonic, must, wallTime } from "@kqueuey/base";
import {
  encodeBodyRecord,
  encodeInitCluster,
  messageId,
  messageIdBytes,
  NO_REQUEST_ID,
  queueId,
  sequence,
} from "@kqueuey/queue";
import { LOST_BODY } from "@kqueuey/storage";
import { beforeEach, describe, expect, test, vi } from "vitest";
import type { EngineReply } from "../api/engine-request.ts";
import type { InspectQuery, InspectResult } from "../api/inspect-query.ts";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { Inspector, WAITING_QUERIES_MAX } from "./inspector.ts";
import { ITEMS_PER_SLICE } from "./sliced-work.ts";

const QUEUE = queueId(1);
const MISSING_QUEUE = queueId(7);
const SECRET = new Uint8Array(32);
const BODIES = ["0123456789", "abc"];

/** Encodes the stored record of a message with this body. */
function recordOf(body: string): Uint8Array {
  const about = { sentAtMs: wallTime(1), bodyMd5: new Uint8Array(16), sender: "" };
  const record = { ...about, traceHeader: undefined, attributes: [], body: encodeUtf8(body) };
  const writer = new ByteWriter();
  encodeBodyRecord(writer, record, () => 0);
  return writer.take();
}

/** A leader whose queue has two messages and three waiting receives, the last of which arrived at 400 ms. */
class Leader {
  readonly log = new ManualLog();
  /** The tasks for later runs of the engine. */
  readonly deferred: (() => void)[] = [];
  readonly inspector: Inspector;
  /** The records that the disk returns, or undefined if the read fails. */
  records: readonly Uint8Array[] | undefined = BODIES.map(recordOf);
  lastReceiveMs: number | undefined = 400;

  constructor() {
    this.inspector = new Inspector({
      machine: () => this.log.machine,
      clusterNow: () => this.log.machine.now,
      later: (task) => this.deferred.push(task),
      samples: {
        read: () => ({ ageMs: 0, samples: [] }),
        recentFailures: () => undefined,
        countedMs: () => 0,
      },
      receives: {
        hasStoppedLeasing: () => false,
        readBodies: (refs, done) => done(this.records?.slice(0, refs.length)),
        waitingFor: () => 3,
        workersOf: () => ({ recent: 0, watching: 0 }),
        work: { execute: () => ({ kind: "no-queue" }), ledMs: () => 0 },
        lastReceiveMs: () =>
          this.lastReceiveMs === undefined ? undefined : monotonic(this.lastReceiveMs),
      },
    });
    this.log.write(encoded(encodeInitCluster, { requestId: NO_REQUEST_ID, secret: SECRET }));
    this.log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, BODIES));
  }

  /** Runs a query and returns its result, or the reply itself if it failed. */
  query(request: InspectQuery): InspectResult | EngineReply {
    const replies: EngineReply[] = [];
    this.inspector.execute(request, (reply) => replies.push(reply));
    expect(replies).toHaveLength(1);
    const reply = must(replies[0], "a reply");
    return reply.kind === "inspected" ? reply.result : reply;
  }

  peek(bodyBytes: number, queue = QUEUE): InspectResult | EngineReply {
    const about = { order: "all", after: 0, limit: 10 } as const;
    return this.query({ kind: "peek", queueId: queue, ...about, bodyBytes });
  }

  explain(at: number, queue = QUEUE): InspectResult | EngineReply {
    const id = messageIdBytes(messageId(SECRET, QUEUE, sequence(at)));
    return this.query({ kind: "explain", queueId: queue, id: must(id, "an id") });
  }

  /** The send rate, in thousandths of a message per second. */
  get sent(): number {
    const about = { search: "", names: [], sort: "name", descending: false } as const;
    const query = this.query({ kind: "stats", ...about, offset: 0, limit: 1 });
    return query.kind === "stats" ? query.total.sent : -1;
  }

  /** Sends `count` more messages. */
  send(count: number): void {
    this.log.write(
      sendOf(
        QUEUE,
        Array.from({ length: count }, () => ""),
      ),
    );
  }
}

describe("Inspector with many queues", () => {
  const count = 2.5 * ITEMS_PER_SLICE;
  const order = { sort: "name", descending: true, offset: 1, limit: 1 } as const;
  const query = { kind: "stats", search: "", names: [], ...order } as const;
  let leader = new Leader();
  beforeEach(() => {
    leader = new Leader();
    for (let id = 2; id <= count; id++) leader.log.write(creationOf(queueId(id), `q${id}`));
  });

  test("a sample and a statistics query read one slice of the queues per run", () => {
    const loads = vi.spyOn(leader.log.machine, "loads");
    const reply = vi.fn();
    leader.inspector.tick(monotonic(0));
    leader.inspector.execute(query, reply);
    for (const task of leader.deferred) {
      const read = loads.mock.results.flatMap(({ value }) => value);
      expect(read.length).toBeLessThanOrEqual(ITEMS_PER_SLICE);
      expect(reply).not.toHaveBeenCalled();
      loads.mockClear();
      task();
    }
    const total = { available: 2, waiting: 3 * count };
    const result = { queues: [{ name: "q998" }], found: count, total };
    expect(leader.deferred.length).toBeGreaterThan(0);
    expect(reply.mock.calls).toMatchObject([[{ result }]]);
  });

  test("a sample reads no queue if no entry was applied since the last one", () => {
    leader.inspector.tick(monotonic(0));
    for (const task of leader.deferred) task();
    const loads = vi.spyOn(leader.log.machine, "loads");
    leader.inspector.tick(monotonic(5_000));
    expect(loads).not.toHaveBeenCalled();
  });

  test("a statistics query is throttled if too many are waiting", () => {
    const reply = vi.fn();
    for (let at = 0; at <= WAITING_QUERIES_MAX; at++) leader.inspector.execute(query, reply);
    expect(reply.mock.calls).toMatchObject([[{ code: "THROTTLED" }]]);
  });
});

describe("Inspector", () => {
  let leader = new Leader();
  beforeEach(() => {
    leader = new Leader();
  });

  test("peek returns the messages with truncated copies of their bodies", () => {
    const disk = leader.records ?? [];
    const cut = (from: Uint8Array | undefined, less: number): unknown =>
      from?.slice(0, from.length - less);
    const seen = (less: number, bodyLength: number, at: number): unknown => ({
      view: expect.objectContaining({ sequence: at + 1, state: "ready" }),
      record: cut(disk[at], less),
      bodyLength,
    });
    const messages = [seen(6, 10, 0), seen(0, 3, 1)];
    const result = leader.peek(4);
    for (const record of disk) record.fill(0);
    expect(result).toEqual({ kind: "peeked", messages, nextAfter: undefined });
  });

  test("peek marks lost bodies, and a failed read returns UNAVAILABLE", () => {
    leader.records = [LOST_BODY];
    const lost = { record: undefined, bodyLength: 0 };
    expect(leader.peek(4)).toMatchObject({ messages: [lost, lost] });
    leader.records = undefined;
    const unavailable = { kind: "failed", code: "UNAVAILABLE" };
    expect([leader.peek(4), leader.explain(1)]).toMatchObject([unavailable, unavailable]);
  });

  test("peek and explain report a queue that does not exist", () => {
    const none = { kind: "no-queue" };
    expect([leader.peek(4, MISSING_QUEUE), leader.explain(1, MISSING_QUEUE)]).toEqual([none, none]);
  });

  test("explain returns the message without its body, the waiting receives and the time since the last one", () => {
    expect(leader.explain(1)).toMatchObject({ lastReceiveAgoMs: undefined });
    leader.inspector.tick(monotonic(1_000));
    expect(leader.explain(2)).toEqual({
      kind: "explained",
      why: expect.objectContaining({ ahead: 1, deadLetterQueue: undefined }),
      message: {
        view: expect.objectContaining({ sequence: 2 }),
        record: leader.records?.[0]?.slice(0, -10),
        bodyLength: 10,
      },
      blocker: undefined,
      waiting: 3,
      lastReceiveAgoMs: 600,
    });
    leader.lastReceiveMs = undefined;
    expect(leader.explain(3)).toMatchObject({ message: undefined, lastReceiveAgoMs: undefined });
  });

  test("the send rate covers the last five to ten seconds", () => {
    leader.send(10);
    expect(leader.sent).toBe(0);
    leader.inspector.tick(monotonic(0));
    leader.send(10);
    for (const nowMs of [1_000, 2_000, 4_000]) leader.inspector.tick(monotonic(nowMs));
    expect(leader.sent).toBe(2_500);
    leader.inspector.tick(monotonic(5_000));
    leader.inspector.tick(monotonic(10_000));
    expect(leader.sent).toBe(0);
    leader.send(10);
    expect(leader.sent).toBe(2_000);
  });

  test("queue statistics include the waiting receives and the time of the oldest message", () => {
    const about = { search: "", names: [], sort: "name", descending: false } as const;
    const stats = leader.query({ kind: "stats", ...about, offset: 0, limit: 1 });
    const queues = [{ name: "orders", available: 2, waiting: 3, oldestSecond: 1 }];
    expect(stats).toMatchObject({ queues, total: { waiting: 3, oldestSecond: 1 } });
  });
});
