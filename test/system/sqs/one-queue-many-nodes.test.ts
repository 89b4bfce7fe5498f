/** Tests that queue-level operations are decided once for the cluster, whichever node receives them. */
import { randomUUID } from "node:crypto";
import { describe, expect, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { callSqs, type RawResponse } from "./raw-request.ts";

const NODES = [1, 2, 3];
const TOO_SOON = "AWS.SimpleQueueService.PurgeQueueInProgress";

function codeOf({ headers }: RawResponse): string {
  return (headers.get("x-amzn-query-error") ?? "").split(";")[0] ?? "";
}

const shared = shareCluster({ flags: STABLE_LEADERS });

describe("one queue through several nodes", () => {
  test("the 60-second purge limit holds on all nodes and after a failover, and a retried purge is not counted again", async () => {
    const cluster = await shared();
    // Group 0 decides about purges, whichever group holds the queue.
    const oldLeader = await cluster.leader();
    const follower = cluster.otherThan(oldLeader);
    await callSqs(cluster.url(oldLeader), "CreateQueue", { QueueName: "q" });
    const id = { "amz-sdk-invocation-id": randomUUID() };
    for (const node of NODES) {
      const reply = await callSqs(cluster.url(node), "PurgeQueue", { QueueUrl: "q" }, id);
      expect(reply.status).toBe(200);
    }
    for (const node of NODES) {
      const reply = await callSqs(cluster.url(node), "PurgeQueue", { QueueUrl: "q" });
      expect(codeOf(reply)).toBe(TOO_SOON);
    }
    await cluster.kill(oldLeader);
    const next = await until(
      async () => {
        const reply = await callSqs(cluster.url(follower), "PurgeQueue", { QueueUrl: "q" });
        return reply.status === 503 ? undefined : reply;
      },
      { what: "a response from the new leader" },
    );
    expect(codeOf(next)).toBe(TOO_SOON);
  });

  test("concurrent AddPermission calls through different nodes all take effect", async () => {
    const cluster = await shared();
    await callSqs(cluster.url(1), "CreateQueue", { QueueName: "permitted" });
    const labels = Array.from({ length: 20 }, (_, at) => `label-${at}`);
    const replies = await Promise.all(
      labels.map((label, at) =>
        callSqs(cluster.url(NODES[at % 3] ?? 1), "AddPermission", {
          QueueUrl: "permitted",
          Label: label,
          AWSAccountIds: ["111111111111"],
          Actions: ["SendMessage"],
        }),
      ),
    );
    expect(replies.map(({ status }) => status)).toEqual(labels.map(() => 200));
    const input = { QueueUrl: "permitted", AttributeNames: ["Policy"] };
    const { output } = await callSqs(cluster.url(2), "GetQueueAttributes", input);
    const text = String(Object(output["Attributes"]).Policy);
    for (const label of labels) expect(text).toContain(`"Sid":"${label}"`);
  });
});
