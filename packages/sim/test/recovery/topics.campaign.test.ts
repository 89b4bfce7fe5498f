/** Runs the scenarios of topics whose faults exceed the fault budget, so that random runs cannot have them. */
import { expect, test } from "vitest";
import { recoveredTopic } from "../../planted/scenarios/recovered-topic.ts";
import { sharedBody } from "../../planted/scenarios/shared-body.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";

test("a compacted shared body is repaired for all its copies, and a lost one blocks no other", () => {
  expect(sharedBody(new SimCluster({ seed: 1, nodes: 3 }))).toEqual([]);
});

test("a recovered topic rejects outdated filters and delivers its surviving copies", () => {
  expect(recoveredTopic(new SimCluster({ seed: 1, nodes: 3 }))).toEqual([]);
});
