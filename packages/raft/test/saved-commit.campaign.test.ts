/** Tests that the saved commit index covers only committed entries on disk, since a restart applies up to it. */
import {
  decodeUtf8,
  encodeUtf8,
  logIndex,
  monotonic,
  must,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { bootstrapMembership, raftConfig } from "../src/index.ts";
import type { Entry } from "../src/types.ts";
import { createDisk, SimNode } from "./sim-node.ts";

const ME = nodeId(1);
const LEADER = nodeId(2);
const OTHER = nodeId(3);
const MEMBERSHIP = bootstrapMembership([ME, LEADER, OTHER]);

function entry(index: number, at: number, text: string): Entry {
  return { term: term(at), index: logIndex(index), kind: "commands", data: encodeUtf8(text) };
}

/** Node 1 wrote entries 3 and 4 as the leader of term 2 and never replicated them. */
const LOG = [entry(1, 1, "a"), entry(2, 1, "b"), entry(3, 2, "lost"), entry(4, 2, "lost")];

/** Starts node 1 from a disk with these entries and this saved commit index. */
function startWith(
  entries: Entry[],
  commit: number,
): { readonly node: SimNode; readonly applied: string[] } {
  const applied: string[] = [];
  const disk = createDisk(MEMBERSHIP, 10);
  disk.entries = entries;
  disk.hardState = { ...disk.hardState, term: term(2), vote: ME, commit: logIndex(commit) };
  const node = new SimNode(
    { config: raftConfig(ME), disk, random: new Prng(1) },
    {
      onReady: () => undefined,
      onSend: () => undefined,
      onApply: (_, { index, data }) => applied.push(`${index} ${must(decodeUtf8(data), "text")}`),
      onRead: () => undefined,
    },
  );
  node.start(1_000, 4);
  return { node, applied };
}

function finishWrites(node: SimNode): void {
  node.process();
  while (node.pending.length > 0) node.finishWrite();
}

describe("the saved commit index", () => {
  test("the saved commit index excludes entries that are held back by a snapshot installation", () => {
    const { node, applied } = startWith([...LOG], 2);
    const raft = must(node.raft, "raft");
    const from = { from: LEADER, to: ME, term: term(3) };
    raft.step(monotonic(1_010), { kind: "heartbeat", ...from, commit: logIndex(0), round: 0 });
    finishWrites(node);
    // An append that replaces entries 3 and 4 arrives in the same batch as the last chunk of a snapshot.
    const entries = [entry(3, 3, "c"), entry(4, 3, "d")];
    const prev = { prevIndex: logIndex(2), prevTerm: term(1) };
    const append = {
      kind: "append-request",
      ...from,
      ...prev,
      entries,
      commit: logIndex(60),
    } as const;
    raft.step(monotonic(1_010), append);
    const membership = { index: logIndex(0), membership: MEMBERSHIP };
    const snapshot = { index: logIndex(50), term: term(3), membership, recorded: [] };
    expect(node.beginInstall(snapshot)).toBe(true);
    // A vote during the installation writes only the hard state.
    const identity = { ...raft.status(), incarnation: MEMBERSHIP.lastIncarnation, boot: 30 };
    raft.step(monotonic(3_000), {
      kind: "vote-request",
      from: OTHER,
      to: ME,
      term: term(4),
      lastIndex: logIndex(60),
      lastTerm: term(3),
      transfer: false,
      identity,
    });
    finishWrites(node);
    expect(node.disk.hardState).toMatchObject({ term: 4, vote: OTHER, commit: 2 });
    node.crash(0);
    node.start(4_000, 4);
    expect(applied).toEqual(["1 a", "2 b", "1 a", "2 b"]);
  });

  test("the first write corrects a saved commit index that corruption left beyond the end of the log", () => {
    const { node, applied } = startWith([], 900);
    const raft = must(node.raft, "raft");
    const from = { from: LEADER, to: ME, term: term(2) };
    const prev = { prevIndex: logIndex(0), prevTerm: term(0) };
    const entries = [entry(1, 1, "a"), entry(2, 2, "not committed")];
    const append = { kind: "append-request", ...from, ...prev, entries } as const;
    raft.step(monotonic(1_010), { ...append, commit: logIndex(1) });
    finishWrites(node);
    expect(node.disk.hardState.commit).toBe(1);
    node.crash(0);
    node.start(4_000, 4);
    expect(applied).toEqual(["1 a", "1 a"]);
  });
});
