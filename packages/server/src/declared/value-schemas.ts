/**
 * The schemas of the values in a file of declared queues. Each reads a value that `yaml-values.ts` produces.
 * The text of a problem continues a sentence whose subject is the key.
 */
import {
  formatDurationRange,
  isWithin,
  type Parsed,
  parseDurationText,
  parseSizeText,
  type Range,
} from "@kqueuey/contract";
import * as z from "zod";
import { similarName } from "../config/similar-name.ts";
import { asJson, asText, NoValueWord } from "./yaml-values.ts";

/** The value that turns a feature off. */
export const OFF = "off";

/** How many characters of an invalid value an error shows. */
const SHOWN_LENGTH_MAX = 80;
/** The ways in which YAML writes a missing value. */
const NOTHING: ReadonlySet<unknown> = new Set([null, "", "~", "null"]);

/** A single value that `parse` reads. The reason for a failure must start with "must". */
export function scalar<T>(parse: (text: string) => Parsed<T>): z.ZodType<T> {
  return z.unknown().transform((given, context) => {
    const value = asText(given);
    if (typeof value !== "string") return reject(context, describeNonScalar(value));
    if (value === "") return reject(context, "has no value");
    const parsed = parse(value);
    return parsed.ok ? parsed.value : reject(context, `${parsed.reason}, not ${quote(value)}`);
  });
}

/** Any text that is not empty. */
export const text: z.ZodType<string> = scalar((value) => ({ ok: true, value }));

/** JSON text, which the file gives in quotes or as a mapping. The caller validates it. */
export const json: z.ZodType<string> = z
  .unknown()
  .transform((value, context) =>
    value instanceof Map || Array.isArray(value)
      ? asJson(value)
      : parseNested(text, value, context, []),
  );

/** `true` or `false`, or one of the other spellings that YAML files use for them. */
export const flag: z.ZodType<boolean> = scalar((value) => {
  const isOn = /^(true|yes|on)$/i.test(value);
  return check(isOn, isOn || /^(false|no|off)$/i.test(value), "true or false");
});

/** One of the given words. */
export function choice<const T extends string>(...choices: readonly T[]): z.ZodType<T> {
  return scalar((value) => {
    const found = choices.find((each) => each === value);
    if (found !== undefined) return { ok: true, value: found };
    return { ok: false, reason: `must be ${choices.join(" or ")}` };
  });
}

/** A whole number within the range. */
export function count(range: Range): z.ZodType<number> {
  return scalar((value) => {
    const isValid = /^\d+$/.test(value) && isWithin(range, Number(value));
    return check(Number(value), isValid, `a whole number from ${range.min} to ${range.max}`);
  });
}

/** A number within the range, with at most two decimals. */
export function decimal({ min, max }: Range): z.ZodType<number> {
  return scalar((value) => {
    const number = /^\d+(\.\d\d?)?$/.test(value) ? Number(value) : Number.NaN;
    const form = `a number from ${min} to ${max} with at most two decimals`;
    return check(number, number >= min && number <= max, form);
  });
}

/** A duration within the range. It needs a unit, because SQS counts in seconds and the native API in milliseconds. */
export function duration(range: Range): z.ZodType<number> {
  const form = formatDurationRange(range);
  return scalar((value) => within(parseDurationText(value), range, form));
}

/** A size in bytes within the range. */
export function size(range: Range): z.ZodType<number> {
  const form = `from ${range.min} to ${range.max} bytes`;
  return scalar((value) => within(parseSizeText(value), range, form));
}

/** Either `off` or a value of `schema`. */
export function orOff<T>(schema: z.ZodType<T>): z.ZodType<T | typeof OFF> {
  return z.unknown().transform((value, context) => {
    if (asText(value) === OFF) return OFF;
    if (NOTHING.has(asText(value)))
      return reject(context, "has no value; write off to turn it off");
    return parseNested(schema, value, context, []);
  });
}

/** A value of `schema`, or undefined if the key is left out or has an unquoted word such as `null` or `off`. */
export function orNone<T>(schema: z.ZodType<T>): z.ZodOptional<z.ZodType<T | undefined>> {
  return z
    .unknown()
    .transform((value, context) =>
      value instanceof NoValueWord ? undefined : parseNested(schema, value, context, []),
    )
    .optional();
}

/** Like `text`, but an unquoted word such as `null` stays a `NoValueWord`. */
export const textOrWord: z.ZodType<string | NoValueWord> = z
  .unknown()
  .transform((value, context) =>
    value instanceof NoValueWord ? value : parseNested(text, value, context, []),
  );

/** Ignores the keys of a mapping that start with `x-`, which hold anchors as in Docker Compose. */
export function withExtensions<T>(schema: z.ZodType<T>): z.ZodType<T> {
  return z.unknown().transform((value, context) => {
    const entries = entriesOf(value)?.filter(([key]) => !key.startsWith("x-"));
    return parseNested(schema, entries === undefined ? value : new Map(entries), context, []);
  });
}

/**
 * A mapping with fixed keys. Any other key is a problem. `misplaced` has the error texts for keys that belong elsewhere
 * in the file.
 */
export function settings<Shape extends z.ZodRawShape>(
  shape: Shape,
  misplaced: ReadonlyMap<string, string> = new Map(),
): z.ZodType<z.output<z.ZodObject<Shape>>> {
  const names = Object.keys(shape);
  const schema = z.object(shape);
  return z.unknown().transform((value, context) => {
    const entries = entriesOf(value);
    if (entries === undefined) {
      return reject(context, `must have keys (${names.join(", ")}), not ${describe(value)}`);
    }
    for (const [key] of entries) {
      if (Object.hasOwn(shape, key)) continue;
      const message = misplaced.get(key) ?? describeUnknown(key, names);
      context.addIssue({ code: "custom", path: [key], message });
    }
    return parseNested(schema, Object.fromEntries(entries), context, []);
  });
}

/** A mapping from names that the user chooses to values of `schema`. */
export function named<T>(schema: z.ZodType<T>): z.ZodType<ReadonlyMap<string, T>> {
  return z.unknown().transform((value, context) => {
    if (value === undefined) return reject(context, "is missing");
    const entries = entriesOf(value);
    if (entries === undefined) {
      return reject(context, `must have one "name:" for each entry, not ${describe(value)}`);
    }
    return new Map(entries.map(([key, each]) => [key, parseNested(schema, each, context, [key])]));
  });
}

function reject(context: z.RefinementCtx, message: string): never {
  context.addIssue({ code: "custom", message });
  return z.NEVER;
}

function parseNested<T>(
  schema: z.ZodType<T>,
  value: unknown,
  context: z.RefinementCtx,
  prefix: readonly string[],
): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  for (const { code, path, message } of result.error.issues) {
    // The only check that zod makes itself is that a required key is present.
    const problem = code === "custom" ? message : "is missing";
    context.addIssue({ code: "custom", path: [...prefix, ...path], message: problem });
  }
  return z.NEVER;
}

function entriesOf(value: unknown): readonly (readonly [string, unknown])[] | undefined {
  if (NOTHING.has(asText(value))) return [];
  if (!(value instanceof Map)) return undefined;
  return [...value].map(([key, each]: [unknown, unknown]) => [String(key), each]);
}

function check<T>(value: T, isValid: boolean, form: string): Parsed<T> {
  return isValid ? { ok: true, value } : { ok: false, reason: `must be ${form}` };
}

function within(parsed: Parsed<number>, range: Range, form: string): Parsed<number> {
  return parsed.ok ? check(parsed.value, isWithin(range, parsed.value), form) : parsed;
}

function describeNonScalar(value: unknown): string {
  if (value === undefined) return "is missing";
  if (value === null) return "has no value";
  return `must be a single value, not ${describe(value)}; put JSON in single quotes`;
}

function describeUnknown(key: string, names: readonly string[]): string {
  if (key.startsWith("\u00a0")) return "is indented with non-breaking spaces: use ordinary ones";
  const similar = similarName(key, names);
  if (similar !== undefined) return `is an unknown key; did you mean ${similar}?`;
  return `is an unknown key; the keys here are ${names.join(", ")}`;
}

function describe(given: unknown): string {
  const value = asText(given);
  if (typeof value === "string") return quote(value);
  return Array.isArray(value) ? "a list" : "a mapping";
}

function quote(value: string): string {
  const isLong = value.length > SHOWN_LENGTH_MAX;
  const quoted = JSON.stringify(isLong ? `${value.slice(0, SHOWN_LENGTH_MAX)}…` : value);
  return value.includes("\u00a0") ? `${quoted}, which has a non-breaking space` : quoted;
}
