/** The part of a plan that describes the job workload. */
import type { JobAttributes } from "@kqueuey/queue";
import type { FanInPlan } from "./fan-in-plan.ts";

/** A limit on leases. */
export type Limit = NonNullable<JobAttributes["limit"]>;

/** The job attributes of a queue as plain data. `firstGroupLimit` overrides `groupLimit` for `FIRST_GROUP`. */
export type JobSettings = Omit<JobAttributes, "groupOverrides"> & {
  readonly firstGroupLimit?: Limit;
};

/** How a queue uses job control. */
export interface JobQueuePlan {
  readonly settings: JobSettings;
  /** The number of message groups. A standard queue also has messages without a group. */
  readonly groups: number;
  /** If true, the queue has no queue-wide limit or maximum length, which partitions do not support. */
  readonly isPartitionable: boolean;
  /** If true, the queue is created in group 0, like the queues of a cluster that was upgraded. */
  readonly isInGroup0?: boolean;
  /** If true, the queue is deleted during the run, and its messages may be moved to another. They have no slots. */
  readonly isTemporary?: boolean;
}

/** The probability of each use of job control at each opportunity, out of 10,000. */
export interface JobRates {
  /** The first four are options of a new message. */
  readonly priority: number;
  readonly ttl: number;
  readonly slot: number;
  readonly result: number;
  /** A message with a slot is unique, once the cluster has the feature level for that. The default is 0. */
  readonly unique?: number;
  /** A worker sends follow-up messages with an acknowledgement. */
  readonly followUp: number;
  /** A worker that releases a message also holds its group. */
  readonly hold: number;
  /** An operator's action is a change of a queue's job attributes. */
  readonly settings: number;
  /** An operator's action is a purge. The default is 0. */
  readonly purge?: number;
  /** An operator's action starts or cancels a redrive of dead letters. The default is 0. */
  readonly redrive?: number;
  /** An operator's action reads messages and removes those that it read before, as a mover does. The default is 0. */
  readonly removal?: number;
  /** A sender uses its access key, and so owns the messages and their results. The default is 0. */
  readonly owned?: number;
  /** A worker loses its lease, and then deletes the message as a slow SQS consumer does. The default is 0. */
  readonly slowDelete?: number;
  /** A worker lets its lease expire, and then extends it twice, as an SQS consumer can. The default is 0. */
  readonly revive?: number;
  /** A worker completes the messages of a receive with one command. The default is 0. */
  readonly jointCompletion?: number;
  /** A new message has a cost, or a new rate limit counts costs. This and the next two need feature level 11. */
  readonly cost?: number;
  /** A worker postpones a job and holds its group for as long, as it does when a provider throttles a tenant. */
  readonly throttled?: number;
  /** A worker that holds a group also resumes it, so that the lift races with the copies of the hold. */
  readonly lift?: number;
}

/** The clients that use job control. Their senders and workers take the place of the ordinary ones. */
export interface JobClientsPlan {
  /** The number of clients that cancel, reschedule and retry messages. */
  readonly operators: number;
  /** The maximum number of schedules in each queue. */
  readonly schedules: number;
  readonly rates: JobRates;
  /** If set, further clients send parents and children. */
  readonly fanIn?: FanInPlan | undefined;
  /** What further clients do to whole message groups. Each item is equally likely. */
  readonly groupActions?: readonly GroupAction[];
}

/** What an operator can do to a message group. */
export const GROUP_ACTIONS = ["pause", "resume", "limit", "cancel"] as const;
/** One of `GROUP_ACTIONS`. */
export type GroupAction = (typeof GROUP_ACTIONS)[number];

/** The names of all queues of the job workload start with this. */
export const JOB_QUEUE_PREFIX = "job-";
/** The only message group of a FIFO queue whose rate is limited, or that is held. See limit-rules.ts for the reason. */
export const FIRST_GROUP = "g1";
