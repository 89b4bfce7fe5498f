/** Defines the workloads W1 to W8 (see docs/benchmarks.md) and the systems that take part in each. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Measurements, WorkloadSpec } from "./load-protocol.ts";
import { plainServerMicros } from "./sqs/plain-server.ts";
import { kqueuey, kqueueyWith } from "./systems/kqueuey.ts";
import { natsSystems } from "./systems/nats.ts";
import { rabbitmq } from "./systems/rabbitmq.ts";
import { singleServerSystems } from "./systems/single-server.ts";
import type { RunningSystem, System, Tuning } from "./systems/system.ts";
import { runLoad, runTrial, withSystem } from "./trial.ts";

/** Every system configuration that the benchmark can run. */
export const SYSTEMS: readonly System[] = [
  kqueuey,
  ...natsSystems,
  rabbitmq,
  ...singleServerSystems,
];

/** The command-line settings that apply to all workloads. */
export interface Settings {
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** The backlog sizes, in messages, that W5 measures. */
  readonly growth: readonly number[];
}

/** A workload at one size, which is run on each participating system. */
export interface Workload {
  readonly name: string;
  readonly title: string;
  readonly bodyBytes: number;
  appliesTo(system: System): boolean;
  run(system: System, tuning: Tuning, settings: Settings): Promise<Measurements>;
  /** The metric on which systems are compared. `moreIsBetter` gives its direction. */
  readonly mainMetric: string;
  readonly unit: string;
  readonly moreIsBetter: boolean;
  /** Whether each system's tunings are tried first, to select the best one. */
  readonly swept: boolean;
}

const WINDOW = 20_000;
const FILL_MESSAGES = 200_000;

/** Returns all workloads in the order in which they run. */
export function workloads(): readonly Workload[] {
  return [
    throughputAt(128),
    throughputAt(1_024),
    loadWorkload({
      name: "W1b",
      title: `fill with ${FILL_MESSAGES.toLocaleString("en-US")} messages, then drain`,
      appliesTo: allSystems,
      mainMetric: "drainPerSecond",
      warmUpSeconds: 0,
      work: () => ({ kind: "fill-drain", messages: FILL_MESSAGES }),
    }),
    loadWorkload({
      name: "W2",
      title: "latency at 500 messages/s",
      appliesTo: allSystems,
      mainMetric: "confirmP99Ms",
      unit: "ms",
      moreIsBetter: false,
      // At this low rate, JIT-compiled servers need several seconds to reach their steady-state speed.
      warmUpSeconds: 8,
      work: ({ seconds }) => ({ kind: "latency", seconds, rate: 500 }),
    }),
    loadWorkload({
      name: "W3",
      title: "64 callers, one message per call",
      appliesTo: allSystems,
      mainMetric: "perSecond",
      work: ({ seconds }) => ({ kind: "callers", seconds, callers: 64 }),
    }),
    loadWorkload({
      name: "W4",
      title: "leader failover at 2,000 messages/s",
      appliesTo: replicated,
      mainMetric: "confirmPauseMs",
      unit: "ms",
      moreIsBetter: false,
      warmUpSeconds: 4,
      work: () => ({ kind: "failover", seconds: 20, rate: 2_000 }),
    }),
    backlogWorkload(),
    ...[1, 100, 10_000].map((queues) =>
      loadWorkload({
        name: "W6",
        title: `throughput across ${queues.toLocaleString("en-US")} ${queues === 1 ? "queue" : "queues"}`,
        appliesTo: kqueueyOnly,
        mainMetric: "perSecond",
        work: ({ seconds }) => ({ kind: "queues", seconds, queues }),
      }),
    ),
    sqsCalls("W7", "raw", false),
    sqsCalls("W7b", "raw", true),
    sqsCalls("W7c", "sdk", false),
    sqsCalls("W7d", "sdk", true),
    jobs(),
  ];
}

/** W8: compares KQueuey's worker with job libraries. */
function jobs(): Workload {
  return loadWorkload({
    name: "W8",
    title: "job throughput and latency",
    bodyBytes: 1_024,
    appliesTo: ({ name }) => ["kqueuey", "bullmq", "pg-boss"].includes(name),
    mainMetric: "perSecond",
    unit: "jobs/s",
    work: ({ seconds }) => ({
      kind: "jobs",
      seconds,
      window: WINDOW,
      concurrency: 50,
      rate: 500,
    }),
  });
}

const SQS_CALLERS = 64;
/** At ten messages per call, this stays below the SQS limit on in-flight messages. */
const SQS_CALLS = 10_000;
const SQS_BODY_BYTES = 128;

/** W7: calls the leader's SQS API with raw HTTP or the AWS SDK, with or without signature verification. */
function sqsCalls(name: string, generator: "raw" | "sdk", signed: boolean): Workload {
  const clientName = generator === "raw" ? "raw HTTP" : "@aws-sdk/client-sqs";
  const credentials = { accessKeyId: "BENCH", secretAccessKey: "secret" };
  const server = kqueueyWith((folder) => {
    if (!signed) return [];
    const file = join(folder, "access-keys.yaml");
    writeFileSync(file, `${credentials.accessKeyId}: ${credentials.secretAccessKey}\n`);
    return ["--auth", "keys", "--access-keys-file", file];
  });
  return {
    name,
    title: `SQS API, ${SQS_CALLERS} callers, ${clientName}, signatures ${signed ? "verified" : "not verified"}`,
    bodyBytes: SQS_BODY_BYTES,
    appliesTo: kqueueyOnly,
    mainMetric: "sendBatchLeaderCpuMicros",
    unit: "µs per call",
    moreIsBetter: false,
    swept: false,
    run: async (_system, tuning) => {
      const plainServerCpuMicros = await plainServerMicros(SQS_CALLERS, SQS_BODY_BYTES);
      const measurements = await runTrial({
        system: server,
        tuning,
        bodyBytes: SQS_BODY_BYTES,
        warmUpSeconds: 0,
        work: {
          kind: "sqs",
          callers: SQS_CALLERS,
          calls: SQS_CALLS,
          generator,
          ...(signed ? { credentials } : {}),
        },
      });
      return { ...measurements, plainServerCpuMicros };
    },
  };
}

const allSystems = (): boolean => true;
const replicated = (system: System): boolean =>
  ["kqueuey", "nats", "rabbitmq"].includes(system.name);
const kqueueyOnly = (system: System): boolean => system.name === "kqueuey";

interface LoadWorkload extends Pick<Workload, "name" | "title" | "appliesTo" | "mainMetric"> {
  /** Defaults to 128. */
  readonly bodyBytes?: number;
  readonly unit?: string;
  readonly moreIsBetter?: boolean;
  readonly swept?: boolean;
  /** Defaults to `Settings.warmUpSeconds`. */
  readonly warmUpSeconds?: number;
  work(settings: Settings): WorkloadSpec;
}

/** Defines a workload that runs one load process against a new cluster. */
function loadWorkload(definition: LoadWorkload): Workload {
  const bodyBytes = definition.bodyBytes ?? 128;
  return {
    name: definition.name,
    title: `${definition.title}, ${bodyBytes} B`,
    bodyBytes,
    appliesTo: definition.appliesTo,
    mainMetric: definition.mainMetric,
    unit: definition.unit ?? "messages/s",
    moreIsBetter: definition.moreIsBetter ?? true,
    swept: definition.swept ?? false,
    run: (system, tuning, settings) => {
      const warmUpSeconds = definition.warmUpSeconds ?? settings.warmUpSeconds;
      return runTrial({
        system,
        tuning,
        bodyBytes,
        warmUpSeconds,
        work: definition.work(settings),
      });
    },
  };
}

function throughputAt(bodyBytes: number): Workload {
  return loadWorkload({
    name: "W1",
    title: "batched throughput",
    bodyBytes,
    appliesTo: allSystems,
    mainMetric: "perSecond",
    swept: true,
    work: ({ seconds }) => ({ kind: "throughput", seconds, window: WINDOW }),
  });
}

function backlogWorkload(): Workload {
  return {
    name: "W5",
    title: "throughput, memory and restart time with a backlog, 128 B",
    bodyBytes: 128,
    appliesTo: kqueueyOnly,
    mainMetric: "rateRatio",
    unit: "",
    moreIsBetter: true,
    swept: false,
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
  let waiting = 0;
  let emptyQueueRate = 0;
  for (const target of settings.growth) {
    if (target > waiting) {
      await runLoad(running, { ...common, work: { kind: "fill", messages: target - waiting } });
      waiting = target;
    }
    const { seconds } = settings;
    const work = { kind: "throughput", seconds, window: WINDOW } as const;
    const { perSecond = 0, residentMiB = 0 } = await runLoad(running, { ...common, work });
    if (target === 0) emptyQueueRate = perSecond;
    measurements[`perSecondAt${target}`] = perSecond;
    measurements[`residentMiBAt${target}`] = residentMiB;
    if (emptyQueueRate > 0) measurements["rateRatio"] = perSecond / emptyQueueRate;
  }
  measurements["restartMs"] = await running.restart();
  return measurements;
}
