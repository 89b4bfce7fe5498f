/**
 * Measures the workload `fleet`. Its cases run one after another on the same servers, because the idle clients of one
 * case would count towards the CPU time of another. Each case reports one figure as the metric `result`.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { FleetSpec, Measurements } from "../load-protocol.ts";
import { formatValue } from "../report.ts";
import { cpuSeconds, memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";

interface FleetCase {
  readonly name: string;
  readonly measure: (run: Run, subjects: readonly Subject[]) => Promise<void>;
}

/** The fleet from which each case states its differences. */
export const DEFAULT_FLEET: Omit<FleetSpec, "name"> = {
  queues: 1,
  producers: 100,
  workers: 100,
  concurrency: 10,
  handlerMs: 10,
  hasRenewalThreads: false,
};

/** The cases, in the order in which they run. */
export const FLEET_CASES: readonly FleetCase[] = [
  { name: "one-queue", measure: (run, subjects) => measureSaturation(run, subjects, 1) },
  { name: "many-queues", measure: (run, subjects) => measureSaturation(run, subjects, 50) },
  { name: "burst", measure: measureBurst },
  { name: "light-load", measure: measureLightLoad },
  { name: "idle-workers", measure: measureIdleWorkers },
  { name: "running-jobs", measure: measureRunningJobs },
  { name: "rare-job", measure: measureRareJob },
];

const SATURATE = { kind: "fleet", step: "saturate" } as const;
const SERVER_CPU = "server CPU, % of a core";
/** The time in which the servers finish the work of a fleet's start, before their CPU time is measured. */
const SETTLE_MS = 4_000;
/** The observation lasts as long as a long poll, so that every worker polls once. */
const IDLE = { workers: 1_500, observeMs: 20_000 };
/** The observation lasts as long as BullMQ's interval between renewals, which is longer than KQueuey's. */
const RUNNING = { workers: 30, jobsPerWorker: 100, arrivalMs: 10_000, observeMs: 15_000 };
const LIGHT = { jobs: 50, gapMs: 200 };
const RARE = { jobs: 2, gapMs: 11_000 };

/** Warms up all systems, and measures the selected cases. */
export async function measureFleet(run: Run): Promise<void> {
  const subjects = await run.startAll();
  // Few clients cause many small writes, so the servers compile the code that a light load needs.
  const spec = { ...DEFAULT_FLEET, name: "warm-up", queues: 6, producers: 12, workers: 12 };
  await withFleet(run, subjects, spec, (opened) =>
    warmUp(
      run,
      opened.map((subject) => seriesOf(subject, SATURATE)),
    ),
  );
  for (const { measure } of run.select(FLEET_CASES)) await measure(run, subjects);
}

function measureSaturation(run: Run, subjects: readonly Subject[], queues: number): Promise<void> {
  const title = `200 clients on ${queues === 1 ? "one queue" : `${queues} queues`}: jobs/s`;
  const spec = { ...DEFAULT_FLEET, name: `saturated-${queues}`, queues };
  return withFleet(run, subjects, spec, async (opened) => {
    const series = opened.map((subject) =>
      reporting("perSecond", seriesOf(subject, SATURATE, title)),
    );
    await sampleInTurns(run, await warmUp(run, series, run.settings.warmUpSeconds / 3));
  });
}

function measureBurst(run: Run, subjects: readonly Subject[]): Promise<void> {
  const spec = { ...DEFAULT_FLEET, name: "burst", producers: 1, handlerMs: 1_000 };
  const title = "A burst of 100 jobs: idle workers reached, of 100";
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      for (let round = 0; round < run.settings.samples; round++) {
        const { workersReached = 0, ...values } = await subject.apply(
          { kind: "fleet", step: "burst", jobs: spec.workers },
          0,
        );
        run.record(subject.system, title, round, { result: workersReached, ...values });
      }
    }),
  );
}

function measureLightLoad(run: Run, subjects: readonly Subject[]): Promise<void> {
  const spec = { ...DEFAULT_FLEET, name: "light", queues: 3, producers: 3, workers: 3 };
  const [title, jobs] = [`5 jobs/s: ${SERVER_CPU}`, run.scaled(LIGHT.jobs)];
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      await pace(subject, run.scaled(SETTLE_MS / LIGHT.gapMs), run.scaled(SETTLE_MS));
      run.record(subject.system, title, 0, await serverCpu(subject, jobs, jobs * LIGHT.gapMs));
    }),
  );
}

function measureIdleWorkers(run: Run, subjects: readonly Subject[]): Promise<void> {
  const workers = run.scaled(IDLE.workers);
  const spec = { ...DEFAULT_FLEET, name: "idle", queues: 50, producers: 0, workers };
  const title = `${formatValue(workers)} idle workers: ${SERVER_CPU}`;
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      await pause(run.scaled(SETTLE_MS));
      run.record(subject.system, title, 0, await serverCpu(subject, 0, run.scaled(IDLE.observeMs)));
    }),
  );
}

/** Each system runs alone, because the renewals of one can keep a whole core busy. */
async function measureRunningJobs(run: Run, subjects: readonly Subject[]): Promise<void> {
  const workers = run.scaled(RUNNING.workers);
  const jobs = workers * RUNNING.jobsPerWorker;
  const spec: FleetSpec = {
    name: "running",
    queues: 3,
    producers: workers,
    workers,
    // A worker never becomes full, so no job waits in a prefetch buffer.
    concurrency: jobs,
    handlerMs: undefined,
    hasRenewalThreads: true,
  };
  const title = `${formatValue(jobs)} running jobs: ${SERVER_CPU}`;
  for (const alone of subjects) {
    await withFleet(run, [alone], spec, (opened) =>
      atOnce(run, opened, title, async (subject) => {
        // The first jobs start the renewal threads, which would otherwise delay the arrivals and bunch them together.
        await pace(subject, 2 * workers, run.scaled(SETTLE_MS));
        await pace(subject, jobs - 2 * workers, run.scaled(RUNNING.arrivalMs));
        await pause(run.scaled(SETTLE_MS));
        run.record(
          subject.system,
          title,
          0,
          await serverCpu(subject, 0, run.scaled(RUNNING.observeMs)),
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
    name: "rare",
    producers: 1,
    workers: 1,
    hasRenewalThreads: true,
  };
  const gapMs = run.scaled(RARE.gapMs);
  const title = `A job every ${gapMs / 1_000} s: client CPU, ms per job`;
  return withFleet(run, subjects, spec, (opened) =>
    atOnce(run, opened, title, async (subject) => {
      await pace(subject, 1, gapMs);
      for (let round = 0; round < RARE.jobs; round++) {
        const { clientCpuMs = 0, ...values } = await pace(subject, 1, gapMs);
        run.record(subject.system, title, round, { result: clientCpuMs, ...values });
      }
    }),
  );
}

/** Passes `work` the subjects whose fleet has started. A repeated job or a worker's error is reported as a failure. */
async function withFleet(
  run: Run,
  subjects: readonly Subject[],
  spec: FleetSpec,
  work: (opened: readonly Subject[]) => Promise<unknown>,
): Promise<void> {
  const opened = await atOnce(run, subjects, spec.name, async (subject) => {
    await subject.apply({ kind: "fleet", step: "create-queues", spec }, 0);
    await subject.apply({ kind: "fleet", step: "open", spec }, 0);
  });
  await work(opened);
  await atOnce(run, opened, spec.name, async (subject) => {
    const { workerErrors = 0, duplicated = 0 } = await subject.apply(
      { kind: "fleet", step: "close" },
      0,
    );
    if (workerErrors + duplicated > 0)
      throw new Error(
        `the workers reported ${workerErrors} errors and repeated ${duplicated} jobs`,
      );
  });
}

/** Runs `work` for all subjects concurrently, and returns those for which it succeeded. */
async function atOnce(
  run: Run,
  subjects: readonly Subject[],
  what: string,
  work: (subject: Subject) => Promise<void>,
): Promise<Subject[]> {
  const succeeded = await Promise.all(
    subjects.map((subject) => run.attempt(`${subject.system.title}, ${what}`, () => work(subject))),
  );
  return subjects.filter((_, index) => succeeded[index]);
}

function reporting(metric: string, series: Series): Series {
  const sample = async (ms: number): Promise<Measurements> => {
    const values = await series.sample(ms);
    return { result: values[metric] ?? 0, ...values };
  };
  return { ...series, sample };
}

/** Measures the CPU use of all servers together, in percent of one core, while the fleet gets `jobs` new jobs. */
async function serverCpu(subject: Subject, jobs: number, ms: number): Promise<Measurements> {
  const { pids } = subject.running;
  const [before, startedMs] = [cpuSeconds(pids), performance.now()];
  const values = await pace(subject, jobs, ms);
  const seconds = (performance.now() - startedMs) / 1_000;
  return { result: (100 * (cpuSeconds(pids) - before)) / seconds, ...values, ...memoryOf(pids) };
}

function pace(subject: Subject, jobs: number, ms: number): Promise<Measurements> {
  return subject.apply({ kind: "fleet", step: "pace", jobs }, ms);
}
