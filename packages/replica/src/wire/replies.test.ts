/**
 * Pins the wire format of the leader's replies, which nodes of different versions exchange. Each reply must keep its
 * leading bytes, must survive a round trip, and must not be decoded from truncated or extended bytes.
 */
import { ByteReader, clusterTime, duration, groupId, nodeId } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  type GrantedOutcome,
  type Outcome,
  type QueueView,
  queueId,
  type ScheduleView,
  sequence,
  sessionId,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { putScheduleOf } from "../../test/job-commands.ts";
import { type Codec, expectRejected, type Pinned, pin } from "../../test/pinned-encodings.ts";
import type { EngineReply } from "../api/engine-request.ts";
import type { InspectedMessage, InspectResult } from "../api/inspect-query.ts";
import { creationOf, ManualLog } from "../testing/manual-log.ts";
import { decodeReply, encodeReply } from "./reply.ts";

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
  ["0601000000000001", { kind: "session", sessionId: sessionId(1), replayed: true }],
  ["0601000000000000", { kind: "session", sessionId: sessionId(1), replayed: false }],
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
    retentionMs: 5,
    maximumMessageBytes: 6,
    receiveWaitMs: 7,
    deadLetter: { queueId: queueId(1), group: groupId(9), maximumReceives: 10 },
    fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: true },
    fairness: { inFlightMin: 1, inFlightPercent: 12 },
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
const PLAIN = { ...SEEN.view, untilMs: undefined, sourceQueue: undefined, failure: "" };
const COUNTS = { available: 1, inFlight: 2, delayed: 3, sent: 4, received: 5, deleted: 6 };
const UNKNOWN = { deadLetterQueue: undefined, ahead: 0, isAheadInGroups: false };

const INSPECT_RESULTS: Pinned<InspectResult> = [
  ["00", { kind: "no-queue" }],
  ["010000000000000000", { kind: "peeked", messages: [], nextAfter: undefined }],
  [
    "01010000000000020001000000000003",
    { kind: "peeked", messages: [SEEN, { ...SEEN, record: undefined }], nextAfter: sequence(1) },
  ],
  [
    "020100000000000c0000000000010300",
    {
      kind: "explained",
      why: {
        deadLetterQueue: queueId(1),
        ahead: 12,
        isAheadInGroups: true,
        isNoisy: false,
        isFull: false,
      },
      message: SEEN,
      blocker: PLAIN,
      waiting: 3,
      lastReceiveAgoMs: 0,
    },
  ],
  [
    "02000000000000000000000000020000",
    {
      kind: "explained",
      why: { ...UNKNOWN, isNoisy: true, isFull: false },
      message: undefined,
      blocker: undefined,
      waiting: 0,
      lastReceiveAgoMs: undefined,
    },
  ],
  [
    "02000000000000000000000000040000",
    {
      kind: "explained",
      why: { ...UNKNOWN, isNoisy: false, isFull: true },
      message: { ...SEEN, view: PLAIN },
      blocker: undefined,
      waiting: 0,
      lastReceiveAgoMs: 9,
    },
  ],
  [
    "03080000000b00000001000000000002",
    {
      kind: "stats",
      queues: [
        {
          id: queueId(1),
          name: "orders",
          deadLetterQueue: 0,
          ...COUNTS,
          oldestSecond: 0,
          waiting: 7,
        },
        {
          id: queueId(2),
          name: "late",
          deadLetterQueue: queueId(1),
          ...COUNTS,
          oldestSecond: undefined,
          waiting: 0,
        },
      ],
      found: 8,
      total: { ...COUNTS, oldestSecond: 9, waiting: 10 },
      queueCount: 11,
    },
  ],
];

/** A body record with a valid length. These tests do not verify its checksum. */
const RECORD = Uint8Array.of(2, 0, 0, 0, 0, 0, 0, 0, 5, 6);

function grantOf(count: number, more: Partial<GrantedOutcome>): EngineReply {
  const column = (from: number): Float64Array =>
    Float64Array.from({ length: count }, (_, i) => from + i);
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queueId(1),
    replayed: false,
    grantFirst: 10,
    grantCount: count + 1,
    count,
    leaseMs: duration(30_000),
    nowMs: clusterTime(1_234),
    sequences: column(100),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: column(10),
    deadlines: column(31_234),
    receiveCounts: Uint32Array.from(column(2)),
    firstReceived: column(1_700_000_000_000),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
    ...more,
  };
  return {
    kind: "granted",
    grant,
    records: Array.from({ length: count }, () => RECORD),
    checked: false,
  };
}

const ORIGINS = {
  originQueues: Float64Array.of(3, 0),
  originSequences: Float64Array.of(4, 0),
  sourceQueues: Float64Array.of(0, 5),
};
const TASK = { taskId: id16, moved: 7, toMove: 9, startedAtMs: 1_700_000_000_000 };
const ENTRY = { name: "orders", queueId: queueId(1), group: groupId(2), placement: 3 };

const REPLIES: Pinned<EngineReply> = [
  ...OUTCOMES.map(([begins, outcome]) => [`01${begins}`, { kind: "outcome", outcome }] as const),
  ...INSPECT_RESULTS.map(
    ([begins, result]) => [`09${begins}`, { kind: "inspected", result }] as const,
  ),
  ["02010000000000000a00000000000100", grantOf(0, {})],
  ["02010000000000010a00000000000300", grantOf(2, { replayed: true })],
  ["02010000000000020a00000000000300", grantOf(2, ORIGINS)],
  ["02010000000000040a00000000000300", grantOf(2, { failures: ["", "no such customer"] })],
  ["0300", { kind: "described", view: undefined }],
  ["0301010000000000066f726465727302", { kind: "described", view: VIEW }],
  [
    "0301010000000000066f726465727302",
    { kind: "described", view: { ...VIEW, attributes: DEFAULT_ATTRIBUTES } },
  ],
  ["0800", { kind: "tasks", tasks: undefined }],
  [
    "08010207070707070707070707070707",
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
  ["0400", { kind: "found", entry: undefined }],
  [
    "0401066f726465727301000000000002",
    { kind: "found", entry: { ...ENTRY, state: "deleting", creation: undefined } },
  ],
  ["05020001610162", { kind: "listed", names: ["a", "b"] }],
  ["06095448524f54544c4544056c617465", { kind: "failed", code: "THROTTLED", message: "later" }],
  ["070100", { kind: "not-leader", leader: nodeId(1) }],
  ["070000", { kind: "not-leader", leader: 0 }],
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
const ATTEMPTS = [{ number: 1, failedAtMs: 2, failure: "no" }];
const JOB = {
  priority: "low",
  slot: "a",
  expiresAt: 8,
  progress: "1/2",
  keepsResult: true,
  waitsForSlot: false,
} as const;
const SEEN_JOB = { ...SEEN, view: { ...SEEN.view, job: { ...JOB, attempts: ATTEMPTS } } };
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
  log.write(creationOf(queueId(1), "orders"), putScheduleOf(queueId(1), "a"));
  const progress = { isPaused: true, nextTickMs: 3, lastTickMs: 4, lastSequence: 5 };
  return log.machine.jobs
    .schedules(queueId(1), { after: "", limit: 1 })
    ?.map((each) => ({ ...each, ...progress }));
}

pin("a reply at feature level 5", REPLY, [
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
  ["0301", { kind: "described", view: JOB_VIEW }],
  ["0301", { kind: "described", view: { ...JOB_VIEW, isSealed: true }, jobCounts: JOB_COUNTS }],
  [
    "0901",
    {
      kind: "inspected",
      result: { kind: "peeked", messages: [SEEN_JOB, SEEN], nextAfter: undefined },
    },
  ],
  [
    "09020000000000000000000000002002060000000000",
    {
      kind: "inspected",
      result: {
        kind: "explained",
        why: {
          ...UNKNOWN,
          isNoisy: false,
          isFull: false,
          restriction: { reason: "group-rate", untilMs: 5 },
        },
        message: SEEN_JOB,
        blocker: SEEN_JOB.view,
        waiting: 0,
        lastReceiveAgoMs: undefined,
      },
    },
  ],
  ["150000", { kind: "schedules", schedules: undefined, hasMore: false }],
  ["15010101000100000000000161", { kind: "schedules", schedules: schedulesOf(), hasMore: true }],
  ["1600", { kind: "result", result: undefined }],
  ["1601030200000000000102050601700166", { kind: "result", result: RESULT }],
]);

test("a reply with an invalid enum value is rejected", () => {
  const reserved = { kind: "reserved", group: groupId(0), placement: 0, state: "active" } as const;
  const outcome = { ...reserved, queueId: queueId(1), created: true, replayed: false };
  const done = { destination: undefined, perSecond: undefined, failure: "none" } as const;
  const tasks = [{ ...TASK, ...done, status: "running" as const }];
  const result = { kind: "peeked", messages: [SEEN], nextAfter: undefined } as const;
  const entry = { ...ENTRY, state: "active", creation: undefined } as const;
  expectRejected(REPLY, { kind: "outcome", outcome: { kind: "rejected", reason: "malformed" } }, 2);
  expectRejected(REPLY, { kind: "outcome", outcome }, 14);
  expectRejected(REPLY, { kind: "tasks", tasks }, 19);
  expectRejected(REPLY, { kind: "tasks", tasks }, 20);
  expectRejected(REPLY, { kind: "found", entry }, 21);
  expectRejected(REPLY, { kind: "failed", code: "THROTTLED", message: "" }, 2, 0x58);
  expectRejected(REPLY, { kind: "inspected", result }, 16);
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
test("a negative time is encoded as zero and a fractional one is rounded down", () => {
  const total = { ...COUNTS, oldestSecond: -5, waiting: 0 };
  const stats = { kind: "stats", queues: [], found: 0, total, queueCount: 0 } as const;
  const result = REPLY.decode(encodeReply({ kind: "inspected", result: stats }));
  expect(result).toMatchObject({ result: { total: { oldestSecond: 0 } } });
  const why = { ...UNKNOWN, isNoisy: false, isFull: false };
  const nothing = { message: undefined, blocker: undefined, waiting: 0 };
  const explained = { kind: "explained", why, ...nothing, lastReceiveAgoMs: 7.9 } as const;
  const decoded = REPLY.decode(encodeReply({ kind: "inspected", result: explained }));
  expect(decoded).toMatchObject({ result: { lastReceiveAgoMs: 7 } });
});

test("a queue's durations are clamped to 32 bits on the wire", () => {
  const longest = 4_294_967_295;
  const attributes = { ...VIEW.attributes, delayMs: longest, retentionMs: longest };
  // A duration above 24.8 days is stored in whole seconds, so the native API's maximum is rounded up slightly.
  const longer = { ...attributes, delayMs: 31_536_000_000, retentionMs: 4_294_968_000 };
  const decoded = REPLY.decode(
    encodeReply({ kind: "described", view: { ...VIEW, attributes: longer } }),
  );
  expect(decoded).toMatchObject({ view: { attributes } });
});
