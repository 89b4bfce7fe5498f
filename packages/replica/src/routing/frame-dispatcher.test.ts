/** Tests that each kind of peer frame reaches the right component of the engine. */
import { groupId, incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import type { RaftMessage } from "@kqueuey/raft";
import { beforeEach, describe, expect, test } from "vitest";
import { frameDispatcherDefaults } from "../../test/default-deps.ts";
import { FEATURES, PeerFeatures } from "../wire/features.ts";
import type { Frame } from "../wire/frame.ts";
import { encodeRaftMessage } from "../wire/raft-message.ts";
import { encodeRepairMessage } from "../wire/repair-message.ts";
import { encodeSnapshotMessage } from "../wire/snapshot-message.ts";
import { FrameDispatcher } from "./frame-dispatcher.ts";

const GROUP = groupId(0);
const PEER = nodeId(2);
const NOW = monotonic(70);
/** A malformed message, and a message of a kind from a newer version. */
const [GARBAGE, LATER] = [new Uint8Array(0), Uint8Array.of(200)];

describe("FrameDispatcher", () => {
  /** The calls that the handlers received. */
  let calls: unknown[][] = [];
  let dispatcher = dispatcherOf(() => undefined);
  beforeEach(() => {
    calls = [];
    dispatcher = dispatcherOf((...what) => calls.push(what));
  });
  const dispatch = (frame: Frame, channel: "main" | "bulk" = "main"): unknown[][] => {
    dispatcher.dispatch({ from: PEER, channel }, frame, NOW);
    return calls.splice(0);
  };

  test.each<[Frame, unknown[]]>([
    [
      { kind: "request", serial: 4, group: GROUP, precondition: undefined, request: GARBAGE },
      ["request", PEER, 4],
    ],
    [{ kind: "reply", serial: 5, reply: LATER }, ["reply", PEER, 5, LATER]],
    [{ kind: "cancel", serial: 6 }, ["cancel", PEER, 6]],
    [{ kind: "greet", state: "fresh", term: term(0) }, ["greeted", PEER, "fresh"]],
    [{ kind: "hash", group: GROUP, index: logIndex(9), hash: "ab" }, ["hash", GROUP, PEER, "ab"]],
    [{ kind: "dedup", group: GROUP, message: LATER }, ["dedup", GROUP, PEER, LATER]],
    [{ kind: "backup", group: GROUP, message: LATER }, ["backup", GROUP, PEER, LATER]],
    [{ kind: "conditions", names: ["slow"] }, ["conditions", PEER, ["slow"]]],
    [
      {
        kind: "groups",
        isCurrent: true,
        probe: 1,
        echo: { boot: 0, probe: 0 },
        report: { boot: 7, metadataIndex: logIndex(3), replicas: [] },
      },
      ["groups", PEER, 7],
    ],
  ])("a frame is passed to its handler: %o", (frame, expected) => {
    expect(dispatch(frame)).toEqual([expected]);
  });

  test("a status frame updates the peer's status and triggers the status callback", () => {
    const status = { role: "leader", term: term(1), applied: logIndex(3), clientUrl: "" } as const;
    expect(dispatch({ kind: "status", ...status })).toEqual([
      ["status", PEER, "leader", NOW],
      ["statusReceived"],
    ]);
  });

  test("a snapshot frame is accepted only on the bulk channel", () => {
    const message = encodeSnapshotMessage({ kind: "gone", id: new Uint8Array(16) });
    const frame = { kind: "snapshot", group: GROUP, message } as const;
    expect(dispatch(frame, "bulk")).toEqual([["snapshot", GROUP, PEER, "gone", NOW]]);
    expect(dispatch(frame, "main")).toEqual([["newer", PEER, "snapshot messages", undefined]]);
    expect(dispatch({ ...frame, message: LATER }, "bulk")).toEqual([
      ["newer", PEER, "snapshot messages", 200],
    ]);
  });

  test("the messages in a Raft frame are dispatched by group, and those that name a different sender are dropped", () => {
    const identity = { incarnation: incarnation(1), boot: 1, bootLastIndex: logIndex(0) };
    const nodeInfo = { from: PEER, to: nodeId(1), term: term(1), round: 1 } as const;
    const response: RaftMessage = { kind: "heartbeat-response", ...nodeInfo, identity };
    const heartbeat: RaftMessage = { kind: "heartbeat", ...nodeInfo, commit: logIndex(0) };
    const packet = (group: number, message: RaftMessage | Uint8Array) => ({
      group: groupId(group),
      clusterTime: undefined,
      estimatedTime: undefined,
      message: message instanceof Uint8Array ? message : Buffer.concat(encodeRaftMessage(message)),
    });
    const packets = [
      packet(0, { ...response, from: nodeId(3) }),
      packet(0, LATER),
      packet(0, response),
      packet(1, response),
      packet(2, heartbeat),
      packet(9, heartbeat),
    ];
    expect(dispatch({ kind: "raft", packets })).toEqual([
      ["newer", PEER, "raft messages", 200],
      ["answered", PEER, NOW],
      ["raft", 0, "heartbeat-response", NOW],
      ["raft", 1, "heartbeat-response", NOW],
      ["raft", 2, "heartbeat", NOW],
    ]);
  });

  test("a repair frame is dispatched if it decodes and dropped otherwise", () => {
    const message = encodeRepairMessage({ kind: "response", serial: 1, data: undefined });
    const frame = { kind: "repair", group: GROUP, message } as const;
    expect(dispatch(frame)).toEqual([["repair", PEER, GROUP, "response"]]);
    expect(dispatch({ ...frame, message: GARBAGE })).toEqual([]);
  });

  test("a peer's first report of its features triggers an immediate repair retry", () => {
    const features = { kind: "features", members: [], nodeInfo: "x" } as const;
    const baseCalls = [
      ["members", PEER],
      ["nodeInfo", PEER, "x"],
    ];
    expect(dispatch({ ...features, names: FEATURES })).toEqual([...baseCalls, ["welcome", PEER]]);
    expect(dispatch({ ...features, names: FEATURES })).toEqual(baseCalls);
  });

  test("a frame for an unknown group is dropped", () => {
    const message = encodeSnapshotMessage({ kind: "gone", id: new Uint8Array(16) });
    const group = groupId(9);
    expect(dispatch({ kind: "snapshot", group, message }, "bulk")).toEqual([]);
    expect(dispatch({ kind: "dedup", group, message })).toEqual([]);
    expect(dispatch({ kind: "hash", group, index: logIndex(1), hash: "" })).toEqual([]);
  });
});

/** Creates a dispatcher that hosts groups 0 to 8 and records every handler call. */
function dispatcherOf(record: (...what: unknown[]) => void): FrameDispatcher {
  return new FrameDispatcher({
    ...frameDispatcherDefaults(),
    memoryMonitor: { onReport: () => undefined },
    health: { recordFrame: () => undefined, onReport: () => undefined },
    router: {
      onReply: (from, serial, reply) => record("reply", from, serial, reply),
      forwarded: {
        onRequest: (from, { serial }) => record("request", from, serial),
        onCancel: (from, serial) => record("cancel", from, serial),
      },
    },
    features: new PeerFeatures(() => undefined),
    peers: {
      onStatus: (from, { role }, nowMs) => record("status", from, role, nowMs),
      onConditions: (from, names) => record("conditions", from, names),
      diskSpace: { onReport: () => undefined },
      onNodeInfo: (from, text) => record("nodeInfo", from, text),
      trips: { responded: (from, nowMs) => record("answered", from, nowMs) },
    },
    addressBook: { recordAddresses: (from) => record("members", from) },
    repair: () => ({
      onMessage: (from, group, { kind }) => record("repair", from, group, kind),
      peerAvailable: (peer) => record("welcome", peer),
    }),
    replica: (group) => {
      if (group > 8) return undefined;
      return {
        onMessage: ({ kind }, _packet, nowMs) => record("raft", group, kind, nowMs),
        onSnapshotMessage: (from, { kind }, nowMs) => record("snapshot", group, from, kind, nowMs),
        onHash: (from, { hash }) => record("hash", group, from, hash),
        dedupSync: { onMessage: (from, message) => record("dedup", group, from, message) },
      };
    },
    onBackupMessage: (from, group, message) => record("backup", group, from, message),
    greeted: (from, { state }) => record("greeted", from, state),
    groupsReported: (from, { report }) => record("groups", from, report.boot),
    statusReceived: () => record("statusReceived"),
    reportUnknownKind: (from, of, kind) => record("newer", from, of, kind),
  });
}
