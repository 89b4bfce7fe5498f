/** The access policy of a topic as SNS shows and accepts it. A topic without a stored policy shows the default one. */
import {
  POLICY_BYTES_MAX,
  type Policy,
  parsePolicy,
  STATEMENTS_MAX,
} from "../../auth/policy/policy-document.ts";
import { isAccessPolicy } from "../../auth/policy/policy-validation.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { topicArn } from "./arns.ts";
import { invalidParameter } from "./errors.ts";

/** The actions in the default policy. */
export const DEFAULT_ACTIONS: readonly string[] = [
  "GetTopicAttributes",
  "SetTopicAttributes",
  "AddPermission",
  "RemovePermission",
  "DeleteTopic",
  "Subscribe",
  "ListSubscriptionsByTopic",
  "Publish",
];

/** The default policy. It grants nothing, because its source condition matches no access key. */
export function defaultPolicy(identity: SqsIdentity, topic: string): Policy {
  const statement = {
    Sid: "__default_statement_ID",
    Effect: "Allow",
    Principal: { AWS: "*" },
    Action: DEFAULT_ACTIONS.map((action) => `SNS:${action}`),
    Resource: topicArn(identity, topic),
    Condition: { StringEquals: { "AWS:SourceOwner": identity.account } },
  };
  return {
    document: { Version: "2008-10-17", Id: "__default_policy_ID" },
    statements: [statement],
  };
}

/** Serializes a policy. */
export function formatPolicy({ document, statements }: Policy): string {
  return JSON.stringify({ ...document, Statement: statements });
}

/** Validates a policy and returns the text to store, which is empty for the default policy. */
export function storedPolicy(identity: SqsIdentity, topic: string, text: string): string {
  if (text === "" || text === formatPolicy(defaultPolicy(identity, topic))) return "";
  const policy = parsePolicy(text);
  if (policy !== undefined && isAccessPolicy(policy, "sns")) return text;
  throw invalidParameter(
    "Policy",
    `It must be an IAM policy of at most ${POLICY_BYTES_MAX} bytes with 1 to ${STATEMENTS_MAX} statements, each with an effect, a principal and SNS actions.`,
  );
}
