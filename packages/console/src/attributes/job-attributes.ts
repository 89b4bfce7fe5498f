/** Describes the job control attributes of a queue, and reads their changes from the settings form. */
import { create } from "@bufbuild/protobuf";
import {
  differingAttributes,
  JOB_LIMITS,
  JOB_SCALARS,
  type JobAttributes,
  JobAttributesSchema,
  type JobScalar,
  type OptionalScalars,
  QUEUE_ATTRIBUTES,
  type QueueAttributes,
  type RetryPolicy,
} from "@kqueuey/contract";
import { numberIn, optionalDurationIn, textIn, wholeNumberOf } from "../components/form.tsx";
import { count, exactDuration, plural } from "../text/format.ts";
import { namedDeadLetterQueueOf } from "./attributes.tsx";
import { describeLimit, type LimitValue, parseLimit, parseOverrides } from "./limit-text.ts";
import { scalarChangesIn, scalarFact } from "./scalar-attribute.tsx";

/** A retry policy in a request. A field that is 0 or absent takes its default. */
interface NewRetryPolicy {
  readonly initialMs: number;
  readonly maxMs?: number;
  readonly factor?: number;
  readonly jitterPercent?: number;
}

/** The attributes that the form changes. */
export interface JobAttributeChanges extends OptionalScalars<JobScalar> {
  retry?: NewRetryPolicy;
  limit?: LimitValue;
  groupLimit?: LimitValue;
  groupOverrides?: { readonly groups: Record<string, LimitValue> };
}

/** The attributes that read better in their own words than with the label of their form field. */
const OWN_FACTS: Partial<Record<JobScalar["name"], (value: number) => [string, string]>> = {
  maxMessages: (value) => [QUEUE_ATTRIBUTES.maxMessages.label, plural(value, "message")],
  deadLetterExpired: () => ["Expired messages", "are dead-lettered"],
  strictPriority: () => ["Priority order", "strict"],
};

/** Returns a name and a description for each attribute that is on. */
export function jobFactsOf(jobs: JobAttributes | undefined): [string, string][] {
  const { retry, limit, groupLimit, groupOverrides } = jobs ?? {};
  const overrides = Object.keys(groupOverrides?.groups ?? {}).length;
  const facts: [string, string][] = [];
  if (retry) facts.push([QUEUE_ATTRIBUTES.retry.label, describeRetry(retry)]);
  if (limit) facts.push([QUEUE_ATTRIBUTES.limit.label, describeLimit(limit)]);
  if (groupLimit) facts.push([QUEUE_ATTRIBUTES.groupLimit.label, describeLimit(groupLimit)]);
  if (overrides > 0) facts.push([QUEUE_ATTRIBUTES.groupOverrides.label, count(overrides)]);
  for (const row of JOB_SCALARS) {
    const value = jobs?.[row.name] ?? row.off;
    if (value !== row.off)
      facts.push(OWN_FACTS[row.name]?.(Number(value)) ?? scalarFact(row, value));
  }
  return facts;
}

function describeRetry({ initialMs, maxMs, factor, jitterPercent }: RetryPolicy): string {
  const jitter = jitterPercent ? `, ${jitterPercent}% jitter` : "";
  return `${exactDuration(initialMs)} to ${exactDuration(maxMs)}, factor ${factor}${jitter}`;
}

/** Returns the values that the form starts with. With a named dead-letter queue, the policy has the attempts. */
export function editedJobsOf(attributes: QueueAttributes | undefined): JobAttributes | undefined {
  const { jobs, deadLetter } = attributes ?? {};
  if (deadLetter === undefined) return jobs;
  return { ...create(JobAttributesSchema, jobs), attempts: deadLetter.maximumReceives };
}

/**
 * Returns the job attributes that differ from the current `attributes`, or an error message. Unchanged attributes are
 * left out, so that saving does not undo another user's concurrent edit.
 */
export function jobChangesIn(
  form: FormData,
  attributes?: QueueAttributes,
): JobAttributeChanges | string {
  const now = editedJobsOf(attributes);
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
  if (differs(now, { retry })) changes.retry = retry;
  const scalars = scalarChangesIn(form, JOB_SCALARS, now);
  if (typeof scalars === "string") return scalars;
  const named = namedDeadLetterQueueOf(attributes);
  // The cluster would accept this change and keep the policy.
  if (scalars.attempts === 0 && named !== undefined)
    return `The dead-letter queue ${named} needs a number of attempts. To turn off both, clear them in "Change settings".`;
  return { ...changes, ...scalars };
}

function limitChangesIn(form: FormData, now?: JobAttributes): JobAttributeChanges | string {
  const changes: JobAttributeChanges = {};
  for (const name of ["limit", "groupLimit"] as const) {
    const limit = limitIn(form, name);
    if (typeof limit === "string") return `${QUEUE_ATTRIBUTES[name].label}: ${limit}`;
    if (differs(now, { [name]: limit })) changes[name] = limit;
  }
  const groups = parseOverrides(textIn(form, "overrides"));
  if (typeof groups === "string") return groups;
  if (differs(now, { groupOverrides: { groups } })) changes.groupOverrides = { groups };
  return changes;
}

/** Returns the limit in the `LimitFields` with this name, or an error message. */
export function limitIn(form: FormData, name: string): LimitValue | string {
  return parseLimit({
    rate: textIn(form, `${name}-rate`),
    burst: textIn(form, `${name}-burst`),
    inFlight: textIn(form, `${name}-in-flight`),
  });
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

function differs(now: JobAttributes | undefined, typed: JobAttributeChanges): boolean {
  return differingAttributes({ jobs: now }, { jobs: typed }).length > 0;
}
