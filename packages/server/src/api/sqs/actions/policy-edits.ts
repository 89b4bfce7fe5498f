/** Shared logic of AddPermission and RemovePermission, which edit the statements of a queue's access policy. */
import { encodeUtf8 } from "@kqueuey/base";
import { POLICY_BYTES_MAX, type Policy } from "../../../auth/policy/policy-document.ts";
import { OMIT_COUNTS } from "../../../broker/broker.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";
import type { SqsCall } from "../call.ts";

/** Serializes a policy. Throws OverLimit if it is too long to store. */
export function policyText(policy: Policy): string {
  const text = JSON.stringify({ ...policy.document, Statement: policy.statements });
  if (encodeUtf8(text).length <= POLICY_BYTES_MAX) return text;
  throw new AwsError("OverLimit", "The queue's policy is too long.");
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
    const { extra } = await call.broker.describeQueue(call.context, queue, OMIT_COUNTS);
    const { Policy: from = "" } = extra;
    const change = { name: "Policy", from, to: edit(from) };
    if (await call.broker.replaceText(call.context, queue, change)) return;
  }
  throw new AwsError(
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
  return isJsonRecord(statement) && statement["Sid"] === sid;
}
