/**
 * Converts Query protocol parameters to the members (fields) that SQS actions read, and output members to XML. The JSON
 * and Query protocols carry the same members, but the Query protocol flattens lists and maps under other names, which
 * the tables here define: "AttributeName.1=All", `<Attribute><Name>…</Name><Value>…</Value></Attribute>`.
 */

import { isJsonRecord } from "../../../http/json.ts";
import { SqsError } from "../errors.ts";
import type { Members } from "../validation/input.ts";
import type { ParameterNode } from "./query-parameters.ts";
import { element, escapeText } from "./xml.ts";

/** The flattened form of a list or a map. */
type Flattened =
  | { readonly kind: "list"; readonly name: string; readonly of: "text" | "structure" }
  | {
      readonly kind: "map";
      readonly name: string;
      readonly key: "Name" | "Key";
      readonly of: "text" | "structure";
    };

function stringListNamed(name: string): Flattened {
  return { kind: "list", name, of: "text" };
}

function map(name: string, key: "Name" | "Key", of: "text" | "structure"): Flattened {
  return { kind: "map", name, key, of };
}

/** The list and map members of requests, at any nesting depth. */
const REQUEST_MEMBERS: Readonly<Record<string, Flattened>> = {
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
const RESPONSE_MEMBERS: Readonly<Record<string, Flattened>> = {
  Attributes: map("Attribute", "Name", "text"),
  Failed: { kind: "list", name: "BatchResultErrorEntry", of: "structure" },
  MessageAttributes: map("MessageAttribute", "Name", "structure"),
  Messages: { kind: "list", name: "Message", of: "structure" },
  QueueUrls: stringListNamed("QueueUrl"),
  Results: { kind: "list", name: "ListMessageMoveTasksResultEntry", of: "structure" },
  Tags: map("Tag", "Key", "text"),
  queueUrls: stringListNamed("QueueUrl"),
};

function entriesOf(action: string, suffix: string): Flattened {
  return { kind: "list", name: `${action}${suffix}`, of: "structure" };
}

/** Reads the members of a request for `action`. */
export function readMembers(action: string, root: ParameterNode): Members {
  const table: [string, Flattened][] = Object.entries(REQUEST_MEMBERS);
  if (action.endsWith("Batch")) table.push(["Entries", entriesOf(action, "RequestEntry")]);
  return readStructure(root, table);
}

/** The key element name of a map member of a response, or undefined if the member is not a map. */
export function flattenedMap(name: string): "Name" | "Key" | undefined {
  const flattened = Object.hasOwn(RESPONSE_MEMBERS, name) ? RESPONSE_MEMBERS[name] : undefined;
  return flattened?.kind === "map" ? flattened.key : undefined;
}

/** Serializes output members as XML elements, in order. */
export function writeMembers(action: string, output: Members): string {
  const table = new Map(Object.entries(RESPONSE_MEMBERS));
  table.set("Successful", entriesOf(action, "ResultEntry"));
  return writeStructure(output, table);
}

type Table = readonly (readonly [string, Flattened])[];

function readStructure(node: ParameterNode, table: Table): Members {
  const members: [string, unknown][] = [];
  for (const [name, { value }] of node.children) {
    if (value !== undefined) members.push([name, value]);
  }
  // A client sends an empty list as an empty string, which the loop above has added as a plain member. The entries
  // added here come later, so they replace that string with a real list.
  for (const [member, flattened] of table) {
    const list = node.children.get(flattened.name);
    const unflattened = node.children.get(member);
    const given = list ?? unflattened;
    if (given === undefined) continue;
    members.push([
      member,
      flattened.kind === "list"
        ? readList(given, flattened, table)
        : readMap(given, flattened, table),
    ]);
  }
  return Object.fromEntries(members);
}

function readList(node: ParameterNode, list: Flattened, table: Table): readonly unknown[] {
  return itemsOf(node, list).map((item) =>
    list.of === "text" ? (item.value ?? "") : readStructure(item, table),
  );
}

function readMap(
  node: ParameterNode,
  map: Flattened & { readonly kind: "map" },
  table: Table,
): Members {
  const entries = new Map<string, unknown>();
  for (const item of itemsOf(node, map)) {
    const key = (item.children.get(map.key) ?? item.children.get("key"))?.value;
    const value = item.children.get("Value") ?? item.children.get("value");
    if (key === undefined) {
      throw new SqsError(
        "MissingParameter",
        `The request must contain the parameter ${map.name}.${map.key}.`,
      );
    }
    if (entries.has(key)) {
      throw new SqsError(
        "InvalidParameterValue",
        `${map.name} contains the same ${map.key} twice.`,
      );
    }
    if (map.of === "text") entries.set(key, value?.value ?? "");
    else entries.set(key, value === undefined ? {} : readStructure(value, table));
  }
  return Object.fromEntries(entries);
}

/**
 * The items of a list or map, ordered by index. Old clients omit the index for a single item ("AttributeName=All",
 * "Attribute.Name=…"), and some add a segment ("Attributes.entry.1", "TagKeys.member.1").
 */
function itemsOf(node: ParameterNode, flattened: Flattened): readonly ParameterNode[] {
  const wrapped = node.children.get("member") ?? node.children.get("entry");
  if (wrapped !== undefined) return itemsOf(wrapped, flattened);
  const numbered: [number, ParameterNode][] = [];
  for (const [segment, child] of node.children) {
    if (/^\d{1,9}$/.test(segment)) numbered.push([Number(segment), child]);
  }
  if (numbered.length > 0) {
    return numbered.sort(([a], [b]) => a - b).map(([, child]) => child);
  }
  const isSingle = flattened.of === "text" && flattened.kind === "list";
  if (isSingle) return node.value === undefined || node.value === "" ? [] : [node];
  return node.children.size > 0 ? [node] : [];
}

function writeStructure(members: Members, table: ReadonlyMap<string, Flattened>): string {
  let xml = "";
  for (const [name, value] of Object.entries(members)) {
    const flattened = table.get(name);
    if (value === undefined) continue;
    if (flattened === undefined) xml += writeItem(name, value, table);
    else xml += writeFlattened(flattened, value, table);
  }
  return xml;
}

function writeFlattened(
  flattened: Flattened,
  value: unknown,
  table: ReadonlyMap<string, Flattened>,
): string {
  let xml = "";
  if (Array.isArray(value)) {
    for (const item of value) xml += writeItem(flattened.name, item, table);
  } else if (flattened.kind === "map" && isJsonRecord(value)) {
    for (const [key, item] of Object.entries(value)) {
      const content = element(flattened.key, escapeText(key)) + writeItem("Value", item, table);
      xml += element(flattened.name, content);
    }
  }
  return xml;
}

function writeItem(name: string, value: unknown, table: ReadonlyMap<string, Flattened>): string {
  return element(
    name,
    isJsonRecord(value) ? writeStructure(value, table) : escapeText(String(value)),
  );
}
