/** The SQS AddPermission action. */

import { parsePolicy, STATEMENTS_MAX } from "../../../auth/policy/policy-document.ts";
import { missingParameter } from "../../aws/aws-error.ts";
import { hasMember, type Members, requiredString, stringList } from "../../aws/input.ts";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { queueArn, queueNameOf } from "../queue-url.ts";
import { ACTIONS_MAX, checkCount, checkPolicyCounts } from "../validation/queue-policy.ts";
import {
  allowStatement,
  editPolicy,
  emptyPolicy,
  hasLabel,
  mayBeRetry,
  policyText,
} from "./policy-edits.ts";

/** The actions that a queue's owner may grant to other accounts. */
const GRANTABLE: ReadonlySet<string> = new Set([
  "*",
  "CancelMessageMoveTask",
  "ChangeMessageVisibility",
  "ChangeMessageVisibilityBatch",
  "DeleteMessage",
  "DeleteMessageBatch",
  "GetQueueAttributes",
  "GetQueueUrl",
  "ListDeadLetterSourceQueues",
  "ListMessageMoveTasks",
  "ListQueueTags",
  "PurgeQueue",
  "ReceiveMessage",
  "SendMessage",
  "SendMessageBatch",
  "StartMessageMoveTask",
]);

/** The actions that only the queue's owner may call. */
const OWNER_ONLY: ReadonlySet<string> = new Set([
  "AddPermission",
  "CreateQueue",
  "DeleteQueue",
  "ListQueues",
  "RemovePermission",
  "SetQueueAttributes",
  "TagQueue",
  "UntagQueue",
]);

/** Appends a statement to the queue's policy. */
export const addPermission: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const arn = queueArn(call.identity, name);
  const label = readLabel(input);
  const statement = readStatement(input, { arn, label });
  await editPolicy(call, name, (before) => {
    const policy = parsePolicy(before) ?? emptyPolicy(arn);
    const existing = policy.statements.find((other) => hasLabel(other, label));
    if (existing !== undefined) {
      if (mayBeRetry(call) && JSON.stringify(existing) === JSON.stringify(statement)) return before;
      throw invalidParameter("Label", label, "Already exists.");
    }
    const statements = [...policy.statements, statement];
    checkCount("Statements", statements.length, STATEMENTS_MAX);
    checkPolicyCounts({ ...policy, statements });
    return policyText({ ...policy, statements });
  });
  return NO_OUTPUT;
};

/** Reads `Label`: up to 80 letters, digits, hyphens and underscores. */
export function readLabel(input: Members): string {
  const label = requiredString(input, "Label");
  if (/^[A-Za-z0-9_-]{1,80}$/.test(label)) return label;
  throw invalidParameter(
    "Label",
    label,
    "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
  );
}

function readStatement(
  input: Members,
  target: { readonly arn: string; readonly label: string },
): Members {
  const accounts = stringList(input, "AWSAccountIds");
  if (!hasMember(input, "AWSAccountIds")) throw missingParameter("AWSAccountIds");
  if (accounts.length === 0 || !accounts.every((account) => /^\d{12}$/.test(account))) {
    const shown = `[${accounts.join(", ")}]`;
    throw invalidParameter("PrincipalId", shown, "Unable to verify.");
  }
  const actions = stringList(input, "Actions");
  if (actions.length === 0) throw missingParameter("Actions");
  checkCount("Actions", actions.length, ACTIONS_MAX);
  for (const action of actions) {
    if (GRANTABLE.has(action)) continue;
    const reason = OWNER_ONLY.has(action)
      ? "Only the queue owner is allowed to invoke this action."
      : "Please refer to the appropriate WSDL for a list of valid actions.";
    throw invalidParameter("ActionName", `SQS:${action}`, reason);
  }
  return allowStatement(
    target,
    accounts,
    actions.map((action) => `SQS:${action}`),
  );
}
