/** Validates the options that make a message a parent, a child, or the heir of a child's place. */
import {
  describeInvalidFanIn,
  type HotJobOptions,
  isRecord,
  JOB_LIMITS,
  KQueueyError,
  usesFanIn,
} from "@kqueuey/contract";
import type { FanInOptions, GivenOptions, ParentRef } from "../api/new-message.ts";
import { currentChildScope } from "../async/child-scope.ts";
import {
  checkQueueName,
  checkValues,
  integerInRange,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

const IN_BATCH_HANDLER =
  "a batch handler that has a child must say which of its jobs sends a new parent: " +
  "set joins to that message, so that its parent also waits for the new one, or to false";
const INTO_NAMED_PLACE =
  "the handler of a child cannot send a parent with the option parent, because the outer parent could run before its children: " +
  "remove the option, and the new parent gets a place of its own";

const isChildCount = integerInRange(JOB_LIMITS.children);

/** The rules for the fan-in options of a message. */
export const FAN_IN_OPTIONS: RulesOf<FanInOptions> = {
  children: (value) =>
    Array.isArray(value)
      ? "a number: send the messages themselves with fanOut, which the handler of a child can call too"
      : isChildCount(value),
  allowFailures: oneOf(true, false),
  parent: (value) => (isRecord(value) ? undefined : "an object with queue, id and index"),
  inheritsParent: oneOf(true, false),
  joins: (value) => {
    const handle = isRecord(value) ? value["receiptHandle"] : value;
    const isValid = value === false || (typeof handle === "string" && handle !== "");
    return isValid ? undefined : "a received message, its receipt handle, or false";
  },
};
const PLACE: RulesOf<Pick<ParentRef, "queue" | "id" | "index">> = {
  queue: isString,
  id: isString,
  index: integerInRange({ min: 0, max: JOB_LIMITS.children.max - 1 }),
};
const PARENT: RulesOf<ParentRef> = { ...PLACE, repair: oneOf(true, false), children: isChildCount };

/** The destination of a message, as far as it decides which of these options the message may have. */
export interface Destination {
  /** Defaults to "queue". */
  readonly kind?: "queue" | "topic";
  readonly isFifo: boolean;
  /** Whether the message is sent together with an acknowledgement. */
  readonly isFollowUp?: boolean;
}

/** Whether any of the options is set, whatever its value. */
export function hasFanInOptions(
  options: { readonly [Name in keyof FanInOptions]?: unknown },
): boolean {
  const { children, allowFailures, parent, inheritsParent, joins } = options;
  return (
    children !== undefined ||
    allowFailures !== undefined ||
    parent !== undefined ||
    inheritsParent !== undefined ||
    joins !== undefined
  );
}

/** Adds the fan-in options of a message to its job options. Throws INVALID_ARGUMENT. */
export function withFanInOptions(
  job: HotJobOptions | undefined,
  options: GivenOptions,
  delayMs: number | undefined,
  destination: Destination,
): HotJobOptions | undefined {
  const { children, allowFailures, parent, inheritsParent, joins, key } = options;
  checkValues({ children, allowFailures, parent, inheritsParent, joins }, FAN_IN_OPTIONS);
  const isNewParent = typeof children === "number" && parent === undefined;
  const scope = joins === false ? undefined : currentChildScope();
  const joined = joins || (isNewParent ? scope?.job : undefined);
  const all = {
    children: typeof children === "number" ? children : undefined,
    allowFailures,
    parent: parent && checkParent(parent),
    inheritsParent,
    joins: typeof joined === "object" ? joined.receiptHandle : joined,
    ...job,
  };
  if (!usesFanIn(all)) return job;
  const { kind, isFifo, isFollowUp = false } = destination;
  const problem =
    kind === "topic"
      ? "a published message cannot be a parent or a child, because it has many copies: send it to a queue"
      : describeInvalidFanIn({ job: all, delayMs, deduplicationId: key }, { isFifo, isFollowUp });
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  if (scope === undefined || all.joins !== undefined) return all;
  if (isNewParent) throw new KQueueyError("INVALID_ARGUMENT", IN_BATCH_HANDLER);
  // A message with `children: 0` and a place replaces a failed child, and has no children that could be left behind.
  if ((all.children ?? 0) > 0) throw new KQueueyError("INVALID_ARGUMENT", INTO_NAMED_PLACE);
  return all;
}

/** Returns a copy, because the caller may reuse the object for its next child before this one has been sent. */
function checkParent(parent: ParentRef): ParentRef {
  const { queue, id, index, repair, children } = parent;
  rejectUnknownOptions("parent", parent, PARENT);
  checkValues({ queue, id, index }, PLACE, { prefix: "parent.", required: true });
  const place = { queue: checkQueueName(queue), id, index };
  if (repair === undefined && children === undefined) return place;
  checkValues({ queue, id, index, repair, children }, PARENT, { prefix: "parent." });
  return { repair, children, ...place };
}
