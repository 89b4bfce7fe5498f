/**
 * Parses the conditions of a policy statement. Validation and evaluation share this parser, so a value that the
 * evaluator cannot read is rejected when the policy is set. It never throws, because stored policies may be malformed.
 */
import { type AddressRange, parseRanges } from "../../config/parse.ts";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";

/** One condition key under one operator. */
export type PolicyCondition =
  | { readonly kind: "transport"; readonly values: readonly boolean[] }
  | {
      readonly kind: "address";
      readonly ranges: readonly AddressRange[];
      readonly isNegated: boolean;
    }
  | SourceCondition
  /** Valid in AWS, such as `aws:SourceVpc`, but without a meaning here. */
  | { readonly kind: "unsupported" }
  | { readonly kind: "malformed" };

/** A condition on the topic that sends a copy. */
export interface SourceCondition {
  readonly kind: "source";
  readonly of: "arn" | "account";
  readonly values: readonly string[];
  readonly comparison: "equals" | "equalsIgnoreCase" | "like";
  readonly isNegated: boolean;
}

const SOURCE_KEYS: ReadonlyMap<string, SourceCondition["of"]> = new Map([
  ["aws:sourcearn", "arn"],
  ["aws:sourceaccount", "account"],
  ["aws:sourceowner", "account"],
]);

/** In AWS, `ArnEquals` accepts wildcards just as `ArnLike` does. */
const COMPARISONS: ReadonlyMap<string, SourceCondition["comparison"]> = new Map([
  ["ArnEquals", "like"],
  ["ArnLike", "like"],
  ["StringEquals", "equals"],
  ["StringEqualsIgnoreCase", "equalsIgnoreCase"],
  ["StringLike", "like"],
]);

/** A copy has exactly one value for each source key, so the set prefixes and `IfExists` make no difference. */
const SOURCE_OPERATOR = /^(?:ForAnyValue:|ForAllValues:)?(Arn|String)(Not)?(\w+?)(?:IfExists)?$/;

const MALFORMED: PolicyCondition = { kind: "malformed" };

/** Returns the conditions of `statement`, all of which must hold for it to match. */
export function parseConditions(statement: JsonRecord): readonly PolicyCondition[] {
  const { Condition: condition = {} } = statement;
  if (!isJsonRecord(condition)) return [MALFORMED];
  return Object.entries(condition).flatMap(([operator, keys]) =>
    isJsonRecord(keys)
      ? Object.entries(keys).map(([key, value]) => parseCondition(operator, key, value))
      : [MALFORMED],
  );
}

function parseCondition(operator: string, key: string, value: unknown): PolicyCondition {
  const values: readonly unknown[] = Array.isArray(value) ? value : [value];
  // Numbers and booleans may be unquoted. Objects, nested lists and null are not values.
  if (values.some((each) => typeof each === "object")) return MALFORMED;
  const texts = values.map((each) => String(each).toLowerCase());
  switch (`${operator} ${key.toLowerCase()}`) {
    case "Bool aws:securetransport": {
      const isValid = texts.length > 0 && texts.every((text) => /^(?:true|false)$/.test(text));
      if (!isValid) return MALFORMED;
      return { kind: "transport", values: texts.map((text) => text === "true") };
    }
    case "IpAddress aws:sourceip":
    case "NotIpAddress aws:sourceip": {
      const ranges = parseRanges(texts.join(","));
      if (!ranges.ok || ranges.value.length === 0) return MALFORMED;
      return { kind: "address", ranges: ranges.value, isNegated: operator === "NotIpAddress" };
    }
    default:
      return parseSourceCondition(operator, key, values.map(String)) ?? { kind: "unsupported" };
  }
}

function parseSourceCondition(
  operator: string,
  key: string,
  values: readonly string[],
): SourceCondition | undefined {
  const [, type = "", negation, test = ""] = SOURCE_OPERATOR.exec(operator) ?? [];
  const of = SOURCE_KEYS.get(key.toLowerCase());
  const comparison = COMPARISONS.get(type + test);
  if (of === undefined || comparison === undefined || values.length === 0) return undefined;
  return { kind: "source", of, values, comparison, isNegated: negation !== undefined };
}
