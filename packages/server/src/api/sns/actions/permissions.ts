/** The SNS actions AddPermission and RemovePermission, which edit the statements of a topic's policy. */
import { parsePolicy } from "../../../auth/policy/policy-document.ts";
import { echo } from "../../../http/echo.ts";
import { type Members, stringList } from "../../aws/input.ts";
import { readLabel } from "../../sqs/actions/add-permission.ts";
import {
  allowStatement,
  editStoredPolicy,
  hasLabel,
  mayBeRetry,
  type PolicyStore,
} from "../../sqs/actions/policy-edits.ts";
import { readTopic, topicArn } from "../arns.ts";
import type { SnsAction, SnsCall } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { DEFAULT_ACTIONS, defaultPolicy, formatPolicy, storedPolicy } from "../topic-policy.ts";

/** The actions that SNS accepts in AddPermission. */
const KNOWN_ACTIONS: readonly string[] = [
  ...DEFAULT_ACTIONS,
  "GetDataProtectionPolicy",
  "ListTagsForResource",
  "PutDataProtectionPolicy",
  "Receive",
];

/** Appends a statement to the topic's policy. */
export const addPermission: SnsAction = async (call, input) => {
  const topic = readTopic(input);
  const label = readLabel(input);
  const statement = allowStatement(
    { arn: topicArn(call.identity, topic), label },
    readAccounts(input),
    readActions(input),
  );
  await editStatements(call, topic, (statements) => {
    const existing = statements.find((other) => hasLabel(other, label));
    if (existing === undefined) return [...statements, statement];
    if (mayBeRetry(call) && JSON.stringify(existing) === JSON.stringify(statement))
      return statements;
    throw invalidParameter("Label", "Statement already exists");
  });
  return undefined;
};

/** Removes the statement with the given label, if there is one. Removing the last one restores the default policy. */
export const removePermission: SnsAction = async (call, input) => {
  const topic = readTopic(input);
  const label = readLabel(input);
  await editStatements(call, topic, (statements) =>
    statements.filter((each) => !hasLabel(each, label)),
  );
  return undefined;
};

function readAccounts(input: Members): readonly string[] {
  const accounts = stringList(input, "AWSAccountId");
  if (accounts.length > 0 && accounts.every((account) => /^\d{12}$/.test(account))) return accounts;
  throw invalidParameter("AWSAccountId", "It must list account numbers of twelve digits.");
}

function readActions(input: Members): readonly string[] {
  const actions = stringList(input, "ActionName");
  if (actions.length === 0)
    throw invalidParameter("ActionName", "It must list at least one action.");
  const unknown = actions.find((action) => !KNOWN_ACTIONS.includes(action));
  if (unknown === undefined) return actions.map((action) => `SNS:${action}`);
  throw invalidParameter("ActionName", `${echo(unknown)} is not an action of a topic policy.`);
}

function editStatements(
  { broker, context, identity }: SnsCall,
  topic: string,
  edit: (statements: readonly unknown[]) => readonly unknown[],
): Promise<void> {
  const store: PolicyStore = {
    describe: () => broker.describeTopic(context, topic, { withStats: false }),
    replace: (change) => broker.replaceTopicText(context, topic, change),
  };
  return editStoredPolicy(store, (before) => {
    const policy = parsePolicy(before) ?? defaultPolicy(identity, topic);
    const statements = edit(policy.statements);
    if (statements.length === policy.statements.length) return before;
    if (statements.length === 0) return "";
    return storedPolicy(identity, topic, formatPolicy({ ...policy, statements }));
  });
}
