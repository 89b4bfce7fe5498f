/** Validates the job control options of a new message. */
import { type HotJobOptions, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import type { JobOptions } from "../api/new-message.ts";
import { type Requirement, requires } from "../compatibility/requirements.ts";
import {
  checkValues,
  integerInRange,
  isId,
  oneOf,
  type RulesOf,
  roundUp,
} from "../validation/arguments.ts";
import { warnOnce } from "../validation/unknown-options.ts";

/** What a call requires if one of its messages has `replace: false`. */
export const UNIQUE_SLOTS: Requirement = requires("uniqueSlots", "unique jobs (replace: false)");

/** The rules for the job options of a message, except for `replace`, which only modifies `slot`. */
export const JOB_OPTIONS: RulesOf<Omit<JobOptions, "replace">> = {
  priority: oneOf("high", "normal", "low"),
  ttlMs: integerInRange(JOB_LIMITS.ttlMs),
  slot: isId,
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
  const { priority, ttlMs, slot, replace, maxDelayMs, keepResultMs } = message;
  if ((priority ?? ttlMs ?? slot ?? replace ?? maxDelayMs ?? keepResultMs) === undefined)
    return undefined;
  const job = {
    priority: priority === "normal" ? undefined : unlessForeign("priority", priority, "string"),
    ttlMs: unlessForeign("ttlMs", numeric(ttlMs), "number"),
    slot: unlessForeign("slot", slot, "string"),
    maxDelayMs: unlessForeign("maxDelayMs", numeric(maxDelayMs), "number"),
    keepResultMs: unlessForeign("keepResultMs", numeric(keepResultMs), "number"),
  };
  checkValues(job, JOB_OPTIONS);
  const isUnique = asksForUniqueness(replace, job.slot);
  if (job.maxDelayMs !== undefined && (job.slot === undefined || isUnique)) {
    warnOnce(
      "the property maxDelayMs of a message is ignored",
      () => "it applies only to a message with a slot, and not with replace: false",
    );
    job.maxDelayMs = undefined;
  }
  if (isFifo && (job.priority ?? job.slot) !== undefined) {
    const text =
      "a message to a FIFO queue cannot have a priority or a slot, because either would change the order of its group: use a standard queue";
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (isUnique) return { uniqueSlot: job.slot, ...job, slot: undefined };
  return Object.values(job).some((value) => value !== undefined) ? job : undefined;
}

/** Returns the slot of a message, whether or not the message may replace another. */
export function slotOf(job: HotJobOptions | undefined): string | undefined {
  return job?.slot ?? job?.uniqueSlot;
}

/** Whether a validated message has `replace: false`. */
export function isUniqueJob({ job }: { readonly job?: HotJobOptions | undefined }): boolean {
  return job?.uniqueSlot !== undefined;
}

/** Without a slot, or with a value that is not a boolean, `replace` is the program's own property and is ignored. */
function asksForUniqueness(replace: unknown, slot: string | undefined): boolean {
  if (replace === undefined || replace === null) return false;
  if (typeof replace === "boolean" && slot !== undefined) return !replace;
  warnOnce(
    "the property replace of a message is ignored",
    () => "it must be true or false, on a message with a slot",
  );
  return false;
}

/** Converts a number that was given as text, as from an environment variable, and rounds up a fraction. */
function numeric(value: number | undefined): number | undefined {
  return typeof value === "string" && /^\d+$/.test(value) ? Number(value) : roundUp(value);
}

/**
 * Releases before 0.5.0 ignored properties with these names, with a warning. A value of another type, such as a numeric
 * priority, is the program's own property and is still ignored in that way. So are an unknown priority and a
 * duration of 0, which means "none" in the native API.
 */
function unlessForeign<Value>(
  name: keyof typeof JOB_OPTIONS,
  value: Value | null | undefined,
  type: "string" | "number",
): Value | undefined {
  if (value === undefined || value === null) return undefined;
  const isForeign = (name === "priority" || value === 0) && JOB_OPTIONS[name](value) !== undefined;
  if (typeof value === type && !isForeign) return value;
  warnOnce(
    `the property ${name} of a message is ignored`,
    () => `it must be ${JOB_OPTIONS[name](value)}`,
  );
  return undefined;
}
