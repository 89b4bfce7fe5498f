/** Validates the job control options of a new message. */
import { type HotJobOptions, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import type { JobOptions } from "../api/new-message.ts";
import type { NewFeature } from "../connections/supported-nodes.ts";
import { checkValues, integerInRange, isId, oneOf, type RulesOf } from "../validation/arguments.ts";

/** The rules for the job options of a message. */
export const JOB_OPTIONS: RulesOf<JobOptions> = {
  priority: oneOf("high", "normal", "low"),
  ttlMs: integerInRange(JOB_LIMITS.ttlMs),
  cost: integerInRange(JOB_LIMITS.cost),
  slot: isId,
  replace: oneOf(true, false),
  maxDelayMs: integerInRange(JOB_LIMITS.maxDelayMs),
  keepResultMs: (value) => {
    const expected = integerInRange(JOB_LIMITS.keepResultMs)(value);
    return typeof value === "number" && value > JOB_LIMITS.keepResultMs.max
      ? `${expected}, because results are held in memory: store a lasting result in your database`
      : expected;
  },
};

/** Returns the job options of a message, or undefined if it has none. Throws INVALID_ARGUMENT. */
export function jobOptionsOf(message: JobOptions, isFifo: boolean): HotJobOptions | undefined {
  const { priority, ttlMs, slot, replace, maxDelayMs, keepResultMs, cost } = message;
  if ((priority ?? ttlMs ?? slot ?? replace ?? maxDelayMs ?? keepResultMs ?? cost) === undefined)
    return undefined;
  checkValues({ priority, ttlMs, slot, replace, maxDelayMs, keepResultMs, cost }, JOB_OPTIONS);
  const isUnique = replace === false;
  if (replace !== undefined && slot === undefined) {
    const text = 'replace applies only to a message with a slot, such as { slot: "user-7" }';
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (maxDelayMs !== undefined && (slot === undefined || isUnique)) {
    const text = "maxDelayMs applies only to a message with a slot, and not with replace: false";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const job = {
    priority: priority === "normal" ? undefined : priority,
    ttlMs,
    slot,
    maxDelayMs,
    keepResultMs,
    cost: cost === 1 ? undefined : cost,
  };
  if (isFifo && (job.priority ?? job.slot) !== undefined) {
    const text =
      "a message to a FIFO queue cannot have a priority or a slot, because either would change the order of its group: use a standard queue";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (isUnique) return { uniqueSlot: job.slot, ...job, slot: undefined };
  return Object.values(job).some((value) => value !== undefined) ? job : undefined;
}

/** The job options that an older node would ignore. */
type NewOptions = Pick<HotJobOptions, "cost" | "joins"> & {
  readonly parent?: Pick<NonNullable<HotJobOptions["parent"]>, "repair" | "children"> | undefined;
};

/** Returns the feature of these messages that an older node would ignore, if they use one. */
export function newFeatureOfMessages(
  messages: readonly {
    readonly job?: NewOptions | undefined;
  }[],
): NewFeature | undefined {
  for (const { job } of messages) {
    if (job?.cost !== undefined) return "costs";
    if (job?.joins) return "parents that join the parent of a job";
    if (job?.parent?.repair === true || job?.parent?.children !== undefined)
      return "repairs of children";
  }
  return undefined;
}

/** Returns the slot of a message, whether or not the message may replace another. */
export function slotOf(job: HotJobOptions | undefined): string | undefined {
  return job?.slot ?? job?.uniqueSlot;
}
