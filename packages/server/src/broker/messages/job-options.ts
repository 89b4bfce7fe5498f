/** Validates the job options of a message against its queue. */
import {
  describeOutOfRange,
  isTextId,
  JOB_LIMITS,
  KQueueyError,
  type QueueKind,
  TEXT_ID_FORM,
  usesFanIn,
  whyUnsupported,
} from "@kqueuey/contract";
import {
  type JobMessage,
  type Partition,
  PRIORITIES,
  type JobOptions as StoredOptions,
} from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import type { JobOptions, Priority } from "../job-types.ts";

/** Returns whether a message has a job option with a value other than its default. */
export function hasJobOptions({ job }: NewMessage): boolean {
  if (job === undefined) return false;
  if (usesFanIn(job) || (job.cost ?? 1) !== 1) return true;
  const { priority = "", ttlMs = 0, maxDelayMs, keepResultMs = 0 } = job;
  const slot = slotOf(job);
  const isNormal = priority === "" || priority === "normal";
  return !isNormal || ttlMs !== 0 || slot !== "" || maxDelayMs !== undefined || keepResultMs !== 0;
}

/** Returns whether a message names a slot. */
export function hasSlot({ job }: NewMessage): boolean {
  return slotOf(job) !== "";
}

/** Returns the slot that either option names, or "" if there is none. */
export function slotOf(job: JobOptions | undefined): string {
  return job?.slot || job?.uniqueSlot || "";
}

/** Returns whether a message is a duplicate while its slot is occupied. */
export function isUnique({ job }: NewMessage): boolean {
  return (job?.uniqueSlot ?? "") !== "";
}

/** Returns the kind of a queue. The name of a FIFO queue always ends with `.fifo`. */
export function kindOf({
  queue,
  location,
}: {
  readonly queue: string;
  readonly location: { readonly partitions?: readonly Partition[] | undefined };
}): QueueKind {
  return { isFifo: queue.endsWith(".fifo"), isPartitioned: location.partitions !== undefined };
}

/** Returns a message's valid job options in the state machine's form, in which a default is undefined. */
export function storedOptionsOf(
  message: NewMessage | undefined,
): StoredOptions & Pick<JobMessage, "retainsFromDue"> {
  const job = message?.job ?? {};
  const priority = priorityOf(job);
  const options = {
    priority: priority === "normal" ? undefined : priority,
    ttlMs: job.ttlMs === 0 ? undefined : job.ttlMs,
    slot: slotOf(job) || undefined,
    isUnique: job.uniqueSlot ? true : undefined,
    maxDelayMs: job.maxDelayMs,
    keepResultMs: job.keepResultMs === 0 ? undefined : job.keepResultMs,
    cost: job.cost === 1 ? undefined : job.cost,
    retainsFromDue: message?.retainsFromDue === true || undefined,
  } as const;
  if (!usesFanIn(job)) return options;
  const allowFailures = job.allowFailures || undefined;
  const inheritsParent = job.inheritsParent || undefined;
  return { children: job.children, allowFailures, inheritsParent, ...options };
}

/**
 * Adds the job options and the place of a message to its record. The place is not among the stored options, because
 * those are part of the request id, and a later attempt of the call may find that the parent has ended.
 */
export function withJobOptions(record: JobMessage, message: NewMessage): JobMessage {
  const job = Object.assign(record, storedOptionsOf(message));
  const { place, needsFreeSlot } = message;
  return place === undefined ? job : Object.assign(job, { place, needsFreeSlot });
}

/** Keeps a child that was sent before from replacing a newer message in its slot. It needs feature level 11. */
export function asSentAgain<Message extends NewMessage>(message: Message): Message {
  const isChildInSlot = message.place !== undefined && hasSlot(message);
  return isChildInSlot ? { ...message, needsFreeSlot: true } : message;
}

function priorityOf({ priority }: JobOptions): Priority {
  return PRIORITIES.find((each) => each === priority) ?? "normal";
}

/** Returns an error if a message's job options are invalid, or if its queue does not support them. */
export function validateJobOptions(
  { job }: NewMessage,
  { isFifo }: Pick<QueueKind, "isFifo">,
): KQueueyError | undefined {
  if (job === undefined) return undefined;
  const problem = describeInvalidOption(job) ?? describeUnsupportedOption(job, isFifo);
  return problem === undefined ? undefined : new KQueueyError("INVALID_ARGUMENT", problem);
}

/** Returns why a text is not a slot name, or undefined if it is one. */
export function describeInvalidSlot(slot: string): string | undefined {
  if (isTextId(slot)) return undefined;
  return `slot must have ${TEXT_ID_FORM}`;
}

function describeInvalidOption(job: JobOptions): string | undefined {
  const { priority = "", ttlMs = 0, maxDelayMs, keepResultMs = 0 } = job;
  const slot = slotOf(job);
  if (priority !== "" && priority !== priorityOf(job)) {
    return `priority is ${JSON.stringify(priority.slice(0, 40))}; it must be high, normal or low`;
  }
  if (job.uniqueSlot && (job.slot || maxDelayMs !== undefined)) {
    return "a message with unique_slot replaces no other, so it cannot have slot or max_delay_ms: remove one of the options";
  }
  if (maxDelayMs !== undefined && slot === "") {
    return "max_delay_ms applies only to a message with a slot: set a slot, or remove it";
  }
  return (
    (ttlMs === 0 ? undefined : describeOutOfRange("ttl_ms", ttlMs, JOB_LIMITS.ttlMs)) ??
    (slot === "" ? undefined : describeInvalidSlot(slot)) ??
    describeOutOfRange("cost", job.cost ?? 1, JOB_LIMITS.cost) ??
    describeOutOfRange("max_delay_ms", maxDelayMs ?? 0, JOB_LIMITS.maxDelayMs) ??
    (keepResultMs === 0
      ? undefined
      : describeOutOfRange("keep_result_ms", keepResultMs, JOB_LIMITS.keepResultMs))
  );
}

function describeUnsupportedOption(job: JobOptions, isFifo: boolean): string | undefined {
  // Partitions rule out no option of a message.
  const kind = { isFifo, isPartitioned: false };
  return (
    (priorityOf(job) === "normal" ? undefined : whyUnsupported("priority", kind)) ??
    (slotOf(job) === "" ? undefined : whyUnsupported("slots", kind))
  );
}
