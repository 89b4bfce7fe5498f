/** Describes the job control attributes of a queue, and reads their changes from the settings form. */
import { JOB_LIMITS, type JobAttributes, type RetryPolicy } from "@kqueuey/contract";
import { numberIn, optionalDurationIn, textIn, wholeNumberOf } from "../components/form.tsx";
import { count, exactDuration, plural } from "../text/format.ts";
import {
  describeLimit,
  type LimitValue,
  overridesText,
  parseLimit,
  parseOverrides,
} from "./limit-text.ts";

/** A retry policy in a request. A field that is 0 or absent takes its default. */
interface NewRetryPolicy {
  readonly initialMs: number;
  readonly maxMs?: number;
  readonly factor?: number;
  readonly jitterPercent?: number;
}

/** The attributes that the form changes. */
export interface JobAttributeChanges {
  retry?: NewRetryPolicy;
  limit?: LimitValue;
  groupLimit?: LimitValue;
  groupOverrides?: { readonly groups: Record<string, LimitValue> };
  maxMessages?: number;
  deadLetterExpired?: boolean;
  strictPriority?: boolean;
}

/** Returns a name and a description for each attribute that is on. */
export function jobFactsOf(jobs: JobAttributes | undefined): [string, string][] {
  const { retry, limit, groupLimit, groupOverrides, maxMessages } = jobs ?? {};
  const overrides = Object.keys(groupOverrides?.groups ?? {}).length;
  const facts: [string, string][] = [];
  if (retry) facts.push(["Retry policy", describeRetry(retry)]);
  if (limit) facts.push(["Queue limit", describeLimit(limit)]);
  if (groupLimit) facts.push(["Limit per group", describeLimit(groupLimit)]);
  if (overrides > 0) facts.push(["Groups with their own limit", count(overrides)]);
  if (maxMessages) facts.push(["Maximum length", plural(maxMessages, "message")]);
  if (jobs?.deadLetterExpired) facts.push(["Expired messages", "are dead-lettered"]);
  if (jobs?.strictPriority) facts.push(["Priority order", "strict"]);
  return facts;
}

function describeRetry({ initialMs, maxMs, factor, jitterPercent }: RetryPolicy): string {
  const jitter = jitterPercent ? `, ${jitterPercent}% jitter` : "";
  return `${exactDuration(initialMs)} to ${exactDuration(maxMs)}, factor ${factor}${jitter}`;
}

/**
 * Returns the attributes that differ from the current attributes `now`, or an error message. Unchanged attributes are
 * left out, so that saving does not undo another user's concurrent edit.
 */
export function jobChangesIn(form: FormData, now?: JobAttributes): JobAttributeChanges | string {
  const changes = limitChangesIn(form, now);
  if (typeof changes === "string") return changes;
  const retry = retryIn(form);
  if (typeof retry === "string") return retry;
  const hasDetails = ["max", "factor", "jitter"].some(
    (name) => textIn(form, `retry-${name}`) !== "",
  );
  if (retry.initialMs === 0 && now?.retry === undefined && hasDetails) {
    return "A retry policy needs a first delay.";
  }
  if (!isSameRetry(retry, now?.retry)) changes.retry = retry;
  const length = textIn(form, "max-messages");
  const maxMessages = wholeNumberOf(length, "Maximum length", JOB_LIMITS.maxMessages) ?? 0;
  if (typeof maxMessages === "string") return maxMessages;
  if (maxMessages !== (now?.maxMessages ?? 0)) changes.maxMessages = maxMessages;
  for (const name of ["deadLetterExpired", "strictPriority"] as const) {
    if (form.has(name) !== (now?.[name] ?? false)) changes[name] = form.has(name);
  }
  return changes;
}

const LIMITS = [
  ["limit", "Queue limit"],
  ["groupLimit", "Limit per group"],
] as const;

function limitChangesIn(form: FormData, now?: JobAttributes): JobAttributeChanges | string {
  const changes: JobAttributeChanges = {};
  for (const [name, label] of LIMITS) {
    const limit = parseLimit({
      rate: textIn(form, `${name}-rate`),
      burst: textIn(form, `${name}-burst`),
      inFlight: textIn(form, `${name}-in-flight`),
    });
    if (typeof limit === "string") return `${label}: ${limit}`;
    if (describeLimit(limit) !== describeLimit(now?.[name] ?? { inFlight: 0 }))
      changes[name] = limit;
  }
  const groups = parseOverrides(textIn(form, "overrides"));
  if (typeof groups === "string") return groups;
  if (overridesText(groups) !== overridesText(now?.groupOverrides?.groups ?? {}))
    changes.groupOverrides = { groups };
  return changes;
}

function retryIn(form: FormData): NewRetryPolicy | string {
  const { retryDelayMs, retryFactor, retryJitterPercent } = JOB_LIMITS;
  const initialMs = optionalDurationIn(form, "retry-initial", "First delay", retryDelayMs) ?? 0;
  if (typeof initialMs === "string") return initialMs;
  const range = { min: initialMs, max: retryDelayMs.max };
  if (initialMs === 0) return { initialMs };
  const maxMs = optionalDurationIn(form, "retry-max", "Longest delay", range) ?? 0;
  if (typeof maxMs === "string") return maxMs;
  const jitterPercent = wholeNumberOf(textIn(form, "retry-jitter"), "Jitter", retryJitterPercent);
  if (typeof jitterPercent === "string") return jitterPercent;
  const policy = { initialMs, maxMs, ...(jitterPercent !== undefined && { jitterPercent }) };
  if (textIn(form, "retry-factor").trim() === "") return policy;
  const factor = numberIn(form, "retry-factor");
  return factor >= retryFactor.min && factor <= retryFactor.max
    ? { ...policy, factor }
    : `Factor must be a number from ${retryFactor.min} to ${retryFactor.max}.`;
}

function isSameRetry(typed: NewRetryPolicy, now: RetryPolicy | undefined): boolean {
  if (now === undefined) return typed.initialMs === 0;
  const names = ["initialMs", "maxMs", "factor", "jitterPercent"] as const;
  return names.every((name) => typed[name] === now[name]);
}
