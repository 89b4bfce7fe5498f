/**
 * Parses the access policy of a queue or topic, an IAM JSON document. The policy is stored as the exact string that the
 * client set.
 */
import { encodeUtf8 } from "@kqueuey/base";
import { isJsonRecord, type JsonRecord } from "../../http/json.ts";

/** The maximum size of a policy, as in Amazon SQS. */
export const POLICY_BYTES_MAX = 8_192;
/** The maximum number of statements in a policy, as in Amazon SQS. */
export const STATEMENTS_MAX = 20;

/** An AWS service whose resources have policies. */
export type PolicyServiceName = "sqs" | "sns";

/** An AWS service for which requests can be signed. */
export type AwsServiceName = PolicyServiceName | "sts";

/** A parsed policy whose statements have not been validated. */
export interface Policy {
  readonly document: JsonRecord;
  /** The document's `Statement`, always as a list. */
  readonly statements: readonly unknown[];
}

/** Returns undefined if `text` is not a JSON object, is too long or has too many statements. */
export function parsePolicy(text: string): Policy | undefined {
  if (text.length > POLICY_BYTES_MAX || encodeUtf8(text).length > POLICY_BYTES_MAX) {
    return undefined;
  }
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!isJsonRecord(document)) return undefined;
  const { Statement: statement } = document;
  const statements =
    statement === undefined ? [] : Array.isArray(statement) ? statement : [statement];
  return statements.length > STATEMENTS_MAX ? undefined : { document, statements };
}

/** The queue name in an SQS ARN of any region and account, not validated. Undefined if `arn` is not an SQS ARN. */
export function resourceOfSqsArn(arn: string): string | undefined {
  return /^arn:[a-z-]+:sqs:[a-z0-9-]*:[0-9]*:([^:]+)$/.exec(arn)?.[1];
}
