/** Compiles the conditions of a filter: the elements of the array under each key. */
import {
  type Field,
  isList,
  isObject,
  isScalar,
  rounded,
  type Scalar,
  STRING_FORMS,
  type StringForm,
} from "./field.ts";
import { FilterError, quoted } from "./filter-error.ts";
import { rangeBits } from "./ip-address.ts";

/** A compiled condition. */
export interface Condition {
  /** Whether any value of the field matches. `root` is the top level of the message. */
  readonly test: (field: Field, root: Field) => boolean;
  /** What a wildcard pattern costs. Only wildcards may visit every value of a field. */
  readonly wildcardPoints?: number;
}

const NUMBER_MAX = 1e9;
const STARS_MAX = 3;
/** A wildcard visits up to this many values directly, which is faster than sorting them. */
const UNSORTED_VALUES_MAX = 32;

const OPERATORS: Readonly<Record<string, (operand: unknown) => Condition>> = {
  prefix: (operand) => startsWith("plain", stringOperand("prefix", operand)),
  suffix: (operand) =>
    startsWith("reversed", STRING_FORMS.reversed(stringOperand("suffix", operand))),
  "equals-ignore-case": equalsIgnoringCase,
  wildcard: (operand) => wildcard(operand, false),
  "anything-but": anythingBut,
  numeric,
  cidr,
  exists,
};

/** Whether a key names an operator. */
export function isOperator(key: string): boolean {
  return Object.hasOwn(OPERATORS, key);
}

/** Compiles one condition, or throws a `FilterError`. */
export function compileCondition(source: unknown): Condition {
  if (isScalar(source)) {
    const expected = typeof source === "number" ? numberOperand(source) : source;
    return { test: (field) => field.values.has(expected) };
  }
  const [name, operand] = onlyMember(source);
  const compile = isOperator(name) ? OPERATORS[name] : undefined;
  if (compile !== undefined) return compile(operand);
  throw new FilterError(
    `${quoted(name)} is not an operator; use ${Object.keys(OPERATORS).join(", ")}`,
  );
}

function onlyMember(source: unknown): readonly [string, unknown] {
  const [member, ...others] = isObject(source) ? Object.entries(source) : [];
  if (member !== undefined && others.length === 0) return member;
  throw new FilterError(
    "a condition must be a string, a number, true, false, null or an object with one operator",
  );
}

function stringOperand(operator: string, operand: unknown): string {
  if (typeof operand !== "string") throw new FilterError(`${operator} takes one string`);
  return operand;
}

function numberOperand(operand: number): number {
  if (Math.abs(operand) <= NUMBER_MAX) return rounded(operand);
  throw new FilterError(`${operand} must be between -${NUMBER_MAX} and ${NUMBER_MAX}`);
}

/** Returns the first element that passes a test which, once passed, holds for all later elements. */
function firstWhere<T>(sorted: readonly T[], passes: (element: T) => boolean): T | undefined {
  return sorted[firstIndexWhere(sorted, passes)];
}

function firstIndexWhere<T>(sorted: readonly T[], passes: (element: T) => boolean): number {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    const element = sorted[middle];
    if (element !== undefined && passes(element)) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Returns the bounds of the sorted strings that have a prefix. */
function rangeOf(sorted: readonly string[], prefix: string): { from: number; to: number } {
  return {
    from: firstIndexWhere(sorted, (text) => text >= prefix),
    to: firstIndexWhere(sorted, (text) => text > prefix && !text.startsWith(prefix)),
  };
}

function startsWith(form: StringForm, start: string): Condition {
  const passes = (text: string): boolean => text >= start;
  return { test: (field) => firstWhere(field.strings(form), passes)?.startsWith(start) === true };
}

function equalsIgnoringCase(operand: unknown): Condition {
  const expected = STRING_FORMS.lowerCase(stringOperand("equals-ignore-case", operand));
  const passes = (text: string): boolean => text >= expected;
  return { test: (field) => firstWhere(field.strings("lowerCase"), passes) === expected };
}

function wildcard(operand: unknown, isNegated: boolean): Condition {
  const parts = stringOperand("wildcard", operand).split("*");
  const stars = parts.length - 1;
  if (stars > STARS_MAX)
    throw new FilterError(`${quoted(operand)} has ${stars} stars, and the limit is ${STARS_MAX}`);
  const matches = patternOf(parts);
  const scan = anyValue((value) => matches(value) !== isNegated);
  if (isNegated) return { ...scan, wildcardPoints: 1 };
  return {
    test: (field, root) =>
      field.values.size <= UNSORTED_VALUES_MAX
        ? scan.test(field, root)
        : searchPattern(field, parts),
    wildcardPoints: stars <= 1 ? 1 : 3 * stars,
  };
}

/** Visits only the strings that have the start of a pattern, or those that have its end if they are fewer. */
function searchPattern(field: Field, parts: readonly string[]): boolean {
  const candidates = (form: StringForm, pattern: readonly string[]) => {
    const sorted = field.strings(form);
    return { sorted, pattern, ...rangeOf(sorted, pattern[0] ?? "") };
  };
  let best = candidates("plain", parts);
  if (best.to - best.from > UNSORTED_VALUES_MAX && parts.at(-1) !== "") {
    const byEnd = candidates("reversed", parts.map(STRING_FORMS.reversed).reverse());
    if (byEnd.to - byEnd.from < best.to - best.from) best = byEnd;
  }
  return best.sorted.slice(best.from, best.to).some(patternOf(best.pattern));
}

/** Returns the test for a pattern, which is given as the texts around its stars. */
function patternOf([start = "", ...middle]: readonly string[]): (value: Scalar) => boolean {
  const end = middle.pop();
  return (value) => {
    if (typeof value !== "string" || end === undefined) return value === start;
    if (!value.startsWith(start) || !value.endsWith(end)) return false;
    // The earliest occurrence of each part leaves the most room for the rest, so there is no need to backtrack.
    let position = start.length;
    for (const part of middle) {
      const found = value.indexOf(part, position);
      if (found < 0) return false;
      position = found + part.length;
    }
    return position <= value.length - end.length;
  };
}

function anyValue(matches: (value: Scalar) => boolean): Condition {
  return {
    test: (field) => {
      for (const value of field.values) if (matches(value)) return true;
      return false;
    },
  };
}

function anythingBut(operand: unknown): Condition {
  const usage =
    "anything-but takes a string, a number, a list of those, prefix, suffix or wildcard";
  if (isObject(operand)) {
    const [name, pattern] = onlyMember(operand);
    if (name === "wildcard") return wildcard(pattern, true);
    if (name !== "prefix" && name !== "suffix") throw new FilterError(usage);
    const form = name === "prefix" ? "plain" : "reversed";
    return notAllStartWith(form, STRING_FORMS[form](stringOperand(name, pattern)));
  }
  const excluded = new Set<Scalar>();
  for (const value of isList(operand) ? operand : [operand]) {
    if (typeof value !== "string" && typeof value !== "number") throw new FilterError(usage);
    excluded.add(typeof value === "number" ? numberOperand(value) : value);
  }
  if (excluded.size === 0) throw new FilterError(usage);
  return anyValue((value) => !excluded.has(value));
}

function notAllStartWith(form: StringForm, start: string): Condition {
  return {
    test: (field) => {
      const sorted = field.strings(form);
      if (sorted.length < field.values.size) return true;
      return sorted[0]?.startsWith(start) === false || sorted.at(-1)?.startsWith(start) === false;
    },
  };
}

function numeric(operand: unknown): Condition {
  const list = isList(operand) ? operand : [];
  const [operator, bound, upperOperator, upperBound] = list;
  const hasLower = operator === ">" || operator === ">=";
  if (typeof bound === "number" && list.length === 2) {
    const limit = numberOperand(bound);
    if (operator === "=") return between(">=", limit, "<=", limit);
    if (hasLower) return between(operator, limit, "<=", Infinity);
    if (operator === "<" || operator === "<=") return between(">=", -Infinity, operator, limit);
  }
  const isRange =
    list.length === 4 && hasLower && (upperOperator === "<" || upperOperator === "<=");
  if (!isRange || typeof bound !== "number" || typeof upperBound !== "number") {
    throw new FilterError(
      'numeric takes a comparison such as [">=", 5] or a range such as [">", 0, "<=", 5]',
    );
  }
  const [low, high] = [numberOperand(bound), numberOperand(upperBound)];
  if (low >= high)
    throw new FilterError(`the lower bound ${low} must be less than the upper bound ${high}`);
  return between(operator, low, upperOperator, high);
}

function between(above: ">" | ">=", low: number, below: "<" | "<=", high: number): Condition {
  const passes = (value: number): boolean => (above === ">" ? value > low : value >= low);
  return {
    test: (field) => {
      const value = firstWhere(field.numbers(), passes);
      return value !== undefined && (below === "<" ? value < high : value <= high);
    },
  };
}

function cidr(operand: unknown): Condition {
  const bits = rangeBits(stringOperand("cidr", operand));
  if (bits !== undefined) return startsWith("address", bits);
  throw new FilterError(
    `cidr takes an address with a mask, such as "10.0.0.0/24", not ${quoted(operand)}`,
  );
}

function exists(operand: unknown): Condition {
  if (typeof operand !== "boolean") throw new FilterError("exists takes true or false");
  if (operand) return anyValue((value) => value !== null && value !== "");
  return { test: (field, root) => field.values.size === 0 && root.hasMembers };
}
