/** The messages between the benchmark's main process and a load process. Both directions are serialised as JSON. */
import type { Credentials } from "./sqs/signer.ts";

/** Tells a load process how to connect to a system. It is sent between processes as JSON. */
export interface Target {
  readonly driver:
    | "kqueuey"
    | "nats"
    | "nats-lean"
    | "rabbitmq"
    | "redis-streams"
    | "bullmq"
    | "pg-boss"
    | "beanstalkd"
    | "kafka"
    | "celery"
    | "sqs";
  /** Addresses in the driver's format, in order of preference. */
  readonly addresses: readonly string[];
  readonly replicas: number;
}

/** The batch size and concurrency with which a workload uses a driver. */
export interface Tuning {
  /** The number of messages per send, and the maximum per receive. */
  readonly batch: number;
  readonly senders: number;
  readonly receivers: number;
  /** The number of partitions of a Kafka topic. */
  readonly partitions?: number;
}

/** The workload that a load process runs, with its parameters. */
export type WorkloadSpec =
  /** W1: sends, receives and acknowledges concurrently. Senders stay at most `window` messages ahead. */
  | {
      readonly kind: "throughput";
      readonly seconds: number;
      readonly window: number;
      readonly feature?: "metadata";
    }
  /** W1b: fills the queue, then drains it. */
  | { readonly kind: "fill-drain"; readonly messages: number }
  /** Fills the queue and leaves the messages in it, to prepare a backlog for W5. */
  | { readonly kind: "fill"; readonly messages: number }
  /** W2: sends single messages at a fixed rate, without waiting for responses. */
  | { readonly kind: "latency"; readonly seconds: number; readonly rate: number }
  /** W3: concurrent callers that send or receive one message per call. */
  | { readonly kind: "callers"; readonly seconds: number; readonly callers: number }
  /** W4: sends at a fixed rate while the leader is killed. */
  | { readonly kind: "failover"; readonly seconds: number; readonly rate: number }
  /** W6: measures throughput across many queues. */
  | { readonly kind: "queues"; readonly seconds: number; readonly queues: number }
  | FanOutSpec
  | JobsSpec
  | JobControlSpec
  | SqsSpec;

/** W8: runs a handler for each job, using each library's own worker. */
export interface JobsSpec {
  readonly kind: "jobs";
  /** The duration of each of the two phases. */
  readonly seconds: number;
  readonly window: number;
  readonly concurrency: number;
  /** Jobs per second in the latency phase. */
  readonly rate: number;
  readonly feature?: JobFeature;
}

/** A feature of W8b, W8c or W8g: three priorities in turn, a rate limit that is not reached, or a history. */
export type JobFeature = "priorities" | "limit" | "history";

/** A feature that a driver is opened with. With "metadata" (W1c), messages have attributes and a trace header. */
export type DriverFeature = JobFeature | "metadata";

/** W8d to W8f: measure KQueuey's rate limits and schedules. */
export interface JobControlSpec {
  readonly kind: "job-control";
  readonly scenario: "rate" | "schedules" | "groups";
  readonly seconds: number;
}

/** W9: publishes to a topic with several subscribed queues. */
export interface FanOutSpec {
  readonly kind: "fan-out";
  readonly subscribers: number;
  readonly load: Extract<WorkloadSpec, { readonly kind: "throughput" | "latency" | "fill" }>;
}

/** W7: measures the SQS API, one action at a time. */
export interface SqsSpec {
  readonly kind: "sqs";
  readonly callers: number;
  /** Calls per action. */
  readonly calls: number;
  readonly generator: "raw" | "sdk";
  /** Set when the server verifies signatures. */
  readonly credentials?: Credentials;
}

/** The first message to a load process: which system to connect to and what to run. */
export interface Assignment {
  readonly target: Target;
  readonly queue: string;
  readonly bodyBytes: number;
  readonly tuning: Tuning;
  readonly warmUpSeconds: number;
  readonly work: WorkloadSpec;
}

/** Measured values by metric name. Rates are per second and times are in ms, unless the name says otherwise. */
export type Measurements = Readonly<Record<string, number>>;

/** One separately measured part of a workload, and the number of calls that it made. */
export interface Phase {
  readonly name: string;
  readonly calls: number;
}

/** A message from a load process to the main process. */
export type Report =
  /** The measurement starts. The main process samples the resource usage of the servers. */
  | { readonly kind: "begin" }
  /** The measurement ends. A workload with several phases sets `phase`, and its cost is then reported per call. */
  | { readonly kind: "end"; readonly phase?: Phase }
  /** W4: the warm-up is complete, so the main process can kill the leader. */
  | { readonly kind: "steady" }
  | { readonly kind: "done"; readonly measurements: Measurements };

/** Callbacks through which a workload reports its progress to the main process. */
export interface Milestones {
  begin(): void;
  end(phase?: Phase): void;
  steady(): void;
}
