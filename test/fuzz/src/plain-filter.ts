/**
 * A second matcher for filters on the body, with which the fuzzer compares the real one. It has no indexes, and uses
 * backtracking and Node's address parser.
 */
import { BlockList, isIP } from "node:net";

type JsonObject = Readonly<Record<string, unknown>>;

const OPERATOR = /^(prefix|suffix|equals-ignore-case|wildcard|anything-but|numeric|cidr|exists)$/;

/** Whether a body matches a policy, which must be valid. */
export function matchesPlainly(policyJson: string, bodyJson: string): boolean {
  const [policy = {}, body] = [policyJson, bodyJson].map(parseObject);
  if (Object.keys(policy).length === 0) return true;
  return body !== undefined && Object.keys(body).length > 0 && matchesPolicy(policy, "", body);
}

function parseObject(json: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(json.replace(/^\uFEFF/, ""));
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function matchesPolicy(policy: JsonObject, parent: string, body: JsonObject): boolean {
  return Object.entries(policy).every(([key, rule]) => {
    const path = `${parent}.${key}`;
    if (isObject(rule)) return matchesPolicy(rule, path, body);
    const branches = listOf(rule).filter(isObject);
    if (branches.flatMap((branch) => Object.keys(branch)).some((name) => !OPERATOR.test(name))) {
      return branches.some((branch) => matchesPolicy(branch, parent, body));
    }
    const values = valuesAt(path, body);
    return listOf(rule).some((condition) =>
      isObject(condition) && condition["exists"] === false
        ? values.length === 0
        : values.some((value) => matchesValue(condition, value)),
    );
  });
}

function valuesAt(wanted: string, body: JsonObject): unknown[] {
  const values: unknown[] = [];
  const pending: [string, unknown][] = [["", body]];
  for (const [path, value] of pending) {
    if (!wanted.startsWith(path)) continue;
    if (Array.isArray(value)) for (const element of listOf(value)) pending.push([path, element]);
    else if (isObject(value))
      for (const key of Object.keys(value)) pending.push([`${path}.${key}`, value[key]]);
    else if (path === wanted) values.push(value);
  }
  return values;
}

function matchesValue(condition: unknown, value: unknown): boolean {
  if (typeof condition === "number") return compares(value, ["=", condition]);
  if (!isObject(condition)) return condition === value;
  const [operator, operand] = Object.entries(condition)[0] ?? [];
  if (operator === "exists") return value !== null && value !== "";
  if (operator === "anything-but")
    return !listOf(operand).some((each) => matchesValue(each, value));
  if (operator === "numeric") return compares(value, listOf(operand));
  if (typeof value !== "string" || typeof operand !== "string") return false;
  if (operator === "prefix") return value.startsWith(operand);
  if (operator === "suffix") return value.endsWith(operand);
  if (operator === "cidr") return isInRange(value, operand);
  if (operator === "wildcard") return matchesParts(value, operand.split("*"));
  return value.toLowerCase() === operand.toLowerCase();
}

/** Tries every length for each star. */
function matchesParts(text: string, [first = "", ...rest]: readonly string[]): boolean {
  if (rest.length === 0 || !text.startsWith(first)) return text === first;
  if (!text.endsWith(rest.at(-1) ?? "")) return false;
  for (let start = first.length; start <= text.length; start++) {
    if (matchesParts(text.slice(start), rest)) return true;
  }
  return false;
}

function compares(value: unknown, [operator, bound, ...rest]: readonly unknown[]): boolean {
  if (typeof value !== "number") return false;
  if (typeof operator !== "string") return true;
  const sign = Math.sign(Math.round(value * 1e5) - Math.round(Number(bound) * 1e5));
  return operator.includes("<=>".charAt(sign + 1)) && compares(value, rest);
}

function isInRange(address: string, range: string): boolean {
  const [network = "", mask] = range.split("/");
  // Filters do not accept the zone of a link-local address.
  if (isIP(address) !== isIP(network) || address.includes("%")) return false;
  const family = isIP(network) === 4 ? "ipv4" : "ipv6";
  const list = new BlockList();
  list.addSubnet(network, Number(mask), family);
  return list.check(address, family);
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [value];
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
