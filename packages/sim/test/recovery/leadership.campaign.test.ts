/** Runs the leadership scenarios, which check progress under partial failures, on three and on five nodes. */
import { describe, expect, test } from "vitest";
import { HAND_OVER_AFTER_MS } from "../../planted/leadership-tuning.ts";
import {
  cutLink,
  harmlessDelays,
  killedLeader,
  overloadedLeader,
} from "../../planted/scenarios/leadership.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";

describe.each([3, 5])("leadership on %i nodes", (nodes) => {
  test.each([
    ["leaders move away from a cut or one-way link and stay away", cutLink],
    ["survivors that are short of CPU replace a killed leader in one election", killedLeader],
    ["slow links, single stalls and overload of all nodes change no leader", harmlessDelays],
    ["leadership does not return to a node that it has overloaded", overloadedLeader],
  ])("%s", (_, scenario) => {
    const placement = { handOverAfterMs: HAND_OVER_AFTER_MS };
    const groups = { configOf: () => ({ placement }), observersOf: () => [] };
    const cluster = new SimCluster({ seed: 1, nodes, groups, sleeps: true });
    cluster.startAll();
    expect(cluster.world.runUntil(() => cluster.activeGroups.length > nodes, 30_000)).toBe(true);
    expect(scenario(cluster)).toEqual([]);
    expect(cluster.fatalExits).toEqual([]);
  });
});
