/**
 * The job control types that queues, messages and inspections share. They mirror job_types.proto, which documents the
 * ranges and defaults. The broker validates every input and fills in the defaults, so an API only converts shapes.
 */

/** The priority of a message in a standard queue. */
export type Priority = "high" | "normal" | "low";

/** Exponential backoff for failed attempts. */
export interface RetryPolicy {
  readonly initialMs: number;
  readonly maxMs: number;
  readonly factor: number;
  readonly jitterPercent: number;
}

/** At most `count` deliveries per `perMs`, of which `burst` may start at once. */
export interface Rate {
  readonly count: number;
  readonly perMs: number;
  readonly burst: number;
}

/** A limit on deliveries, across all workers. */
export interface Limit {
  /** The maximum number of in-flight messages, or 0 for no limit. */
  readonly inFlight: number;
  readonly rate?: Rate | undefined;
}

/** The job control attributes of a queue. Only the features that are on are present. */
export interface JobAttributes {
  readonly retry?: RetryPolicy | undefined;
  readonly limit?: Limit | undefined;
  readonly groupLimit?: Limit | undefined;
  /** Limits by message group id, which replace `groupLimit` for those groups. */
  readonly groupOverrides?: ReadonlyMap<string, Limit> | undefined;
  readonly maxMessages?: number | undefined;
  readonly deadLetterExpired?: boolean | undefined;
  readonly strictPriority?: boolean | undefined;
}

/** A retry policy to set. An `initialMs` of 0 removes the policy. A `maxMs` or `factor` of 0 selects the default. */
export interface RetryPolicyInput {
  readonly initialMs: number;
  readonly maxMs?: number | undefined;
  readonly factor?: number | undefined;
  readonly jitterPercent?: number | undefined;
}

/** A rate to set. A `perMs` or `burst` of 0 selects the default. */
export interface RateInput {
  readonly count: number;
  readonly perMs?: number | undefined;
  readonly burst?: number | undefined;
}

/** A limit to set. It replaces the whole previous limit, and an empty one removes it. */
export interface LimitInput {
  readonly inFlight?: number | undefined;
  readonly rate?: RateInput | undefined;
}

/** Job attributes to set. An undefined field keeps its value. An empty value, 0 or false turns its feature off. */
export interface JobAttributeChanges {
  readonly retry?: RetryPolicyInput | undefined;
  readonly limit?: LimitInput | undefined;
  readonly groupLimit?: LimitInput | undefined;
  /** Replaces all overrides. An empty limit exempts its group from `groupLimit`. */
  readonly groupOverrides?: ReadonlyMap<string, LimitInput> | undefined;
  readonly maxMessages?: number | undefined;
  readonly deadLetterExpired?: boolean | undefined;
  readonly strictPriority?: boolean | undefined;
}

/** The job control options of one message. As in the protocol, "" and 0 mean unset, except for `maxDelayMs`. */
export interface JobOptions {
  /** One of the values of `Priority`. */
  readonly priority?: string | undefined;
  readonly ttlMs?: number | undefined;
  readonly slot?: string | undefined;
  /** Requires `slot`. */
  readonly maxDelayMs?: number | undefined;
  readonly keepResultMs?: number | undefined;
}

/** What the job control features currently hold in a queue. */
export interface JobCounts {
  readonly availableHigh: number;
  readonly availableLow: number;
  /** The message groups that have available messages but wait for their limit or for the end of a hold. */
  readonly limitedGroups: number;
  /** The FIFO message groups whose first message is in flight or delayed. */
  readonly blockedGroups: number;
  readonly schedules: number;
  readonly slots: number;
  readonly results: number;
}

/** One failed attempt to process a message. */
export interface FailedAttempt {
  /** The receive count of the attempt. */
  readonly number: number;
  /** Wall clock, ms. */
  readonly failedAtMs: number;
  readonly failure: string;
}

/** The job control state of one message. */
export interface JobDetails {
  readonly priority: Priority;
  readonly slot: string | undefined;
  /** The time left until the message's time to live ends. */
  readonly expiresInMs: number | undefined;
  /** The ten most recent failed attempts, oldest first. */
  readonly attempts: readonly FailedAttempt[];
  readonly progress: string | undefined;
  readonly keepsResult: boolean;
}

/** Tells a worker not to prefetch at all (`limited`), or to prefetch little (`prioritized`). */
export type Pacing = "limited" | "prioritized";
