/** Tests that a job uses no attempt if its leader fails during a receive, and the worker stops during the election. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { simulate } from "../src/cluster/stack-cluster.ts";

test.each([
  { partitions: 1, edges: 0 },
  { partitions: 1, edges: 1 },
  { partitions: 2, edges: 1 },
])(
  "a worker at a follower returns the lease of a failed leader ($partitions partitions, $edges edges)",
  ({ partitions, edges }) => {
    let onApplied = (): void => undefined;
    const observersOf = () => [{ applied: () => onApplied() }];
    return simulate({ nodes: 3, edges, observersOf }, async (stack) => {
      const { sim } = stack;
      const client = stack.spawn("sender").client();
      const attributes = { attempts: 1, visibilityTimeoutMs: 10_000, partitions };
      await client.createQueue("jobs", { attributes });
      await client.queue("jobs").send("good job");
      const entry = must(sim.leadingReplica()?.machine.findQueue("jobs"), "the queue");
      const holder = (entry.partitions ?? [entry]).find(
        (each) => sim.leadingReplica(each.group)?.machine.receivable(each.queueId) === 1,
      );
      const { group, queueId } = must(holder, "the job's partition");
      const leader = must(sim.leader(group), "its leader");
      // The leader has committed the lease, and its next effect would be the response.
      onApplied = () => {
        if (sim.replica(leader, group)?.machine.receivable(queueId) === 0)
          sim.crashAtEffect(leader, 1, "power");
      };

      const endpoints = [stack.urlOf((leader % 3) + 1)];
      const app = stack.spawn("worker");
      const worker = app
        .client({ endpoints, discover: false })
        .queue("jobs")
        .work(() => undefined);
      expect(await stack.until(() => !sim.isUp(leader))).toBe(true);
      await worker.stop();
      app.kill();
      expect(worker.stats()).toMatchObject({ completed: 0 });

      const messages = await client.queue("jobs").receive({ waitMs: 12_000 });
      expect(messages).toMatchObject([{ text: "good job", attempt: 1 }]);
    });
  },
);
