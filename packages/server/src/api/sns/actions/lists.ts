/** The SNS actions that list topics and subscriptions. A page token is `TOPIC:QUEUE` of the last item, in base64. */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import type { SubscriptionDescription, SubscriptionPage } from "../../../broker/topic-api.ts";
import { decodeBase64, encodeBase64 } from "../../aws/base64.ts";
import { type Members, optionalString } from "../../aws/input.ts";
import { readTopic, topicArn } from "../arns.ts";
import type { SnsAction, SnsCall } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { writeSubscription } from "../subscription-attributes.ts";

const PAGE_ITEMS = 100;
const POSITION = /^([\w.-]{1,256}):([\w.-]{0,256})$/;

/** Lists the topics that the caller may see. */
export const listTopics: SnsAction = async ({ broker, context, identity }, input) => {
  const { after, limit } = readPage(input);
  const topics = await broker.listTopics(context, {
    prefix: "",
    after: after?.topic ?? "",
    limit,
    withStats: false,
  });
  return {
    Topics: topics.slice(0, PAGE_ITEMS).map(({ name }) => ({ TopicArn: topicArn(identity, name) })),
    NextToken: nextToken(topics, ({ name }) => `${name}:`),
  };
};

/** Lists the subscriptions of all topics that the caller may see. */
export const listSubscriptions: SnsAction = async (call, input) =>
  writePage(call, await call.broker.listSubscriptions(call.context, readPage(input)));

/** Lists the subscriptions of one topic. */
export const listSubscriptionsByTopic: SnsAction = async (call, input) =>
  writePage(
    call,
    await call.broker.listTopicSubscriptions(call.context, readTopic(input), readPage(input)),
  );

/** Reads `NextToken`, which MassTransit sends empty for the first page. One extra item shows whether more follow. */
function readPage(input: Members): SubscriptionPage {
  const limit = PAGE_ITEMS + 1;
  const token = optionalString(input, "NextToken") ?? "";
  if (token === "") return { limit };
  const bytes = decodeBase64(token);
  const [, topic, queue = ""] = POSITION.exec((bytes && decodeUtf8(bytes)) ?? "") ?? [];
  if (topic !== undefined) return { after: { topic, queue }, limit };
  throw invalidParameter("NextToken", "It must be the token of the previous page.");
}

function writePage({ identity }: SnsCall, found: readonly SubscriptionDescription[]): Members {
  return {
    Subscriptions: found.slice(0, PAGE_ITEMS).map((each) => writeSubscription(identity, each)),
    NextToken: nextToken(found, ({ topic, queue }) => `${topic}:${queue}`),
  };
}

function nextToken<T>(items: readonly T[], positionOf: (item: T) => string): string | undefined {
  const last = items.length > PAGE_ITEMS ? items[PAGE_ITEMS - 1] : undefined;
  return last === undefined ? undefined : encodeBase64(encodeUtf8(positionOf(last)));
}
