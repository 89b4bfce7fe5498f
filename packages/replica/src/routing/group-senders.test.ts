/** Tests which connection, main or bulk, each kind of message between replicas uses. */
import { type GroupId, groupId, logIndex, nodeId, Prng, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import { peerRepairDefaults } from "../../test/default-deps.ts";
import { decodeFrame } from "../wire/frame.ts";
import { createGroupSenders, createPeerRepair } from "./group-senders.ts";

const GROUP = groupId(3);
const [two, three] = [nodeId(2), nodeId(3)];
const ID = new Uint8Array(16);

/** Creates a network that records each frame as `to channel kind group`. */
function recorder() {
  const sent: string[] = [];
  const net = {
    send: (to: number, channel: string, chunks: readonly Uint8Array[]): boolean => {
      const frame = decodeFrame(Buffer.concat(chunks));
      const groups: readonly (GroupId | undefined)[] =
        frame?.kind === "raft"
          ? frame.packets.map(({ group }) => group)
          : [frame !== undefined && "group" in frame ? frame.group : undefined];
      sent.push(`${to} ${channel} ${frame?.kind} ${groups.join()}`);
      return true;
    },
  };
  return { net, sent };
}

test("large messages use the bulk channel and all others use the main channel", () => {
  const { net, sent } = recorder();
  const beats: number[] = [];
  const heartbeatSent = (to: number) => beats.push(to);
  const senders = createGroupSenders(GROUP, net, {
    coalesce: () => false,
    others: () => [two, three],
    heartbeatSent,
  });
  const about = { from: nodeId(1), to: two, term: term(1) };
  senders.sendRaft({ kind: "timeout-now", ...about }, undefined, undefined);
  expect(beats).toEqual([]);
  const commit = logIndex(0);
  senders.sendRaft({ kind: "heartbeat", ...about, commit, round: 1 }, undefined, undefined);
  expect(beats, "only the heartbeats of group 0 are timed").toEqual([]);
  senders.sendSnapshot(three, { kind: "gone", id: ID });
  senders.sendHash(logIndex(1_024), "ab");
  const period = { of: "calls", startedAt: 1 } as const;
  senders.sendDedup(two, { kind: "want", period, chunk: 0 });
  senders.sendDedup(two, { kind: "chunk", period, chunk: 0, records: ID });
  expect(sent).toEqual([
    "2 main raft 3",
    "2 main raft 3",
    "3 bulk snapshot 3",
    "2 main hash 3",
    "3 main hash 3",
    "2 main dedup 3",
    "2 bulk dedup 3",
  ]);
});

test("a heartbeat that could not be sent is not timed", () => {
  const beats: number[] = [];
  const heartbeatSent = (to: number) => beats.push(to);
  const senders = createGroupSenders(
    groupId(0),
    { send: () => false },
    { coalesce: () => false, others: () => [two], heartbeatSent },
  );
  const about = { from: nodeId(1), to: two, term: term(1), commit: logIndex(0), round: 1 };
  senders.sendRaft({ kind: "heartbeat", ...about }, undefined, undefined);
  expect(beats).toEqual([]);
});

test("a heartbeat of group 0 is timed", () => {
  const beats: number[] = [];
  const deps = {
    coalesce: () => false,
    others: () => [two],
    heartbeatSent: (to: number) => beats.push(to),
  };
  const about = { from: nodeId(1), to: two, term: term(1), commit: logIndex(0), round: 1 };
  const senders = createGroupSenders(groupId(0), recorder().net, deps);
  senders.sendRaft({ kind: "heartbeat", ...about }, undefined, undefined);
  expect(beats).toEqual([2]);
});

test("repair requests use the main channel and repair responses use the bulk channel", () => {
  const { net, sent } = recorder();
  const repair = createPeerRepair(
    { net, random: new Prng(1) },
    {
      ...peerRepairDefaults(),
      peers: () => [two],
      isAbandoned: () => false,
      hasIntactLog: () => true,
      later: (task) => task(),
      log: () => undefined,
    },
  );
  const target = { kind: "body", entry: logIndex(1), offset: 0 } as const;
  const group = repair.of(GROUP);
  group.fetch({ target, where: "", isRequired: true, isValid: () => true }, () => undefined);
  group.serveFrom((_, done) => done("lost"));
  repair.onMessage(three, GROUP, { kind: "request", serial: 1, target });
  expect(sent).toEqual(["2 main repair 3", "3 bulk repair 3"]);
});
