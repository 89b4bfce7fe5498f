/**
 * Pins the wire format of the leader's replies, which nodes of different versions exchange. Each reply must keep its
 * recorded bytes, must survive a round trip, and must not be decoded from truncated or extended bytes.
 */
import { ByteReader, ByteWriter, clusterTime, groupId, nodeId } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  type GrantedOutcome,
  type Outcome,
  type QueueView,
  queueId,
  type ScheduleView,
  sequence,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { putScheduleOf } from "../../test/job-commands.ts";
import { type Codec, expectRejected, type Pinned, pin } from "../../test/pinned-encodings.ts";
import { grantOf } from "../../test/sample-grants.ts";
import type { EngineReply } from "../api/engine-request.ts";
import type { InspectedMessage, InspectResult } from "../api/inspect-query.ts";
import { ManualLog } from "../testing/manual-log.ts";
import { decodeReply, encodeReply } from "./reply.ts";
import { writePlainData } from "./self-describing.ts";

const id16 = new Uint8Array(16).fill(7);
const data = Uint8Array.of(5, 6);

const REPLY: Codec<EngineReply> = {
  encode: encodeReply,
  decode: (bytes) => decodeReply(new ByteReader(bytes)),
};

const OUTCOMES: Pinned<Exclude<Outcome, GrantedOutcome>> = [
  ["010d", { kind: "rejected", reason: "purged-recently" }],
  [
    "02010000000000010000000000020001",
    { kind: "sent", queueId: queueId(1), firstSequence: sequence(1), count: 2, replayed: true },
  ],
  [
    "02010000000000020000000000020002",
    {
      kind: "sent",
      queueId: queueId(1),
      firstSequence: sequence(2),
      count: 2,
      replayed: false,
      sequences: Float64Array.of(2, 9),
    },
  ],
  [
    "0301000000000002050601",
    { kind: "settled", queueId: queueId(1), results: data, replayed: true },
  ],
  [
    "0301000000000002050600",
    { kind: "settled", queueId: queueId(1), results: data, replayed: false },
  ],
  ["040100", { kind: "done", changed: true, replayed: false }],
  ["040001", { kind: "done", changed: false, replayed: true }],
  [
    "05010000000000020003000000010100",
    {
      kind: "reserved",
      queueId: queueId(1),
      group: groupId(2),
      placement: 3,
      state: "active",
      created: true,
      replayed: false,
    },
  ],
  [
    "05010000000000000000000000000001",
    {
      kind: "reserved",
      queueId: queueId(1),
      group: groupId(0),
      placement: 0,
      state: "reserved",
      created: false,
      replayed: true,
    },
  ],
  ["07020002", { kind: "delivered", results: Uint8Array.of(0, 2) }],
  ["08070707070707070707070707070707", { kind: "move", taskId: id16, moved: 5, replayed: true }],
  ["08070707070707070707070707070707", { kind: "move", taskId: id16, moved: 5, replayed: false }],
];

const VIEW: QueueView = {
  id: queueId(1),
  name: "orders",
  placement: 2,
  attributes: {
    visibilityTimeoutMs: 3,
    delayMs: 4,
    retentionMs: 500_000,
    maximumMessageBytes: 6_000,
    receiveWaitMs: 7,
    deadLetter: { queueId: queueId(1), group: groupId(9), maximumReceives: 10 },
    fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: true },
    fairness: undefined,
  },
  extra: new Map([["Policy", "{}"]]),
  tags: new Map([["team", "a"]]),
  createdAtMs: 13,
  modifiedAtMs: 14,
  available: 15,
  inFlight: 16,
  delayed: 17,
  outbox: 18,
  noisyGroups: 19,
  availableQuiet: 20,
};

const SEEN: InspectedMessage = {
  view: {
    sequence: sequence(1),
    state: "moving",
    receiveCount: 2,
    firstReceivedMs: 3,
    untilMs: clusterTime(0),
    originQueue: queueId(1),
    originSequence: sequence(1),
    sourceQueue: queueId(1),
    failure: "no such customer",
  },
  record: data,
  bodyLength: 70,
};
const COUNTS = { available: 1, inFlight: 2, delayed: 3, sent: 4, received: 5, deleted: 6 };
const TOTAL = { ...COUNTS, oldestSecond: -7, waiting: 9 };

const INSPECT_RESULTS: readonly InspectResult[] = [
  { kind: "no-queue" },
  { kind: "peeked", messages: [SEEN, { ...SEEN, record: undefined }], nextAfter: sequence(1) },
  { kind: "stats", queues: [], found: 1, queueCount: 2, total: TOTAL },
];

const ORIGINS = {
  originQueues: Float64Array.of(3, 0),
  originSequences: Float64Array.of(4, 0),
  sourceQueues: Float64Array.of(0, 5),
};
const TASK = { taskId: id16, moved: 7, toMove: 9, startedAtMs: 1_700_000_000_000 };
const ENTRY = { name: "orders", queueId: queueId(1), group: groupId(2), placement: 3 };

const REPLIES: Pinned<EngineReply> = [
  ...OUTCOMES.map(([begins, outcome]) => [`01${begins}`, { kind: "outcome", outcome }] as const),
  ...INSPECT_RESULTS.map((result) => ["1f08", { kind: "inspected", result }] as const),
  ["02010000000000000a00000000000100", grantOf(0, {})],
  ["02010000000000010a00000000000300", grantOf(2, { replayed: true })],
  ["02010000000000020a00000000000300", grantOf(2, ORIGINS)],
  [
    "02010000000000820a00000000000300",
    grantOf(2, { envelopes: [{ topic: 3, sequence: 2, subscription: 7 }, undefined], ...ORIGINS }),
  ],
  ["02010000000000040a00000000000300", grantOf(2, { failures: ["", "no such customer"] })],
  ["1700", { kind: "described", view: undefined }],
  ["1701010000000000066f726465727302", { kind: "described", view: VIEW }],
  [
    "1701010000000000066f726465727302",
    {
      kind: "described",
      view: {
        ...VIEW,
        attributes: { ...DEFAULT_ATTRIBUTES, fairness: { inFlightMin: 1, inFlightPercent: 12 } },
      },
    },
  ],
  ["08 00", { kind: "tasks", tasks: undefined }],
  [
    `08 01 02 07070707070707070707070707070707 03 03 010000000000 01000000 070000000000
     090000000000 0068e5cf8b01 07070707070707070707070707070707 00 00 000000000000 00000000
     070000000000 090000000000 0068e5cf8b01`,
    {
      kind: "tasks",
      tasks: [
        { ...TASK, status: "failed", failure: "too-long", destination: queueId(1), perSecond: 1 },
        {
          ...TASK,
          status: "running",
          failure: "none",
          destination: undefined,
          perSecond: undefined,
        },
      ],
    },
  ],
  ["04 00", { kind: "found", entry: undefined }],
  [
    "04 01 066f7264657273 010000000000 0200 03000000 02",
    { kind: "found", entry: { ...ENTRY, state: "deleting", creation: undefined } },
  ],
  ["05 0200 0161 0162", { kind: "listed", names: ["a", "b"] }],
  ["06 095448524f54544c4544 056c61746572", { kind: "failed", code: "THROTTLED", message: "later" }],
  ["07 0100", { kind: "not-leader", leader: nodeId(1) }],
  ["07 0000", { kind: "not-leader", leader: 0 }],
  ["10 01", { kind: "known", isKnown: true }],
  ["11 020000000000", { kind: "watched", receivable: 2 }],
  ["1e 070000000000", { kind: "applied", index: 7 }],
  ["12 00", { kind: "drained", stage: "sealed" }],
  ["12 02", { kind: "drained", stage: "finished" }],
  [
    "13 0100 010000000000 020000000000 01",
    {
      kind: "sentEach",
      messages: [{ queueId: queueId(1), sequence: sequence(2), isDuplicate: true }],
    },
  ],
];

pin("a reply", REPLY, REPLIES);

const JOB_COUNTS = {
  availableHigh: 1,
  availableLow: 2,
  limitedGroups: 3,
  blockedGroups: 4,
  schedules: 5,
  slots: 6,
  results: 7,
};
const JOB_VIEW = { ...VIEW, attributes: { ...VIEW.attributes, jobs: { maxMessages: 9 } } };
const RESULT = {
  status: "done",
  sequence: 2,
  keepsResult: true,
  value: data,
  progress: "p",
  failure: "f",
} as const;

function schedulesOf(): readonly ScheduleView[] | undefined {
  const log = new ManualLog();
  log.createListed(queueId(1), "orders");
  log.write(putScheduleOf(queueId(1), "a"));
  const progress = { version: 1, isPaused: true, nextTickMs: 3, lastTickMs: 4, lastSequence: 5 };
  return log.machine.jobs
    .schedules(queueId(1), { after: "", limit: 1 })
    ?.map((each) => ({ ...each, ...progress }));
}

pin("a reply of job control", REPLY, [
  ["01010f", { kind: "outcome", outcome: { kind: "rejected", reason: "queue-full" } }],
  [
    "0111090101010000000000020000000000",
    {
      kind: "outcome",
      outcome: {
        kind: "job",
        result: "completed",
        replayed: true,
        messages: [{ queueId: queueId(1), sequence: sequence(2) }],
      },
    },
  ],
  ["0201000000000009", grantOf(1, { replayed: true, pacing: "limited" })],
  [
    "0201000000000031",
    grantOf(2, { replayed: true, pacing: "prioritized", keepsResult: Uint8Array.of(0, 1) }),
  ],
  ["02010000000000000a000000000003000220", grantOf(2, { crashedTwice: Uint8Array.of(0, 1) })],
  ["1701", { kind: "described", view: JOB_VIEW }],
  ["1701", { kind: "described", view: { ...JOB_VIEW, isSealed: true }, jobCounts: JOB_COUNTS }],
  ["15 00 00", { kind: "schedules", schedules: undefined, hasMore: false }],
  ["15 00 01 0000", { kind: "schedules", schedules: [], hasMore: false }],
  [
    `15 01 01 0100 010000000000 0161
     37092a202a202a202a202a00000000035554430000001a000000fcef599500000000000000000000000000000000
     00000000000000000061 010000000000 01 e80300000000 030000000000 040000000000 050000000000`,
    { kind: "schedules", schedules: schedulesOf(), hasMore: true },
  ],
  ["16 00", { kind: "result", result: undefined }],
  ["18 01 05 00", { kind: "results", found: [{ index: 5, result: undefined }] }],
  ["16 01 03 020000000000 01 020506 0170 0166", { kind: "result", result: RESULT }],
]);

const CHILDREN = { total: 70_000, done: 2, failed: 2, failedIndexes: [4, 69_999] };
const WAITING_AT = { group: groupId(0), queueId: queueId(8), sequence: sequence(9) };

pin("a reply of feature level 10", REPLY, [
  ["02010000000000000a000000000003000208", grantOf(2, { hasPlace: Uint8Array.of(0, 1) })],
  ["02010000000000000a000000000003000204", grantOf(2, { isEndAwaited: true })],
  ["02010000000000000a000000000003000210", grantOf(2, { children: [undefined, CHILDREN] })],
  [
    "02010000000000040a000000000003000238",
    grantOf(2, {
      failures: ["", "a"],
      crashedTwice: Uint8Array.of(0, 1),
      hasPlace: Uint8Array.of(1, 1),
      children: [CHILDREN, { total: 0, done: 0, failed: 0, failedIndexes: [] }],
    }),
  ],
  [
    `16 01 43 020000000000 01 020506 0170 0166 70110100 02000000 02000000 02 04000000 6f110100 00`,
    { kind: "result", result: { children: CHILDREN, ...RESULT } },
  ],
  [
    `16 01 c3 016b 020000000000 01 020506 0170 0166 70110100 02000000 02000000 02 04000000 6f110100
     01 0000 080000000000 090000000000`,
    {
      kind: "result",
      result: { owner: "k", children: CHILDREN, waitingAt: WAITING_AT, ...RESULT },
    },
  ],
  [
    `16 01 63 020000000000 01 020506 0170 0166 70110100 02000000 02000000 02 04000000 6f110100
     01 0000 080000000000 090000000000 01 00 05000000 0200 020906 0000`,
    {
      kind: "result",
      result: {
        children: CHILDREN,
        waitingAt: WAITING_AT,
        places: { isClosed: true, allowFailures: false, sentTotal: 5, states: Uint8Array.of(9, 6) },
        ...RESULT,
      },
    },
  ],
  [
    "170002",
    { kind: "described", view: undefined, jobCounts: { stalledParents: 3, ...JOB_COUNTS } },
  ],
]);

const ROW = { id: 7, published: 1, filtered: 2, delivered: 3, deadLettered: 4, dropped: 5 };

function topicsWith(changes: Readonly<Record<string, unknown>>): object {
  const rows = [{ ...ROW, lastDropAtMs: 6, waiting: 0, ...changes }];
  return { kind: "topics", reports: [{ queueId: 1, nextOutboxNumber: 1, rows }] };
}

function decodeResult(result: object): EngineReply | undefined {
  const writer = new ByteWriter();
  writer.u8(0x1f);
  writePlainData(writer, result);
  return REPLY.decode(writer.take());
}

test.each([
  { kind: "topics" },
  { kind: "topics", reports: "" },
  { kind: "topics", reports: [undefined] },
  { kind: "topics", reports: [{ queueId: 1, nextOutboxNumber: 1, rows: "" }] },
  { kind: "topics", reports: [{ queueId: 1, nextOutboxNumber: 1, rows: [7] }] },
  { kind: "results", messages: 3 },
  { kind: "results", messages: "" },
  { kind: "results", messages: [{ queueId: 1 }] },
  { kind: "fates" },
])("the result %j is rejected, because a task of the engine would read it", (result) => {
  expect(decodeResult(result)).toBeUndefined();
});

test.each([...Object.keys(ROW), "lastDropAtMs", "waiting"])(
  "the counters of a topic are rejected unless %s is an integer in its range",
  (name) => {
    expect(decodeResult(topicsWith({ [name]: 8 }))).toBeDefined();
    for (const value of [undefined, "8", [8], -1, 0.5, 2 ** 53, Number.NaN])
      expect(decodeResult(topicsWith({ [name]: value }))).toBeUndefined();
  },
);

test("a failure's reason follows its message, and is ignored if it is unknown", () => {
  const plain = { kind: "failed", code: "THROTTLED", message: "later" } as const;
  const withReason = (reason: string): Uint8Array =>
    Uint8Array.of(...encodeReply(plain), reason.length, ...Buffer.from(reason));
  expect(encodeReply({ ...plain, reason: "memory-full" })).toEqual(withReason("memory-full"));
  expect(REPLY.decode(withReason("memory-full"))).toEqual({ ...plain, reason: "memory-full" });
  expect(REPLY.decode(withReason("from-a-newer-node"))).toEqual(plain);
});

test("a reply with an invalid enum value is rejected", () => {
  const reserved = { kind: "reserved", group: groupId(0), placement: 0, state: "active" } as const;
  const outcome = { ...reserved, queueId: queueId(1), created: true, replayed: false };
  const done = { destination: undefined, perSecond: undefined, failure: "none" } as const;
  const tasks = [{ ...TASK, ...done, status: "running" as const }];
  const entry = { ...ENTRY, state: "active", creation: undefined } as const;
  expectRejected(REPLY, { kind: "outcome", outcome: { kind: "rejected", reason: "malformed" } }, 2);
  expectRejected(REPLY, { kind: "outcome", outcome }, 14);
  expectRejected(REPLY, { kind: "tasks", tasks }, 19);
  expectRejected(REPLY, { kind: "tasks", tasks }, 20);
  expectRejected(REPLY, { kind: "found", entry }, 21);
  expectRejected(REPLY, { kind: "failed", code: "THROTTLED", message: "" }, 2, 0x58);
});

test("a reply with too many messages, tasks or tags is rejected", () => {
  const failures = Array.from({ length: 1_001 }, () => "");
  const done = { destination: undefined, perSecond: undefined, failure: "none" } as const;
  const tasks = Array.from({ length: 11 }, () => ({
    ...TASK,
    ...done,
    status: "running" as const,
  }));
  const read = (reply: EngineReply): unknown => REPLY.decode(encodeReply(reply));
  expect(read(grantOf(1_000, { failures: failures.slice(1) }))).toBeDefined();
  expect(read(grantOf(1_001, { failures }))).toBeUndefined();
  expect(read({ kind: "tasks", tasks: tasks.slice(1) })).toBeDefined();
  expect(read({ kind: "tasks", tasks })).toBeUndefined();
  const tags = new Map(Array.from({ length: 64 }, (_, i) => [`tag${i}`, ""] as const));
  expect(read({ kind: "described", view: { ...VIEW, tags } })).toBeDefined();
  tags.set("tag64", "");
  expect(read({ kind: "described", view: { ...VIEW, tags } })).toBeUndefined();
});
