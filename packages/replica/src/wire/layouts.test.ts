/**
 * Pins the wire formats that nodes of different versions exchange. Each message must keep its recorded bytes, must
 * survive a round trip, and must not be decoded from truncated or extended bytes.
 */
import { clusterTime, groupId, incarnation, logIndex, nodeId, term, toHex } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type Codec, expectRejected, type Pinned, pin } from "../../test/pinned-encodings.ts";
import type { EngineRequest } from "../api/engine-request.ts";
import { type BackupMessage, decodeBackupMessage, encodeBackupMessage } from "./backup-message.ts";
import { type DedupMessage, decodeDedupMessage, encodeDedupMessage } from "./dedup-message.ts";
import { controlFrame, decodeFrame, type Frame, type RaftPacket, raftFrame } from "./frame.ts";
import { decodeGroupMeta, encodeGroupMeta, type GroupMeta, newerGroupMeta } from "./group-meta.ts";
import { decodeRepairMessage, encodeRepairMessage, type RepairMessage } from "./repair-message.ts";
import { decodeRequest, encodeRequest } from "./request.ts";
import {
  decodeSnapshotMessage,
  encodeSnapshotMessage,
  type SnapshotMessage,
} from "./snapshot-message.ts";

const [one, two] = [nodeId(1), nodeId(2)];
const id16 = new Uint8Array(16).fill(7);
const data = Uint8Array.of(5, 6);

const FRAME: Codec<Frame> = {
  encode: (frame) => joined(frame.kind === "raft" ? raft(frame.packets) : controlFrame(frame)),
  decode: decodeFrame,
};

function raft(packets: readonly RaftPacket[]): Uint8Array[] {
  return raftFrame(packets.map((packet) => ({ ...packet, message: [packet.message, data] })));
}

function joined(chunks: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
}

const FRAMES: Pinned<Frame> = [
  [
    "02010000000000000003000500008005",
    { kind: "request", serial: 1, group: groupId(3), precondition: 5, request: data },
  ],
  [
    "02010000000000000003000000000005",
    { kind: "request", serial: 1, group: groupId(3), precondition: undefined, request: data },
  ],
  [
    "0d016301000000000000000300000000",
    { kind: "request", serial: 1, group: groupId(3), precondition: 0, callId: "c", request: data },
  ],
  ["0302000000000000000506", { kind: "reply", serial: 2, reply: data }],
  ["040300000000000000", { kind: "cancel", serial: 3 }],
  ["05010400000000000000", { kind: "greet", state: "new", term: term(4) }],
  ["0601000506", { kind: "snapshot", group: groupId(1), message: data }],
  ["0b01000506", { kind: "repair", group: groupId(1), message: data }],
  ["0c01000506", { kind: "dedup", group: groupId(1), message: data }],
  [
    "070100060000000000000003616263",
    { kind: "hash", group: groupId(1), index: logIndex(6), hash: "abc" },
  ],
  [
    "08030700000000000000080000000000",
    { kind: "status", role: "learner", term: term(7), applied: logIndex(8), clientUrl: "u" },
  ],
  ["0a126469736b2e66756c6c2c6c6f672e", { kind: "conditions", names: ["disk.full", "log.lost"] }],
  ["1102000000000000000100000000000000", { kind: "memory", budgetBytes: 2, usedBytes: 1 }],
  ["100201000300", { kind: "health", report: { load: "overloaded", hears: [nodeId(3)] } }],
  ["0a00", { kind: "conditions", names: [] }],
];

const REQUESTS: Pinned<EngineRequest> = [
  [
    "18 010000000000 0161 0162 0300",
    { kind: "schedules", queueId: queueId(1), name: "a", after: "b", limit: 3 },
  ],
  [
    "19 010000000000 07070707070707070707070707070707 09000000",
    { kind: "result", queueId: queueId(1), id: new Uint8Array(16).fill(7), waitMs: 9 },
  ],
  ["010506", { kind: "command", command: data }],
  ["02204e00000506", { kind: "receive", command: data, waitMs: 20_000 }],
  ["03 010000000000", { kind: "describe", queueId: queueId(1) }],
  ["04 066f7264657273", { kind: "find", name: "orders" }],
  ["05 026f72 066f7264657273 e803", { kind: "list", prefix: "or", after: "orders", limit: 1_000 }],
  ["10 07070707070707070707070707070707", { kind: "isKnown", hash: id16 }],
  ["13 010000000000", { kind: "locate", queueId: queueId(1) }],
  [
    "14 010000000000 02000000 03000000",
    { kind: "watch", queueId: queueId(1), waitMs: 2, polls: 3 },
  ],
  ["15 0506", { kind: "knowsReceive", command: data }],
  ["28", { kind: "catchUp" }],
  [
    "1b 010000000000 016101 01 0168 020000000000 03000000 05000000 0100 0600000000000000 0700000000000000 0108000000",
    {
      kind: "report",
      queueId: queueId(1),
      worker: { text: "a", isName: true },
      report: { host: "h", uptimeMs: 2, concurrency: 3, aborted: 5 },
      leases: [{ sequence: 6, token: 7, runningMs: 8 }],
    },
  ],
  ["16 010000000000", { kind: "drainStage", queueId: queueId(1) }],
  ["07 10 010000000000", { kind: "inspect", query: { kind: "history", queueId: queueId(1) } }],
  ["07 10 000000000000", { kind: "inspect", query: { kind: "history", queueId: 0 } }],
  [
    "07 19 010000000000 0200000000000000 0300",
    { kind: "inspect", query: { kind: "follow", queueId: queueId(1), after: 2, limit: 3 } },
  ],
  ["07 1b", { kind: "inspect", query: { kind: "ownerHistory" } }],
  ["07 46 010000000000", { kind: "inspect", query: { kind: "work", queueId: queueId(1) } }],
  [
    "07 47 010000000000 0161",
    { kind: "inspect", query: { kind: "groupWorkers", afterQueue: 1, afterName: "a" } },
  ],
  [
    "07 3c 010000000000 020000000000 0300",
    { kind: "inspect", query: { kind: "export", queueId: queueId(1), after: 2, limit: 3 } },
  ],
  ["06 010000000000", { kind: "moveTasks", queueId: queueId(1) }],
  [
    "07 01 010000000000 04 090000000000 6400 00040000",
    {
      kind: "inspect",
      query: {
        kind: "peek",
        queueId: queueId(1),
        order: "all",
        after: 9,
        limit: 100,
        bodyBytes: 1_024,
      },
    },
  ],
  [
    "07 02 010000000000 07070707070707070707070707070707",
    { kind: "inspect", query: { kind: "explain", queueId: queueId(1), id: id16 } },
  ],
  [
    "07 22 010000000000 07070707070707070707070707070707",
    { kind: "inspect", query: { kind: "find", queueId: queueId(1), id: id16 } },
  ],
  [
    "07 03 026f72 0200 0161 0162 07 01 01000000 0200",
    {
      kind: "inspect",
      query: {
        kind: "stats",
        search: "or",
        names: ["a", "b"],
        sort: "deleted",
        descending: true,
        offset: 1,
        limit: 2,
      },
    },
  ],
  [
    "07 03 00 0000 08 00 00000000 0200",
    {
      kind: "inspect",
      query: {
        kind: "stats",
        search: "",
        names: [],
        sort: "failed",
        descending: false,
        offset: 0,
        limit: 2,
      },
    },
  ],
  [
    "07 03 00 0000 00 00 00000000 0200",
    {
      kind: "inspect",
      query: {
        kind: "stats",
        search: "",
        names: [],
        sort: "name",
        descending: false,
        offset: 0,
        limit: 2,
      },
    },
  ],
];

const SNAPSHOTS: Pinned<SnapshotMessage> = [
  ["01 0200000000000000 0506", { kind: "offer", term: term(2), manifest: data }],
  ["02 07070707070707070707070707070707 07000000", { kind: "want", id: id16, chunkIndex: 7 }],
  [
    "03 07070707070707070707070707070707 07000000 0506",
    { kind: "chunk", id: id16, chunkIndex: 7, bytes: data },
  ],
  ["04 07070707070707070707070707070707 01", { kind: "done", id: id16, installed: true }],
  ["04 07070707070707070707070707070707 00", { kind: "done", id: id16, installed: false }],
  ["05 07070707070707070707070707070707", { kind: "gone", id: id16 }],
];

const REPAIR_MESSAGES: Pinned<RepairMessage> = [
  [
    "01010000000000000002000000000000",
    {
      kind: "request",
      serial: 1,
      target: { kind: "entry", entry: logIndex(2), length: 3, crc: 4 },
    },
  ],
  [
    "02010000000000000002000000000000",
    { kind: "request", serial: 1, target: { kind: "body", entry: logIndex(2), offset: 3 } },
  ],
  ["0301000000000000000506", { kind: "response", serial: 1, data }],
  ["040100000000000000", { kind: "response", serial: 1, data: undefined }],
  ["050100000000000000", { kind: "response", serial: 1, data: "lost" }],
];

const CALLS = { of: "calls", startedAt: 60_000 } as const;
const KEYS = { of: "keys", startedAt: 60_001 } as const;
const DEDUP_MESSAGES: Pinned<DedupMessage> = [
  ["01", { kind: "list" }],
  [
    "02 01 60ea00000000 090000000000 0300 02 61ea00000000 000000000000 0000",
    {
      kind: "periods",
      periods: [
        { ...CALLS, endedAt: 9, chunks: 3 },
        { ...KEYS, endedAt: 0, chunks: 0 },
      ],
    },
  ],
  ["03 02 61ea00000000 0200", { kind: "want", period: KEYS, chunk: 2 }],
  ["04 01 60ea00000000 0200 0506", { kind: "chunk", period: CALLS, chunk: 2, records: data }],
];

const OFFER = { index: logIndex(2), chunkCount: 3, bytes: 4, keyCount: 5, keyBytes: 6 };
const BACKUP_MESSAGES: Pinned<BackupMessage> = [
  ["01 010000000000", { kind: "prepare", attempt: 1 }],
  ["02 010000000000", { kind: "poll", attempt: 1 }],
  ["03 010000000000", { kind: "renew", attempt: 1 }],
  ["04 010000000000", { kind: "release", attempt: 1 }],
  ["05 010000000000 02000000", { kind: "read", attempt: 1, part: 2 }],
  ["06 010000000000 00", { kind: "status", attempt: 1, state: "waiting" }],
  ["06 010000000000 01", { kind: "status", attempt: 1, state: "armed" }],
  ["06 010000000000 02", { kind: "status", attempt: 1, state: "capturing" }],
  ["06 010000000000 03", { kind: "status", attempt: 1, state: "ready" }],
  ["06 010000000000 04", { kind: "status", attempt: 1, state: "busy" }],
  ["06 010000000000 05", { kind: "status", attempt: 1, state: "failed" }],
  [
    "07 010000000000 0200000000000000 03000000 0400000000000000 05000000 0600000000000000 0506",
    { kind: "offer", attempt: 1, offer: { ...OFFER, manifest: data } },
  ],
  ["08 010000000000 02000000 0506", { kind: "data", attempt: 1, part: 2, bytes: data }],
];

const META: GroupMeta = {
  membership: {
    index: logIndex(1),
    membership: {
      members: [
        { id: one, incarnation: incarnation(1), role: "voter" },
        { id: two, incarnation: incarnation(2), role: "joining" },
      ],
      outgoing: [{ id: one, incarnation: incarnation(3), role: "learner" }],
      lastIncarnation: incarnation(4),
    },
  },
  recorded: [{ node: one, incarnation: incarnation(1), boot: 5, match: logIndex(6) }],
};

const SNAPSHOT = { encode: encodeSnapshotMessage, decode: decodeSnapshotMessage };
const REPAIR = { encode: encodeRepairMessage, decode: decodeRepairMessage };
const DEDUP = { encode: encodeDedupMessage, decode: decodeDedupMessage };
const BACKUP = { encode: encodeBackupMessage, decode: decodeBackupMessage };
const GROUP_META = { encode: encodeGroupMeta, decode: decodeGroupMeta };

pin("a frame", FRAME, FRAMES);
pin("a request", { encode: encodeRequest, decode: decodeRequest }, REQUESTS);
pin("a snapshot message", SNAPSHOT, SNAPSHOTS);
pin("a repair message", REPAIR, REPAIR_MESSAGES);
pin("a deduplication sync message", DEDUP, DEDUP_MESSAGES);
pin("a backup message", BACKUP, BACKUP_MESSAGES);
pin("group metadata", GROUP_META, [
  [
    `01 0100000000000000 04000000 0200 0100 01000000 00 0200 02000000 02 0100 0100 03000000 01
     0100 0100 01000000 0500000000000000 0600000000000000`,
    META,
  ],
]);

test("a message with an invalid enum value is rejected", () => {
  const request = { encode: encodeRequest, decode: decodeRequest };
  const stats = { search: "", names: [], sort: "name", descending: true, offset: 0 } as const;
  const peek = { queueId: queueId(1), order: "all", after: 0, limit: 1, bodyBytes: 0 } as const;
  const status = { term: term(7), applied: logIndex(8), clientUrl: "u" };
  const entry = { kind: "entry", entry: logIndex(2), length: 3, crc: 4 } as const;
  expectRejected(FRAME, { kind: "greet", state: "new", term: term(4) }, 1);
  expectRejected(FRAME, { kind: "status", role: "leader", ...status }, 1);
  expectRejected(request, { kind: "inspect", query: { kind: "peek", ...peek } }, 8);
  expectRejected(request, { kind: "inspect", query: { kind: "stats", ...stats, limit: 1 } }, 5);
  expectRejected(DEDUP, { kind: "periods", periods: [{ ...CALLS, endedAt: 9, chunks: 3 }] }, 1);
  expectRejected(DEDUP, { kind: "want", period: CALLS, chunk: 1 }, 1, 0);
  expectRejected(DEDUP, { kind: "chunk", period: CALLS, chunk: 1, records: data }, 1);
  expectRejected(REPAIR, { kind: "request", serial: 1, target: entry }, 0, 6);
  expectRejected(BACKUP, { kind: "status", attempt: 1, state: "busy" }, 7, 6);
  expectRejected(GROUP_META, META, 21);
});

test.each<EngineRequest>([
  { kind: "result", queueId: queueId(1), id: id16, waitMs: 9 },
  { kind: "results", queueId: queueId(1), ids: [id16, id16], waitMs: 9 },
  { kind: "inspect", query: { kind: "explain", queueId: queueId(1), id: id16 } },
])("a decoded $kind request does not retain the frame's buffer", (request) => {
  const bytes = encodeRequest(request);
  const decoded = decodeRequest(bytes);
  bytes.fill(0);
  expect(decoded).toEqual(request);
});

test("a features frame with more than 1,000 names is rejected", () => {
  const names = Array.from({ length: 1_001 }, (_, i) => `${i}`);
  const features = { kind: "features", members: [], nodeInfo: "" } as const;
  expect(FRAME.decode(FRAME.encode({ ...features, names: names.slice(1) }))).toBeDefined();
  expect(FRAME.decode(FRAME.encode({ ...features, names }))).toBeUndefined();
});

test("Raft messages of several groups share a frame, each with its own time field", () => {
  const message = Uint8Array.of(9);
  const untimed = { clusterTime: undefined, estimatedTime: undefined, message };
  const packets = [
    { ...untimed, group: groupId(1) },
    { ...untimed, group: groupId(2), clusterTime: clusterTime(3) },
    { ...untimed, group: groupId(4), estimatedTime: clusterTime(5) },
  ];
  const bytes = joined(raft(packets));
  const heads = ["010000000000000000", "020001030000000000", "040002050000000000"];
  expect(toHex(bytes)).toBe(["01", ...heads.map((head) => `${head}03000000090506`)].join(""));
  const read = packets.map((packet) => ({ ...packet, message: Uint8Array.of(9, 5, 6) }));
  expect(decodeFrame(bytes)).toEqual({ kind: "raft", packets: read });
  for (let at = 0; at < bytes.length; at++) {
    const cut = decodeFrame(bytes.slice(0, at));
    // A truncated frame is valid only if it ends after a complete packet.
    if (cut !== undefined) expect([17, 33]).toContain(at);
  }
});

test("an encoding error leaves no bytes in the next frame", () => {
  const cancel = { kind: "cancel", serial: 3 } as const;
  const packet = {
    group: groupId(1),
    clusterTime: undefined,
    estimatedTime: undefined,
    message: data,
  };
  const expected = [joined(controlFrame(cancel)), joined(raft([packet]))];
  for (const make of [() => controlFrame(cancel), () => raft([packet])]) {
    expect(() => controlFrame({ kind: "cancel", serial: -1 })).toThrow();
    expect(expected).toContainEqual(joined(make()));
  }
});

test("group metadata of a newer version is distinguished from malformed bytes", () => {
  const bytes = encodeGroupMeta(META);
  expect(newerGroupMeta(bytes)).toBeUndefined();
  expect(newerGroupMeta(new Uint8Array(0))).toBeUndefined();
  const later = bytes.with(0, 2);
  expect(newerGroupMeta(later)).toEqual({ what: "the membership", found: 2, supported: 1 });
  expect([decodeGroupMeta(later), decodeGroupMeta(bytes.with(0, 0))]).toEqual([
    undefined,
    undefined,
  ]);
});

test.each([
  ["01000000", { extraPolls: 1 }],
  ["0100016101", { workers: [{ text: "a", isName: true }] }],
  ["010001610001000000", { workers: [{ text: "a", isName: false }], extraPolls: 1 }],
])("a watch that ends with %s has the fields %j", (end, fields) => {
  const watch = { kind: "watch", queueId: queueId(1), waitMs: 2, polls: 3, ...fields } as const;
  const bytes = encodeRequest(watch);
  expect(toHex(bytes)).toBe(`140100000000000200000003000000${end}`);
  expect(decodeRequest(bytes)).toEqual(watch);
});
