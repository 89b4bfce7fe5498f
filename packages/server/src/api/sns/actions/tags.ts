/** The SNS actions on the tags of a topic. */
import { KQueueyError } from "@kqueuey/contract";
import { AwsError, missingParameter } from "../../aws/aws-error.ts";
import {
  hasMember,
  type Members,
  optionalString,
  optionalStructures,
  stringList,
} from "../../aws/input.ts";
import { checkTagKey, checkTags } from "../../sqs/validation/tags.ts";
import { readTopic } from "../arns.ts";
import type { SnsAction } from "../call.ts";
import { invalidParameter } from "../errors.ts";

/** Adds or replaces tags. */
export const tagResource: SnsAction = async ({ broker, context }, input) => {
  const topic = readTopic(input, "ResourceArn");
  if (!hasMember(input, "Tags")) throw missingParameter("Tags");
  await broker
    .setTopicAttributes(context, topic, { tags: readTags(input) })
    .catch(throwForResource);
  return {};
};

/** Removes tags. Unknown keys are ignored. */
export const untagResource: SnsAction = async ({ broker, context }, input) => {
  const topic = readTopic(input, "ResourceArn");
  if (!hasMember(input, "TagKeys")) throw missingParameter("TagKeys");
  const keys = stringList(input, "TagKeys");
  for (const key of keys) checkTagKey(key);
  const tags = Object.fromEntries(keys.map((key) => [key, undefined]));
  await broker.setTopicAttributes(context, topic, { tags }).catch(throwForResource);
  return {};
};

/** Returns all tags of a topic. */
export const listTagsForResource: SnsAction = async ({ broker, context }, input) => {
  const topic = readTopic(input, "ResourceArn");
  const { tags } = await broker
    .describeTopic(context, topic, { withStats: false })
    .catch(throwForResource);
  return { Tags: Object.entries(tags).map(([key, value]) => ({ Key: key, Value: value })) };
};

/** Reads and validates `Tags`. The broker checks their number. */
export function readTags(input: Members): Readonly<Record<string, string>> {
  const given = optionalStructures(input, "Tags") ?? [];
  const tags = new Map(
    given.map((tag) => [optionalString(tag, "Key") ?? "", optionalString(tag, "Value") ?? ""]),
  );
  if (tags.size < given.length) throw invalidParameter("Tags", "Duplicated keys are not allowed.");
  checkTags(tags);
  return Object.fromEntries(tags);
}

/** The actions on tags have their own error for a missing topic. */
function throwForResource(error: unknown): never {
  const isMissing = KQueueyError.is(error) && error.code === "TOPIC_NOT_FOUND";
  throw isMissing ? new AwsError("SnsResourceNotFound", "Resource does not exist") : error;
}
