/** Tests reading and changing the plan of replica moves on real engines. */
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { changePlan, viewPlan } from "./plan.ts";

test("before the planner has started, a request for the plan can be retried", () => {
  const { engine } = new MemoryCluster({ placement: { isDisabled: true } }).leader;
  expect(() => viewPlan(engine)).toThrow(expect.objectContaining({ code: "UNAVAILABLE" }));
});

test("a stopped planner lists the steps that a new replication factor needs", async () => {
  const { engine } = new MemoryCluster({ nodes: 5 }).leader;
  expect(await changePlan(engine, { stopped: true })).toMatchObject({ stopped: true });
  const replicas = engine.layout?.replicas === 5 ? 3 : 5;
  const description = expect.stringMatching(/replica of group \d+ (on|from) node \d+, to /);
  expect(await changePlan(engine, { replicas })).toMatchObject({
    stopped: true,
    replicas,
    running: [],
    next: expect.arrayContaining([expect.objectContaining({ kind: "move", description })]),
  });
});
