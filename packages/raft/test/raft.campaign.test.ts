/** Tests the cases of the `Raft` API that the scripts in testdata/ cannot express. */
import { logIndex, monotonic, must, nodeId, Prng, term } from "@kqueuey/base";
import { parseScript } from "@kqueuey/base/testing";
import { describe, expect, test } from "vitest";
import {
  bootstrapMembership,
  ENTRY_KIND_CODES,
  entryKindOf,
  Raft,
  raftConfig,
} from "../src/index.ts";
import { runCommand } from "./commands.ts";
import { InteractionEnv } from "./interaction-env.ts";

const ME = nodeId(1);

/** Creates a single-node group whose node is the leader of term 1. */
function leaderAlone(boot: number): Raft {
  const membership = { index: logIndex(0), membership: bootstrapMembership([ME]) };
  const start = { index: logIndex(0), term: term(0) };
  const hardState = {
    term: term(0),
    vote: 0,
    incarnation: membership.membership.lastIncarnation,
    commit: logIndex(0),
  } as const;
  const raft = new Raft(
    raftConfig(ME),
    {
      hardState,
      base: start,
      termRuns: [],
      lastIndex: logIndex(0),
      tail: [],
      applied: logIndex(0),
      membership,
      membershipEntries: [],
      boot,
      probation: false,
      recorded: [],
      nowMs: monotonic(0),
    },
    new Prng(1),
  );
  raft.tick(monotonic(2_000));
  settle(raft);
  return raft;
}

/** Completes all writes and applies all committed entries immediately. */
function settle(raft: Raft): void {
  while (raft.hasReady()) {
    const { writeId, committed } = raft.ready();
    if (writeId !== undefined) raft.persisted(writeId);
    if (committed !== undefined) raft.applied(committed.upTo);
  }
}

/** A follower needs entries 2 to 4, and the leader has requested them from storage. */
const READS_FROM_STORAGE = `
nodes voters=3 tail=0
----

elect n1
----

cut n3
----

propose n1 a b c
----

stabilize
----

heal
----

disconnect n1 peer=3
----

heartbeat n1
----
`;

test("the entry kind codes used on disk and on the wire are stable", () => {
  expect(ENTRY_KIND_CODES).toEqual({ noop: 0, commands: 1, membership: 2 });
  expect([0, 1, 2, 3].map(entryKindOf)).toEqual(["noop", "commands", "membership", undefined]);
});

describe("Raft", () => {
  test.each<[string, number, "read" | "compacted", string[]]>([
    ["are available", 1, "read", ["append-request"]],
    ["were compacted right after the read", 3, "read", ["snapshot of 3"]],
    ["were compacted before Raft was notified", 0, "compacted", ["snapshot of 0"]],
  ])(
    "the leader sends the entries read from storage, or else a snapshot, when they %s",
    (_, dropped, outcome, sent) => {
      const env = new InteractionEnv();
      for (const command of parseScript(READS_FROM_STORAGE)) runCommand(env, command);
      const node = env.node(ME);
      const raft = must(node.raft, "the leader");
      const request = must(node.reads.shift(), "a read");
      expect(request).toMatchObject({ to: 3, from: 2, upTo: 4, bytesMax: 1_048_576 });
      const entries = [2, 3, 4].map((index) => must(node.entryAt(index), "an entry"));
      raft.compact(logIndex(dropped));
      raft.entriesRead(request, outcome === "read" ? entries : outcome);
      const { messages, sendSnapshots } = raft.ready();
      const snapshots = sendSnapshots.map(({ indexMin }) => `snapshot of ${indexMin}`);
      expect([...messages.map(({ kind }) => kind), ...snapshots]).toEqual(sent);
    },
  );

  test("the leader sends no snapshot to an unresponsive follower whose entries were compacted during a read", () => {
    const env = new InteractionEnv();
    const silence = "\ncut n3\n----\n\npass n1 ms=1300\n----\n";
    for (const command of parseScript(READS_FROM_STORAGE + silence)) runCommand(env, command);
    const node = env.node(ME);
    const raft = must(node.raft, "the leader");
    raft.entriesRead(must(node.reads.shift(), "a read"), "compacted");
    expect(raft.ready()).toMatchObject({ messages: [], sendSnapshots: [] });
    expect(raft.status()).toMatchObject({ role: "leader" });
  });

  test("a pending snapshot request is dropped when the leader steps down", () => {
    const env = new InteractionEnv();
    for (const command of parseScript(READS_FROM_STORAGE)) runCommand(env, command);
    const node = env.node(ME);
    const raft = must(node.raft, "the leader");
    raft.entriesRead(must(node.reads.shift(), "a read"), "compacted");
    const later = { kind: "heartbeat", term: term(9), commit: logIndex(0), round: 0 } as const;
    raft.step(monotonic(env.nowMs), { ...later, from: nodeId(2), to: ME });
    expect(raft.ready()).toMatchObject({ softState: { role: "follower" }, sendSnapshots: [] });
  });

  test("a storage read for a follower is limited to the free space in its window", () => {
    const env = new InteractionEnv();
    const script = READS_FROM_STORAGE.replace("tail=0", "tail=0 frame=1 window-bytes=100");
    for (const command of parseScript(script)) runCommand(env, command);
    const node = env.node(ME);
    const raft = must(node.raft, "the leader");
    const request = must(node.reads.shift(), "a read");
    expect(request.bytesMax).toBe(100);
    raft.entriesRead(request, [must(node.entryAt(2), "an entry")]);
    // A one-letter entry counts as 33 bytes.
    expect(raft.ready().readEntries).toMatchObject([{ from: 3, upTo: 4, bytesMax: 67 }]);
  });

  test("a node whose hard state is older than its log adopts the log's term with no vote", () => {
    const env = new InteractionEnv();
    for (const command of parseScript(READS_FROM_STORAGE)) runCommand(env, command);
    const node = env.node(nodeId(2));
    node.crash(0);
    node.disk.hardState = { ...node.disk.hardState, term: term(0), vote: nodeId(3) };
    node.start(env.nowMs);
    expect(node.raft?.status()).toMatchObject({ term: 1, vote: 0, role: "follower" });
  });

  test("a node ignores messages that are addressed to another node or sent by itself", () => {
    const raft = leaderAlone(7);
    const before = raft.status();
    expect(before.role).toBe("leader");
    const later = { kind: "heartbeat", term: term(9), commit: logIndex(0), round: 0 } as const;
    raft.step(monotonic(2_001), { ...later, from: nodeId(2), to: nodeId(3) });
    raft.step(monotonic(2_001), { ...later, from: ME, to: ME });
    expect(raft.status()).toEqual(before);
    raft.step(monotonic(2_001), { ...later, from: nodeId(2), to: ME });
    expect(raft.status()).toMatchObject({ term: 9, leader: 2 });
  });

  test.each([
    [2 ** 48 - 1, 1],
    [2 ** 48, 0],
  ])("the match vector includes boot number %i only if it fits into 48 bits", (boot, count) => {
    expect(leaderAlone(boot).matchVector()).toHaveLength(count);
  });

  test("compact drops old entries and memberships, and tolerates repeated or lower indexes", () => {
    const raft = leaderAlone(7);
    const change = raft.changeMembership([{ kind: "add-learner", id: nodeId(2) }]);
    settle(raft);
    raft.propose([new Uint8Array(1), new Uint8Array(1)]);
    settle(raft);
    const at = must(change.ok ? change.index : undefined, "the change");
    expect(raft.membershipAt(logIndex(at - 1)).index).toBe(0);
    for (const upTo of [at + 1, at, at + 1]) raft.compact(logIndex(upTo));
    expect(raft.status()).toMatchObject({ firstIndex: at + 2, lastIndex: at + 2 });
    expect(raft.membershipAt(logIndex(0)).index).toBe(at);
  });
});
