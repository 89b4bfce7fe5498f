/**
 * The syntax of an access key's rights, such as `send:orders-*`, as they are written in the access key file and in the
 * admin API. auth/key-rights.ts evaluates them.
 */
import { KQueueyError } from "@kqueuey/contract";

/** The actions whose patterns match the names of topics. The patterns of all other actions match queues. */
const TOPIC_ACTIONS: readonly Action[] = ["publish", "subscribe", "manage-topics"];

/**
 * The actions that a right can allow.
 *
 * - send: send messages to a queue.
 * - receive: receive messages, delete them and extend their leases.
 * - inspect: read and search messages, and see workers, without changing anything. `receive` includes it.
 * - manage: create, change, purge, redrive and delete queues.
 * - watch: see queues and metrics, but no messages.
 * - publish: publish messages to a topic.
 * - subscribe: subscribe queues to a topic, and change or remove the key's own subscriptions.
 * - manage-topics: create, change and delete topics, and remove any of their subscriptions.
 * - metrics: read the metrics. `watch` on all queues includes it.
 * - backup: take and record backups, provided that they reveal no secret of an access key.
 * - admin: manage access keys, backups and lost messages.
 */
export const ACTIONS = [
  "send",
  "receive",
  "inspect",
  "manage",
  "watch",
  "publish",
  "subscribe",
  "manage-topics",
  "metrics",
  "backup",
  "admin",
] as const;
/** An action that a right can allow. */
export type Action = (typeof ACTIONS)[number];

/** The right to every action on every queue and topic, including actions that later versions add. */
export const ALL = "all";

/** Whether the right is one of those for operational tools, which have no use for the calls on queues and topics. */
export function isOperationalRight(text: string): boolean {
  return text === "metrics" || text === "backup";
}

/** The maximum number of rights of one key. */
export const RIGHTS_MAX = 100;

/** A description of the syntax of a right, for help and error messages. */
export const RIGHT_FORM =
  "an action (send, receive, inspect, manage, watch), optionally with a queue name or pattern such as send:orders-*; or a topic action (publish, subscribe, manage-topics), optionally with a topic name or pattern; or one of metrics, backup, admin and all";

const PATTERN = /^[\w.*-]{1,80}$/;
const TOPIC_PATTERN = /^[\w.*-]{1,256}$/;

/** Returns why `text` is not a valid right, or undefined if it is valid. */
export function describeInvalidRight(text: string): string | undefined {
  if (text === ALL) return undefined;
  const [action, pattern] = splitRight(text);
  if (!isAction(action)) return `"${text}" is not a valid right; a right is ${RIGHT_FORM}`;
  if (pattern === undefined) return undefined;
  if (action === "admin" || isOperationalRight(action))
    return `"${text}" is not a valid right: ${action} takes no queue pattern`;
  const isOnTopics = TOPIC_ACTIONS.includes(action);
  if ((isOnTopics ? TOPIC_PATTERN : PATTERN).test(pattern)) return undefined;
  return `"${text}" is not a valid right: "${pattern}" is neither a ${isOnTopics ? "topic" : "queue"} name nor a pattern such as orders-*`;
}

/** Throws INVALID_ARGUMENT unless there are 1 to `RIGHTS_MAX` rights and all are valid. */
export function checkRights(rights: readonly string[]): void {
  const problem =
    rights.length === 0
      ? `a key needs at least one right: specify ${RIGHT_FORM}`
      : rights.length > RIGHTS_MAX
        ? `${rights.length} rights are too many: at most ${RIGHTS_MAX} are allowed; use patterns to cover several queues`
        : rights.map(describeInvalidRight).find((problemText) => problemText !== undefined);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
}

/** Splits a right into its action and its optional pattern. */
export function splitRight(text: string): readonly [action: string, pattern: string | undefined] {
  const colon = text.indexOf(":");
  return colon < 0 ? [text, undefined] : [text.slice(0, colon), text.slice(colon + 1)];
}

/** Whether `text` is the name of an action. */
function isAction(text: string): text is Action {
  return ACTIONS.some((action) => action === text);
}
