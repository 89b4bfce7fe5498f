/** Tests that each kind of peer frame reaches the right component of the engine. */
import { groupId, incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import type { RaftMessage } from "@kqueuey/raft";
import { beforeEach, describe, expect, test } from "vitest";
import { FrameIntake } from "./frame-intake.ts";
import { encodeCopyMessage } from "./wire/copy-message.ts";
import { COPIES, PeerFeatures } from "./wire/features.ts";
import type { Frame } from "./wire/frame.ts";
import { encodeRaftMessage } from "./wire/raft-message.ts";
import { encodeSnapshotMessage } from "./wire/snapshot-message.ts";

const GROUP = groupId(0);
const PEER = nodeId(2);
const NOW = monotonic(70);
/** A malformed message, and a message of a kind from a newer version. */
const [GARBAGE, LATER] = [new Uint8Array(0), Uint8Array.of(200)];

describe("a frame of another node", () => {
  /** The calls that the handlers received. */
  let told: unknown[][] = [];
  let intake = intakeOf(() => undefined);
  beforeEach(() => {
    told = [];
    intake = intakeOf((...what) => told.push(what));
  });
  const take = (frame: Frame, channel: "main" | "bulk" = "main"): unknown[][] => {
    intake.take({ from: PEER, channel }, frame, NOW);
    return told.splice(0);
  };

  test.each<[Frame, unknown[]]>([
    [
      { kind: "request", serial: 4, group: GROUP, terms: undefined, request: GARBAGE },
      ["request", PEER, 4],
    ],
    [{ kind: "reply", serial: 5, reply: LATER }, ["reply", PEER, 5, LATER]],
    [{ kind: "cancel", serial: 6 }, ["cancel", PEER, 6]],
    [{ kind: "greet", state: "fresh", term: term(0) }, ["greeted", PEER, "fresh"]],
    [{ kind: "hash", group: GROUP, index: logIndex(9), hash: "ab" }, ["hash", GROUP, PEER, "ab"]],
    [{ kind: "ages", group: GROUP, message: LATER }, ["ages", GROUP, PEER, LATER]],
    [{ kind: "conditions", names: ["slow"] }, ["conditions", PEER, ["slow"]]],
  ])("goes to whom it is for: %o", (frame, expected) => {
    expect(take(frame)).toEqual([expected]);
  });

  test("of its status is news for people, too", () => {
    const status = { role: "leader", term: term(1), applied: logIndex(3), clientUrl: "" } as const;
    expect(take({ kind: "status", ...status })).toEqual([
      ["status", PEER, "leader", NOW],
      ["toldStatus"],
    ]);
  });

  test("of a snapshot comes by the bulk connection alone", () => {
    const message = encodeSnapshotMessage({ kind: "gone", id: new Uint8Array(16) });
    const frame = { kind: "snapshot", group: GROUP, message } as const;
    expect(take(frame, "bulk")).toEqual([["snapshot", GROUP, PEER, "gone", NOW]]);
    expect(take(frame, "main")).toEqual([["newer", PEER, "snapshot messages", undefined]]);
    expect(take({ ...frame, message: LATER }, "bulk")).toEqual([
      ["newer", PEER, "snapshot messages", 200],
    ]);
  });

  test("of raft has messages of several groups; those that speak for another node are passed over", () => {
    const identity = { incarnation: incarnation(1), boot: 1, bootLastIndex: logIndex(0) };
    const about = { from: PEER, to: nodeId(1), term: term(1), round: 1 } as const;
    const answer: RaftMessage = { kind: "heartbeat-response", ...about, identity };
    const heartbeat: RaftMessage = { kind: "heartbeat", ...about, commit: logIndex(0) };
    const packet = (group: number, message: RaftMessage | Uint8Array) => ({
      group: groupId(group),
      clusterTime: undefined,
      reckoned: undefined,
      message: message instanceof Uint8Array ? message : Buffer.concat(encodeRaftMessage(message)),
    });
    const packets = [
      packet(0, { ...answer, from: nodeId(3) }),
      packet(0, LATER),
      packet(1, answer),
      packet(2, heartbeat),
      packet(9, heartbeat),
    ];
    expect(take({ kind: "raft", packets })).toEqual([
      ["newer", PEER, "raft messages", 200],
      ["answered", PEER, NOW],
      ["raft", 1, "heartbeat-response", NOW],
      ["raft", 2, "heartbeat", NOW],
    ]);
  });

  test("that asks for lost bytes is heard when it can be read", () => {
    const message = encodeCopyMessage({ kind: "answer", serial: 1, lent: undefined });
    const frame = { kind: "copy", group: GROUP, message } as const;
    expect(take(frame)).toEqual([["copy", PEER, GROUP, "answer"]]);
    expect(take({ ...frame, message: GARBAGE })).toEqual([]);
  });

  test("that says for the first time that its program gives copies has it asked at once", () => {
    const features = { kind: "features", members: [], about: "x" } as const;
    const heard = [
      ["members", PEER],
      ["about", PEER, "x"],
    ];
    expect(take({ ...features, names: [] })).toEqual(heard);
    expect(take({ ...features, names: [COPIES] })).toEqual([...heard, ["welcome", PEER]]);
    expect(take({ ...features, names: [COPIES] })).toEqual(heard);
  });

  test("for a group that is not here is passed over", () => {
    const message = encodeSnapshotMessage({ kind: "gone", id: new Uint8Array(16) });
    const group = groupId(9);
    expect(take({ kind: "snapshot", group, message }, "bulk")).toEqual([]);
    expect(take({ kind: "ages", group, message })).toEqual([]);
    expect(take({ kind: "hash", group, index: logIndex(1), hash: "" })).toEqual([]);
  });
});

/** Creates a dispatcher that hosts groups 0 to 8 and records every handler call. */
function intakeOf(tell: (...what: unknown[]) => void): FrameIntake {
  return new FrameIntake({
    router: {
      onRequest: (from, { serial }) => tell("request", from, serial),
      onReply: (from, serial, reply) => tell("reply", from, serial, reply),
      onCancel: (from, serial) => tell("cancel", from, serial),
    },
    features: new PeerFeatures(() => undefined),
    peers: {
      onStatus: (from, { role }, nowMs) => tell("status", from, role, nowMs),
      onConditions: (from, names) => tell("conditions", from, names),
      onAbout: (from, text) => tell("about", from, text),
      trips: { answered: (from, nowMs) => tell("answered", from, nowMs) },
    },
    roster: { hear: (from) => tell("members", from) },
    copies: () => ({
      onMessage: (from, group, { kind }) => tell("copy", from, group, kind),
      welcome: (peer) => tell("welcome", peer),
    }),
    replica: (group) => {
      if (group > 8) return undefined;
      return {
        onMessage: ({ kind }, _packet, nowMs) => tell("raft", group, kind, nowMs),
        onSnapshotMessage: (from, { kind }, nowMs) => tell("snapshot", group, from, kind, nowMs),
        onHash: (from, { hash }) => tell("hash", group, from, hash),
        ages: { onMessage: (from, message) => tell("ages", group, from, message) },
      };
    },
    greeted: (from, { state }) => tell("greeted", from, state),
    toldStatus: () => tell("toldStatus"),
    nameNewer: (from, of, kind) => tell("newer", from, of, kind),
  });
}
