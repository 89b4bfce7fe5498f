/** Validates the job control options of a new message. */
import { type HotJobOptions, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import type { JobOptions } from "../api/job-types.ts";
import { checkValues, integerInRange, isId, oneOf, type RulesOf } from "../validation/arguments.ts";
import { warnOnce } from "../validation/unknown-options.ts";

/** The rules for the job options of a message. */
export const JOB_OPTIONS: RulesOf<JobOptions> = {
  priority: oneOf("high", "normal", "low"),
  ttlMs: integerInRange(JOB_LIMITS.ttlMs),
  slot: isId,
  maxDelayMs: integerInRange(JOB_LIMITS.maxDelayMs),
  keepResultMs: integerInRange(JOB_LIMITS.keepResultMs),
};

/** Returns the job options of a message, or undefined if it has none. Throws INVALID_ARGUMENT. */
export function jobOptionsOf(message: JobOptions, isFifo: boolean): HotJobOptions | undefined {
  const { priority, ttlMs, slot, maxDelayMs, keepResultMs } = message;
  if ((priority ?? ttlMs ?? slot ?? maxDelayMs ?? keepResultMs) === undefined) return undefined;
  const job = {
    priority: priority === "normal" ? undefined : unlessForeign("priority", priority, "string"),
    ttlMs: unlessForeign("ttlMs", ttlMs, "number"),
    slot: unlessForeign("slot", slot, "string"),
    maxDelayMs: unlessForeign("maxDelayMs", maxDelayMs, "number"),
    keepResultMs: unlessForeign("keepResultMs", keepResultMs, "number"),
  };
  checkValues(job, JOB_OPTIONS);
  if (job.maxDelayMs !== undefined && job.slot === undefined) {
    throw new KQueueyError("INVALID_ARGUMENT", "maxDelayMs applies only to a message with a slot");
  }
  if (isFifo && (job.priority ?? job.slot) !== undefined) {
    const text = "a message to a FIFO queue cannot have a priority or a slot: use a standard queue";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  return Object.values(job).some((value) => value !== undefined) ? job : undefined;
}

/**
 * Releases before 0.5.0 ignored properties with these names, with a warning. A value of another type, such as a numeric
 * priority, is the program's own property and is still ignored in that way.
 */
function unlessForeign<Value>(
  name: keyof JobOptions,
  value: Value | null | undefined,
  type: "string" | "number",
): Value | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === type) return value;
  warnOnce(
    `the property ${name} of a message is ignored`,
    () => `it must be ${JOB_OPTIONS[name](value)}`,
  );
  return undefined;
}
