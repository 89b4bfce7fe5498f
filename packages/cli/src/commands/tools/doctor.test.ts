import type { ClusterStatus } from "@kqueuey/client";
import { expect, it } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const NODE = {
  id: 1,
  role: "leader",
  // Nobody is asked there.
  clientUrl: "",
  peerAddress: "",
  appliedIndex: 1,
  healthy: true,
  conditions: [],
};
const WELL: ClusterStatus = {
  clusterId: "dev",
  leader: 1,
  term: 1,
  nodes: [NODE],
  pausedQueues: [],
};

it("ends by the worst that it finds, and says what to do about each thing", async () => {
  const t = setUp();
  t.cluster.status = WELL;
  expect(await t.run("doctor")).toMatchObject({
    code: 0,
    out: "ok    cluster  node 1 leads\n\nall is well\n",
  });
  t.cluster.status = { ...WELL, pausedQueues: ["orders"] };
  const paused = await t.run("doctor");
  expect(paused.code).toBe(5);
  expect(paused.out).toContain("next: kqueuey queue resume orders\n");
  const down = { ...NODE, id: 2, healthy: false };
  t.cluster.status = { ...WELL, leader: undefined, nodes: [NODE, down], pausedQueues: ["orders"] };
  const bad = await t.run("doctor");
  expect(bad.code).toBe(4);
  expect(bad.out).toMatch(/^ACT +cluster +no node leads, so nothing is stored\n/);
  expect(bad.out).toContain("no news from node 2\n");
  expect(bad.out).toMatch(/\n3 things to mend\n$/);
});
