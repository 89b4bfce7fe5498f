/** The SNS actions that create, describe, change and delete a topic. */
import { parseTopicName } from "@kqueuey/contract";
import { optionalString, stringMap } from "../../aws/input.ts";
import { readTopic, readTopicArn, topicArn } from "../arns.ts";
import { readBoolean, readOneAttribute, requireCleared } from "../attribute-values.ts";
import type { SnsAction } from "../call.ts";
import { invalidParameter, unlessFailing } from "../errors.ts";
import { readTopicAttributes, writeTopicAttributes } from "../topic-attributes.ts";
import { readTags } from "./tags.ts";

/** Creates a topic, or returns the ARN of an existing one that has every given attribute and tag. */
export const createTopic: SnsAction = async ({ broker, context, identity }, input) => {
  const name = parseTopicName(optionalString(input, "Name") ?? "");
  if (!name.ok) throw invalidParameter("Topic Name", name.reason);
  const topic = name.value;
  requireCleared(
    "DataProtectionPolicy",
    optionalString(input, "DataProtectionPolicy") ?? "",
    "data protection policies",
  );
  const attributes = new Map(stringMap(input, "Attributes"));
  if (
    readBoolean("FifoTopic", attributes.get("FifoTopic") ?? "false") !== topic.endsWith(".fifo")
  ) {
    throw invalidParameter(
      "Topic Name",
      "The name must end with .fifo if and only if the attribute FifoTopic is true.",
    );
  }
  attributes.delete("FifoTopic");
  const settings = readTopicAttributes(identity, topic, attributes);
  await broker.createTopic(context, topic, { tags: readTags(input), ...settings });
  return { TopicArn: topicArn(identity, topic) };
};

/** Deletes a topic and its subscriptions. It succeeds if the topic does not exist. */
export const deleteTopic: SnsAction = async ({ broker, context }, input) => {
  await unlessFailing("TOPIC_NOT_FOUND", broker.deleteTopic(context, readTopic(input)));
  return undefined;
};

/** Returns all attributes of a topic. */
export const getTopicAttributes: SnsAction = async ({ broker, context, identity }, input) => {
  const topic = await broker.describeTopic(context, readTopic(input), { withStats: false });
  return {
    Attributes: {
      ...writeTopicAttributes(identity, topic),
      TopicArn: readTopicArn(identity, input),
    },
  };
};

/** Sets one attribute of a topic. */
export const setTopicAttributes: SnsAction = async ({ broker, context, identity }, input) => {
  const topic = readTopic(input);
  const changes = readTopicAttributes(identity, topic, readOneAttribute(input));
  await broker.setTopicAttributes(context, topic, changes);
  return undefined;
};
