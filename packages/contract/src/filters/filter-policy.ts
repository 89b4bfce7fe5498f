/** Parses a filter policy, in the language of SNS, into a tree of clauses, and checks its limits. */
import { errorMessage } from "../unknown-values.ts";
import { isList, isObject } from "./field.ts";
import { type Condition, compileCondition, isOperator } from "./filter-conditions.ts";
import { FilterError, quoted } from "./filter-error.ts";
import type { FilterScope } from "./filter-input.ts";

declare const TextEncoder: new () => { encode(text: string): Uint8Array };

/** A key, which matches if any of its conditions does. */
export interface KeyClause {
  readonly path: readonly string[];
  readonly conditions: readonly Condition[];
  /** The conditions as the user wrote them, shortened for messages. */
  readonly source: string;
  readonly combinations: number;
}

/** A part of a policy: a key, or the alternatives of an `$or`. */
export type Clause = KeyClause | { readonly alternatives: readonly Policy[] };

/** Clauses that must all match. */
export type Policy = readonly Clause[];

const POLICY_BYTES_MAX = 262_144;
const KEYS_MAX = 5;
const COMBINATIONS_MAX = 150;
const WILDCARD_POINTS_MAX = 100;
/** Bounds the recursion and the length of a path. Deeper objects would exceed the combinations in any case. */
const NESTING_MAX = 150;

/** Where in the policy an object is. */
interface Position {
  readonly scope: FilterScope;
  readonly path: readonly string[];
  /** The number of enclosing keys. */
  readonly depth: number;
  /** The number of enclosing keys and alternatives. */
  readonly nesting: number;
}

/** Parses a policy, or throws a `FilterError`. */
export function parsePolicy(json: string, scope: FilterScope): Policy {
  if (json.length > POLICY_BYTES_MAX || new TextEncoder().encode(json).length > POLICY_BYTES_MAX) {
    throw new FilterError(`the filter is larger than the limit of ${POLICY_BYTES_MAX} bytes`);
  }
  const source = parseSource(json.replace(/^\uFEFF/, ""));
  if (!isObject(source))
    throw new FilterError('the filter must be a JSON object, such as {"kind": ["paid"]}');
  const policy = parseObject(source, { scope, path: [], depth: 0, nesting: 0 });
  const { keys, combinations, points } = costOf(policy);
  checkLimit(keys, KEYS_MAX, "keys");
  checkLimit(combinations, COMBINATIONS_MAX, "combinations of values");
  checkLimit(points, WILDCARD_POINTS_MAX, "points for wildcards");
  return policy;
}

function parseSource(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    throw new FilterError(`the filter is not valid JSON: ${errorMessage(error)}`);
  }
}

function checkLimit(count: number, limit: number, what: string): void {
  if (count > limit)
    throw new FilterError(
      `the filter is too complex: it has ${count} ${what}, and the limit is ${limit}`,
    );
}

function parseObject(source: Readonly<Record<string, unknown>>, position: Position): Policy {
  const nesting = position.nesting + 1;
  checkLimit(nesting, NESTING_MAX, "levels");
  return Object.entries(source).flatMap(([key, value]): Policy => {
    if (key === "$or" && isList(value) && value.some(isAlternative)) {
      if (value.length < 2 || !value.every(isAlternative))
        throw new FilterError('"$or" takes two or more objects with keys');
      return [
        { alternatives: value.map((branch) => parseObject(branch, { ...position, nesting })) },
      ];
    }
    const path = position.path.concat(key.split("."));
    checkLimit(path.length, NESTING_MAX, "levels");
    const depth = position.depth + 1;
    if (!isList(value) && !isObject(value))
      throw new FilterError(`${quoted(key)} must be an object or an array`);
    if (Object.keys(value).length === 0) throw new FilterError(`${quoted(key)} must not be empty`);
    if (isList(value)) return [parseKey(value, path, depth)];
    if (position.scope === "body")
      return parseObject(value, { scope: "body", path, depth, nesting });
    throw new FilterError(
      `${quoted(key)} must be an array, because only a filter on the body may be nested`,
    );
  });
}

/** An `$or` that holds only conditions is an ordinary key. */
function isAlternative(value: unknown): value is Readonly<Record<string, unknown>> {
  return isObject(value) && Object.keys(value).some((key) => !isOperator(key));
}

function parseKey(sources: readonly unknown[], path: readonly string[], depth: number): KeyClause {
  const combinations = sources.length * depth;
  checkLimit(combinations, COMBINATIONS_MAX, "combinations of values");
  try {
    return {
      path,
      conditions: sources.map(compileCondition),
      source: quoted(sources),
      combinations,
    };
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    throw new FilterError(`${quoted(path.join("."))}: ${error.message}`);
  }
}

function costOf(policy: Policy): { keys: number; combinations: number; points: number } {
  const total = { keys: 0, combinations: 1, points: 0 };
  for (const clause of policy) {
    if ("alternatives" in clause) {
      const costs = clause.alternatives.map(costOf);
      total.keys += costs.reduce((most, cost) => Math.max(most, cost.keys), 0);
      total.combinations *= costs.reduce((sum, cost) => sum + cost.combinations, 0);
      total.points += costs.reduce((sum, cost) => sum + cost.points, 0);
    } else {
      const patterns = clause.conditions.flatMap((condition) => condition.wildcardPoints ?? []);
      total.keys += 1;
      total.combinations *= clause.combinations;
      total.points += patterns.reduce((sum, points) => sum + points, 0) * patterns.length;
    }
  }
  return total;
}
