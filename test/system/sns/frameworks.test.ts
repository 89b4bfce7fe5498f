/** Runs the start-up sequences of SNS frameworks through the edges of a real cluster, first open and then secured. */
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFailed, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import { type Cluster, createCluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { call, textAt } from "../harness/rpc.ts";
import { AwsClients, queueArn, topicArn } from "./aws-clients.ts";
import { SEQUENCES } from "./start-up-sequences.ts";

/** The subscribing key has no right on any queue, so that only the queues' policies let the copies in. */
const RIGHTS = {
  topics: ["publish", "subscribe", "manage-topics"],
  queues: ["manage", "receive"],
  "123456789012": ["watch"],
};
const DENIED = { name: "AuthorizationErrorException" };

let cluster: Cluster;
const secrets = new Map<string, string>();

beforeAll(async () => {
  cluster = await createCluster({ flags: ["--edges", "1", ...STABLE_LEADERS] });
  cluster.startAll();
  await cluster.leader();
  await edgesOf(cluster, 2, 1);
});
beforeEach(() => onTestFailed(() => console.log(cluster.logs())));
afterAll(() => cluster.stop());

function configOf(accessKeyId: string) {
  const credentials = { accessKeyId, secretAccessKey: secrets.get(accessKeyId) ?? "any" };
  return { endpoint: cluster.url(2), region: "us-east-1", credentials };
}

function application(): AwsClients {
  return new AwsClients(configOf("topics"), configOf("queues"));
}

function testSequences(prefix: string): void {
  test.each(Object.entries(SEQUENCES))(
    "after the calls of %s, a publish reaches the queue",
    async (framework, run) => {
      const aws = application();
      const name = `${prefix}-${framework}`;
      await aws.sqs.createQueue({ QueueName: name });
      await run(aws, name);
      await aws.sns.publishBatch({
        TopicArn: topicArn(name),
        PublishBatchRequestEntries: [{ Id: "0", Message: "event" }],
      });
      expect(await aws.bodies(name)).toEqual(["event"]);
    },
  );
}

describe("on an open cluster", () => {
  testSequences("open");

  test("the link in an envelope unsubscribes", async () => {
    const aws = application();
    await aws.sqs.createQueue({ QueueName: "link" });
    const { TopicArn } = await aws.sns.createTopic({ Name: "link" });
    await aws.subscribe("link", "link");
    await aws.sns.publish({ TopicArn, Message: "x" });
    const [body = ""] = await aws.bodies("link");
    const link = new URL(textAt(JSON.parse(body), "UnsubscribeURL"));
    expect(link.origin).toBe(cluster.url(2));
    expect(await (await fetch(link)).text()).toContain("<UnsubscribeResponse");
    expect((await aws.sns.listSubscriptionsByTopic({ TopicArn })).Subscriptions).toEqual([]);
  });
});

describe("on a secured cluster", () => {
  beforeAll(async () => {
    const url = cluster.url(2);
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${url}/access/secure`, {
      method: "POST",
      headers,
      body: '{"id":"admin"}',
    });
    const accessKey = { id: "admin", secret: textAt(await response.json(), "secret") };
    for (const [id, allow] of Object.entries(RIGHTS))
      secrets.set(
        id,
        textAt(await call(url, "AdminService/CreateKey", { id, allow }, { accessKey }), "secret"),
      );
  });

  testSequences("secured");

  test("a policy with a source condition admits neither another topic nor an access key", async () => {
    const aws = application();
    for (const name of ["closed", "refused"]) {
      await aws.sqs.createQueue({ QueueName: name });
      await SEQUENCES["NServiceBus"]?.(aws, name);
    }
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: queueArn("refused") });
    const { TopicArn } = await aws.sns.createTopic({ Name: "refused-source" });
    await aws.subscribe("refused-source", "closed", { RedrivePolicy });
    await aws.sns.publish({ TopicArn, Message: "x" });
    await expect.poll(() => aws.bodies("refused")).toHaveLength(1);
    await expect(aws.sqs.sendMessage({ QueueUrl: "closed", MessageBody: "x" })).rejects.toThrow(
      "lacks the right send",
    );
    expect(await aws.bodies("closed")).toEqual([]);
  });

  test("a key without rights on topics may publish only while a permission allows it", async () => {
    const { sns } = application();
    const guest = new AwsClients(configOf("123456789012")).sns;
    const { TopicArn } = await sns.createTopic({ Name: "shared" });
    const input = { TopicArn, Message: "x" };
    await expect(guest.publish(input)).rejects.toMatchObject(DENIED);
    await expect(guest.publish({ ...input, TopicArn: topicArn("missing") })).rejects.toMatchObject(
      DENIED,
    );
    await sns.addPermission({
      TopicArn,
      Label: "l",
      AWSAccountId: ["123456789012"],
      ActionName: ["Publish"],
    });
    await guest.publish(input);
    expect((await guest.listTopics({})).Topics).toEqual([{ TopicArn }]);
    await expect(
      guest.subscribe({ TopicArn, Protocol: "sqs", Endpoint: queueArn("q") }),
    ).rejects.toMatchObject(DENIED);
    await sns.removePermission({ TopicArn, Label: "l" });
    await expect(guest.publish(input)).rejects.toMatchObject(DENIED);
    await expect(new AwsClients(configOf("unknown")).sns.publish(input)).rejects.toMatchObject({
      name: "InvalidClientTokenId",
    });
  });
});
