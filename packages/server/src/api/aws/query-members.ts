/**
 * Converts Query protocol parameters to the members (fields) that actions read, and output members to XML. The protocol
 * does not mark lists and maps, so each service describes them in a table.
 */

import { isJsonRecord } from "../../http/json.ts";
import { AwsError } from "./aws-error.ts";
import type { Members } from "./input.ts";
import type { ParameterNode } from "./query-parameters.ts";
import { element, escapeText } from "./xml.ts";

/** The form of a list or a map. */
export type Collection = {
  /** The name of the parameter, and of each item's element in a response. */
  readonly name: string;
  readonly of: "text" | "structure";
  /** If set, a response has one element of that name instead, with a `member` or an `entry` for each item. */
  readonly isWrapped?: true;
} & ({ readonly kind: "list" } | { readonly kind: "map"; readonly key: "Name" | "Key" | "key" });

/** The lists and maps among the members, at any nesting depth, by member name. */
export type MemberTable = ReadonlyMap<string, Collection>;

/** Reads the members of a request, or of a structure within it. */
export function readMembers(node: ParameterNode, table: MemberTable): Members {
  const members: [string, unknown][] = [];
  for (const [name, { value }] of node.children) {
    if (value !== undefined) members.push([name, value]);
  }
  // A client sends an empty list as an empty string, which the loop above has added as a plain member. The entries
  // added here come later, so they replace that string with a real list.
  for (const [member, collection] of table) {
    const list = node.children.get(collection.name);
    const unflattened = node.children.get(member);
    const given = list ?? unflattened;
    if (given === undefined) continue;
    members.push([
      member,
      collection.kind === "list"
        ? readList(given, collection, table)
        : readMap(given, collection, table),
    ]);
  }
  return Object.fromEntries(members);
}

function readList(node: ParameterNode, list: Collection, table: MemberTable): readonly unknown[] {
  return itemsOf(node, list).map((item) =>
    list.of === "text" ? (item.value ?? "") : readMembers(item, table),
  );
}

function readMap(
  node: ParameterNode,
  map: Collection & { readonly kind: "map" },
  table: MemberTable,
): Members {
  const entries = new Map<string, unknown>();
  for (const item of itemsOf(node, map)) {
    const key = (item.children.get(map.key) ?? item.children.get("key"))?.value;
    const value = item.children.get("Value") ?? item.children.get("value");
    if (key === undefined) {
      throw new AwsError(
        "MissingParameter",
        `The request must contain the parameter ${map.name}.${map.key}.`,
      );
    }
    if (entries.has(key)) {
      throw new AwsError(
        "InvalidParameterValue",
        `${map.name} contains the same ${map.key} twice.`,
      );
    }
    if (map.of === "text") entries.set(key, value?.value ?? "");
    else entries.set(key, value === undefined ? {} : readMembers(value, table));
  }
  return Object.fromEntries(entries);
}

/**
 * The items of a list or map, ordered by index. Old clients omit the index for a single item ("AttributeName=All",
 * "Attribute.Name=…"), and some add a segment ("Attributes.entry.1", "TagKeys.member.1").
 */
function itemsOf(node: ParameterNode, collection: Collection): readonly ParameterNode[] {
  const wrapped = node.children.get("member") ?? node.children.get("entry");
  if (wrapped !== undefined) return itemsOf(wrapped, collection);
  const numbered: [number, ParameterNode][] = [];
  for (const [segment, child] of node.children) {
    if (/^\d{1,9}$/.test(segment)) numbered.push([Number(segment), child]);
  }
  if (numbered.length > 0) {
    return numbered.sort(([a], [b]) => a - b).map(([, child]) => child);
  }
  const isSingle = collection.of === "text" && collection.kind === "list";
  if (isSingle) return node.value === undefined || node.value === "" ? [] : [node];
  return node.children.size > 0 ? [node] : [];
}

/** Serializes output members as XML elements, in order. */
export function writeMembers(members: Members, table: MemberTable): string {
  let xml = "";
  for (const [name, value] of Object.entries(members)) {
    const collection = table.get(name);
    if (value === undefined) continue;
    if (collection === undefined) xml += writeItem(name, value, table);
    else xml += writeCollection(collection, value, table);
  }
  return xml;
}

function writeCollection(collection: Collection, value: unknown, table: MemberTable): string {
  const { name, isWrapped = false } = collection;
  let xml = "";
  if (Array.isArray(value)) {
    for (const item of value) xml += writeItem(isWrapped ? "member" : name, item, table);
  } else if (collection.kind === "map" && isJsonRecord(value)) {
    for (const [key, item] of Object.entries(value)) {
      const content = writeItem(isWrapped ? "value" : "Value", item, table);
      xml += element(
        isWrapped ? "entry" : name,
        element(collection.key, escapeText(key)) + content,
      );
    }
  }
  return isWrapped ? element(name, xml) : xml;
}

function writeItem(name: string, value: unknown, table: MemberTable): string {
  return element(
    name,
    isJsonRecord(value) ? writeMembers(value, table) : escapeText(String(value)),
  );
}
