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
  /** Valid in AWS, such as `aws:SourceArn`, but without a meaning here. */
  | { readonly kind: "unsupported" }
  | { readonly kind: "malformed" };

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
      return { kind: "unsupported" };
  }
}
