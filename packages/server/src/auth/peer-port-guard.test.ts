/** Tests when a node without peer settings admits peers, exits, and refuses to be secured or joined. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { PeerPortGuard } from "./peer-port-guard.ts";

const LACKING = '{"lacksPeerAuth":true}';

interface Situation {
  readonly peerAuth?: "off";
  readonly requiresKeys?: boolean;
  readonly isCaughtUp?: boolean;
  /** The node information of nodes 2 and upwards. A node that is down has an empty text. */
  readonly peers?: readonly string[];
}

function guardIn(situation: Situation): PeerPortGuard {
  const { peerAuth, requiresKeys = false, isCaughtUp = true, peers = [] } = situation;
  const peerListen = { host: "0.0.0.0", port: 9325 };
  return new PeerPortGuard(
    { nodeId: 1, peerListen, peerTlsDirectory: undefined, peerAuth },
    {
      requiresKeys: () => requiresKeys,
      isCaughtUp: () => isCaughtUp,
      peerReports: () => peers.map((nodeInfo, at) => ({ id: nodeId(at + 2), nodeInfo })),
    },
  );
}

test.each<readonly [Situation, string]>([
  [{}, "admits"],
  [{ isCaughtUp: false }, ""],
  [{ isCaughtUp: false, peers: [""] }, "admits"],
  [{ requiresKeys: true }, "closes"],
  [{ requiresKeys: true, peers: [""] }, "closes exits"],
  [{ requiresKeys: true, peers: [""], isCaughtUp: false }, "closes exits"],
  [{ requiresKeys: true, peers: [""], peerAuth: "off" }, "admits"],
])("a node in the situation %j does this: %j", (situation, expected) => {
  const guard = guardIn(situation);
  const actions = [
    guard.admitsPeers && "admits",
    guard.mustClose && "closes",
    guard.refusal()?.code === "CONFIG_INVALID" && "exits",
  ];
  expect(actions.filter(Boolean).join(" ")).toBe(expected);
});

test("a cluster is not secured while that would make a running member exit", () => {
  const secure = (situation: Situation) => () => guardIn(situation).requireSecurable();
  expect(secure({ peers: ["{}", LACKING] })).toThrow("peer port of nodes 1, 3 ");
  expect(secure({ peerAuth: "off", peers: [LACKING, "{}"] })).toThrow("peer port of node 2 ");
  expect(secure({ peerAuth: "off", peers: ["{}", ""] })).not.toThrow();
  expect(secure({})).not.toThrow();
});

test("a single node with access keys needs a peer setting before another node may join", () => {
  const grow = (situation: Situation) => () => guardIn(situation).requireGrowable();
  expect(grow({ requiresKeys: true })).toThrow("admits no other node");
  expect(grow({ requiresKeys: true, peerAuth: "off" })).not.toThrow();
  expect(grow({})).not.toThrow();
});
