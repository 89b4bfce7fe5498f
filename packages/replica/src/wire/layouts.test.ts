/**
 * Pins the wire formats that nodes of different versions exchange. Each message must keep its leading bytes, which hold
 * its kind and flags, must survive a round trip, and must not be decoded from truncated or extended bytes.
 */
import { clusterTime, groupId, incarnation, logIndex, nodeId, term, toHex } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type Codec, expectRejected, type Pinned, pin } from "../../test/pinned-encodings.ts";
import type { EngineRequest } from "../api/engine-request.ts";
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
  ["0a00", { kind: "conditions", names: [] }],
];

const REQUESTS: Pinned<EngineRequest> = [
  [
    "18010000000000016101620300",
    { kind: "schedules", queueId: queueId(1), name: "a", after: "b", limit: 3 },
  ],
  [
    "190100000000000707",
    { kind: "result", queueId: queueId(1), id: new Uint8Array(16).fill(7), waitMs: 9 },
  ],
  ["010506", { kind: "command", command: data }],
  ["02204e00000506", { kind: "receive", command: data, waitMs: 20_000 }],
  ["03010000000000", { kind: "describe", queueId: queueId(1) }],
  ["04066f7264657273", { kind: "find", name: "orders" }],
  ["05026f72066f7264657273e803", { kind: "list", prefix: "or", after: "orders", limit: 1_000 }],
  ["06010000000000", { kind: "moveTasks", queueId: queueId(1) }],
  [
    "07010100000000000409000000000064",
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
    "07020100000000000707070707070707",
    { kind: "inspect", query: { kind: "explain", queueId: queueId(1), id: id16 } },
  ],
  [
    "0703026f720200016101620701010000",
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
    "07030000000000000000000200",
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
  ["0102000000000000000506", { kind: "offer", term: term(2), manifest: data }],
  ["02070707070707070707070707070707", { kind: "want", id: id16, chunkIndex: 7 }],
  ["03070707070707070707070707070707", { kind: "chunk", id: id16, chunkIndex: 7, bytes: data }],
  ["04070707070707070707070707070707", { kind: "done", id: id16, installed: true }],
  ["04070707070707070707070707070707", { kind: "done", id: id16, installed: false }],
  ["05070707070707070707070707070707", { kind: "gone", id: id16 }],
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
    "020160ea000000000900000000000300",
    {
      kind: "generations",
      generations: [
        { ...CALLS, endedAt: 9, chunks: 3 },
        { ...KEYS, endedAt: 0, chunks: 0 },
      ],
    },
  ],
  ["030261ea000000000200", { kind: "want", generation: KEYS, chunk: 2 }],
  ["040160ea0000000002000506", { kind: "chunk", generation: CALLS, chunk: 2, records: data }],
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
const GROUP_META = { encode: encodeGroupMeta, decode: decodeGroupMeta };

pin("a frame", FRAME, FRAMES);
pin("a request", { encode: encodeRequest, decode: decodeRequest }, REQUESTS);
pin("a snapshot message", SNAPSHOT, SNAPSHOTS);
pin("a repair message", REPAIR, REPAIR_MESSAGES);
pin("a deduplication sync message", DEDUP, DEDUP_MESSAGES);
pin("group metadata", GROUP_META, [["01010000000000000004000000020001", META]]);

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
  expectRejected(
    DEDUP,
    { kind: "generations", generations: [{ ...CALLS, endedAt: 9, chunks: 3 }] },
    1,
  );
  expectRejected(DEDUP, { kind: "want", generation: CALLS, chunk: 1 }, 1, 0);
  expectRejected(DEDUP, { kind: "chunk", generation: CALLS, chunk: 1, records: data }, 1);
  expectRejected(REPAIR, { kind: "request", serial: 1, target: entry }, 0, 6);
  expectRejected(GROUP_META, META, 21);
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
