/**
 * Parses and formats queue names, URLs and ARNs. On input, the host and the account are ignored, so a URL from another
 * node, from behind a proxy or from a client's configuration still refers to the queue of that name.
 */

import { ownerOfManagedQueue } from "@kqueuey/contract";
import { resourceOfSqsArn } from "../../auth/policy/policy-document.ts";
import { type Members, requiredString } from "../aws/input.ts";
import type { SqsIdentity } from "./call.ts";
import { queueDoesNotExist } from "./errors.ts";

/** Whether `name` names a standard queue: 1 to 80 letters, digits, hyphens and underscores, and `.dead` if it is managed. */
export function isQueueName(name: string): boolean {
  return /^[A-Za-z0-9_-]{1,80}$/.test(ownerOfManagedQueue(name) ?? name);
}

/** Whether `name` is a valid FIFO queue name. The suffix ".fifo" counts towards the 80 characters. */
export function isFifoQueueName(name: string): boolean {
  // The cheap suffix check comes first: this runs several times per message, and most queues are standard queues.
  if (!name.endsWith(".fifo")) return false;
  const chosen = ownerOfManagedQueue(name) ?? name;
  return chosen.length <= 80 && /^[A-Za-z0-9_-]+\.fifo$/.test(chosen);
}

/**
 * Reads the queue name from `QueueUrl`, which may be a URL, "account/name", a bare name, or an emulator's path
 * ("/queue/region/account/name"). The name is the last segment.
 */
export function queueNameOf(input: Members): string {
  const name = queueNameIn(requiredString(input, "QueueUrl"));
  if (name === undefined) throw queueDoesNotExist();
  return name;
}

/** Returns the queue name in any form of `QueueUrl`, or undefined if it has no valid name. */
export function queueNameIn(url: string): string | undefined {
  const name = lastSegment(url);
  return isQueueName(name) || isFifoQueueName(name) ? name : undefined;
}

const SLASH = 0x2f;

function lastSegment(url: string): string {
  const scheme = url.indexOf("://");
  const path = scheme < 0 ? url : url.slice(afterHost(url, scheme + 3));
  let end = path.length;
  while (end > 0 && path.charCodeAt(end - 1) === SLASH) end -= 1;
  return path.slice(path.lastIndexOf("/", end - 1) + 1, end);
}

function afterHost(url: string, from: number): number {
  const slash = url.indexOf("/", from);
  return slash < 0 ? url.length : slash;
}

/** The URL of a queue. */
export function queueUrl(
  call: { readonly origin: string; readonly identity: SqsIdentity },
  name: string,
): string {
  return `${call.origin}/${call.identity.account}/${name}`;
}

/** The ARN of a queue. */
export function queueArn(identity: SqsIdentity, name: string): string {
  return `arn:aws:sqs:${identity.region}:${identity.account}:${name}`;
}

/** The queue name in an SQS ARN of any region and account, or undefined if `arn` is not such an ARN. */
export function queueNameOfArn(arn: string): string | undefined {
  const name = resourceOfSqsArn(arn);
  return name !== undefined && (isQueueName(name) || isFifoQueueName(name)) ? name : undefined;
}
