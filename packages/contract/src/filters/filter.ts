/** Matches messages against a subscription's filter. The server, the CLI and the console share this code. */
import { Field } from "./field.ts";
import { quoted } from "./filter-error.ts";
import type { FilterInput, FilterScope } from "./filter-input.ts";
import { type Clause, type KeyClause, type Policy, parsePolicy } from "./filter-policy.ts";

/** A compiled filter. */
export interface Filter {
  /** Whether the subscription gets the message. */
  matches(input: FilterInput): boolean;
  /** Returns a reason for each key or `$or` that does not match, and nothing if the message matches. */
  mismatches(input: FilterInput): string[];
}

/** Compiles a filter policy, or throws a `FilterError`. The policy `{}` matches every message. */
export function compileFilter(policyJson: string, scope: FilterScope): Filter {
  const policy = parsePolicy(policyJson, scope);
  if (policy.length === 0) return { matches: () => true, mismatches: () => [] };
  return {
    matches: (input) => {
      const root = input.root(scope);
      return root !== null && matchesAll(policy, root);
    },
    mismatches: (input) => {
      const root = input.root(scope);
      return root === null ? ["the body is not a JSON object"] : reasons(policy, root, scope);
    },
  };
}

function matchesAll(policy: Policy, root: Field): boolean {
  return policy.every((clause) => matchesClause(clause, root));
}

function matchesClause(clause: Clause, root: Field): boolean {
  if ("alternatives" in clause)
    return clause.alternatives.some((branch) => matchesAll(branch, root));
  const field = fieldOf(clause, root);
  return clause.conditions.some((condition) => condition.test(field, root));
}

const ABSENT = /* @__PURE__ */ new Field();

function fieldOf(clause: KeyClause, root: Field): Field {
  let field = root;
  for (const segment of clause.path) field = field.child(segment) ?? ABSENT;
  return field;
}

function reasons(policy: Policy, root: Field, scope: FilterScope): string[] {
  const noun = scope === "body" ? "property" : "attribute";
  return policy
    .filter((clause) => !matchesClause(clause, root))
    .map((clause) => {
      if ("alternatives" in clause) {
        const branches = clause.alternatives.map((branch) =>
          reasons(branch, root, scope).join(" and "),
        );
        return `no alternative of "$or" matches (${branches.join("; ")})`;
      }
      const key = quoted(clause.path.join("."));
      const needs = `but must match ${clause.source}`;
      if (!root.hasMembers)
        return `the message has no ${noun} at all, so ${key} cannot match ${clause.source}`;
      const field = fieldOf(clause, root);
      const values = [...field.values];
      if (values.length > 0)
        return `the ${noun} ${key} is ${quoted(values.length === 1 ? values[0] : values)}, ${needs}`;
      return `the ${noun} ${key} is ${field.hasMembers && scope === "body" ? "an object" : "missing"}, ${needs}`;
    });
}
