/**
 * Enforces the Amazon SQS limits on a queue's access policy, and edits the policy for AddPermission and
 * RemovePermission. The policy is an IAM document that is stored as the string it was set as.
 * auth/policy/policy-evaluator.ts evaluates it.
 */
import { encodeUtf8 } from "@kqueuey/base";
import type { SqsCall } from "../call.ts";
import { SqsError } from "../errors.ts";
import { isMembers, type Members } from "./input.ts";

const BYTES_MAX = 8_192;
export const STATEMENTS_MAX = 20;
/** The maximum number of actions in one statement. */
export const ACTIONS_MAX = 7;
/** The limits on principals and conditions apply to all statements together. */
const PRINCIPALS_MAX = 50;
const CONDITIONS_MAX = 10;

/** A policy's members and its statements, one by one. */
export interface Policy {
  readonly document: Members;
  readonly statements: readonly unknown[];
}

/** Undefined when `text` is no JSON object, or too long, or has too many statements. */
export function parsePolicy(text: string): Policy | undefined {
  if (text.length > BYTES_MAX || encodeUtf8(text).length > BYTES_MAX) return undefined;
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!isMembers(document)) return undefined;
  const { Statement: statement } = document;
  const statements =
    statement === undefined ? [] : Array.isArray(statement) ? statement : [statement];
  return statements.length > STATEMENTS_MAX ? undefined : { document, statements };
}

/** Throws OverLimit if the policy has too many actions, principals or conditions. */
export function checkPolicyCounts({ statements }: Policy): void {
  let principals = 0;
  let conditions = 0;
  for (const statement of statements) {
    if (!isMembers(statement)) continue;
    checkCount("Actions", countOf(statement["Action"]), ACTIONS_MAX);
    const { Principal: principal, Condition: condition } = statement;
    for (const kind of isMembers(principal) ? Object.values(principal) : [principal]) {
      principals += countOf(kind);
    }
    // Each key under an operator counts as one condition: {"StringEquals": {"aws:SourceAccount": …, …}, …}.
    for (const keys of isMembers(condition) ? Object.values(condition) : []) {
      conditions += isMembers(keys) ? Object.keys(keys).length : 1;
    }
  }
  checkCount("Principals", principals, PRINCIPALS_MAX);
  checkCount("Conditions", conditions, CONDITIONS_MAX);
}

function countOf(value: unknown): number {
  if (value === undefined) return 0;
  return Array.isArray(value) ? value.length : 1;
}

/** Throws OverLimit, with the message of Amazon SQS, if `found` exceeds `max`. */
export function checkCount(element: string, found: number, max: number): void {
  if (found <= max) return;
  throw new SqsError("OverLimit", `${found} ${element} were found, maximum allowed is ${max}.`);
}

/** Serializes a policy. Throws OverLimit if it is too long to store. */
export function policyText(policy: Policy): string {
  const text = JSON.stringify({ ...policy.document, Statement: policy.statements });
  if (encodeUtf8(text).length <= BYTES_MAX) return text;
  throw new SqsError("OverLimit", "The queue's policy is too long.");
}

/** The maximum number of compare-and-set attempts. Each failed attempt means that a concurrent edit succeeded. */
const ATTEMPTS_MAX = 100;

/**
 * Replaces the queue's policy by the result of `edit` ("" means no policy), using compare-and-set so that no concurrent
 * edit is lost.
 */
export async function editPolicy(
  call: SqsCall,
  queue: string,
  edit: (policy: string) => string,
): Promise<void> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const { extra } = await call.broker.describeQueue(call.context, queue);
    const { Policy: from = "" } = extra;
    const change = { name: "Policy", from, to: edit(from) };
    if (await call.broker.replaceText(call.context, queue, change)) return;
  }
  throw new SqsError(
    "ServiceUnavailable",
    "Too many concurrent changes to the queue's policy. Retry the request.",
  );
}

/** Whether the call may be a retry after a lost response, in which case its edit may already have been applied. */
export function mayBeRetry({ context: { requestId, isFirstTry } }: SqsCall): boolean {
  return requestId !== undefined && isFirstTry !== true;
}

/** The empty policy that Amazon SQS starts from for a queue without one. */
export function emptyPolicy(arn: string): Policy {
  return { document: { Version: "2008-10-17", Id: `${arn}/SQSDefaultPolicy` }, statements: [] };
}

/** Whether `statement` has the label `sid`. */
export function hasLabel(statement: unknown, sid: string): boolean {
  return isMembers(statement) && statement["Sid"] === sid;
}
