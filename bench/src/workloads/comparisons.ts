/** Measures the workloads that apply the same loads to one cluster of each system. */
import type { Load, SqsSpec } from "../load-protocol.ts";
import { FEATURES } from "../loads/features.ts";
import { cpuSeconds, jvmCompilerSeconds, memoryOf } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import { bullmq } from "../systems/bullmq.ts";
import { elasticmq } from "../systems/elasticmq.ts";
import { kafka } from "../systems/kafka.ts";
import type { StartOptions } from "../systems/system.ts";

/** Plain jobs first warm up the code that all features share, for this many times the warm-up of one feature. */
const SHARED_WARM_UPS = 8;
/** The JVM's own warm-up has few callers, because many request threads would take the cores from its compiler. */
const JVM_WARM_UP = { callers: 6, stepSeconds: 5, warmUpsMax: 6 } as const;
/** A JVM is warm when its compiler uses less than this share of its CPU time in consecutive steps. */
const WARM_JVM = { compilerShareMax: 0.05, steps: 2 } as const;

/** Compares all systems under one load. */
export async function compareLoad(run: Run, load: Load, options: StartOptions = {}): Promise<void> {
  if (run.systems.includes(kafka)) return await compareInSequence(run, load);
  const subjects = await run.startAll(options);
  const series = subjects.map((subject) => seriesOf(subject, load));
  await sampleInTurns(run, await warmUp(run, series));
  for (const subject of subjects)
    await run.attempt(subject.system.title, () => subject.assertReplicas());
}

/** Measures every feature in each round, so that the state which the features leave behind affects all of them. */
export async function compareFeatures(run: Run): Promise<void> {
  const subjects = await run.startAll();
  const plain = subjects.map((subject) => seriesOf(subject, { kind: "feature", feature: "plain" }));
  await warmUp(run, plain, SHARED_WARM_UPS * run.settings.warmUpSeconds);
  const series = run
    .select(FEATURES)
    .flatMap((feature) =>
      subjects
        .filter(({ system }) => system !== bullmq || feature.bullmq !== undefined)
        .map((subject) =>
          seriesOf(subject, { kind: "feature", feature: feature.name }, feature.title),
        ),
    );
  await sampleInTurns(run, await warmUp(run, series));
}

/** Compares all systems under SQS calls, whose signatures KQueuey verifies. */
export async function compareSqs(run: Run, load: SqsSpec): Promise<void> {
  const subjects = await run.startAll({ security: "signatures" });
  const jvm = subjects.find(({ system }) => system === elasticmq);
  if (jvm !== undefined)
    await warmUpJvm(jvm, load, JVM_WARM_UP.warmUpsMax * run.settings.warmUpSeconds);
  const series = subjects.map((subject) => seriesOf(subject, load));
  await sampleInTurns(run, await warmUp(run, series));
}

/** Kafka's load process cannot pause between samples, so each system runs alone for one long sample. */
async function compareInSequence(run: Run, load: Load): Promise<void> {
  const { warmUpSeconds, samples, seconds } = run.settings;
  const ms = samples * seconds * 1_000;
  for (const system of run.systems) {
    await run.attempt(system.title, async () => {
      const subject = await run.start(system);
      const { runOwnLoad, pids } = subject.running;
      if (runOwnLoad === undefined) await subject.apply(load, warmUpSeconds * 1_000);
      const values = await (runOwnLoad?.(warmUpSeconds, ms / 1_000) ?? subject.sample(load, ms));
      run.record(system, "", 0, { ...memoryOf(pids), ...values });
    });
    await run.stopAll();
  }
}

/** Loads a JVM alone until it has compiled its code, which takes several times as long as in V8. */
async function warmUpJvm(subject: Subject, load: SqsSpec, secondsMax: number): Promise<void> {
  const { callers, stepSeconds } = JVM_WARM_UP;
  const { pids } = subject.running;
  let warmSteps = 0;
  for (let seconds = stepSeconds; seconds <= secondsMax; seconds += stepSeconds) {
    const [compiler, total] = [jvmCompilerSeconds(pids), cpuSeconds(pids)];
    await subject.apply({ ...load, callers }, stepSeconds * 1_000);
    // Without `/proc`, the share is unknown and the warm-up runs to its limit.
    const share = (jvmCompilerSeconds(pids) - compiler) / (cpuSeconds(pids) - total);
    warmSteps = share < WARM_JVM.compilerShareMax ? warmSteps + 1 : 0;
    if (warmSteps === WARM_JVM.steps) return;
  }
  console.log(
    `${subject.system.title} may not be warm yet. A longer --warm-up gives it more time.`,
  );
}
