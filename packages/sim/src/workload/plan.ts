/** The workload of a run as plain data: its queues, its clients and the frequency of each client behaviour. */

import type { Prng } from "@kqueuey/base";
import type { DrainWindows, QueueAttributes } from "@kqueuey/queue";
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import type { JobClientsPlan, JobQueuePlan } from "./jobs/job-plan.ts";

/** The usage of a FIFO queue. Probabilities are out of 10,000. */
export interface FifoPlan {
  readonly deduplicationScope: "queue" | "messageGroup";
  /** The number of message groups. */
  readonly groups: number;
  /** The probability that a message reuses a deduplication id. */
  readonly repeatedIds: number;
  /** The probability that a receive carries an attempt id and may be retried with it. */
  readonly attempts: number;
}

/** The fairness thresholds of a queue. */
export type FairnessPlan = NonNullable<QueueAttributes["fairness"]>;

/** The usage of a standard queue with message groups. Probabilities are out of 10,000. */
export interface FairPlan {
  /** The number of message groups besides the "loud" group, which sends bursts of messages. */
  readonly groups: number;
  /** The probability that a batch belongs to the loud group, during the half of the time when that group is active. */
  readonly loud: number;
  /** The probability that a message has no group. */
  readonly ungrouped: number;
  /** If absent, the queue uses the default thresholds. */
  readonly fairness?: FairnessPlan;
}

/** The settings of one queue of the workload. */
export interface QueuePlan {
  readonly name: string;
  readonly visibilityTimeoutMs: number;
  readonly delayMs: number;
  readonly retentionMs: number;
  /** The receive count at which a message is dead-lettered. 0 disables dead-lettering. */
  readonly maximumReceives: number;
  /** An index into the plan's queues. It is ignored if `maximumReceives` is 0. */
  readonly deadLetterQueue: number;
  /** Gives a queue without `maximumReceives` the 25 attempts of a native queue. No client reads its managed queue. */
  readonly hasDefaultAttempts?: boolean;
  /** Absent for a standard queue. */
  readonly fifo?: FifoPlan;
  /** Set for a standard queue whose messages have groups. */
  readonly fair?: FairPlan;
  /** The number of partitions with which the queue is created, if the cluster has data groups by then. */
  readonly partitions?: number;
  /** Set for a queue of the job workload. */
  readonly jobs?: JobQueuePlan;
}

/** How the queues of a run are partitioned. Probabilities are out of 10,000. */
export interface PartitionsPlan {
  /** The highest number of partitions that a queue is given. */
  readonly countMax: number;
  /** The maximum pause between two changes of partitions, in ms. */
  readonly changePauseMs: number;
  /** The probability that a send to a standard queue has a deduplication key, and is repeated much later. */
  readonly keyed: number;
  /** The probability that the caller of a send or receive gives no request id, and so cannot retry it. */
  readonly anonymous: number;
  /**
   * How long a sealed partition recognises repeated sends. Clients do not repeat a send for longer. If absent, the
   * product's windows apply, and no partition that has stored a message is retired within a run.
   */
  readonly drainWindows?: DrainWindows;
}

/** The frequency of rarely used features. Probabilities are out of 10,000. */
export interface RarePlan {
  /** The probability that a receive from a standard queue limits the in-flight messages to `inFlightMax`. */
  readonly bounded: number;
  readonly inFlightMax: number;
  /** The probability that a worker lets its lease expire and then tries to revive (extend) it. */
  readonly revive: number;
  /** The probability that a temporary queue is a FIFO queue or has message groups. */
  readonly otherKinds: number;
  /** The probability that a purge has a minimum interval, or that an update has a precondition. */
  readonly conditions: number;
}

/** The probability, out of 10,000, that a send or a publish has a batch key and is repeated much later. */
export interface BatchKeyRates {
  readonly standard: number;
  /** A FIFO partition that has stored such a batch stays for a day, so the run does not wait for its retirement. */
  readonly fifo: number;
}

/** The probability of each client behaviour at each opportunity, out of 10,000. */
export interface WorkloadRates {
  /** A message has its own delay. */
  readonly delayed: number;
  /** A worker releases a batch, reports it as failed or returns it as undelivered, in some cases with a delay. */
  readonly release: number;
  /** A worker extends its leases before it finishes. */
  readonly extend: number;
  /** A worker finishes after its leases have expired and presents the receipts anyway. */
  readonly late: number;
  /** A worker abandons a batch, which is redelivered only after its deadline. */
  readonly abandon: number;
  /** A client disconnects before the response. The grants of such a receive are undone. */
  readonly hangUp: number;
  /** A request is sent again later with the same request id. */
  readonly repeat: number;
  /** A worker presents a forged or long-stale receipt. */
  readonly forged: number;
  /** A receive specifies its own lease duration. */
  readonly ownLease: number;
}

/** The queues and clients of a run. */
export interface WorkloadPlan {
  readonly queues: readonly QueuePlan[];
  readonly senders: number;
  readonly workers: number;
  /** The number of clients that read counters, attributes and names. */
  readonly readers: number;
  /** The number of clients that set attributes, purge queues, and create and delete temporary queues. */
  readonly administrators: number;
  /** The maximum pause of a sender between two batches, in ms. */
  readonly pauseMs: number;
  /** The maximum pause of readers, administrators and movers, in ms. */
  readonly otherPauseMs: number;
  /** The maximum number of messages per send. */
  readonly sendMax: number;
  /** The maximum number of messages per receive. */
  readonly receiveMax: number;
  readonly bodyBytesMax: number;
  /** The maximum long-poll time, in ms. */
  readonly waitMsMax: number;
  /** The probability, out of 10,000, that an administrator's action is a purge. */
  readonly purge: number;
  readonly rates: WorkloadRates;
  /** The number of clients that start and cancel move tasks. */
  readonly movers: number;
  /** If true, most move tasks have a plan. */
  readonly hasRedrives?: boolean;
  /** If true, a further client redrives dead-letter queues with live messages and letters of deleted sources. */
  readonly hasRedriver?: boolean;
  /** The probability, out of 10,000, that a dead-letter queue is a managed one. The default is 0. */
  readonly managedQueues?: number;
  /** The longest pause between two changes of an owner's retention period. If absent, no client changes one. */
  readonly retentionPauseMs?: number | undefined;
  /** If absent, no send has a batch key. */
  readonly batchKeys?: BatchKeyRates | undefined;
  /** If true, most receives are those of workers that claim last attempts and report crashes. */
  readonly hasClaims?: boolean;
  /** If absent, no client uses the rare features. */
  readonly rare?: RarePlan;
  /** If set, a client pauses queues of data groups, each time for at most this many ms. */
  readonly queuePauseMs?: number;
  /** If set, queues are partitioned and repartitioned. It requires data groups. */
  readonly partitions?: PartitionsPlan;
  /** Set for the job workload. */
  readonly jobs?: JobClientsPlan;
}

/** Returns a simple workload: one queue with the given visibility timeout, three senders and three workers. */
export function plainWorkload(visibilityTimeoutMs: number): WorkloadPlan {
  return {
    queues: [plainQueue("orders", visibilityTimeoutMs)],
    senders: 3,
    workers: 3,
    readers: 0,
    administrators: 0,
    pauseMs: 10,
    otherPauseMs: 100,
    sendMax: 8,
    receiveMax: 10,
    bodyBytesMax: 200,
    waitMsMax: 2_000,
    purge: 0,
    rates: {
      delayed: 0,
      release: 600,
      extend: 0,
      late: 500,
      abandon: 0,
      hangUp: 0,
      repeat: 0,
      forged: 0,
      ownLease: 0,
    },
    movers: 0,
  };
}

/** Draws the workload of a seed. Each client behaviour is switched on or off independently (swarm testing). */
export function drawWorkload(random: Prng): WorkloadPlan {
  const rate = (oneIn: number, most: number): number =>
    random.chance(1, oneIn) ? random.between(1, most) : 0;
  return {
    queues: drawQueues(random),
    senders: random.between(1, 3),
    workers: random.between(1, 4),
    readers: random.between(0, 2),
    administrators: random.between(0, 2),
    pauseMs: random.pick([60, 150, 400]),
    otherPauseMs: random.pick([100, 300, 800]),
    sendMax: random.pick([1, 3, 6, 12]),
    receiveMax: random.pick([1, 10, 10, 30]),
    bodyBytesMax: random.pick([32, 200, 200, 1_000]),
    waitMsMax: random.pick([0, 500, 2_000, 5_000]),
    purge: rate(3, 1_500),
    rates: {
      delayed: rate(2, 4_000),
      release: rate(2, 2_000),
      extend: rate(2, 3_000),
      late: rate(2, 1_000),
      abandon: rate(2, 1_000),
      hangUp: rate(2, 2_000),
      repeat: rate(2, 2_000),
      forged: rate(2, 2_000),
      ownLease: rate(2, 3_000),
    },
    movers: random.chance(1, 3) ? random.between(1, 2) : 0,
    managedQueues: random.pick([0, 5_000, 10_000]),
    batchKeys: drawBatchKeys(random),
    retentionPauseMs: random.pick([300, 1_000]),
  };
}

/** Draws how often a workload uses batch keys. */
export function drawBatchKeys(random: Prng): BatchKeyRates {
  return { standard: random.pick([0, 0, 1_000, 4_000]), fifo: random.pick([0, 0, 0, 3_000]) };
}

function drawQueues(random: Prng): QueuePlan[] {
  const timeoutMs = random.pick([200, 1_000, 5_000]);
  const queues: QueuePlan[] = [{ ...plainQueue("orders", timeoutMs), hasDefaultAttempts: true }];
  if (random.chance(1, 2)) {
    const delayMs = random.pick([50, 400, 2_000]);
    queues.push({ ...plainQueue("delayed", timeoutMs), delayMs });
  }
  if (random.chance(1, 2)) {
    const maximumReceives = random.between(1, 4);
    const deadLetterQueue = queues.length + 1;
    queues.push({ ...plainQueue("fragile", timeoutMs), maximumReceives, deadLetterQueue });
    queues.push(plainQueue("dead", timeoutMs));
  }
  if (random.chance(1, 3)) {
    const retentionMs = random.pick([1_000, 2_000, 4_000]);
    queues.push({ ...plainQueue("fleeting", timeoutMs), retentionMs });
  }
  return queues;
}

/** Returns a standard queue without retention, like a native one, and without a limit on attempts. */
export function plainQueue(name: string, visibilityTimeoutMs: number): QueuePlan {
  return {
    name,
    visibilityTimeoutMs,
    delayMs: 0,
    retentionMs: RETENTION_OFF_MS,
    maximumReceives: 0,
    deadLetterQueue: 0,
  };
}
