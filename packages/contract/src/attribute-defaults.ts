/** The defaults of queue attributes and of their parts, and the job attributes that result from applying them. */
import {
  BASIC_SCALARS,
  type BasicScalar,
  JOB_SCALARS,
  type JobScalar,
  mapScalars,
  type OptionalScalars,
  type ScalarValues,
} from "./attribute-lists.ts";

/** The default burst is the number of deliveries that the rate allows in this time. */
const BURST_MS = 50;

/** A retry policy. An `initialMs` of 0 removes the policy. A `maxMs` or `factor` of 0 selects the default. */
export interface RetryFields {
  readonly initialMs: number;
  readonly maxMs?: number | undefined;
  readonly factor?: number | undefined;
  readonly jitterPercent?: number | undefined;
}

/** At most `count` deliveries per `perMs`. A `perMs` or `burst` of 0 selects the default. */
export interface RateFields {
  readonly count: number;
  readonly perMs?: number | undefined;
  readonly burst?: number | undefined;
  /** If it is `cost`, `count` and `burst` count the costs of the delivered messages. */
  readonly unit?: string | undefined;
}

/** A rate with all its parts. A rate of deliveries has no unit, so that rates with the same effect are equal. */
interface EffectiveRate {
  readonly count: number;
  readonly perMs: number;
  readonly burst: number;
  readonly unit?: "cost";
}

interface EffectiveLimit {
  readonly inFlight?: number;
  readonly rate?: EffectiveRate;
}

/** A limit on deliveries. It replaces the whole previous limit, and an empty one removes it. */
export interface LimitFields {
  readonly inFlight?: number | undefined;
  readonly rate?: RateFields | undefined;
}

/**
 * Job attributes in the shape of their protobuf message, which is itself of this type. In a change, an undefined field
 * keeps its value, and an empty value, 0 or false turns its feature off.
 */
export interface JobFields extends OptionalScalars<JobScalar> {
  readonly retry?: RetryFields | undefined;
  readonly limit?: LimitFields | undefined;
  readonly groupLimit?: LimitFields | undefined;
  /** Replaces all overrides. An empty limit exempts its group from `groupLimit`. */
  readonly groupOverrides?: { readonly groups: Readonly<Record<string, LimitFields>> } | undefined;
}

/** The two protobuf fields that describe a queue's retention. */
interface RetentionFields {
  readonly retentionMs?: number | undefined;
  readonly retentionOff?: boolean | undefined;
}

/** Job attributes in the form that the client reports. Attributes with the same effect are equal in this form. */
type EffectiveJobAttributes = Omit<JobFields, "limit" | "groupLimit" | "groupOverrides"> & {
  readonly limit?: EffectiveLimit;
  readonly groupLimit?: EffectiveLimit;
  readonly groupOverrides?: Readonly<Record<string, EffectiveLimit>>;
};

/** The default attributes of a native queue, which is one that was not created through the SQS API. */
export const QUEUE_ATTRIBUTE_DEFAULTS: ScalarValues<BasicScalar> = mapScalars(
  BASIC_SCALARS,
  (row) => row.default,
);
/** The settings of a FIFO queue that is created without any. */
export const FIFO_DEFAULTS = {
  deduplicationScope: "queue",
  contentBasedDeduplication: false,
} as const;
/** The fairness thresholds that apply to a queue without its own. */
export const FAIRNESS_DEFAULTS = { inFlightMin: 5, inFlightPercent: 10 } as const;
/** The defaults of a retry policy. A longer first delay also raises the default of `maxMs`. */
export const RETRY_DEFAULTS = { maxMs: 3_600_000, factor: 2, jitterPercent: 20 } as const;

/** The retention period of a queue from the SQS API, and of a native queue that a release before 2.0.0 has created. */
export const SQS_RETENTION_MS = 345_600_000;

/**
 * Returns the attempts of a native queue that is created without `attempts` and `deadLetter`. A FIFO queue has no
 * limit, because a dead letter would let its message group continue out of order.
 */
export function defaultAttempts(isFifo: boolean): number | undefined {
  return isFifo ? undefined : 25;
}

/** Whether one retention period is shorter than another. The value 0 means off, and is longer than any period. */
export function isShorterRetention(ms: number, thanMs: number): boolean {
  return ms !== 0 && (thanMs === 0 || ms < thanMs);
}

/** Returns the attributes of a protobuf message with the `retentionMs` 0 if its flag says that the retention is off. */
export function withRetentionOff<Fields extends RetentionFields>(fields: Fields): Fields {
  return fields.retentionOff === true ? { ...fields, retentionMs: 0 } : fields;
}

/** Fills in the parts of a retry policy that are not set. */
export function retryWithDefaults(retry: RetryFields): Record<keyof RetryFields, number> {
  const { initialMs, maxMs = 0, factor = 0, jitterPercent = RETRY_DEFAULTS.jitterPercent } = retry;
  return {
    initialMs,
    maxMs: maxMs === 0 ? Math.max(initialMs, RETRY_DEFAULTS.maxMs) : maxMs,
    factor: factor === 0 ? RETRY_DEFAULTS.factor : factor,
    jitterPercent,
  };
}

/**
 * Fills in the parts of a rate that are not set: a period of one second, and a burst of a twentieth of a second's
 * worth. A burst of 1 would lower a high rate, because a worker cannot ask for each token in time.
 */
export function rateWithDefaults(rate: RateFields): EffectiveRate {
  const { count, perMs: givenPerMs = 0, burst = 0, unit } = rate;
  const perMs = givenPerMs === 0 ? 1_000 : givenPerMs;
  const defaultBurst = Math.max(1, Math.floor((count * BURST_MS) / perMs));
  return {
    count,
    perMs,
    burst: burst === 0 ? defaultBurst : burst,
    ...(unit === "cost" && { unit }),
  };
}

/** Fills in the defaults of valid job attributes, and leaves out the attributes that are off. */
export function effectiveJobAttributes(jobs: JobFields = {}): EffectiveJobAttributes {
  const { retry, limit = {}, groupLimit = {} } = jobs;
  const groups = Object.entries(jobs.groupOverrides?.groups ?? {}).map(
    ([group, each]) => [group, effectiveLimit(each)] as const,
  );
  return {
    ...(retry !== undefined && retry.initialMs > 0 && { retry: retryWithDefaults(retry) }),
    ...(isLimiting(limit) && { limit: effectiveLimit(limit) }),
    ...(isLimiting(groupLimit) && { groupLimit: effectiveLimit(groupLimit) }),
    ...(groups.length > 0 && { groupOverrides: Object.fromEntries(groups) }),
    ...mapScalars(JOB_SCALARS, ({ name, off }) => (jobs[name] === off ? undefined : jobs[name])),
  };
}

function isLimiting({ inFlight = 0, rate }: LimitFields): boolean {
  return inFlight > 0 || rate !== undefined;
}

/** Fills in the defaults of a valid limit, and leaves out the parts that are off. */
export function effectiveLimit({ inFlight = 0, rate }: LimitFields): EffectiveLimit {
  return { ...(inFlight > 0 && { inFlight }), ...(rate && { rate: rateWithDefaults(rate) }) };
}
