/**
 * Compares the CPU time of every operation, a start and a snapshot on a new, a restored and a ten-year-old cluster.
 *
 * Programs of the equivalence test run on one simulated node, which restarts at its age once the queues exist. A step
 * costs the least CPU time of its repetitions, and an operation costs the mean of the steps that call it. These times
 * include the client and the simulator. Steps that wait for timers mostly measure idling, so they count only for the
 * operations that have no other steps.
 *
 * Run: npm run bench:ageing
 */
import { OPERATIONS } from "../../../../packages/server/src/broker/operations.ts";
import { ageCluster, awaitSettled } from "../../../../packages/sim/src/ageing/age-cluster.ts";
import type { Age } from "../../../../packages/sim/src/cluster/observer.ts";
import { backupOfAllGroups } from "../../../../packages/sim/test/harness/backups.ts";
import { Caller } from "./caller.ts";
import { Deployment } from "./deployment.ts";
import type { ProgramKind } from "./generators/choices.ts";
import { REFERENCE } from "./layouts.ts";
import { generateProgram, type Line, PROGRAM_KINDS, runLine } from "./program.ts";
import { ROUND_MS } from "./timing.ts";

const RATIO_MAX = 1.5;
const REPETITIONS = 2;
const SEEDS_MAX = 40;
/** A step that takes this much virtual time has waited for a timer. */
const WAIT_MS = 1_000;
const TEN_YEARS_S = 10 * 365 * 86_400;
const NEW: Age = { index: 1_000, term: 10 };
const RESTORED: Age = { ...NEW, isRestored: true };
const OLD: Age = {
  index: 3_000 * TEN_YEARS_S,
  term: 1_000_000,
  clusterMs: 1_000 * TEN_YEARS_S,
  nextQueueId: TEN_YEARS_S,
  nextNumber: 100_000 * TEN_YEARS_S,
};
const AGES = [NEW, RESTORED, OLD];

/** A program whose first `opening` lines create its queues. */
interface Workload {
  readonly seed: number;
  readonly lines: readonly Line[];
  readonly opening: number;
  /** The operations that have had an effect. */
  readonly covered: readonly string[];
}

/** The CPU time of one step, and the rows of the report for which it counts. */
interface Sample {
  readonly rows: readonly string[];
  readonly micros: number;
  readonly hasWaited?: boolean;
}

/** Leaves out the compiler's threads, whose work would count for unrelated steps. Node 20 cannot tell them apart. */
function cpuMicros(): number {
  const clocks: NodeJS.Process & { threadCpuUsage?(): NodeJS.CpuUsage } = process;
  // On Linux, reading the time of the process also updates that of the thread, which otherwise advances in ticks.
  const ofProcess = clocks.cpuUsage();
  const { user, system } = clocks.threadCpuUsage?.() ?? ofProcess;
  return user + system;
}

function measure(row: string, work: () => void): Sample {
  const before = cpuMicros();
  work();
  return { rows: [row], micros: cpuMicros() - before };
}

async function replay({ seed, lines, opening }: Workload, age: Age): Promise<Sample[]> {
  const deployment = new Deployment(REFERENCE, seed);
  const { sim } = deployment;
  const caller = new Caller(deployment);
  for (const line of lines.slice(0, opening)) await runLine(caller, line);
  ageCluster(sim, age);
  await deployment.runLine(0, () => deployment.sleep(ROUND_MS - (deployment.elapsedMs % ROUND_MS)));
  const samples: Sample[] = [];
  for (const line of lines.slice(opening)) {
    const startMs = deployment.elapsedMs;
    let micros = 0;
    // The checks of the invariants that follow each step are not measured.
    const run: Line["step"]["run"] = () => {
      const before = cpuMicros();
      return line.step.run(caller).finally(() => {
        micros = cpuMicros() - before;
      });
    };
    await runLine(caller, { ...line, step: { ...line.step, run } });
    samples.push({
      rows: [...deployment.called],
      hasWaited: deployment.elapsedMs - startMs >= WAIT_MS,
      micros,
    });
  }
  for (const id of sim.ids) {
    samples.push(measure("snapshot", () => backupOfAllGroups(sim, id)));
    sim.crash(id, "process");
    samples.push(
      measure("start", () => {
        sim.start(id);
        awaitSettled(sim);
      }),
    );
  }
  return samples;
}

/** Generates programs until each operation of their kind has had an effect. It also warms up the compiler. */
async function chooseWorkloads(kind: ProgramKind): Promise<Workload[]> {
  const workloads: Workload[] = [];
  let focus = kind.required.filter((name) => name in OPERATIONS);
  for (let seed = 1; focus.length > 0 && seed <= SEEDS_MAX; seed++) {
    let opening = 0;
    const openingSteps: ProgramKind["openingSteps"] = (choices) => {
      const steps = kind.openingSteps(choices);
      opening = steps.length;
      return steps;
    };
    const { lines, effective } = await generateProgram(seed, {
      kind: { ...kind, openingSteps, closingSteps: () => [] },
      focus,
    });
    workloads.push({
      seed,
      lines,
      opening,
      covered: [...effective].filter((name) => name in OPERATIONS),
    });
    focus = focus.filter((name) => !effective.has(name));
  }
  if (focus.length > 0) throw new Error(`no program had an effect with ${focus.join(", ")}`);
  return withoutRedundant(workloads);
}

function withoutRedundant(workloads: Workload[]): Workload[] {
  return workloads.reduce((kept, workload) => {
    const others = kept.filter((each) => each !== workload);
    const covered = new Set(others.flatMap((each) => each.covered));
    return workload.covered.every((name) => covered.has(name)) ? others : kept;
  }, workloads);
}

const workloads: Workload[] = [];
for (const kind of PROGRAM_KINDS) workloads.push(...(await chooseWorkloads(kind)));

// The order of the ages rotates, so that none of them always runs with the most optimised code.
const best = new Map(AGES.map((age) => [age, new Map<string, Sample>()]));
for (let turn = 0; turn < REPETITIONS; turn++)
  for (const [number, workload] of workloads.entries())
    for (const [age, steps] of [...best, ...best].slice(turn % best.size).slice(0, best.size))
      for (const [at, sample] of (await replay(workload, age)).entries()) {
        const key = `${number} ${at}`;
        if (sample.micros <= (steps.get(key) ?? sample).micros) steps.set(key, sample);
      }

console.log("| Operation | New, µs | Restored / new | Ten years / new |\n|---|---|---|---|");
for (const row of [...Object.keys(OPERATIONS), "start", "snapshot"]) {
  const [young = 0, ...others] = [...best.values()].map((steps) => {
    const all = [...steps.values()].filter(({ rows }) => rows.includes(row));
    const immediate = all.filter(({ hasWaited }) => hasWaited !== true);
    const samples = immediate.length > 0 ? immediate : all;
    return samples.reduce((sum, { micros }) => sum + micros, 0) / samples.length;
  });
  const ratios = others.map((micros) => micros / young);
  console.log(
    `| ${[row, young.toFixed(0), ...ratios.map((ratio) => ratio.toFixed(2))].join(" | ")} |`,
  );
  if (!ratios.every((ratio) => ratio <= RATIO_MAX)) process.exitCode = 1;
}
if (process.exitCode === 1) console.log(`FAILED: a ratio is missing or above ${RATIO_MAX}`);
