/** The rows of the permissions reference. They come from the tables that the authorization tests check. */
import { OPERATIONS } from "../../packages/server/src/broker/operations.ts";
import {
  type ExpectedPermission,
  NATIVE,
  permissionOf,
} from "../../packages/server/test/auth/permission-table.ts";

/** The permissions that are not the name of a right. */
const DESCRIPTIONS: Readonly<Partial<Record<ExpectedPermission, string>>> = {
  key: "any access key",
  see: "any right on the queue",
  "see the topic": "any right on the topic",
};

/** Returns one row for each pair of a permission and a policy action, with the native calls that require it. */
export function permissionRows(): readonly (readonly string[])[] {
  const rows = new Map<string, { calls: string[]; right: string; action: string }>();
  for (const [method, call] of Object.entries(NATIVE)) {
    const right = describePermission(permissionOf(call));
    const [firstAction] = OPERATIONS[call[0]].actions;
    const action = firstAction === undefined ? "none" : code(firstAction);
    const key = `${right} ${action}`;
    const row = rows.get(key) ?? { calls: [], right, action };
    row.calls.push(code(callName(method)));
    rows.set(key, row);
  }
  return [...rows.values()].map(({ calls, right, action }) => [calls.join(", "), right, action]);
}

function describePermission(permission: ExpectedPermission): string {
  const format = (word: string): string => (word === "and" || word === "or" ? word : code(word));
  return DESCRIPTIONS[permission] ?? permission.split(" ").map(format).join(" ");
}

/** Returns the name of a method in the API. */
function callName(method: string): string {
  return method.charAt(0).toUpperCase() + method.slice(1);
}

function code(text: string): string {
  return `\`${text}\``;
}
