/**
 * The job control types that queues, messages and inspections share. They mirror job_types.proto, which documents the
 * ranges and defaults. The broker validates every input and fills in the defaults, so an API only converts shapes.
 */
import type { HotChildCounts, HotJobOptions } from "@kqueuey/contract";

/** The priority of a message in a standard queue. */
export type Priority = "high" | "normal" | "low";

type FanInOptions = Pick<
  HotJobOptions,
  "children" | "allowFailures" | "parent" | "inheritsParent" | "joins"
>;

/** The job control options of one message. As in the protocol, "" and 0 mean unset, except for `maxDelayMs`. */
export interface JobOptions extends FanInOptions {
  /** One of the values of `Priority`. */
  readonly priority?: string | undefined;
  readonly ttlMs?: number | undefined;
  readonly slot?: string | undefined;
  /** Names the slot in place of `slot`. The message is a duplicate while that slot is occupied. */
  readonly uniqueSlot?: string | undefined;
  /** Requires `slot`. */
  readonly maxDelayMs?: number | undefined;
  readonly keepResultMs?: number | undefined;
  /** What each delivery takes from a rate in costs. The default is 1, and 0 is invalid. */
  readonly cost?: number | undefined;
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
  readonly stack?: string;
  /** Absent if the leader does not know it. */
  readonly worker?: string;
  /** Set if the message has been redriven since this attempt. */
  readonly isBeforeRedrive?: true;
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
  /** Absent if the cost is 1. */
  readonly cost?: number | undefined;
  /** Set for a parent. */
  readonly children?: HotChildCounts;
  /** Set while a parent waits: the time since it was sent or its counts last changed. */
  readonly childrenUnchangedMs?: number;
  /** Set for a waiting parent that a cancellation of its flow has closed. */
  readonly isClosed?: true;
  /** Set if the message holds a place in a parent. */
  readonly hasParent?: true;
  /** The queue of that parent, unless it has been deleted or the caller may not inspect it. */
  readonly parentQueue?: string;
  /** The id of that parent and the index of the place. A leader of release 2.0.0 reports neither. */
  readonly parentId?: string;
  readonly childIndex?: number;
}

/** Tells a worker not to prefetch at all (`limited`), or to prefetch little (`prioritized`). */
export type Pacing = "limited" | "prioritized";
