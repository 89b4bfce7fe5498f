/** Tests that an SDK's retry is deduplicated by its invocation id, even after the original leader has died. */
import { expect, test } from "vitest";
import { type JsonResponse, runScenario } from "./scenario.ts";

test("after a failover, a retried send or receive returns the result of the first attempt", () =>
  runScenario(async (scenario) => {
    await scenario.callSqs(1, "CreateQueue", { QueueName: "q" });
    const oldLeader = await scenario.leaderOf("q");
    const follower = scenario.otherThan(oldLeader);
    const send = (node: number, id: string, body: string): Promise<JsonResponse> =>
      scenario.callSqs(node, "SendMessage", { QueueUrl: "q", MessageBody: body }, id);
    const receive = (node: number, id: string): Promise<JsonResponse> => {
      const input = { QueueUrl: "q", MaxNumberOfMessages: 2, VisibilityTimeout: 600 };
      return scenario.callSqs(node, "ReceiveMessage", input, id);
    };
    const [sendId, receiveId] = [scenario.newInvocationId(), scenario.newInvocationId()];
    const sent = await send(oldLeader, sendId, "a");
    for (const body of ["b", "c"]) await send(follower, scenario.newInvocationId(), body);
    const received = await receive(oldLeader, receiveId);
    expect(received.output["Messages"]).toMatchObject([{ Body: "a" }, { Body: "b" }]);

    scenario.sim.crash(oldLeader, "process");
    const sentAgain = await scenario.retryWhileUnavailable(() => send(follower, sendId, "a"));
    expect(sentAgain.output).toEqual(sent.output);
    const receivedAgain = await scenario.retryWhileUnavailable(() => receive(follower, receiveId));
    expect(receivedAgain.output).toEqual(received.output);

    const rest = await scenario.retryWhileUnavailable(() =>
      receive(follower, scenario.newInvocationId()),
    );
    expect(rest.output["Messages"]).toMatchObject([{ Body: "c" }]);
    const names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"];
    const counts = await scenario.callSqs(follower, "GetQueueAttributes", {
      QueueUrl: "q",
      AttributeNames: names,
    });
    expect(counts.output["Attributes"]).toEqual({
      ApproximateNumberOfMessages: "0",
      ApproximateNumberOfMessagesNotVisible: "3",
    });
  }));
