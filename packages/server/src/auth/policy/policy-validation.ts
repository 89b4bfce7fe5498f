/** Validates the structure of an access policy as AWS does, and normalizes policies for comparison. */
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";
import { parseConditions } from "./policy-conditions.ts";
import type { Policy, PolicyServiceName } from "./policy-document.ts";

const VERSIONS: readonly unknown[] = [undefined, "2008-10-17", "2012-10-17"];
const PRINCIPALS: readonly string[] = ["AWS", "CanonicalUser", "Federated", "Service"];
const DOCUMENT: readonly string[] = ["Version", "Id", "Statement"];
const STATEMENT: readonly string[] = [
  "Sid",
  "Effect",
  "Principal",
  "NotPrincipal",
  "Action",
  "NotAction",
  "Resource",
  "NotResource",
  "Condition",
];

/** Whether the policy has at least one statement and all its statements are valid. */
export function isAccessPolicy(
  { document, statements }: Policy,
  service: PolicyServiceName,
): boolean {
  return (
    hasOnly(document, DOCUMENT) &&
    VERSIONS.includes(document["Version"]) &&
    statements.length > 0 &&
    statements.every(
      (statement) =>
        isJsonRecord(statement) &&
        isStatement(statement, service) &&
        parseConditions(statement).every(({ kind }) => kind !== "malformed"),
    )
  );
}

/** Whether a statement has a valid effect, principal and action of `service`, and no unknown or malformed element. */
export function isStatement(statement: JsonRecord, service: PolicyServiceName): boolean {
  const { Effect: effect, Sid: sid, Condition: condition } = statement;
  const principal = oneOf(statement, "Principal", "NotPrincipal");
  const action = oneOf(statement, "Action", "NotAction");
  return (
    hasOnly(statement, STATEMENT) &&
    (effect === "Allow" || effect === "Deny") &&
    (sid === undefined || typeof sid === "string") &&
    isPrincipal(principal) &&
    isStrings(
      action,
      (text) => text === "*" || /^(\w+):[a-z0-9*?]+$/i.exec(text)?.[1]?.toLowerCase() === service,
    ) &&
    !("Resource" in statement && "NotResource" in statement) &&
    isStrings(statement["Resource"] ?? statement["NotResource"] ?? "*", (text) => text !== "") &&
    (condition === undefined ||
      (isJsonRecord(condition) && Object.values(condition).every(isJsonRecord)))
  );
}

/** The value of whichever of the two members is present. Undefined if both or neither are. */
function oneOf(statement: JsonRecord, name: string, opposite: string): unknown {
  return name in statement && opposite in statement
    ? undefined
    : (statement[name] ?? statement[opposite]);
}

function isPrincipal(principal: unknown): boolean {
  if (principal === "*") return true;
  if (!isJsonRecord(principal) || Object.keys(principal).length === 0) return false;
  const isNamed = (value: unknown): boolean => isStrings(value, (text) => text !== "");
  return hasOnly(principal, PRINCIPALS) && Object.values(principal).every(isNamed);
}

function isStrings(value: unknown, isValid: (text: string) => boolean): boolean {
  const texts: readonly unknown[] = Array.isArray(value) ? value : [value];
  return texts.length > 0 && texts.every((text) => typeof text === "string" && isValid(text));
}

function hasOnly(members: JsonRecord, names: readonly string[]): boolean {
  return Object.keys(members).every((name) => names.includes(name));
}

/** Normalizes a policy, so that two policies compare equal if they differ only in member order and statement ids. */
export function normalizePolicy(text: string): string {
  try {
    return JSON.stringify(JSON.parse(text), (key, value: unknown) => {
      if (!isJsonRecord(value)) return key === "Sid" ? undefined : value;
      return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
    });
  } catch {
    return text;
  }
}
