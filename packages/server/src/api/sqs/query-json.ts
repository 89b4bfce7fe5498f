/**
 * Answers of the Query protocol in JSON, for who asks for it by `Accept`: gateways and small clients do. It is a form of
 * its own. Maps are lists of names and values, as in XML; what a client may look for is there, and null when it is not.
 */

import { flattenedMap } from "./query-members.ts";
import { isMembers, type Members } from "./validation/input.ts";

/** Members that are there in any case. */
const ALWAYS: Readonly<Record<string, readonly string[]>> = {
  ListDeadLetterSourceQueues: ["NextToken", "queueUrls"],
  ListQueues: ["NextToken", "queueUrls"],
  ReceiveMessage: ["messages"],
};
const OF_MESSAGE: readonly string[] = ["Attributes", "MD5OfMessageAttributes", "MessageAttributes"];
const RENAMED: Readonly<Record<string, string>> = { Messages: "messages", QueueUrls: "queueUrls" };

/** The members of an answer in that form. */
export function asJsonResult(action: string, output: Members): Members {
  const result: Record<string, unknown> = nulls(ALWAYS[action] ?? []);
  for (const [name, value] of Object.entries(output)) {
    result[RENAMED[name] ?? name] =
      name === "Messages" && Array.isArray(value)
        ? value.map((message) => ({ ...nulls(OF_MESSAGE), ...withLists(Object(message)) }))
        : listOf(name, value);
  }
  return result;
}

function nulls(names: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(names.map((name) => [name, null]));
}

function withLists(members: Members): Members {
  return Object.fromEntries(
    Object.entries(members).map(([name, value]) => [name, listOf(name, value)]),
  );
}

function listOf(name: string, value: unknown): unknown {
  const key = flattenedMap(name);
  if (key === undefined || !isMembers(value)) return value;
  return Object.entries(value).map(([each, of]) => ({ [key]: each, Value: of }));
}
