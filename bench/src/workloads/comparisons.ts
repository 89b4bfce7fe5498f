/** Measures the workloads that apply the same loads to one cluster of each system. */
import type { Load, SqsSpec } from "../load-protocol.ts";
import { FEATURES, type Feature } from "../loads/features.ts";
import { cpuSeconds, jvmCompilerSeconds } from "../resource-usage.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";
import { elasticmq } from "../systems/elasticmq.ts";
import type { StartOptions } from "../systems/system.ts";

/** Plain jobs first warm up the code that all features share, for this many times the warm-up of one feature. */
const SHARED_WARM_UPS = 8;
/** A JVM is warm when its compiler uses less than this share of its CPU time. */
const WARM_JVM_COMPILER_SHARE = 0.05;

/** The sizes of KQueuey's cluster in the workload `sqs`. ElasticMQ always has one server. */
export const SQS_CLUSTERS = [
  { name: "one-node", title: "One KQueuey node", nodes: 1 },
  { name: "three-nodes", title: "Three KQueuey nodes", nodes: 3 },
] as const;

/** Compares all systems under one load. */
export async function compareLoad(run: Run, load: Load, options: StartOptions = {}): Promise<void> {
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
  const series: Series[] = [];
  for (const feature of run.select(FEATURES)) {
    const ofFeature: Series[] = [];
    for (const subject of subjects) {
      await run.attempt(`${subject.system.title}, ${feature.title}`, async () => {
        if (await hasFeature(subject, feature))
          ofFeature.push(
            seriesOf(subject, { kind: "feature", feature: feature.name }, feature.title),
          );
      });
    }
    const { warmUps = 1 } = feature;
    series.push(...(await warmUp(run, ofFeature, (warmUps - 1) * run.settings.warmUpSeconds)));
  }
  await sampleInTurns(run, await warmUp(run, series));
}

/** Compares all systems under SQS calls, whose signatures KQueuey verifies. Each case starts new servers. */
export async function compareSqs(run: Run, load: SqsSpec): Promise<void> {
  for (const { title, nodes } of run.select(SQS_CLUSTERS)) {
    const subjects = await run.startAll({ security: "signatures", nodes });
    const series = subjects.map((subject) => {
      const { system } = subject;
      const isSingleNode = nodes === 1 && system !== elasticmq;
      return {
        ...seriesOf(subject, load, title),
        system: isSingleNode ? { ...system, variant: "1 node, fsync" } : system,
      };
    });
    const warm = await warmUp(run, series);
    const pids = subjects.find(({ system }) => system === elasticmq)?.running.pids ?? [];
    const [compiler, total] = [jvmCompilerSeconds(pids), cpuSeconds(pids)];
    await sampleInTurns(run, warm);
    const share = (jvmCompilerSeconds(pids) - compiler) / (cpuSeconds(pids) - total);
    if (share > WARM_JVM_COMPILER_SHARE)
      console.log(
        `${elasticmq.title} spent ${Math.round(100 * share)} % of its CPU time on compiling during the samples, so it may need a longer --warm-up.`,
      );
    await run.stopAll();
  }
}

/** Asks the load process, because only it has the client library of the subject's version. */
async function hasFeature(subject: Subject, { name, title }: Feature): Promise<boolean> {
  const { isSupported } = await subject.apply({ kind: "check-feature", feature: name }, 0);
  if (isSupported === 0) console.log(`${subject.system.title} lacks the feature "${title}".`);
  return isSupported === 1;
}
