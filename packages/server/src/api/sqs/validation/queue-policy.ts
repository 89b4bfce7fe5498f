/** Enforces the Amazon SQS limits on the number of actions, principals and conditions in a queue's access policy. */
import type { Policy } from "../../../auth/policy/policy-document.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";

/** The maximum number of actions in one statement. */
export const ACTIONS_MAX = 7;
/** The limits on principals and conditions apply to all statements together. */
const PRINCIPALS_MAX = 50;
const CONDITIONS_MAX = 10;

/** Throws OverLimit if the policy has too many actions, principals or conditions. */
export function checkPolicyCounts({ statements }: Policy): void {
  let principals = 0;
  let conditions = 0;
  for (const statement of statements) {
    if (!isJsonRecord(statement)) continue;
    checkCount("Actions", countOf(statement["Action"]), ACTIONS_MAX);
    const { Principal: principal, Condition: condition } = statement;
    for (const kind of isJsonRecord(principal) ? Object.values(principal) : [principal]) {
      principals += countOf(kind);
    }
    // Each key under an operator counts as one condition: {"StringEquals": {"aws:SourceAccount": …, …}, …}.
    for (const keys of isJsonRecord(condition) ? Object.values(condition) : []) {
      conditions += isJsonRecord(keys) ? Object.keys(keys).length : 1;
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
  throw new AwsError("OverLimit", `${found} ${element} were found, maximum allowed is ${max}.`);
}
