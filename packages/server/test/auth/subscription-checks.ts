/** The access control checks of subscriptions. They are part of `CHECKS` in `access-checks.ts`. */
import assert from "node:assert/strict";
import type { JsonObject } from "@bufbuild/protobuf";
import { subscriptionUuid } from "@kqueuey/queue";
import { CallAborter } from "../../src/broker/call-signal.ts";
import { type AccessOutcome, type ApiCall, connect, sns, sqsJson } from "./api-calls.ts";
import type { Fixture } from "./job-checks.ts";

const CONTEXT = { principal: "test", signal: new CallAborter() };
const SQS_ARN = "arn:aws:sqs:us-east-1:000000000000";
const FILTER = '{"tenant":["a"]}';
const FILTERED = { "Attributes.entry.1.key": "FilterPolicy", "Attributes.entry.1.value": FILTER };
const TOPICS = { Service: "sns.amazonaws.com" };

let topics = 0;

/** Creates a topic and a queue of the same name, and returns the calls on the subscription between them. */
async function setUp(fixture: Fixture) {
  topics += 1;
  const name = `subscribed-${topics}`;
  const names = { topic: name, queue: name };
  const TopicArn = `arn:aws:sns:us-east-1:000000000000:${name}`;
  await fixture.call("CreateTopic", "owner", { topic: name });
  await fixture.call("CreateQueue", "owner", { queue: name });
  const stored = () => fixture.node.broker.describeSubscription(CONTEXT, name, { queue: name });
  const onSubscription =
    (action: string, input: JsonObject): ApiCall =>
    async (url, key) => {
      const SubscriptionArn = `${TopicArn}:${subscriptionUuid((await stored()).id)}`;
      return sns(action, { SubscriptionArn, ...input })(url, key);
    };
  const set = (AttributeName: string, AttributeValue: string): ApiCall =>
    onSubscription("SetSubscriptionAttributes", { AttributeName, AttributeValue });
  const check = async (id: string, expected: AccessOutcome, ...calls: ApiCall[]): Promise<void> => {
    for (const [at, call] of calls.entries())
      assert.equal(await fixture.callAs(call, id), expected, `call ${at} of ${id}`);
  };
  return {
    names,
    stored,
    set,
    check,
    subscribe: (input: JsonObject = {}) =>
      sns("Subscribe", { TopicArn, Protocol: "sqs", Endpoint: `${SQS_ARN}:${name}`, ...input }),
    allowSends: (Principal: JsonObject) => {
      const Statement = { Effect: "Allow", Principal, Action: "sqs:SendMessage" };
      const Attributes = { Policy: JSON.stringify({ Statement }) };
      return check(
        "owner",
        "allowed",
        sqsJson("SetQueueAttributes", { QueueUrl: name, Attributes }),
      );
    },
    changes: [
      set("FilterPolicyScope", "MessageBody"),
      set("FilterPolicy", '{"tenant":["b"]}'),
      set("RawMessageDelivery", "true"),
      set("RedrivePolicy", JSON.stringify({ deadLetterTargetArn: `${SQS_ARN}:elsewhere` })),
      connect("subscribe", names),
    ],
    removals: [
      connect("discardBacklog", names),
      onSubscription("Unsubscribe", {}),
      connect("unsubscribe", names),
    ],
  };
}

export const SUBSCRIPTION_CHECKS: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  "every change of a subscription needs the right to subscribe": async (fixture) => {
    const { check, subscribe, set, changes, removals } = await setUp(fixture);
    await fixture.makeKey("tenant", ["manage", "receive", "subscribe"]);
    await check("tenant", "allowed", subscribe(FILTERED));
    await check("all_but_subscribe", "denied", set("FilterPolicy", "{}"), ...changes);
    await check("tenant", "allowed", ...changes);
    await fixture.makeKey("tenant", ["manage", "receive"]);
    await check("tenant", "denied", ...changes);
    await check("tenant", "allowed", ...removals);
  },

  "a key without rights on a queue cannot change what a trusted subscription delivers": async (
    fixture,
  ) => {
    const { check, subscribe, changes, removals } = await setUp(fixture);
    await fixture.makeKey("former", ["subscribe", "send"]);
    await check("former", "allowed", subscribe());
    await fixture.makeKey("former", ["subscribe"]);
    await check("former", "denied", ...changes, ...removals);
    await fixture.makeKey("former", ["subscribe", "manage-topics"]);
    await check("former", "denied", ...changes);
    await check("former", "allowed", ...removals);
  },

  "a key without rights on a subscription's dead-letter queue must remove it to make a change":
    async (fixture) => {
      const { names, check, set } = await setUp(fixture);
      await check("owner", "allowed", connect("subscribe", { deadLetterQueue: "q", ...names }));
      await fixture.makeKey("tenant", ["subscribe", `manage:${names.queue}`]);
      await check("tenant", "denied", set("FilterPolicy", FILTER));
      await check("tenant", "allowed", set("RedrivePolicy", ""), set("FilterPolicy", FILTER));
    },

  "a queue's subscriber inherits nothing from an earlier key without rights on the queue": async (
    fixture,
  ) => {
    const { check, subscribe, stored, changes, removals } = await setUp(fixture);
    await fixture.makeKey("early", ["subscribe"]);
    await fixture.makeKey("tenant", ["subscribe", "send"]);
    await check("early", "allowed", subscribe(), ...changes.slice(0, -1));
    await check("tenant", "allowed", subscribe());
    const { filter, deadLetterQueue, isRaw, createdBy } = await stored();
    assert.deepEqual(
      [filter, deadLetterQueue, isRaw, createdBy],
      [undefined, undefined, false, "tenant"],
    );
    await check("early", "denied", ...changes, ...removals);
  },

  "a subscription that a policy accepts keeps its filter when the queue's manager takes it over":
    async (fixture) => {
      await fixture.makeKey("early", ["subscribe"]);
      for (const isRepeat of [true, false]) {
        const { check, subscribe, set, allowSends, stored, removals } = await setUp(fixture);
        await allowSends(TOPICS);
        await check("early", "allowed", subscribe(FILTERED));
        const takeover = isRepeat ? subscribe(FILTERED) : set("RawMessageDelivery", "true");
        await check("owner", "allowed", subscribe(), takeover);
        assert.equal((await stored()).filter, FILTER);
        await check("early", "denied", set("FilterPolicy", "{}"), ...removals);
      }
    },

  "a key that a policy lets send loses control of its subscription when the queue is recreated":
    async (fixture) => {
      const { names, check, subscribe, set, allowSends, changes, removals } = await setUp(fixture);
      const { queue } = names;
      await fixture.makeKey("guest", ["subscribe"]);
      await allowSends({ AWS: "arn:aws:iam::000000000000:user/guest" });
      await check("guest", "allowed", subscribe(), set("FilterPolicy", FILTER));
      await check(
        "owner",
        "allowed",
        connect("deleteQueue", { queue }),
        connect("createQueue", { queue }),
      );
      await check("guest", "denied", ...changes, ...removals);
    },
};
