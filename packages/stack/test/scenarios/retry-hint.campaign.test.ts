/** Tests the header that tells an AWS SDK to wait for a quorum before it retries. */
import { SendMessageCommand } from "@aws-sdk/client-sqs";
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { runScenario } from "./scenario.ts";

const HINT = "x-amz-retry-after";
const PEERS = [2, 3].map(nodeId);

test.each([
  { fault: "pause", partitions: 1, edges: 0 },
  { fault: "crash", partitions: 3, edges: 1 },
])(
  "a $fault of two nodes for five seconds fails no send of an SDK, with $partitions partitions and $edges edges",
  ({ fault, partitions, edges }) =>
    runScenario(
      async (scenario) => {
        const { stack, sim, app } = scenario;
        const client = app.client();
        await client.createQueue("jobs", { attributes: { partitions } });
        const sdk = scenario.sdk(1);
        const endMs = stack.nowMs + 6_000;
        const send = () =>
          sdk.send(new SendMessageCommand({ QueueUrl: "jobs", MessageBody: "job" }));
        // A send begins every 250 ms, so that each phase of the outage meets a first attempt.
        const sendUntilEnd = async (): Promise<PromiseSettledResult<unknown>[]> => {
          const sends: Promise<PromiseSettledResult<unknown>[]>[] = [];
          for (; stack.nowMs < endMs; await app.sleep(250))
            sends.push(Promise.allSettled([send()]));
          return (await Promise.all(sends)).flat();
        };
        const sending = sendUntilEnd();
        await stack.sleep(500);
        for (const id of PEERS) {
          if (fault === "pause") sim.pause(id);
          else sim.crash(id, "process");
        }
        await stack.sleep(5_000);
        if (fault === "pause") for (const id of PEERS) sim.resume(id);
        else sim.startAll();
        const results = await sending;
        expect(results.filter(({ status }) => status === "rejected")).toEqual([]);
        expect(await client.describeQueue("jobs")).toMatchObject({ available: results.length });
      },
      { edges },
    ),
);

test.each([0, 1])("with %i edges, every SQS and SNS call without a quorum gets the hint", (edges) =>
  runScenario(
    async (scenario) => {
      const { app, sim } = scenario;
      const client = app.client();
      await client.createQueue("jobs");
      await client.createQueue("wide", { attributes: { partitions: 3 } });
      await app.sns("CreateTopic", { Name: "news" }, { node: 1 });
      for (const id of PEERS) sim.crash(id, "process");
      const TopicArn = "arn:aws:sns:us-east-1:000000000000:news";
      const sqs = (action: string, input: object) => app.sqs(action, input, { node: 1 });
      // The first calls wait until the node finds itself isolated, and the later ones are refused at once.
      for (const phase of ["waiting", "isolated"]) {
        const responses = await Promise.all([
          ...["jobs", "wide"].flatMap((QueueUrl) => [
            sqs("SendMessage", { QueueUrl, MessageBody: "job" }),
            sqs("SendMessageBatch", { QueueUrl, Entries: [{ Id: "a", MessageBody: "job" }] }),
            sqs("ReceiveMessage", { QueueUrl, WaitTimeSeconds: 20 }),
            sqs("GetQueueAttributes", { QueueUrl, AttributeNames: ["All"] }),
            sqs("SetQueueAttributes", { QueueUrl, Attributes: { DelaySeconds: "1" } }),
          ]),
          sqs("CreateQueue", { QueueName: "new" }),
          app.sns("Publish", { TopicArn, Message: "news" }, { node: 1 }),
        ]);
        for (const { status, headers, body } of responses)
          expect([status, headers[HINT]], `${phase}: ${body}`).toEqual([503, "3000"]);
        await scenario.stack.sleep(3_000);
      }
      sim.startAll();
    },
    { edges },
  ),
);
