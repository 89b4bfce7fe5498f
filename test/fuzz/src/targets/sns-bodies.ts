/**
 * Fuzzes SNS requests against a running node. An input that is a JSON object is converted to a form, so that mutations
 * can change the structure of a request. Any other input is sent as it is.
 */
import { encodeUtf8 } from "@kqueuey/base";
import { parseJsonObject } from "../../../../packages/server/src/api/sns/attribute-values.ts";
import { request } from "../http.ts";
import { mutateJson } from "../mutate-json.ts";
import { QUEUE, RealNode } from "../real-node.ts";
import { ensure, type Target } from "../target.ts";

const TopicArn = "arn:aws:sns:us-east-1:000000000000:events";
const Endpoint = `arn:aws:sqs:us-east-1:000000000000:${QUEUE}`;
const Tags = [{ Key: "a", Value: "b" }];
const CREATE = { Action: "CreateTopic", Name: "events", Tags };
const CREATE_FIFO = {
  ...CREATE,
  Name: "events.fifo",
  Attributes: entriesOf({ FifoTopic: "true" }),
};
const SUBSCRIBE = { Action: "Subscribe", TopicArn, Protocol: "sqs", Endpoint };
/** Deeper values are left out of a form. The node refuses names of more than ten parts. */
const DEPTH_MAX = 12;

/** The `sns-bodies` fuzz target. */
export const snsBodies: Target = {
  name: "sns-bodies",
  property: "No SNS request causes an internal error or data loss.",
  smokeInputs: 100,
  open: async () => {
    const node = await RealNode.start();
    for (const input of [CREATE, CREATE_FIFO]) await send(node, formOf(input));
    const [, arn = ""] = /<SubscriptionArn>([^<]+)/.exec(await send(node, formOf(SUBSCRIBE))) ?? [];
    ensure(arn !== "", "the queue could not be subscribed");
    const inputs = [...publishInputs(), ...topicInputs(), ...subscriptionInputs(arn)];
    return {
      samples: inputs.flatMap((input) => [encodeUtf8(JSON.stringify(input)), formOf(input)]),
      mutate: (input, mutator) => mutateJson(input, mutator) ?? mutator.bytes(input),
      run: async (input) => {
        const members = parseJsonObject(Buffer.from(input).toString());
        await send(node, members === undefined ? input : formOf(members));
        node.checkFaults();
      },
      close: () => node.close(),
    };
  },
};

async function send(node: RealNode, body: Uint8Array): Promise<string> {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const { status, text } = await request(node.clientPort, { path: "/", headers, body });
  ensure(status !== 500, `the node responded with status 500: ${text.slice(0, 200)}`);
  return text;
}

function publishInputs(): readonly object[] {
  const MessageAttributes = [
    { Name: "colours", Value: { DataType: "String.Array", StringValue: '["green"]' } },
    { Name: "size", Value: { DataType: "Number.int", StringValue: "5" } },
    { Name: "raw", Value: { DataType: "Binary", BinaryValue: "AAEC" } },
  ];
  const message = { Message: '{"default":"a","size":5}', Subject: "news", MessageAttributes };
  const entries = ["a", "b"].map((Id) => ({ Id, MessageStructure: "json", ...message }));
  const ids = { MessageGroupId: "g", MessageDeduplicationId: "d" };
  return [
    { Action: "Publish", TopicArn, ...message },
    { Action: "Publish", TargetArn: `${TopicArn}.fifo`, ...ids, ...message },
    { Action: "PublishBatch", TopicArn, PublishBatchRequestEntries: entries },
  ];
}

function topicInputs(): readonly object[] {
  const Policy = '{"Statement":{"Effect":"Allow","Principal":"*","Action":"sns:Publish"}}';
  return [
    CREATE,
    CREATE_FIFO,
    ...setters(
      { Action: "SetTopicAttributes", TopicArn },
      { Policy, DisplayName: "a", Partitions: "1" },
    ),
    { Action: "GetTopicAttributes", TopicArn },
    { Action: "ListTopics", NextToken: btoa("a:") },
    { Action: "DeleteTopic", TopicArn: `${TopicArn}-unknown` },
    { Action: "TagResource", ResourceArn: TopicArn, Tags },
    { Action: "UntagResource", ResourceArn: TopicArn, TagKeys: ["a"] },
    { Action: "ListTagsForResource", ResourceArn: TopicArn },
    {
      Action: "AddPermission",
      TopicArn,
      Label: "l",
      AWSAccountId: ["123456789012"],
      ActionName: ["Publish"],
    },
    { Action: "RemovePermission", TopicArn, Label: "l" },
  ];
}

function subscriptionInputs(SubscriptionArn: string): readonly object[] {
  const attributes = {
    FilterPolicy: '{"size":[{"numeric":[">",1]}]}',
    FilterPolicyScope: "MessageBody",
    RawMessageDelivery: "true",
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: Endpoint }),
  };
  return [
    { ...SUBSCRIBE, Endpoint: `${Endpoint}-unknown`, Attributes: entriesOf(attributes) },
    ...setters({ Action: "SetSubscriptionAttributes", SubscriptionArn }, attributes),
    { Action: "GetSubscriptionAttributes", SubscriptionArn },
    { Action: "ListSubscriptions", NextToken: btoa("events:a") },
    { Action: "ListSubscriptionsByTopic", TopicArn },
    { Action: "ConfirmSubscription", TopicArn, Token: "a" },
    { Action: "Unsubscribe", SubscriptionArn: `${SubscriptionArn.slice(0, -4)}ffff` },
  ];
}

function setters(input: object, attributes: Readonly<Record<string, string>>): readonly object[] {
  return Object.entries(attributes).map(([AttributeName, AttributeValue]) => ({
    AttributeName,
    AttributeValue,
    ...input,
  }));
}

function entriesOf(attributes: Readonly<Record<string, string>>): readonly object[] {
  return Object.entries(attributes).map(([key, value]) => ({ key, value }));
}

function formOf(input: object): Uint8Array {
  const form = new URLSearchParams({ Version: "2010-03-31" });
  const add = (path: readonly string[], value: unknown): void => {
    if (path.length > DEPTH_MAX) return;
    if (Array.isArray(value)) {
      const wrapper = path.at(-1)?.endsWith("Attributes") === true ? "entry" : "member";
      for (const [at, item] of value.entries()) add([...path, wrapper, String(at + 1)], item);
    } else if (typeof value === "object" && value !== null) {
      for (const [key, item] of Object.entries(value)) add([...path, key], item);
    } else form.append(path.join("."), String(value));
  };
  add([], input);
  return encodeUtf8(form.toString());
}
