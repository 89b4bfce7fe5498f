/**
 * Tests that a restarted node ignores the vote of a peer that was restored from an old disk copy, even before the node
 * has applied any entry. It relies on the newest match vector (each member's acknowledged index) in its log.
 */
import {
  decodeUtf8,
  incarnation,
  logIndex,
  monotonic,
  must,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import { parseScript } from "@kqueuey/base/testing";
import { expect, test } from "vitest";
import { bootstrapMembership, Raft, raftConfig } from "../src/index.ts";
import type { RaftStatus } from "../src/results.ts";
import type { RaftInitial, RecordedMatch } from "../src/types.ts";
import { runCommand } from "./commands.ts";
import { InteractionEnv } from "./interaction-env.ts";
import type { Disk } from "./sim-node.ts";

const [ME, OLD] = [nodeId(1), nodeId(3)];

/** n3 acknowledges four entries and is down when n2 becomes leader and writes its own match vector. */
const LED_WITHOUT_N3 = `
nodes voters=3
----

elect n1
----

propose n1 a b c
----

stabilize
----

vector n1
----

stabilize
----

heartbeat n1
----

crash n3
----

transfer n1 to=2
----

stabilize
----

heartbeat n2
----

vector n2
----

stabilize
----
`;

/** Builds the recovered state of a node whose last entry holds a match vector and that has applied nothing. */
function recoveredState(disk: Disk): RaftInitial {
  const last = must(disk.entries.at(-1), "an entry");
  const vector: unknown = JSON.parse(must(decodeUtf8(last.data), "text").slice(1));
  return {
    hardState: disk.hardState,
    base: disk.base,
    termRuns: disk.entries
      .filter((entry, at) => entry.term !== disk.entries[at - 1]?.term)
      .map((entry) => ({ from: entry.index, term: entry.term })),
    lastIndex: last.index,
    tail: [],
    applied: disk.checkpoint.index,
    membership: disk.checkpoint.membership,
    membershipEntries: [],
    boot: disk.boot + 1,
    probation: false,
    recorded: disk.checkpoint.recorded,
    newestVector: { index: last.index, vector: vector as readonly RecordedMatch[] },
    nowMs: monotonic(0),
  };
}

/** Builds a recovered state whose vector shows n3 ahead of the other nodes, and whose entries are all committed. */
function recoveredStateAfterLag(): RaftInitial {
  const [index, first] = [logIndex(6), { index: logIndex(0), term: term(0) }];
  const vector = [2, 2, 4].map((match, at) => {
    return { node: nodeId(at + 1), incarnation: incarnation(1), boot: 1, match: logIndex(match) };
  });
  return {
    hardState: { term: term(1), vote: 0, incarnation: incarnation(1), commit: index },
    base: first,
    termRuns: [{ from: logIndex(1), term: term(1) }],
    lastIndex: index,
    tail: [],
    applied: first.index,
    membership: { index: first.index, membership: bootstrapMembership([ME, nodeId(2), OLD]) },
    membershipEntries: [],
    boot: 2,
    probation: false,
    recorded: [],
    newestVector: { index: logIndex(5), vector },
    nowMs: monotonic(0),
  };
}

/** Starts a node from `initial`, runs a pre-vote, and grants it from a stale copy of n3's disk. */
function receiveVoteFromStaleCopy(
  initial: RaftInitial,
  copy: { boot: number; endsAt: number },
): RaftStatus {
  const raft = new Raft(raftConfig(ME), initial, new Prng(1));
  raft.tick(monotonic(2_000));
  expect(raft.status()).toMatchObject({ role: "pre-candidate", applied: 0 });
  const bootLastIndex = logIndex(copy.endsAt);
  const identity = { incarnation: raft.status().incarnation, boot: copy.boot, bootLastIndex };
  const response = { kind: "pre-vote-response", from: OLD, to: ME, granted: true } as const;
  raft.step(monotonic(2_001), { ...response, term: term(raft.status().term + 1), identity });
  return raft.status();
}

test("a restarted node ignores the vote of a stale disk copy, even if the leader changed while that node was down", () => {
  const env = new InteractionEnv();
  for (const command of parseScript(LED_WITHOUT_N3)) runCommand(env, command);
  const copy = { boot: env.node(OLD).disk.boot + 1, endsAt: 2 };
  const status = receiveVoteFromStaleCopy(recoveredState(env.node(ME).disk), copy);
  expect(status).toMatchObject({ role: "pre-candidate", amnesiacs: [OLD] });
});

test("a restarted node ignores the vote of a stale disk copy, even if the copy is longer than the other members' recorded logs", () => {
  const status = receiveVoteFromStaleCopy(recoveredStateAfterLag(), { boot: 2, endsAt: 3 });
  expect(status).toMatchObject({ role: "pre-candidate", amnesiacs: [OLD] });
});
