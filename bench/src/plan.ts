/** Defines the workloads (see bench/README.md) and the systems that take part in each. */

import type { JobsSpec, Measurements, Tuning, WorkloadSpec } from "./load-protocol.ts";
import { metadataCosts } from "./metadata-costs.ts";
import { MOVE } from "./move.ts";
import { MOVE_FROM_SQS } from "./move-from-sqs.ts";
import { OUTBOX } from "./outbox.ts";
import { PYTHON_BATCHES } from "./python/python-batches.ts";
import { PYTHON_JOBS } from "./python/python-jobs.ts";
import { plainServerMicros } from "./sqs/plain-server.ts";
import { CREDENTIALS } from "./sqs/signer.ts";
import { elasticmq } from "./systems/elasticmq.ts";
import { kafkaSystems } from "./systems/kafka.ts";
import { kqueuey, kqueueyWith, signatureFlags } from "./systems/kqueuey.ts";
import { natsSystems } from "./systems/nats.ts";
import { rabbitmq } from "./systems/rabbitmq.ts";
import { celerySystems, singleServerSystems } from "./systems/single-server.ts";
import type { RunningSystem, System } from "./systems/system.ts";
import { TOPIC_COSTS } from "./topic-costs.ts";
import { QUEUE, runLoad, runTrial, withSystem } from "./trial.ts";
import {
  type ComparedMetric,
  MACHINE_CPU,
  PACED_RATES,
  type Settings,
  type Workload,
} from "./workload.ts";

/** Every system configuration that the benchmark can run. A quick run prefers the peers that come first. */
export const SYSTEMS: readonly System[] = [
  kqueuey,
  ...kafkaSystems,
  elasticmq,
  ...natsSystems,
  rabbitmq,
  ...singleServerSystems,
  ...celerySystems,
];

const MESSAGE_RATE = higher("perSecond", "messages/s");
const WINDOW = 20_000;
const FILL_MESSAGES = 200_000;
/** Messages per second, for estimating how long it takes to build a backlog. */
const TYPICAL_FILL_RATE = 100_000;

/** Returns all workloads in the order in which they run. */
export function workloads(): readonly Workload[] {
  return [
    { ...batches(128), quick: true },
    batches(1_024),
    loadWorkload({
      name: "fill-drain",
      alias: "W1b",
      title: `fill with ${FILL_MESSAGES.toLocaleString("en-US")} messages, then drain`,
      appliesTo: hasNodeDriver,
      metrics: [higher("drainPerSecond", "drained messages/s")],
      fixedWarmUpSeconds: 0,
      work: () => ({ kind: "fill-drain", messages: FILL_MESSAGES }),
    }),
    metadataCosts(128, WINDOW),
    metadataCosts(1_024, WINDOW),
    ...PACED_RATES.map(latency),
    loadWorkload({
      name: "single-messages",
      alias: "W3",
      title: "64 callers, one message per call",
      appliesTo: hasNodeDriver,
      metrics: [MESSAGE_RATE],
      quick: true,
      work: ({ seconds }) => ({ kind: "callers", seconds, callers: 64 }),
    }),
    loadWorkload({
      name: "failover",
      alias: "W4",
      title: "leader failover at 2,000 messages/s",
      appliesTo: only("kqueuey", "nats", "rabbitmq"),
      metrics: [lower("confirmPauseMs", "pause in sends, ms")],
      fixedWarmUpSeconds: 4,
      work: () => ({ kind: "failover", seconds: 20, rate: 2_000 }),
    }),
    backlogWorkload(),
    ...[1, 100, 10_000].map(manyQueues),
    { ...sqsCalls({ name: "sqs", alias: "W7" }, "raw", false), quick: true },
    sqsCalls({ name: "sqs-signed", alias: "W7b" }, "raw", true),
    sqsCalls({ name: "sqs-sdk", alias: "W7c" }, "sdk", false),
    sqsCalls({ name: "sqs-sdk-signed", alias: "W7d" }, "sdk", true),
    ...PACED_RATES.map((rate) => ({
      ...jobs({ name: "jobs", alias: "W8" }, `job throughput, and latency at ${rate} jobs/s`, {
        rate,
      }),
      size: `${rate}/s`,
    })),
    jobs({ name: "jobs-priorities", alias: "W8b" }, "jobs with three priorities", {
      feature: "priorities",
    }),
    jobs({ name: "jobs-limited", alias: "W8c" }, "jobs under a rate limit that is not reached", {
      feature: "limit",
    }),
    ...jobControl(),
    jobs({ name: "jobs-history", alias: "W8g" }, "jobs with a history of finished jobs", {
      feature: "history",
    }),
    fanOut(),
    ...TOPIC_COSTS,
    PYTHON_JOBS,
    OUTBOX,
    PYTHON_BATCHES,
    MOVE,
    MOVE_FROM_SQS,
  ];
}

type Names = Pick<Workload, "name" | "alias">;

function batches(bodyBytes: number): Workload {
  return loadWorkload({
    name: "batches",
    alias: "W1",
    title: "batched throughput",
    size: `${bodyBytes} B`,
    bodyBytes,
    appliesTo: hasNativeClient,
    metrics: [MESSAGE_RATE],
    swept: true,
    work: ({ seconds }) => ({ kind: "throughput", seconds, window: WINDOW }),
  });
}

function latency(rate: number): Workload {
  return loadWorkload({
    name: "latency",
    alias: "W2",
    title: `latency at ${rate} messages/s`,
    size: `${rate}/s`,
    appliesTo: hasNativeClient,
    metrics: [
      lower("confirmP50Ms", "send p50, ms"),
      lower("confirmP99Ms", "send p99, ms"),
      MACHINE_CPU,
    ],
    quick: rate === PACED_RATES[0],
    work: ({ seconds }) => ({ kind: "latency", seconds, rate }),
  });
}

function manyQueues(queues: number): Workload {
  const size = `${queues.toLocaleString("en-US")} ${queues === 1 ? "queue" : "queues"}`;
  return loadWorkload({
    name: "many-queues",
    alias: "W6",
    title: `throughput across ${size}`,
    size,
    appliesTo: only("kqueuey"),
    metrics: [MESSAGE_RATE],
    work: ({ seconds }) => ({ kind: "queues", seconds, queues }),
  });
}

function fanOut(): Workload {
  return loadWorkload({
    name: "fan-out",
    alias: "W9",
    title: "fan-out to ten queues",
    appliesTo: only("kqueuey", "nats", "rabbitmq"),
    metrics: [higher("perSecond", "copies/s")],
    swept: true,
    work: ({ seconds }) => ({
      kind: "fan-out",
      subscribers: 10,
      load: { kind: "throughput", seconds, window: 5_000 },
    }),
  });
}

/** W8: compares KQueuey's worker with job libraries. */
function jobs(
  names: Names,
  title: string,
  variant: Partial<Pick<JobsSpec, "feature" | "rate">>,
): Workload {
  const systems = ["kqueuey", "bullmq", ...(variant.feature === undefined ? ["pg-boss"] : [])];
  return loadWorkload({
    ...names,
    title,
    bodyBytes: 1_024,
    appliesTo: only(...systems),
    metrics: [
      higher("perSecond", "jobs/s"),
      lower("handlerP50Ms", "time to handler p50, ms"),
      lower("handlerP99Ms", "time to handler p99, ms"),
      { ...MACHINE_CPU, name: "pacedMachineCpuPercent" },
    ],
    work: ({ seconds }) => ({
      kind: "jobs",
      seconds,
      window: WINDOW,
      concurrency: 50,
      rate: 500,
      ...variant,
    }),
  });
}

/** W8d to W8f: the accuracy of a rate limit, and the longest stall with many schedules or limited groups. */
function jobControl(): Workload[] {
  const stall = lower("longestStallWork", "longest stall, CPU ms");
  const share = higher("achievedShare", "share of the limit");
  const scenarios = [
    ["rate-limit", "W8d", "rate", "500 jobs/s with 20 workers and a failover", share],
    ["schedules", "W8e", "schedules", "100,000 schedules that are due together", stall],
    ["limited-groups", "W8f", "groups", "10,000 limited message groups", stall],
  ] as const;
  return scenarios.map(([name, alias, scenario, title, metric]) =>
    loadWorkload({
      name,
      alias,
      title,
      bodyBytes: 4,
      appliesTo: only("kqueuey"),
      metrics: [metric],
      work: ({ seconds }) => ({ kind: "job-control", scenario, seconds }),
    }),
  );
}

const SQS_CALLERS = 64;
/** At ten messages per call, this stays below the SQS limit on in-flight messages. */
const SQS_CALLS = 10_000;
const QUICK_SQS_CALLS = 3_000;
const SQS_BODY_BYTES = 128;

/** W7: calls the leader's SQS API with raw HTTP or the AWS SDK, with or without signature verification. */
function sqsCalls(names: Names, generator: "raw" | "sdk", signed: boolean): Workload {
  const clientName = generator === "raw" ? "raw HTTP" : "@aws-sdk/client-sqs";
  const server = signed ? kqueueyWith(signatureFlags) : kqueuey;
  return {
    ...names,
    title: `SQS API, ${SQS_CALLERS} callers, ${clientName}, signatures ${signed ? "verified" : "not verified"}`,
    bodyBytes: SQS_BODY_BYTES,
    // ElasticMQ does not verify signatures.
    appliesTo: signed ? only("kqueuey") : only("kqueuey", "elasticmq"),
    metrics: [higher("allCallsPerSecond", "calls/s")],
    loadSeconds: ({ quick, warmUpSeconds }) =>
      warmUpSeconds + (quick ? 10 : 40) * (generator === "raw" ? 1 : 3),
    run: async (system, tuning, { quick, warmUpSeconds }) => {
      const isKqueuey = system === kqueuey;
      const baseline = isKqueuey &&
        !quick && {
          plainServerCpuMicros: await plainServerMicros(SQS_CALLERS, SQS_BODY_BYTES),
        };
      const load = {
        tuning,
        bodyBytes: SQS_BODY_BYTES,
        warmUpSeconds,
        work: {
          kind: "sqs",
          callers: SQS_CALLERS,
          calls: quick ? QUICK_SQS_CALLS : SQS_CALLS,
          generator,
          ...(signed ? { credentials: CREDENTIALS } : {}),
        },
      } as const;
      return await withSystem(isKqueuey ? server : system, async (running) => {
        const measurements = await runLoad(running, load);
        if (((await running.leaderIndex?.(QUEUE)) ?? 0) !== 0)
          throw new Error("the node that received the calls does not lead the queue");
        return { ...measurements, ...baseline };
      });
    },
  };
}

function only(...names: readonly string[]): (system: System) => boolean {
  return (system) => names.includes(system.name);
}

/** ElasticMQ has only the SQS API, and Celery has only Python workers. */
function hasNativeClient(system: System): boolean {
  return system !== elasticmq && !celerySystems.includes(system);
}

/** Kafka's load process is written in Java, and implements only `batches` and `latency`. */
function hasNodeDriver(system: System): boolean {
  return hasNativeClient(system) && !kafkaSystems.includes(system);
}

function higher(name: string, label: string): ComparedMetric {
  return { name, label, moreIsBetter: true };
}

function lower(name: string, label: string): ComparedMetric {
  return { name, label, moreIsBetter: false };
}

interface LoadWorkload extends Omit<Workload, "bodyBytes" | "run" | "loadSeconds"> {
  /** Defaults to 128. */
  readonly bodyBytes?: number;
  readonly work: (settings: Settings) => WorkloadSpec;
}

/** Defines a workload that runs one load process against a new cluster. */
function loadWorkload({ work, bodyBytes = 128, ...definition }: LoadWorkload): Workload {
  return {
    ...definition,
    title: `${definition.title}, ${bodyBytes} B`,
    bodyBytes,
    loadSeconds: (settings) => {
      const spec = work(settings);
      const phases = spec.kind === "jobs" ? 2 : 1;
      return phases * (settings.warmUpSeconds + measuredSeconds(spec));
    },
    run: (system, tuning, settings) => {
      const { warmUpSeconds } = settings;
      return runTrial({ system, tuning, bodyBytes, warmUpSeconds, work: work(settings) });
    },
  };
}

/** Estimates the duration of one phase of a load after its warm-up. */
function measuredSeconds(work: WorkloadSpec): number {
  // W8e creates its schedules, and then waits between 30 and 90 seconds for the start of a minute.
  if (work.kind === "job-control")
    return { rate: 2 * work.seconds, schedules: 80, groups: work.seconds }[work.scenario];
  if (work.kind === "fan-out") return measuredSeconds(work.load);
  return "seconds" in work ? work.seconds : 20;
}

function backlogWorkload(): Workload {
  return {
    name: "backlog",
    alias: "W5",
    title: "throughput, memory and restart time with a backlog, 128 B",
    bodyBytes: 128,
    appliesTo: only("kqueuey"),
    metrics: [higher("rateRatio", "rate relative to an empty queue")],
    loadSeconds: ({ growth, warmUpSeconds, seconds }) =>
      (growth.length + 1) * (warmUpSeconds + seconds) + Math.max(...growth) / TYPICAL_FILL_RATE,
    run: (system, tuning, settings) =>
      withSystem(system, (running) => measureBacklogs(running, tuning, settings)),
  };
}

/** W5: measures throughput and memory at each backlog size, then the restart time with the largest backlog. */
async function measureBacklogs(
  running: RunningSystem,
  tuning: Tuning,
  settings: Settings,
): Promise<Measurements> {
  const measurements: Record<string, number> = {};
  const common = { tuning, bodyBytes: 128, warmUpSeconds: settings.warmUpSeconds };
  const work = { kind: "throughput", seconds: settings.seconds, window: WINDOW } as const;
  // All sizes share one cluster. Without this load, only the empty queue would be measured on new processes.
  await runLoad(running, { ...common, work });
  let waiting = 0;
  let emptyQueueRate = 0;
  for (const target of settings.growth) {
    if (target > waiting) {
      await runLoad(running, { ...common, work: { kind: "fill", messages: target - waiting } });
      waiting = target;
    }
    const { perSecond = 0, residentMiB = 0 } = await runLoad(running, { ...common, work });
    if (target === 0) emptyQueueRate = perSecond;
    measurements[`perSecondAt${target}`] = perSecond;
    measurements[`residentMiBAt${target}`] = residentMiB;
    if (emptyQueueRate > 0) measurements["rateRatio"] = perSecond / emptyQueueRate;
  }
  const restart = (await running.restart?.(QUEUE)) ?? {};
  const storedGiB = (waiting * common.bodyBytes) / 2 ** 30;
  if (storedGiB > 0) measurements["restartPerGiBMs"] = (restart["restartMs"] ?? 0) / storedGiB;
  return { ...measurements, ...restart };
}
