/** The SQS RemovePermission action. */

import { parsePolicy } from "../../../auth/policy/policy-document.ts";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { queueNameOf } from "../queue-url.ts";
import { readLabel } from "./add-permission.ts";
import { editPolicy, hasLabel, mayBeRetry, policyText } from "./policy-edits.ts";

/** Removes the policy statement with the given label. Removing the last statement removes the policy. */
export const removePermission: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const label = readLabel(input);
  await editPolicy(call, name, (before) => {
    const policy = parsePolicy(before);
    const statements = policy?.statements.filter((statement) => !hasLabel(statement, label)) ?? [];
    if (policy === undefined || statements.length === policy.statements.length) {
      if (mayBeRetry(call)) return before;
      throw invalidParameter("Label", label, "can't find label.");
    }
    return statements.length === 0 ? "" : policyText({ ...policy, statements });
  });
  return NO_OUTPUT;
};
