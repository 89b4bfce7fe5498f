/** Shared logic of AddPermission and RemovePermission, which edit the statements of an access policy. */
import { encodeUtf8 } from "@kqueuey/base";
import { POLICY_BYTES_MAX, type Policy } from "../../../auth/policy/policy-document.ts";
import { OMIT_COUNTS } from "../../../broker/broker.ts";
import { isJsonRecord, type JsonRecord } from "../../../http/json.ts";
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

/** The broker's operations on the stored attributes of one queue or topic. */
export interface PolicyStore {
  describe(): Promise<{ readonly extra: Readonly<Record<string, string>> }>;
  replace(change: {
    readonly name: string;
    readonly from: string;
    readonly to: string;
  }): Promise<boolean>;
}

/** Edits the policy of a queue with `editStoredPolicy`. */
export function editPolicy(
  { broker, context }: SqsCall,
  queue: string,
  edit: (policy: string) => string,
): Promise<void> {
  const store: PolicyStore = {
    describe: () => broker.describeQueue(context, queue, OMIT_COUNTS),
    replace: (change) => broker.replaceText(context, queue, change),
  };
  return editStoredPolicy(store, edit);
}

/** Replaces a policy by the result of `edit` ("" means no policy), using compare-and-set so that no edit is lost. */
export async function editStoredPolicy(
  store: PolicyStore,
  edit: (policy: string) => string,
): Promise<void> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const { extra } = await store.describe();
    const { Policy: from = "" } = extra;
    const change = { name: "Policy", from, to: edit(from) };
    if (await store.replace(change)) return;
  }
  throw new AwsError(
    "ServiceUnavailable",
    "Too many concurrent changes to the policy. Retry the request.",
  );
}

/** Whether the call may be a retry after a lost response, in which case its edit may already have been applied. */
export function mayBeRetry({
  context: { requestId, isFirstTry },
}: Pick<SqsCall, "context">): boolean {
  return requestId !== undefined && isFirstTry !== true;
}

/** The empty policy that Amazon SQS starts from for a queue without one. */
export function emptyPolicy(arn: string): Policy {
  return { document: { Version: "2008-10-17", Id: `${arn}/SQSDefaultPolicy` }, statements: [] };
}

/** The statement that AddPermission appends. The actions have the prefix of their service. */
export function allowStatement(
  target: { readonly arn: string; readonly label: string },
  accounts: readonly string[],
  actions: readonly string[],
): JsonRecord {
  return {
    Sid: target.label,
    Effect: "Allow",
    Principal: { AWS: unwrapSingle(accounts.map((account) => `arn:aws:iam::${account}:root`)) },
    Action: unwrapSingle(actions),
    Resource: target.arn,
  };
}

/** AWS writes a single-element list as the element itself. */
function unwrapSingle(values: readonly string[]): string | readonly string[] {
  const [first] = values;
  return values.length === 1 && first !== undefined ? first : values;
}

/** Whether `statement` has the label `sid`. */
export function hasLabel(statement: unknown, sid: string): boolean {
  return isJsonRecord(statement) && statement["Sid"] === sid;
}
