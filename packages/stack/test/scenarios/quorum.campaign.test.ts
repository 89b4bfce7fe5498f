/** Tests how a node responds while the cluster has lost its quorum. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { runScenario } from "./scenario.ts";

const config = { requestTimeoutMs: 1_500 };
const RETRYABLE = {
  code: expect.stringMatching(/^(UNAVAILABLE|OUTCOME_UNKNOWN)$/),
  retryable: true,
};

test.each([1, 2, 3].map(nodeId))(
  "without a quorum, calls to node %i fail in bounded time with a retryable error, and succeed again once it returns",
  (survivor) =>
    runScenario(
      async (scenario) => {
        const { stack, sim, app } = scenario;
        const client = app.client();
        await client.createQueue("work");
        await client.queue("work").sendBatch(Array.from({ length: 10 }, () => "job"));
        for (const id of sim.ids) if (id !== survivor) sim.crash(id, "process");

        for (const [method, fields] of [
          ["Send", { messages: [{ text: "a" }] }],
          ["Receive", { maxMessages: 1 }],
          ["DescribeQueue", {}],
        ] as const) {
          const startedMs = stack.nowMs;
          const response = await scenario.call(survivor, method, { queue: "work", ...fields });
          expect(response).toMatchObject({
            status: 503,
            output: { details: [{ debug: RETRYABLE }] },
          });
          expect(stack.nowMs - startedMs).toBeLessThan(2 * config.requestTimeoutMs);
        }
        expect(sim.process(survivor)?.engine.unreadyReason()).toBeDefined();

        sim.startAll();
        await scenario.untilHealthy();
        expect([10, 11]).toContain((await client.describeQueue("work")).available);
      },
      { config },
    ),
);
