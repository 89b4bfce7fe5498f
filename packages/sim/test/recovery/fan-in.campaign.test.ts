/** Runs the scenarios of fan-in whose faults exceed the fault budget, so that random runs cannot have them. */
import { expect, test } from "vitest";
import { lostChild, recoveredParents } from "../../planted/scenarios/fan-in.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";

test("a child whose body is lost on all replicas fails its place when it is discarded", () => {
  expect(lostChild(new SimCluster({ seed: 1, nodes: 3 }))).toEqual([]);
});

test("after a recovery, a parent waits for its lost reports, and orphans count for no other", () => {
  expect(recoveredParents(new SimCluster({ seed: 1, nodes: 3 }))).toEqual([]);
});
