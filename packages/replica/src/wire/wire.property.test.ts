/** Round-trip and robustness tests for all wire formats between nodes. */
import {
  ByteReader,
  ByteWriter,
  clusterTime,
  duration,
  encodeUtf8,
  groupId,
  logIndex,
  nodeId,
  term,
  wallTime,
} from "@kqueuey/base";
import type { GrantedOutcome } from "@kqueuey/queue";
import { DEFAULT_ATTRIBUTES, encodeBodyRecord, queueId, sequence } from "@kqueuey/queue";
import { bootstrapMembership } from "@kqueuey/raft";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { InspectedMessage, InspectResult } from "../api/inspect-query.ts";
import { type BackupMessage, decodeBackupMessage, encodeBackupMessage } from "./backup-message.ts";
import { type DedupMessage, decodeDedupMessage, encodeDedupMessage } from "./dedup-message.ts";
import { controlFrame, decodeFrame, type Frame, raftFrame } from "./frame.ts";
import { decodeGroupMeta } from "./group-meta.ts";
import { decodeReply, encodeReply } from "./reply.ts";
import { decodeRequest, encodeRequest } from "./request.ts";
import { decodeSnapshotMessage, encodeSnapshotMessage } from "./snapshot-message.ts";

const bytes = fc.uint8Array({ maxLength: 64 });
const number48 = fc.integer({ min: 1, max: 2 ** 48 - 1 });

function join(chunks: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(chunks));
}

const requests: EngineRequest[] = [
  { kind: "command", command: new Uint8Array([1, 2, 3]) },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 20_000 },
  { kind: "command", command: new Uint8Array([1, 2, 3]), isFirstTry: true },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 0, isFirstTry: true },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 1, role: "primary" },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 1, role: "spare", route: 7 },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 0, role: "replay", mayBeRetry: true },
  { kind: "command", command: new Uint8Array([1, 2, 3]), isRetry: true },
  { kind: "receive", command: new Uint8Array([9]), waitMs: 0, isRetry: true },
  { kind: "isKnown", hash: new Uint8Array(16).fill(4) },
  { kind: "describe", queueId: queueId(77) },
  { kind: "moveTasks", queueId: queueId(78) },
  { kind: "find", name: "orders" },
  { kind: "list", prefix: "or", after: "", limit: 1_000 },
  {
    kind: "inspect",
    query: {
      kind: "peek",
      queueId: queueId(7),
      order: "in-flight",
      after: 9,
      limit: 100,
      bodyBytes: 1_024,
    },
  },
  { kind: "inspect", query: { kind: "recoveredParents" } },
  { kind: "inspect", query: { kind: "sources", queueIds: [queueId(7), queueId(8)] } },
  {
    kind: "inspect",
    query: {
      kind: "peekSources",
      queueId: queueId(7),
      before: 9,
      sources: [{ kind: "enveloped-copy", id: 3 }],
      groupKey: undefined,
      order: "all",
      after: 1,
      limit: 2,
      bodyBytes: 3,
    },
  },
  {
    kind: "inspect",
    query: { kind: "explain", queueId: queueId(7), id: new Uint8Array(16).fill(5) },
  },
  {
    kind: "inspect",
    query: {
      kind: "stats",
      search: "or",
      names: ["orders", "returns"],
      sort: "oldest",
      descending: true,
      offset: 100,
      limit: 1_000,
    },
  },
];

const seen: InspectedMessage = {
  view: {
    sequence: sequence(4),
    state: "in-flight",
    receiveCount: 2,
    firstReceivedMs: 1_700_000_000_000,
    untilMs: clusterTime(0),
    originQueue: queueId(3),
    originSequence: sequence(1),
    sourceQueue: queueId(2),
    failure: "no such customer",
  },
  record: new Uint8Array([1, 2, 3]),
  bodyLength: 70,
};
const stats = {
  available: 1,
  inFlight: 2,
  delayed: 3,
  oldestSecond: 0,
  sent: 4_000,
  received: 5,
  deleted: 6,
  waiting: 7,
};
const results: InspectResult[] = [
  { kind: "no-queue" },
  { kind: "peeked", messages: [seen, { ...seen, record: undefined }], nextAfter: sequence(4) },
  {
    kind: "explained",
    why: {
      deadLetterQueue: queueId(9),
      ahead: 12,
      isAheadInGroups: true,
      isNoisy: false,
      isFull: true,
    },
    message: seen,
    blocker: { ...seen.view, state: "ready", untilMs: undefined, sourceQueue: undefined },
    waiting: 3,
    lastReceiveAgoMs: 0,
  },
  {
    kind: "stats",
    queues: [{ id: queueId(1), name: "orders", deadLetterQueue: 0, ...stats }],
    found: 1,
    total: { ...stats, oldestSecond: undefined },
    queueCount: 2,
  },
  {
    kind: "stats",
    queues: [{ id: queueId(1), name: "orders", deadLetterQueue: 0, ...stats }],
    found: 1,
    total: stats,
    queueCount: 1,
    details: {
      dataGroups: [groupId(1), groupId(4)],
      expiries: [{ id: queueId(1), count: 3, lastAtMs: 1_700_000_000_000 }],
      expired: { count: 5, lastAtMs: 1_700_000_000_001 },
      moveSources: ["orders"],
    },
  },
];

function grantOf(count: number, origins: boolean): GrantedOutcome {
  const column = (from: number): Float64Array =>
    Float64Array.from({ length: count }, (_, i) => from + i);
  return {
    kind: "granted",
    queueId: queueId(5),
    replayed: false,
    grantFirst: 10,
    grantCount: count,
    count,
    leaseMs: duration(30_000),
    nowMs: clusterTime(1_234),
    sequences: column(100),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: column(10),
    deadlines: column(31_234),
    receiveCounts: Uint32Array.from({ length: count }, () => 2),
    firstReceived: column(1_700_000_000_000),
    originQueues: origins ? column(3) : undefined,
    originSequences: origins ? column(50) : undefined,
    sourceQueues: origins ? column(4) : undefined,
  };
}

function record(text: string): Uint8Array {
  const writer = new ByteWriter();
  encodeBodyRecord(
    writer,
    {
      sentAtMs: wallTime(1),
      bodyMd5: new Uint8Array(16),
      sender: "a",
      traceHeader: undefined,
      attributes: [],
      body: encodeUtf8(text),
    },
    () => 7,
  );
  return writer.take();
}

const replies: EngineReply[] = [
  { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } },
  {
    kind: "outcome",
    outcome: {
      kind: "sent",
      queueId: queueId(1),
      firstSequence: sequence(9),
      count: 3,
      replayed: true,
    },
  },
  {
    kind: "outcome",
    outcome: {
      kind: "settled",
      queueId: queueId(1),
      results: new Uint8Array([0, 1, 2]),
      replayed: false,
    },
  },
  { kind: "outcome", outcome: { kind: "done", changed: true, replayed: false } },
  {
    kind: "granted",
    grant: grantOf(2, false),
    records: [record("x"), record("yy")],
    checked: false,
  },
  { kind: "granted", grant: grantOf(1, true), records: [record("")], checked: false },
  { kind: "granted", grant: grantOf(0, false), records: [], checked: false },
  { kind: "outcome", outcome: { kind: "claimed", result: { kind: "added", index: 70_000 } } },
  { kind: "outcome", outcome: { kind: "claimed", result: { kind: "found", index: 3, state: 2 } } },
  { kind: "outcome", outcome: { kind: "claimed", result: { kind: "not-waiting" } } },
  { kind: "outcome", outcome: { kind: "closed", isClosed: [true, false] } },
  {
    kind: "outcome",
    outcome: { kind: "move", taskId: new Uint8Array(16).fill(9), moved: 5, replayed: false },
  },
  { kind: "tasks", tasks: undefined },
  {
    kind: "tasks",
    tasks: [
      {
        taskId: new Uint8Array(16).fill(1),
        status: "failed",
        failure: "queue-gone",
        destination: queueId(3),
        perSecond: 500,
        moved: 7,
        toMove: 9,
        startedAtMs: 1_700_000_000_000,
      },
      {
        taskId: new Uint8Array(16).fill(2),
        status: "running",
        failure: "none",
        destination: undefined,
        perSecond: undefined,
        moved: 0,
        toMove: 1,
        startedAtMs: 5,
      },
    ],
  },
  { kind: "described", view: undefined },
  {
    kind: "described",
    view: {
      id: queueId(8),
      name: "orders",
      placement: 1,
      attributes: {
        ...DEFAULT_ATTRIBUTES,
        deadLetter: { queueId: queueId(9), group: groupId(0), maximumReceives: 3 },
      },
      extra: new Map([["Policy", "{}"]]),
      tags: new Map(),
      createdAtMs: 1,
      modifiedAtMs: 2,
      available: 3,
      inFlight: 4,
      delayed: 5,
      outbox: 0,
      noisyGroups: 0,
      availableQuiet: 0,
    },
  },
  { kind: "found", entry: undefined },
  { kind: "listed", names: ["a", "b"] },
  { kind: "known", isKnown: true },
  { kind: "failed", code: "THROTTLED", message: "later" },
  { kind: "not-leader", leader: nodeId(3) },
  ...results.map((result) => ({ kind: "inspected", result }) as const),
];

describe("the wire formats", () => {
  test("every request and reply survives a round trip", () => {
    for (const request of requests) expect(decodeRequest(encodeRequest(request))).toEqual(request);
    for (const reply of replies) {
      expect(decodeReply(new ByteReader(encodeReply(reply)))).toEqual(reply);
    }
  });

  test("every control frame survives a round trip, and its decoder survives corruption", () => {
    const frames: Exclude<Frame, { kind: "raft" }>[] = [
      {
        kind: "request",
        serial: 1,
        group: groupId(0),
        precondition: 5,
        request: new Uint8Array([1]),
      },
      { kind: "reply", serial: 2, reply: new Uint8Array([2]) },
      { kind: "cancel", serial: 3 },
      { kind: "greet", state: "new", term: term(4) },
      { kind: "snapshot", group: groupId(1), message: new Uint8Array([5]) },
      { kind: "hash", group: groupId(1), index: logIndex(6), hash: "abc" },
      {
        kind: "status",
        role: "learner",
        term: term(7),
        applied: logIndex(8),
        clientUrl: "http://x",
      },
      { kind: "conditions", names: [] },
      { kind: "conditions", names: ["disk.full", "log.lost"] },
      {
        kind: "groups",
        isCurrent: true,
        probe: 3,
        echo: { boot: 2 ** 40, probe: 9 },
        report: {
          boot: 5,
          metadataIndex: logIndex(8),
          replicas: [
            undefined,
            { membership: undefined },
            { membership: bootstrapMembership([nodeId(1)]) },
          ].map((leader, at) => ({
            group: groupId(at + 1),
            term: term(7),
            applied: logIndex(2 ** 33),
            isCounted: at > 0,
            leader: leader && { clusterTime: clusterTime(2 ** 40), epoch: 2, ...leader },
            ...(leader === undefined && {
              leaderless: {
                lastTerm: term(2 ** 32),
                lastIndex: logIndex(9),
                canVote: true,
                membership: bootstrapMembership([nodeId(1)]),
              },
            }),
          })),
        },
      },
    ];
    for (const frame of frames) {
      const whole = join(controlFrame(frame));
      expect(decodeFrame(whole)).toEqual(frame);
      for (let at = 0; at < whole.length; at++) {
        const changed = whole.map((byte, index) => (index === at ? byte ^ 0xff : byte));
        expect(() => [decodeFrame(whole.slice(0, at)), decodeFrame(changed)]).not.toThrow();
      }
    }
  });

  test("a frame with Raft messages of several groups survives a round trip", () => {
    fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.integer({ min: 0, max: 65_535 }), fc.option(number48), bytes), {
          minLength: 1,
          maxLength: 5,
        }),
        (parts) => {
          const packets = parts.map(([group, time, message]) => ({
            group: groupId(group),
            clusterTime: time === null || group % 2 === 0 ? undefined : clusterTime(time),
            estimatedTime: time === null || group % 2 === 1 ? undefined : clusterTime(time),
            message: new Uint8Array(message),
          }));
          const outgoing = packets.map((packet) => ({ ...packet, message: [packet.message] }));
          expect(decodeFrame(join(raftFrame(outgoing)))).toEqual({ kind: "raft", packets });
        },
      ),
    );
  });

  test("snapshot messages survive a round trip", () => {
    const id = new Uint8Array(16).fill(3);
    const chunk = { kind: "chunk", id, chunkIndex: 7, bytes: new Uint8Array([1, 2]) } as const;
    expect(decodeSnapshotMessage(encodeSnapshotMessage(chunk))).toEqual(chunk);
    const offer = { kind: "offer", term: term(2), manifest: new Uint8Array([1]) } as const;
    expect(decodeSnapshotMessage(encodeSnapshotMessage(offer))).toEqual(offer);
  });

  test("deduplication sync messages survive a round trip", () => {
    const period = { of: "keys", startedAt: 60_000 } as const;
    const messages: DedupMessage[] = [
      { kind: "list" },
      { kind: "periods", periods: [{ ...period, endedAt: 120_000, chunks: 3 }] },
      { kind: "want", period, chunk: 2 },
      { kind: "chunk", period, chunk: 2, records: Uint8Array.of(1, 2) },
    ];
    for (const message of messages) {
      expect(decodeDedupMessage(encodeDedupMessage(message))).toEqual(message);
    }
  });

  test("backup messages survive a round trip", () => {
    const attempt = 2 ** 47;
    const sizes = { chunkCount: 3, bytes: 2 ** 40, keyCount: 4, keyBytes: 5 };
    const offer = { index: logIndex(9), manifest: Uint8Array.of(1, 2), ...sizes };
    const messages: BackupMessage[] = [
      ...(["prepare", "poll", "renew", "release"] as const).map((kind) => ({ kind, attempt })),
      { kind: "read", attempt, part: 7 },
      { kind: "status", attempt, state: "busy" },
      { kind: "offer", attempt, offer },
      { kind: "data", attempt, part: 7, bytes: Uint8Array.of(3) },
    ];
    for (const message of messages)
      expect(decodeBackupMessage(encodeBackupMessage(message))).toEqual(message);
  });

  test("no decoder throws on arbitrary bytes", () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (garbage) => {
        decodeFrame(garbage);
        decodeRequest(garbage);
        decodeReply(new ByteReader(garbage));
        decodeSnapshotMessage(garbage);
        decodeDedupMessage(garbage);
        decodeBackupMessage(garbage);
        decodeGroupMeta(garbage);
      }),
      { numRuns: 2_000 },
    );
  });

  test("no decoder throws on a truncated or corrupt request or reply", () => {
    const whole = [...replies.map(encodeReply), ...requests.map(encodeRequest)];
    for (const message of whole) {
      for (let at = 0; at < message.length; at++) {
        const changed = message.slice();
        changed[at] = (changed[at] ?? 0) ^ 0xff;
        for (const bytes of [message.slice(0, at), changed]) {
          expect(() => [decodeReply(new ByteReader(bytes)), decodeRequest(bytes)]).not.toThrow();
        }
      }
    }
  });
});
