/** The plan of the application whose parents wait for their children, and how a seed draws it. */
import { stream } from "@kqueuey/sim";

/**
 * The ways in which a worker acknowledges a job together with its follow-up messages: its handler returns or calls
 * `ack`, either of these in a batch handler, a call of `complete`, or an SQS send that completes the delivery.
 */
export const ACKNOWLEDGEMENTS = [
  "return",
  "ack",
  "batchReturn",
  "batchAck",
  "complete",
  "sqs",
] as const;

/** One of those ways. */
export type Acknowledgement = (typeof ACKNOWLEDGEMENTS)[number];

/** The settings of the application. */
export interface FanInPlan {
  /** Each entry is one worker process, which serves all queues. */
  readonly workers: readonly Acknowledgement[];
  /** The queues start with the first number of partitions, and change to each of the others in turn. */
  readonly partitions: readonly number[];
  /** Whether the queues of the children are FIFO queues. */
  readonly isFifo: boolean;
  /** The number of children of the first parent. The later ones have only a few. */
  readonly firstChildren: number;
  readonly killsWorkers: boolean;
}

/** The effects that the application counts. */
export const FAN_IN_FEATURES: readonly string[] = [
  ...ACKNOWLEDGEMENTS.map(heirFeature),
  ...["parents", "innerParents", "parentsWithFailures", "parentsInPartitions", "fifoChildren"],
  ...["repeatedFanOuts", "killedProducers", "redrivenChildren", "cancelledChildren"],
];

/** The places of a parent with this many children are in two blocks. */
const MANY_CHILDREN = 1_030;

/** Draws the plan of a seed from a random stream of its own. */
export function drawFanIn(seed: number): FanInPlan {
  const random = stream(seed, "fan-in plan");
  return {
    workers: random.shuffle(ACKNOWLEDGEMENTS).slice(0, random.between(1, 3)),
    partitions: random.pick([[1], [1], [3], [1, 2], [2, 3, 1]]),
    isFifo: random.chance(1, 4),
    firstChildren: random.chance(1, 20) ? MANY_CHILDREN : random.between(0, 20),
    killsWorkers: random.chance(2, 3),
  };
}

/** Returns an upper bound for the log entry that stores the largest batch of children. */
export function batchBytesOf({ firstChildren }: FanInPlan): number {
  return (firstChildren === MANY_CHILDREN ? 256 : 16) * 1_024;
}

/** Returns the plans that each lack one of this plan's complications. */
export function simplerFanIns(plan: FanInPlan): FanInPlan[] {
  const { workers, partitions, isFifo, firstChildren, killsWorkers } = plan;
  const changes = [
    firstChildren > 2 && { firstChildren: 2 },
    killsWorkers && { killsWorkers: false },
    isFifo && { isFifo: false },
    partitions.length > 1 && { partitions: partitions.slice(0, -1) },
    partitions[0] !== 1 && { partitions: [1] },
    ...workers.map((kind) => workers.length > 1 && { workers: [kind] }),
  ];
  return changes.filter((change) => change !== false).map((change) => ({ ...plan, ...change }));
}

/** Returns the name of the effect that a worker of this kind has passed a place to an heir. */
export function heirFeature(kind: Acknowledgement): string {
  return `heirs-${kind}`;
}
