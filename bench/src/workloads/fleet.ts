/**
 * Measures the workload `fleet`. Its cases run one after another on the same servers, because the idle clients of one
 * case would count towards the CPU time of another. Each case reports one figure as the metric `result`.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { FleetSpec, Load, Measurements } from "../load-protocol.ts";
import { formatValue } from "../report.ts";
import { cpuSeconds, memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import type { ChartOptions, Panel } from "../workload.ts";
import { atOnce, DEFAULT_FLEET, SATURATE, warmUpServers, withFleet } from "./open-fleet.ts";

/** A case in which the 200 clients of the default fleet work, and the systems take turns. */
interface BusyCase {
  readonly name: string;
  readonly title: string;
  readonly queues: number;
  readonly load: Load;
  /** The duration of a sample, as a multiple of `--seconds`. */
  readonly length: number;
  readonly resultOf: (values: Measurements) => number;
}

/** A case that has its own fleet. */
interface SeparateCase {
  readonly name: string;
  readonly measure: (run: Run, subjects: readonly Subject[]) => Promise<void>;
}

const MANY_QUEUES = 50;
const SERVER_CPU = "server CPU, % of a core";
/** The time in which the servers finish the work of a fleet's start, before their CPU time is measured. */
const SETTLE_MS = 4_000;
/** The observation lasts as long as a long poll, so that every worker polls once. */
const IDLE = { workers: 1_500, observeMs: 20_000 };
/** The observation lasts as long as BullMQ's interval between renewals, which is longer than KQueuey's. */
const RUNNING = { workers: 30, jobsPerWorker: 100, arrivalMs: 10_000, observeMs: 15_000 };
/** The client does one-time work, such as compiling its code, during the first four intervals. */
const RARE = { warmUpJobs: 4, jobs: 2, gapMs: 11_000 };

const TITLES = {
  idleCpu: (workers: number) => `${formatValue(workers)} idle workers: ${SERVER_CPU}`,
  idleMemory: (workers: number) =>
    `${formatValue(workers)} idle workers, after the load: memory of all servers, MiB`,
  runningCpu: (jobs: number) => `${formatValue(jobs)} running jobs: ${SERVER_CPU}`,
};

const BUSY_CASES: readonly BusyCase[] = [
  saturated("one-queue", 1),
  cpuPerJob("medium-load", 200, 1),
  cpuPerJob("light-load", 20, 2),
  saturated("many-queues", MANY_QUEUES),
  {
    name: "latency",
    title: `200 jobs/s on ${MANY_QUEUES} queues: send to handler, p50 in ms`,
    queues: MANY_QUEUES,
    load: { kind: "fleet", step: "steady", rate: 200 },
    length: 1,
    resultOf: ({ jobP50Ms = 0 }) => jobP50Ms,
  },
];

const SEPARATE_CASES: readonly SeparateCase[] = [
  { name: "idle-workers", measure: measureIdleWorkers },
  { name: "running-jobs", measure: measureRunningJobs },
  { name: "burst", measure: measureBurst },
  { name: "rare-job", measure: measureRareJob },
];

/** The cases, in the order in which they run. */
export const FLEET_CASES: readonly { readonly name: string }[] = [...BUSY_CASES, ...SEPARATE_CASES];

/** The chart of the README. It has every case that measures the speed or the cost of the servers. */
export const FLEET_CHART: ChartOptions = {
  title: "Small jobs from many clients, on three replicas with fsync",
  metric: "result",
  systems: ["kqueuey", "rabbitmq", "nats"],
  panels: [
    ...BUSY_CASES.filter(({ load }) => load === SATURATE).map(({ title }) =>
      panel(title, "higher"),
    ),
    ...[
      ...BUSY_CASES.filter(({ load }) => load !== SATURATE).map(({ title }) => title),
      TITLES.runningCpu(RUNNING.workers * RUNNING.jobsPerWorker),
      TITLES.idleCpu(IDLE.workers),
      TITLES.idleMemory(IDLE.workers),
    ].map((title) => panel(title, "lower")),
  ],
};

/** Warms up all systems, and measures the selected cases. */
export async function measureFleet(run: Run): Promise<void> {
  const subjects = await run.startAll();
  await warmUpServers(run, subjects);
  for (const queues of [1, MANY_QUEUES]) await measureBusyFleet(run, subjects, queues);
  for (const { measure } of run.select(SEPARATE_CASES)) await measure(run, subjects);
}

function saturated(name: string, queues: number): BusyCase {
  return {
    name,
    title: `200 clients on ${queues === 1 ? "one queue" : `${queues} queues`}: jobs/s`,
    queues,
    load: SATURATE,
    length: 1,
    resultOf: ({ perSecond = 0 }) => perSecond,
  };
}

function cpuPerJob(name: string, rate: number, length: number): BusyCase {
  return {
    name,
    title: `${rate} jobs/s on one queue: server CPU, ms per job`,
    queues: 1,
    load: { kind: "fleet", step: "steady", rate },
    length,
    resultOf: ({ serverMicros = 0 }) => serverMicros / 1_000,
  };
}

function panel(caseTitle: string, better: Panel["better"]): Panel {
  return { caseTitle, better };
}

/** Measures the selected cases that have this number of queues. They share one fleet and its warm-up. */
async function measureBusyFleet(
  run: Run,
  subjects: readonly Subject[],
  queues: number,
): Promise<void> {
  const cases = run.select(BUSY_CASES).filter((each) => each.queues === queues);
  if (cases.length === 0) return;
  const { warmUpSeconds } = run.settings;
  await withFleet(run, subjects, { ...DEFAULT_FLEET, queues }, async (opened) => {
    const saturating = opened.map((subject) => seriesOf(subject, SATURATE));
    await warmUp(run, saturating, warmUpSeconds / 2);
    for (const busyCase of cases) {
      const series = opened.map((subject) => busySeries(subject, busyCase));
      // A short turn lets each system finish the deferred work of the previous load.
      await sampleInTurns(run, await warmUp(run, series, Math.min(warmUpSeconds, 1)));
    }
  });
}

function busySeries(subject: Subject, { title, load, length, resultOf }: BusyCase): Series {
  const sample = async (ms: number): Promise<Measurements> => {
    const values = await subject.sample(load, length * ms);
    return { result: resultOf(values), ...values };
  };
  return { system: subject.system, caseTitle: title, sample };
}

function measureBurst(run: Run, subjects: readonly Subject[]): Promise<void> {
  const spec = { ...DEFAULT_FLEET, producers: 1, handlerMs: 1_000 };
  const title = "A burst of 100 jobs: idle workers reached, of 100";
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      for (let round = 0; round < run.settings.samples; round++) {
        const { workersReached = 0, ...values } = await subject.apply(
          { kind: "fleet", step: "burst", jobs: spec.workers },
          0,
        );
        run.record(subject.system, { caseTitle: title }, round, {
          result: workersReached,
          ...values,
        });
      }
    }),
  );
}

function measureIdleWorkers(run: Run, subjects: readonly Subject[]): Promise<void> {
  const workers = run.scaled(IDLE.workers);
  const spec = { ...DEFAULT_FLEET, queues: MANY_QUEUES, producers: 0, workers };
  const title = TITLES.idleCpu(workers);
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      await pause(run.scaled(SETTLE_MS));
      const values = await serverCpu(subject, run.scaled(IDLE.observeMs));
      run.record(subject.system, { caseTitle: title }, 0, values);
      const result = values["anonymousMiB"] ?? 0;
      run.record(subject.system, { caseTitle: TITLES.idleMemory(workers) }, 0, { result });
    }),
  );
}

/** Each system runs alone, because the renewals of one can keep a whole core busy. */
async function measureRunningJobs(run: Run, subjects: readonly Subject[]): Promise<void> {
  const workers = run.scaled(RUNNING.workers);
  const jobs = workers * RUNNING.jobsPerWorker;
  const spec: FleetSpec = {
    ...DEFAULT_FLEET,
    queues: 3,
    producers: workers,
    workers,
    // A worker never becomes full, so no job waits in a prefetch buffer.
    concurrency: jobs,
    handlerMs: undefined,
    hasRenewalThreads: true,
  };
  const title = TITLES.runningCpu(jobs);
  for (const alone of subjects) {
    await withFleet(run, [alone], spec, (opened) =>
      atOnce(run, opened, title, async (subject) => {
        // The first jobs start the renewal threads, which would otherwise delay the arrivals and bunch them together.
        await pace(subject, 2 * workers, run.scaled(SETTLE_MS));
        await pace(subject, jobs - 2 * workers, run.scaled(RUNNING.arrivalMs));
        await pause(run.scaled(SETTLE_MS));
        run.record(
          subject.system,
          { caseTitle: title },
          0,
          await serverCpu(subject, run.scaled(RUNNING.observeMs)),
        );
      }),
    );
  }
}

/** The clients run in a new process, which has neither the compiled code nor the garbage of the other cases. */
function measureRareJob(run: Run, subjects: readonly Subject[]): Promise<void> {
  for (const subject of subjects) subject.stopLoadProcess();
  const spec = {
    ...DEFAULT_FLEET,
    producers: 1,
    workers: 1,
    hasRenewalThreads: true,
  };
  const gapMs = run.scaled(RARE.gapMs);
  const title = `A job every ${gapMs / 1_000} s: client CPU, ms per job`;
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      await pace(subject, RARE.warmUpJobs, RARE.warmUpJobs * gapMs);
      for (let round = 0; round < RARE.jobs; round++) {
        const { clientCpuMs = 0, ...values } = await pace(subject, 1, gapMs);
        run.record(subject.system, { caseTitle: title }, round, { result: clientCpuMs, ...values });
      }
    }),
  );
}

/** Measures the CPU use of all servers together, in percent of one core, while the fleet gets no new jobs. */
async function serverCpu(subject: Subject, ms: number): Promise<Measurements> {
  const { pids } = subject.running;
  const [before, startedMs] = [cpuSeconds(pids), performance.now()];
  const values = await pace(subject, 0, ms);
  const seconds = (performance.now() - startedMs) / 1_000;
  return { result: (100 * (cpuSeconds(pids) - before)) / seconds, ...values, ...memoryOf(pids) };
}

function pace(subject: Subject, jobs: number, ms: number): Promise<Measurements> {
  return subject.apply({ kind: "fleet", step: "pace", jobs }, ms);
}
