/** The messages between the runner and a load process. Both directions are serialised as JSON. */

/** The queue of every load that names no other. */
export const QUEUE = "bench";

/** The size of a message body in every load that names no other. */
export const BODY_BYTES = 128;

/** With batches, senders stay at most this many messages ahead of the acknowledgements. */
export const BATCH_WINDOW = 20_000;

/** Tells a load process how to connect to a system. It is the only argument of that process. */
export interface Target {
  readonly driver: "kqueuey" | "nats" | "rabbitmq" | "bullmq" | "kafka" | "sqs";
  /** Addresses in the driver's format, in order of preference. */
  readonly addresses: readonly string[];
  readonly replicas: number;
  /** The certificate of the CA, if the servers require TLS and the benchmark's credentials. */
  readonly ca?: string | undefined;
}

/** The batch size and concurrency with which a load uses a driver. */
export interface Tuning {
  /** The number of messages per send, and the maximum per receive. */
  readonly batch: number;
  readonly senders: number;
  readonly receivers: number;
}

/** Existing queues that each have their own callers. The names of the queues start with `prefix`. */
export interface QueuesSpec {
  readonly kind: "queues";
  readonly prefix: string;
  readonly queues: number;
  readonly callersPerQueue: number;
}

/** Callers of the SQS API that each send, receive and delete one message in turn. */
export interface SqsSpec {
  readonly kind: "sqs";
  readonly callers: number;
}

/** Starts a producer and a worker that keep running after the response, while the runner injects a fault. */
export interface FailoverSpec {
  readonly kind: "failover";
  readonly rate: number;
  /** The position of the queue's leader in the addresses. */
  readonly leader: number;
  /** The queue to which the worker sends follow-up messages and dead letters, if it should send any. */
  readonly targetQueue: string | undefined;
}

/** Producers and workers that each have their own client. Fleets with the same `prefix` share their queues. */
export interface FleetSpec {
  readonly prefix: string;
  readonly queues: number;
  readonly producers: number;
  readonly workers: number;
  readonly concurrency: number;
  /** The duration of a job. If it is undefined, jobs run until the fleet is closed. */
  readonly handlerMs: number | undefined;
  /** Whether KQueuey's workers keep their lease renewal threads. Hundreds of them would take the servers' cores. */
  readonly hasRenewalThreads: boolean;
}

/** One step in the life of a fleet. */
export type FleetCommand = { readonly kind: "fleet" } & (
  | { readonly step: "create-queues" | "open"; readonly spec: FleetSpec }
  | { readonly step: "pace" | "burst"; readonly jobs: number }
  | { readonly step: "steady"; readonly rate: number }
  | { readonly step: "saturate" | "lone" | "close" }
);

/** How a send ends during an overload. */
export type SendOutcome = "confirmed" | "refused" | "timedOut" | "failed";

/** The work that a load process does for one command. */
export type Load =
  | { readonly kind: "batches" | "single-messages" | "shop" }
  | { readonly kind: "feature" | "check-feature"; readonly feature: string }
  | { readonly kind: "excess-sends" | "excess-native-sends"; readonly rate: number }
  | { readonly kind: "fill"; readonly messages: number }
  | { readonly kind: "fill-queues"; readonly queues: number; readonly batches: number }
  | { readonly kind: "before-fault" | "after-fault" | "count-losses" }
  | { readonly kind: "start-call-workers" | "steady-calls" | "count-lost-leases" }
  | { readonly kind: "call-burst"; readonly calls: number }
  | { readonly kind: "connect-senders"; readonly connections: number }
  | { readonly kind: "send-capacity" | "count-stored" }
  | { readonly kind: "create-overloaded-queues" | "native-capacity" | "check-stored" }
  | { readonly kind: "store-bystander-jobs" | "run-bystander" }
  | FailoverSpec
  | FleetCommand
  | QueuesSpec
  | SqsSpec;

/**
 * Tells a load process to start operations for `ms` milliseconds, and then to complete those in progress. For a load
 * that ends by itself, `ms` is the time limit.
 */
export interface LoadCommand {
  readonly load: Load;
  readonly ms: number;
}

/** The response to a command: measured values by metric name. CPU times are divided by `operations`. */
export type Measurements = Readonly<Record<string, number>>;
