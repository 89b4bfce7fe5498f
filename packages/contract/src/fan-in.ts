/** The rules for the options of parents, children and heirs, which the client and the broker both apply. */
import { JOB_LIMITS } from "./job-limits.ts";
import { describeOutOfRange } from "./limits.ts";
import type { HotJobOptions } from "./wire/job-options.ts";

/** The fields of a message on which the rules depend. */
interface FanInMessage {
  readonly job?: HotJobOptions | undefined;
  readonly delayMs?: number | undefined;
  readonly deduplicationId?: string | undefined;
}

/** How a message is sent. */
interface FanInUse {
  readonly isFifo: boolean;
  readonly isFollowUp: boolean;
}

/** The names of the SQS system attributes that a send can set. */
export const FAN_IN_SEND_ATTRIBUTES = {
  children: "kqueuey.children",
  allowFailures: "kqueuey.allowFailures",
  /** The parent's queue name or URL, its message id and the child's index, separated by spaces. */
  parent: "kqueuey.parent",
  inheritsParent: "kqueuey.inheritsParent",
  /** The receipt handle of the running job that sends a parent. */
  joins: "kqueuey.joins",
} as const;

/** The names of the SQS system attributes of a received parent or child. */
export const FAN_IN_RECEIVE_ATTRIBUTES = {
  total: "kqueuey.childrenTotal",
  done: "kqueuey.childrenDone",
  failed: "kqueuey.childrenFailed",
  pending: "kqueuey.childrenPending",
  failedIndexes: "kqueuey.childrenFailedIndexes",
  hasParent: "kqueuey.hasParent",
} as const;

/** The id in the result of a child that was not stored, if no earlier message with its key is known. */
export const NO_MESSAGE_ID = "00000000-0000-0000-0000-000000000000";

/** Returns whether the options include any of those of a parent, a child or an heir. */
export function usesFanIn(job: HotJobOptions | undefined): boolean {
  if (job === undefined) return false;
  const { children, allowFailures, parent, inheritsParent, joins = "" } = job;
  return (
    children !== undefined ||
    parent !== undefined ||
    allowFailures === true ||
    inheritsParent === true ||
    joins !== ""
  );
}

/** Returns why a message for a queue cannot have its fan-in options, or undefined if it can. */
export function describeInvalidFanIn(message: FanInMessage, use: FanInUse): string | undefined {
  return (
    describeInvalidParent(message, use) ??
    describeInvalidJoin(message) ??
    describeInvalidChild(message, use)
  );
}

function describeInvalidJoin({ job = {}, deduplicationId }: FanInMessage): string | undefined {
  if ((job.joins ?? "") === "") return undefined;
  if (job.children === undefined)
    return "only a parent can join the parent of a job: set the number of children, or remove joins";
  if (job.parent !== undefined)
    return "a parent cannot both name its own parent and join that of a job: remove one of the options";
  if (deduplicationId === undefined)
    return "a parent that joins the parent of a job must have a deduplication key, so that a retry of the job does not add it again";
  return undefined;
}

function describeInvalidParent(
  { job = {}, delayMs = 0 }: FanInMessage,
  { isFifo, isFollowUp }: FanInUse,
): string | undefined {
  if (job.children === undefined) {
    return job.allowFailures === true
      ? "only a parent can allow failures: set the number of children, or remove the option"
      : undefined;
  }
  if (isFifo)
    return "FIFO queues do not support parents, because a waiting parent would hold up its whole group: use a standard queue";
  if (isFollowUp)
    return "a parent cannot be a follow-up message, because its children need its id: send it before the acknowledgement";
  if (job.slot || job.uniqueSlot)
    return "a parent cannot have a slot: use a deduplication key to send it only once";
  if (delayMs > 0)
    return "a parent cannot have a delay, because it is due when its children are done: delay the children instead";
  return describeOutOfRange("children", job.children, JOB_LIMITS.children);
}

function describeInvalidChild(
  { job = {}, deduplicationId }: FanInMessage,
  { isFollowUp }: FanInUse,
): string | undefined {
  const { parent, inheritsParent = false } = job;
  if (parent === undefined && !inheritsParent) return undefined;
  if (inheritsParent && !isFollowUp)
    return "only a follow-up message can inherit a parent: send it together with the acknowledgement of the child";
  if (inheritsParent && parent !== undefined)
    return "a message cannot both name a parent and inherit one: remove one of the options";
  const subject = inheritsParent ? "a message that inherits a parent" : "a child";
  if (job.uniqueSlot)
    return `${subject} cannot be unique, because its parent would wait forever for a dropped duplicate: remove the option`;
  if (deduplicationId !== undefined && job.children === undefined)
    return `${subject} cannot have its own deduplication key, because its parent would wait forever for a dropped duplicate: remove the key`;
  if (parent === undefined) return undefined;
  if (isFollowUp && parent.repair === true)
    return "a follow-up message cannot repair a place, because its result could not report a failure: send it by itself";
  if (parent.index === undefined) return "a child must have an index in its parent, starting at 0";
  const indexes = { min: 0, max: JOB_LIMITS.children.max - 1 };
  return describeOutOfRange("the index of a child", parent.index, indexes);
}
