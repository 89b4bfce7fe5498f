/** Parses which attributes a ReceiveMessage request selects: by name, by prefix, or all. */
import type { MessageAttribute } from "../../../broker/broker.ts";
import { type Members, stringList } from "../../aws/input.ts";

/** Returns whether the system attribute `name` is selected. */
export type SystemSelection = (name: string) => boolean;

/**
 * Reads `MessageSystemAttributeNames`, falling back to the older `AttributeNames`. Unknown names match nothing. "All"
 * selects only the attributes of Amazon SQS, because a consumer may parse the names into its SDK's enumeration.
 * "kqueuey.*" selects the others.
 */
export function readSystemSelection(input: Members): SystemSelection {
  const newer = stringList(input, "MessageSystemAttributeNames");
  const names = newer.length > 0 ? newer : stringList(input, "AttributeNames");
  if (names.length === 0) return () => false;
  const selected = new Set(names);
  return (name) =>
    selected.has(name.startsWith("kqueuey.") ? "kqueuey.*" : "All") || selected.has(name);
}

/** Filters message attributes down to those that `MessageAttributeNames` selects. */
export type AttributeSelection = (
  attributes: readonly MessageAttribute[],
) => readonly MessageAttribute[];

/**
 * Reads `MessageAttributeNames`. "All", ".*" and "*" select everything. "prefix.*" selects the names that begin with
 * "prefix"; the dot is part of the wildcard.
 */
export function readAttributeSelection(input: Members): AttributeSelection {
  const names = stringList(input, "MessageAttributeNames");
  if (names.length === 0) return () => [];
  if (names.some((name) => name === "All" || name === ".*" || name === "*")) {
    return (attributes) => attributes;
  }
  const exact = new Set(names);
  const prefixes = new Set(
    names.filter((name) => name.endsWith(".*")).map((name) => name.slice(0, -2)),
  );
  // One lookup per distinct length keeps the cost independent of the number of prefixes in the request.
  const lengths = [...new Set(Array.from(prefixes, (prefix) => prefix.length))];
  const hasPrefix = (name: string): boolean =>
    lengths.some((length) => length <= name.length && prefixes.has(name.slice(0, length)));
  return (attributes) => attributes.filter(({ name }) => exact.has(name) || hasPrefix(name));
}
