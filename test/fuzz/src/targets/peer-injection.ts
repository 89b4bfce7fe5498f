/**
 * Injects mutated copies of real frames from an authenticated peer into a running cluster. No node may stop, and
 * acknowledged messages must survive.
 *
 * Raft is not Byzantine fault tolerant: a forged entry from the leader cannot be detected without
 * signatures. Frames that Raft must trust are therefore excluded.
 */
import { assert, groupId, nodeId } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { encodeCommand, type TestCommand } from "../../../../packages/queue/test/commands.ts";
import { decodeFrame } from "../../../../packages/replica/src/wire/frame.ts";
import { decodeRaftMessage } from "../../../../packages/replica/src/wire/raft-message.ts";
import {
  type Frame,
  ScriptedCluster,
} from "../../../../packages/sim/test/harness/scripted-cluster.ts";
import { Decisions } from "../decisions.ts";
import { numberBytes } from "../mutate.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const FRAMES_MAX = 12;
const MESSAGES = 5;
const ELECTION_MS_MAX = 60_000;

/** The `peer-injection` fuzz target. */
export const peerInjection: Target = {
  name: "peer-injection",
  property: "Mutated frames from a peer stop no node and lose no acknowledged message.",
  smokeInputs: 8,
  open: () => ({ samples: samples(), run }),
};

/** The input is a sequence of frames, each with a byte that selects sender and receiver, a length and the bytes. */
function run(input: Uint8Array): void {
  const cluster = bootstrapCluster();
  const decisions = new Decisions(input);
  for (let count = 0; count < FRAMES_MAX && !decisions.empty; count++) {
    const route = decisions.byte();
    const bytes = decisions.take(decisions.byte() + decisions.byte() * 0x100);
    const from = 1 + (route % 3);
    const to = 1 + ((route + 1 + (Math.floor(route / 3) % 2)) % 3);
    if (!isTrusted(bytes)) cluster.nodeOf(to).engine.onFrame(nodeId(from), "main", bytes);
    cluster.pass(20 + (route % 8) * 40);
  }
  ensureNoNodeStopped(cluster);
  ensure(electsLeader(cluster), "the cluster no longer elects a leader");
  const reply = cluster.call(cluster.nodeOf(1), { kind: "describe", queueId: queueId(1) });
  ensure(
    reply?.kind === "described",
    `describing the queue failed: ${reply?.kind ?? "no response"}`,
  );
  const waiting = (reply.view?.available ?? 0) + (reply.view?.inFlight ?? 0);
  ensure(waiting >= MESSAGES, `only ${waiting} of ${MESSAGES} messages remain`);
  ensureNoNodeStopped(cluster);
}

/**
 * Returns whether the receiver must trust the frame: log replication and its acknowledgements, state hashes, and
 * forwarded requests, which are executed as they would be for any client.
 */
function isTrusted(bytes: Uint8Array): boolean {
  const frame = decodeFrame(bytes);
  if (frame?.kind === "request") return true;
  if (frame?.kind === "hash") return true;
  if (frame?.kind !== "raft") return false;
  return frame.packets.some((packet) => {
    const message = decodeRaftMessage(packet.message);
    return message?.kind === "append-request" || message?.kind === "append-accepted";
  });
}

function ensureNoNodeStopped(cluster: ScriptedCluster): void {
  for (const { id, log } of cluster.nodes) {
    const event = log.find((line) => line.startsWith("fatal ") || line.startsWith("refused "));
    ensure(event === undefined, `a node stopped: node ${id}: ${event}`);
  }
}

function electsLeader(cluster: ScriptedCluster): boolean {
  return cluster.pass(ELECTION_MS_MAX, () => cluster.leaderNode !== undefined);
}

/**
 * Builds the same cluster on every call, with one queue that holds messages. The frames of the main channel are added
 * to `recorded`.
 */
function bootstrapCluster(recorded?: Frame[]): ScriptedCluster {
  const cluster = ScriptedCluster.stopped(3, { placement: {} });
  cluster.delivers = (frame) => {
    if (frame.channel === "main") recorded?.push(frame);
    return true;
  };
  for (const node of cluster.nodes) node.start();
  assert(electsLeader(cluster), "a leader is elected in time");
  const setup: readonly TestCommand[] = [
    { op: "create", queue: 1, attributes: {} },
    { op: "send", queue: 1, messages: Array.from({ length: MESSAGES }, () => ({ size: 20 })) },
  ];
  for (const command of setup) {
    const request = { kind: "command", command: encodeCommand(command) } as const;
    const reply = cluster.call(cluster.nodeOf(2), request);
    assert(reply?.kind === "outcome", `the setup command succeeds: ${JSON.stringify(reply)}`);
  }
  return cluster;
}

/** Returns one recorded frame of each kind and direction, and two sequences of them. */
function samples(): readonly Uint8Array[] {
  const recorded: Frame[] = [];
  // Heartbeats and reports about data groups are sent only after some time.
  bootstrapCluster(recorded).pass(1_000);
  const kinds = new Map<string, Uint8Array>();
  for (const { from, to, bytes } of recorded) {
    const route = from.id - 1 + ((to.id - from.id + 3) % 3 === 1 ? 0 : 3);
    const step = concatBytes([Uint8Array.of(route), numberBytes(bytes.length, 2, "little"), bytes]);
    kinds.set(`${kindOf(bytes)}/${route}`, step);
  }
  const all = [...kinds.values()];
  return [...all, concatBytes(all.slice(0, 6)), concatBytes(all.slice(-6))];
}

function kindOf(bytes: Uint8Array): string {
  const frame = decodeFrame(bytes);
  if (frame?.kind !== "raft") return frame?.kind ?? "none";
  const [packet] = frame.packets;
  if (packet === undefined || packet.group !== groupId(0)) return "raft";
  return decodeRaftMessage(packet.message)?.kind ?? "raft";
}
