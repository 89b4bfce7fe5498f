/**
 * The names under which the Query protocol of SQS flattens lists and maps: "AttributeName.1=All",
 * `<Attribute><Name>…</Name><Value>…</Value></Attribute>`.
 */
import type { Collection, MemberTable } from "../../aws/query-members.ts";

function stringListNamed(name: string): Collection {
  return { kind: "list", name, of: "text" };
}

function map(name: string, key: "Name" | "Key", of: "text" | "structure"): Collection {
  return { kind: "map", name, key, of };
}

/** The list and map members of requests, at any nesting depth. */
const REQUEST_MEMBERS: Readonly<Record<string, Collection>> = {
  AWSAccountIds: stringListNamed("AWSAccountId"),
  Actions: stringListNamed("ActionName"),
  AttributeNames: stringListNamed("AttributeName"),
  Attributes: map("Attribute", "Name", "text"),
  BinaryListValues: stringListNamed("BinaryListValue"),
  MessageAttributeNames: stringListNamed("MessageAttributeName"),
  MessageAttributes: map("MessageAttribute", "Name", "structure"),
  MessageSystemAttributeNames: stringListNamed("MessageSystemAttributeName"),
  MessageSystemAttributes: map("MessageSystemAttribute", "Name", "structure"),
  StringListValues: stringListNamed("StringListValue"),
  TagKeys: stringListNamed("TagKey"),
  Tags: map("Tag", "Key", "text"),
  tags: map("Tag", "Key", "text"),
};

/** The list and map members of responses. */
const RESPONSE_MEMBERS: Readonly<Record<string, Collection>> = {
  Attributes: map("Attribute", "Name", "text"),
  Failed: { kind: "list", name: "BatchResultErrorEntry", of: "structure" },
  MessageAttributes: map("MessageAttribute", "Name", "structure"),
  Messages: { kind: "list", name: "Message", of: "structure" },
  QueueUrls: stringListNamed("QueueUrl"),
  Results: { kind: "list", name: "ListMessageMoveTasksResultEntry", of: "structure" },
  Tags: map("Tag", "Key", "text"),
  queueUrls: stringListNamed("QueueUrl"),
};

function entriesOf(action: string, suffix: string): Collection {
  return { kind: "list", name: `${action}${suffix}`, of: "structure" };
}

const REQUEST_TABLE: MemberTable = new Map(Object.entries(REQUEST_MEMBERS));
const RESPONSE_TABLE: MemberTable = new Map(Object.entries(RESPONSE_MEMBERS));

/** The lists and maps in a request for `action`. */
export function requestTable(action: string): MemberTable {
  if (!action.endsWith("Batch")) return REQUEST_TABLE;
  return new Map(REQUEST_TABLE).set("Entries", entriesOf(action, "RequestEntry"));
}

/** The lists and maps in the response to `action`. */
export function responseTable(action: string): MemberTable {
  if (!action.endsWith("Batch")) return RESPONSE_TABLE;
  return new Map(RESPONSE_TABLE).set("Successful", entriesOf(action, "ResultEntry"));
}

/** The key element name of a map member of a response, or undefined if the member is not a map. */
export function flattenedMap(name: string): string | undefined {
  const flattened = Object.hasOwn(RESPONSE_MEMBERS, name) ? RESPONSE_MEMBERS[name] : undefined;
  return flattened?.kind === "map" ? flattened.key : undefined;
}
