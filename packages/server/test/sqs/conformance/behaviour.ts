/**
 * The row type of the SQS conformance table, and assertions for its rows. Each row states what Amazon SQS does, what
 * KQueuey does if that differs, and a test that proves KQueuey's behaviour. The table in the documentation is generated
 * from the rows, so it cannot drift from the code.
 */
import assert from "node:assert/strict";
import type { SqsCaller, SqsReply } from "../sqs-caller.ts";

export interface Behaviour {
  readonly action: string;
  /** The situation, as a short phrase. */
  readonly behaviour: string;
  readonly service: string;
  /** What KQueuey does instead, and why. Omitted if it behaves like Amazon SQS. */
  readonly ours?: string;
  /** Rejects if KQueuey does not behave as the row states. */
  readonly test: (sqs: SqsCaller) => Promise<void>;
}

export const ARN = "arn:aws:sqs:us-east-1:000000000000";

/** Makes a call that must succeed, and returns its output. */
export async function ok(
  sqs: SqsCaller,
  action: string,
  input: Readonly<Record<string, unknown>>,
): Promise<Readonly<Record<string, unknown>>> {
  const reply = await sqs.call(action, input);
  assert.equal(reply.status, 200, reply.text);
  return reply.output;
}

/** Asserts that a call fails with the Query protocol code `code` and a message that contains `part`. */
export async function assertRejected(
  reply: SqsReply | Promise<SqsReply>,
  code: string,
  part = "",
): Promise<void> {
  const { headers, output, text } = await reply;
  assert.equal(headers["x-amzn-query-error"]?.split(";")[0], code, text);
  assert.ok(String(output["message"]).includes(part), text);
}

/** Receives up to ten messages. */
export async function receive(
  sqs: SqsCaller,
  queue: string,
  input: Readonly<Record<string, unknown>> = {},
): Promise<readonly Readonly<Record<string, unknown>>[]> {
  const request = { QueueUrl: queue, MaxNumberOfMessages: 10, ...input };
  const { Messages: messages = [] } = await ok(sqs, "ReceiveMessage", request);
  assert.ok(Array.isArray(messages));
  return messages.map((message) => Object.fromEntries(Object.entries(Object(message))));
}

/** Gets the named attributes of a queue. */
export async function attributes(
  sqs: SqsCaller,
  queue: string,
  ...names: string[]
): Promise<unknown> {
  const output = await ok(sqs, "GetQueueAttributes", { QueueUrl: queue, AttributeNames: names });
  return output["Attributes"];
}

/** Sets attributes of a queue. */
export async function set(
  sqs: SqsCaller,
  queue: string,
  values: Readonly<Record<string, string>>,
): Promise<SqsReply> {
  return sqs.call("SetQueueAttributes", { QueueUrl: queue, Attributes: values });
}

/** A RedrivePolicy that makes `target` the dead-letter queue. */
export function redriveTo(target: string, count: number): string {
  return JSON.stringify({ deadLetterTargetArn: `${ARN}:${target}`, maxReceiveCount: count });
}
