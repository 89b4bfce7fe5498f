/**
 * The JSON variant of Query protocol responses, which gateways and small clients request with the `Accept` header. It
 * differs from the JSON protocol: maps are lists of name-value pairs, as in XML, and some absent members are written as
 * null.
 */

import { isJsonRecord } from "../../../http/json.ts";
import type { Members } from "../../aws/input.ts";
import { flattenedMap } from "./member-tables.ts";

/** The members of each action's result that are always present. */
const ALWAYS_PRESENT: Readonly<Record<string, readonly string[]>> = {
  ListDeadLetterSourceQueues: ["NextToken", "queueUrls"],
  ListQueues: ["NextToken", "queueUrls"],
  ReceiveMessage: ["messages"],
};
const ALWAYS_PRESENT_IN_MESSAGE: readonly string[] = [
  "Attributes",
  "MD5OfMessageAttributes",
  "MessageAttributes",
];
const RENAMED: Readonly<Record<string, string>> = { Messages: "messages", QueueUrls: "queueUrls" };

/** Converts an action's output to this JSON variant. */
export function asJsonResult(action: string, output: Members): Members {
  const result: Record<string, unknown> = nulls(ALWAYS_PRESENT[action] ?? []);
  for (const [name, value] of Object.entries(output)) {
    result[RENAMED[name] ?? name] =
      name === "Messages" && Array.isArray(value)
        ? value.map((message) => ({
            ...nulls(ALWAYS_PRESENT_IN_MESSAGE),
            ...withLists(Object(message)),
          }))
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
  if (key === undefined || !isJsonRecord(value)) return value;
  return Object.entries(value).map(([entryKey, entryValue]) => ({
    [key]: entryKey,
    Value: entryValue,
  }));
}
