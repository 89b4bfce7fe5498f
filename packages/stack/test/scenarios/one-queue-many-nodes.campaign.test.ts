/** Tests that queue-level operations are decided once for the cluster, whichever node receives them. */
import { expect, test } from "vitest";
import { type JsonResponse, runScenario } from "./scenario.ts";

const NODES = [1, 2, 3];
const TOO_SOON = "AWS.SimpleQueueService.PurgeQueueInProgress";

function codeOf({ headers }: JsonResponse): string {
  return (headers["x-amzn-query-error"] ?? "").split(";")[0] ?? "";
}

test("the 60-second purge limit holds on all nodes and after a failover, and a retried purge is not counted again", () =>
  runScenario(async (scenario) => {
    // Group 0 decides about purges, whichever group holds the queue.
    const oldLeader = await scenario.until("a leader", () => scenario.sim.leader());
    const follower = scenario.otherThan(oldLeader);
    await scenario.callSqs(oldLeader, "CreateQueue", { QueueName: "q" });
    const id = scenario.newInvocationId();
    for (const node of NODES) {
      const reply = await scenario.callSqs(node, "PurgeQueue", { QueueUrl: "q" }, id);
      expect(reply.status).toBe(200);
    }
    for (const node of NODES) {
      const reply = await scenario.callSqs(node, "PurgeQueue", { QueueUrl: "q" });
      expect(codeOf(reply)).toBe(TOO_SOON);
    }
    scenario.sim.crash(oldLeader, "process");
    const next = await scenario.retryWhileUnavailable(() =>
      scenario.callSqs(follower, "PurgeQueue", { QueueUrl: "q" }),
    );
    expect(codeOf(next)).toBe(TOO_SOON);
  }));

test("concurrent AddPermission calls through different nodes all take effect", () =>
  runScenario(async (scenario) => {
    await scenario.callSqs(1, "CreateQueue", { QueueName: "permitted" });
    const labels = Array.from({ length: 20 }, (_, at) => `label-${at}`);
    const replies = await Promise.all(
      labels.map((label, at) =>
        scenario.callSqs(NODES[at % 3] ?? 1, "AddPermission", {
          QueueUrl: "permitted",
          Label: label,
          AWSAccountIds: ["111111111111"],
          Actions: ["SendMessage"],
        }),
      ),
    );
    expect(replies.map(({ status }) => status)).toEqual(labels.map(() => 200));
    const input = { QueueUrl: "permitted", AttributeNames: ["Policy"] };
    const { output } = await scenario.callSqs(2, "GetQueueAttributes", input);
    const text = String(Object(output["Attributes"]).Policy);
    for (const label of labels) expect(text).toContain(`"Sid":"${label}"`);
  }));
