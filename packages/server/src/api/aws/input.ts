/**
 * Typed accessors for the members (fields) of an AWS request. Both protocols parse into the same tree of objects,
 * lists, strings and numbers. `null` counts as absent, numbers may be given as strings, and unknown members are
 * ignored.
 */
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import { AwsError, missingParameter } from "./aws-error.ts";

/** The members of a request, or of a structure within it. */
export type Members = JsonRecord;

/**
 * `name` always comes from our code and is never a property of `Object.prototype`, so no own-property check is needed.
 */
function member(input: Members, name: string): unknown {
  return input[name] ?? undefined;
}

function wrongType(name: string, expected: string): AwsError {
  return new AwsError("MalformedInput", `The member ${name} must be ${expected}.`);
}

/** Reads an optional string. */
export function optionalString(input: Members, name: string): string | undefined {
  const value = member(input, name);
  if (value === undefined || typeof value === "string") return value;
  throw wrongType(name, "a string");
}

/** Reads a required, non-empty string. */
export function requiredString(input: Members, name: string): string {
  const value = optionalString(input, name);
  if (value === undefined || value === "") throw missingParameter(name);
  return value;
}

/** Reads an optional safe integer, given as a number or a string. */
export function optionalInteger(input: Members, name: string): number | undefined {
  const value = member(input, name);
  if (value === undefined) return undefined;
  const number = typeof value === "string" && /^-?\d{1,15}$/.test(value) ? Number(value) : value;
  if (typeof number === "number" && Number.isSafeInteger(number)) return number;
  throw wrongType(name, "an integer");
}

/** Reads an optional list of structures. */
export function optionalStructures(input: Members, name: string): readonly Members[] | undefined {
  const value = member(input, name);
  if (value === undefined) return undefined;
  if (Array.isArray(value) && value.every(isJsonRecord)) return value;
  throw wrongType(name, "a list of structures");
}

/** Reads a list of strings. An absent member yields an empty list. */
export function stringList(input: Members, name: string): readonly string[] {
  const value = member(input, name);
  if (value === undefined) return [];
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  throw wrongType(name, "a list of strings");
}

/**
 * Reads a map of strings in request order. Numbers and booleans, which hand-written clients send, are converted to
 * strings.
 */
export function stringMap(input: Members, name: string): ReadonlyMap<string, string> {
  const texts = new Map<string, string>();
  const value = member(input, name);
  if (value === undefined) return texts;
  if (!isJsonRecord(value)) throw wrongType(name, "a map of strings");
  for (const [key, item] of Object.entries(value)) {
    if (typeof item === "string") texts.set(key, item);
    else if (typeof item === "number" || typeof item === "boolean") texts.set(key, String(item));
    else if (item !== null) throw wrongType(name, "a map of strings");
  }
  return texts;
}

/** Reads a map of structures in request order. An absent member yields no entries. */
export function structureMap(
  input: Members,
  name: string,
): readonly (readonly [string, Members])[] {
  const value = member(input, name);
  if (value === undefined) return [];
  if (!isJsonRecord(value)) throw wrongType(name, "a map of structures");
  const entries: [string, Members][] = [];
  for (const [key, item] of Object.entries(value)) {
    if (!isJsonRecord(item)) throw wrongType(name, "a map of structures");
    entries.push([key, item]);
  }
  return entries;
}

/** Whether a member is present, even if it is empty. */
export function hasMember(input: Members, name: string): boolean {
  return member(input, name) !== undefined;
}

/** Whether a member is a non-empty list, regardless of its element type. */
export function hasItems(input: Members, name: string): boolean {
  const value = member(input, name);
  return Array.isArray(value) && value.length > 0;
}
