/** Pauses nodes and resumes them, and checks that the cluster stays available and consistent. */
import { expect, test } from "vitest";
import { JobWorkload } from "../../src/workload/job-workload.ts";
import { PLAIN_WORKLOAD } from "../../src/workload/workload-plan.ts";
import { runScenario } from "./scenario.ts";

test("a paused leader that resumes after a failover steps down without violating any guarantee", () =>
  runScenario(async (scenario) => {
    const { stack, sim } = scenario;
    const workload = new JobWorkload(
      {
        ...PLAIN_WORKLOAD,
        senders: ["client", "client"],
        workers: ["receive", "receive"],
        leaseMs: 3_000,
      },
      {
        nowMs: () => stack.nowMs,
        sleep: (ms) => stack.sleep(ms),
        start: (name) => ({ client: stack.spawn(name).client(), sleep: (ms) => stack.sleep(ms) }),
      },
    );
    const { queue } = workload;
    const waitForMoreSends = (): Promise<boolean> => {
      const goal = workload.count("confirmed") + 500;
      return scenario.until("500 more sends", () => workload.count("confirmed") >= goal);
    };
    await workload.start();
    await waitForMoreSends();

    const oldLeader = await scenario.leaderOf(queue);
    sim.pause(oldLeader);
    await scenario.leaderOf(queue, oldLeader);
    await waitForMoreSends();

    // The resumed node still considers itself the leader, and must not act on that.
    sim.resume(oldLeader);
    const response = await scenario.until("a response from the resumed node", async () => {
      const { output } = await scenario.call(oldLeader, "DescribeQueue", { queue });
      // The node rejects calls until it has heard its peers and confirmed its metadata. Other errors fail the test.
      return !/has not caught up|is cut off/.test(JSON.stringify(output)) && output;
    });
    expect(response).toMatchObject({ queue });
    await scenario.untilHealthy();
    await waitForMoreSends();
    await workload.drain();
    expect(workload.violations).toEqual([]);
  }));

test("a paused follower causes no election and catches up when it resumes", () =>
  runScenario(async (scenario) => {
    const { stack, sim, app } = scenario;
    await app.client().createQueue("later");
    const leader = await scenario.leaderOf("later");
    const follower = scenario.otherThan(leader);
    sim.pause(follower);
    const client = app.client({ endpoints: [stack.urlOf(leader)] });
    for (let round = 0; round < 20; round += 1) {
      await client.queue("later").sendBatch(Array.from({ length: 50 }, () => "job"));
      await stack.sleep(200);
      expect(stack.leaderOf("later")).toBe(leader);
    }
    sim.resume(follower);
    await scenario.untilHealthy();
    expect(stack.leaderOf("later")).toBe(leader);
    expect(await client.describeQueue("later")).toMatchObject({
      available: 1_000,
      inFlight: 0,
      delayed: 0,
    });
  }));
