/** Tests that an SDK's retry is deduplicated by its invocation id, even after the original leader has died. */
import { randomUUID } from "node:crypto";
import { describe, expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { callSqs, type RawResponse } from "./raw-request.ts";

/** Retries while the response is 503, as an SDK does. */
async function retryWhileUnavailable(call: () => Promise<RawResponse>): Promise<RawResponse> {
  return await until(
    async () => {
      const reply = await call();
      return reply.status === 503 ? undefined : reply;
    },
    { what: "a response from the new leader" },
  );
}

describe("SDK retries", () => {
  test("after a failover, a retried send or receive returns the result of the first attempt", async () => {
    const cluster = await startCluster();
    await callSqs(cluster.url(1), "CreateQueue", { QueueName: "q" });
    const oldLeader = await cluster.leader({ queue: "q" });
    const follower = cluster.otherThan(oldLeader);
    const send = (node: number, id: string, body: string): Promise<RawResponse> => {
      const headers = { "amz-sdk-invocation-id": id };
      return callSqs(
        cluster.url(node),
        "SendMessage",
        { QueueUrl: "q", MessageBody: body },
        headers,
      );
    };
    const receive = (node: number, id: string): Promise<RawResponse> => {
      const input = { QueueUrl: "q", MaxNumberOfMessages: 2, VisibilityTimeout: 600 };
      return callSqs(cluster.url(node), "ReceiveMessage", input, { "amz-sdk-invocation-id": id });
    };
    const [sendId, receiveId] = [randomUUID(), randomUUID()];
    const sent = await send(oldLeader, sendId, "a");
    for (const body of ["b", "c"]) await send(follower, randomUUID(), body);
    const received = await receive(oldLeader, receiveId);
    expect(received.output["Messages"]).toMatchObject([{ Body: "a" }, { Body: "b" }]);

    await cluster.kill(oldLeader);
    const sentAgain = await retryWhileUnavailable(() => send(follower, sendId, "a"));
    expect(sentAgain.output).toEqual(sent.output);
    const receivedAgain = await retryWhileUnavailable(() => receive(follower, receiveId));
    expect(receivedAgain.output).toEqual(received.output);

    const rest = await retryWhileUnavailable(() => receive(follower, randomUUID()));
    expect(rest.output["Messages"]).toMatchObject([{ Body: "c" }]);
    const names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"];
    const counts = await callSqs(cluster.url(follower), "GetQueueAttributes", {
      QueueUrl: "q",
      AttributeNames: names,
    });
    expect(counts.output["Attributes"]).toEqual({
      ApproximateNumberOfMessages: "0",
      ApproximateNumberOfMessagesNotVisible: "3",
    });
  });
});
