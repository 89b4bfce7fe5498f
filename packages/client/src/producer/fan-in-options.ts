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
import { isInChildScope } from "../async/child-scope.ts";
import {
  checkQueueName,
  checkValues,
  integerInRange,
  isString,
  oneOf,
  type RulesOf,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";

const IN_CHILD_HANDLER =
  "the handler of a child cannot send a new parent, because the child's own parent would not wait for it: " +
  "find all numbers of children in a job that is not a child, and send nested parents from there";

const isChildCount = integerInRange(JOB_LIMITS.children);

/** The rules for the fan-in options of a message. */
export const FAN_IN_OPTIONS: RulesOf<FanInOptions> = {
  children: (value) =>
    Array.isArray(value)
      ? "a number: send the messages themselves with fanOut, in one call for each parent or nested parent"
      : isChildCount(value),
  allowFailures: oneOf(true, false),
  parent: (value) => (isRecord(value) ? undefined : "an object with queue, id and index"),
  inheritsParent: oneOf(true, false),
};
const PARENT: RulesOf<ParentRef> = {
  queue: isString,
  id: isString,
  index: integerInRange({ min: 0, max: JOB_LIMITS.children.max - 1 }),
};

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
  const { children, allowFailures, parent, inheritsParent } = options;
  return (
    children !== undefined ||
    allowFailures !== undefined ||
    parent !== undefined ||
    inheritsParent !== undefined
  );
}

/** Adds the fan-in options of a message to its job options. Throws INVALID_ARGUMENT. */
export function withFanInOptions(
  job: HotJobOptions | undefined,
  options: GivenOptions,
  delayMs: number | undefined,
  destination: Destination,
): HotJobOptions | undefined {
  const { children, allowFailures, parent, inheritsParent, key } = options;
  checkValues({ children, allowFailures, parent, inheritsParent }, FAN_IN_OPTIONS);
  const all = {
    children: typeof children === "number" ? children : undefined,
    allowFailures,
    parent: parent && checkParent(parent),
    inheritsParent,
    ...job,
  };
  if (!usesFanIn(all)) return job;
  const { kind, isFifo, isFollowUp = false } = destination;
  const problem =
    kind === "topic"
      ? "a published message cannot be a parent or a child, because it has many copies: send it to a queue"
      : describeInvalidFanIn({ job: all, delayMs, deduplicationId: key }, { isFifo, isFollowUp });
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  // A message with `children: 0` and a place replaces a failed child, and has no children that could be left behind.
  const isReplacement = all.children === 0 && all.parent !== undefined;
  if (all.children !== undefined && !isReplacement && isInChildScope())
    throw new KQueueyError("INVALID_ARGUMENT", IN_CHILD_HANDLER);
  return all;
}

/** Returns a copy, because the caller may reuse the object for its next child before this one has been sent. */
function checkParent(parent: ParentRef): ParentRef {
  const { queue, id, index } = parent;
  rejectUnknownOptions("parent", parent, PARENT);
  checkValues({ queue, id, index }, PARENT, { prefix: "parent.", required: true });
  return { queue: checkQueueName(queue), id, index };
}
