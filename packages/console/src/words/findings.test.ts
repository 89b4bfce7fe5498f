/** Tests the findings that the console derives from the cluster status and queue statistics. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type NodeStatusSchema, QueueFiguresSchema, StatusResponseSchema } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { clusterFindings, queueFindings } from "./findings.ts";

type Node = MessageInitShape<typeof NodeStatusSchema>;

function titles(leader: number | undefined, nodes: readonly Node[]): readonly string[] {
  const all = nodes.map((node, index) => ({ id: index + 1, healthy: true, ...node }));
  const status = create(StatusResponseSchema, {
    ...(leader === undefined ? {} : { leader }),
    nodes: all,
  });
  return clusterFindings(status).map(({ level, title }) => `${level}: ${title}`);
}

describe("what is wrong with the cluster", () => {
  test("nothing", () => {
    expect(titles(1, [{}, {}, {}])).toEqual([]);
  });

  test("a leader is being chosen", () => {
    expect(titles(undefined, [{ healthy: false }, {}, {}])).toEqual([
      "warn: The nodes are choosing a new leader",
      "warn: Node 1 does not answer",
    ]);
  });

  test("too few nodes are there, whoever they think leads", () => {
    expect(titles(1, [{}, { healthy: false }, { healthy: false }])[0]).toBe(
      "bad: Only 1 of 3 nodes answer: the queues stand still",
    );
  });

  test("a node that joins has no vote yet, and stops nothing when it is silent", () => {
    const learner = { role: "learner" };
    expect(titles(1, [{}, {}, { healthy: false }, learner, learner])).toEqual([
      "warn: Node 3 does not answer",
    ]);
    expect(titles(1, [{ role: "leader" }, { healthy: false }])).toEqual([
      "warn: Node 2 does not answer",
    ]);
  });

  test("nodes that lost their data choose no leader", () => {
    const empty = { role: "probation" };
    expect(titles(undefined, [{}, empty, { healthy: false }])[0]).toBe(
      "bad: Only 1 of 3 nodes can vote: the queues stand still",
    );
    expect(titles(undefined, [{}, empty, empty])[0]).toContain("Only 1 of 3 nodes can vote");
  });

  test("the worst comes first, and what this page does not know is told by its name", () => {
    expect(titles(1, [{ conditions: ["clock.set", "disk.full", "moon.full"] }, {}, {}])).toEqual([
      "bad: Node 1 has no room for its log",
      "warn: Node 1 reports moon.full",
      "note: Node 1 had its wall clock set",
    ]);
  });
});

test("a queue is worth a word when messages wait and nobody comes", () => {
  const busy = { available: 5, oldestMs: 300_000n, receivedPerSecond: 4 };
  const queues = [
    { queue: "busy", ...busy },
    { queue: "forgotten", ...busy, receivedPerSecond: 0 },
    { queue: "forgotten-dead", ...busy, receivedPerSecond: 0 },
    { queue: "new", available: 5, oldestMs: 500n },
    { queue: "held", available: 1, isPaused: true },
  ].map((figures) => create(QueueFiguresSchema, figures));
  const dead = new Set(["forgotten-dead"]);
  expect(queueFindings(queues, dead).map(({ title, advice }) => `${title}. ${advice}`)).toEqual([
    "Nobody receives from forgotten. 5 messages wait, the oldest for 5 min. See whether its workers run.",
    "forgotten-dead holds 5 dead letters. See why they failed, and move them back.",
    "held is paused. 1 message waits. Resume it when its workers should go on.",
  ]);
});
