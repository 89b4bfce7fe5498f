/** Measures the rows `sqs`, `elasticmq` and `idle`, which share one load, one warm-up and one set of warm samples. */
import { setTimeout as pause } from "node:timers/promises";
import { largestResidentMiB } from "../resource-usage.ts";
import { median } from "../results.ts";
import { elasticmq } from "../systems/elasticmq.ts";
import { kqueueyAt, signatureFlags } from "../systems/kqueuey.ts";
import { SQS_CALLS } from "./loads.ts";
import { type SampleSeries, sampleInTurns, valuesOf } from "./sampling.ts";
import type { StageDeps } from "./stage.ts";
import type { Subject, SubjectOptions } from "./subject.ts";

const BURST_SECONDS = 5;
/** The JVM's own warm-up has few callers, because many request threads would take the cores from its compiler. */
const JVM_WARM_UP = { callers: 6, stepSeconds: 5, warmUpsMax: 6 } as const;
/** A JVM is warm when its compiler uses less than this share of its CPU time in consecutive steps. */
const WARM_JVM = { compilerShareMax: 0.05, steps: 2 } as const;

/** Compares the current version with the baseline, if there is one, and with ElasticMQ, if that row is selected. */
export async function measureSqsRows(
  deps: StageDeps,
  versions: readonly [SubjectOptions, ...SubjectOptions[]],
): Promise<void> {
  const { method, table, start } = deps;
  const peers: Subject[] = [];
  if (method.rows.includes("elasticmq")) {
    const peer = await start({ ...versions[0], name: "ElasticMQ", system: elasticmq });
    await warmUpJvm(peer, JVM_WARM_UP.warmUpsMax * method.warmUpSeconds);
    peers.push(peer);
  }
  const clusters: Subject[] = [];
  for (const version of versions) {
    clusters.push(await start({ ...version, system: kqueueyAt(version.checkout, signatureFlags) }));
  }
  if (method.rows.includes("idle")) addMemory(deps, clusters, "before any load");
  // In this order, each sample of the current version is next to both samples with which it is compared.
  const all = await sampleInTurns([...peers, ...clusters], SQS_CALLS, method);
  for (const series of all) table.addRates("sqs", series, "calls/s");
  const ofClusters = all.slice(peers.length);
  const [current, baseline] = ofClusters;
  if (current !== undefined && baseline !== undefined) table.addRatio("sqs", current, baseline);
  for (const peer of all.slice(0, peers.length)) {
    for (const series of ofClusters) table.addRatio("elasticmq", series, peer);
  }
  if (method.rows.includes("idle")) await measureAfterIdleness(deps, ofClusters);
}

/** Loads a JVM alone until it has compiled its code, which takes several times as long as in V8. */
async function warmUpJvm(subject: Subject, secondsMax: number): Promise<void> {
  const { callers, stepSeconds } = JVM_WARM_UP;
  let warmSteps = 0;
  for (let seconds = stepSeconds; seconds <= secondsMax; seconds += stepSeconds) {
    const sample = await subject.sample({ ...SQS_CALLS, callers }, stepSeconds * 1_000);
    const { perSecond = 0, compilerCpuSeconds = 0, serverCpuSeconds = 0 } = sample;
    // Without `/proc`, the share is unknown and the warm-up runs to its limit.
    const share = compilerCpuSeconds / serverCpuSeconds;
    const compiler = Number.isNaN(share)
      ? ""
      : `, JIT compiler ${Math.round(share * 100)} % of its CPU time`;
    console.log(
      `    ${subject.name} after ${seconds} s: ${Math.round(perSecond)} calls/s${compiler}`,
    );
    warmSteps = share < WARM_JVM.compilerShareMax ? warmSteps + 1 : 0;
    if (warmSteps === WARM_JVM.steps) return;
  }
  console.log(`    ${subject.name} may not be warm yet. A longer --warm-up gives it more time.`);
}

async function measureAfterIdleness(deps: StageDeps, warm: readonly SampleSeries[]): Promise<void> {
  const { method, table } = deps;
  const clusters = warm.map(({ subject }) => subject);
  const afterPause = `after ${method.idleSeconds} idle seconds`;
  addMemory(deps, clusters, "at the end of the load");
  await pause(method.idleSeconds * 1_000);
  addMemory(deps, clusters, afterPause);
  for (const { subject, samples } of warm) {
    const burst = await subject.sample(SQS_CALLS, BURST_SECONDS * 1_000);
    const series = { subject, warmUp: [], samples: [burst] };
    table.addRates("idle", series, `calls/s in the first ${BURST_SECONDS} s ${afterPause}`);
    const values = [(burst["perSecond"] ?? 0) / median(valuesOf(samples, "perSecond"))];
    table.add({
      row: "idle",
      subject: subject.name,
      measure: "rate relative to the warm rate",
      values,
    });
  }
}

function addMemory({ table }: StageDeps, clusters: readonly Subject[], when: string): void {
  for (const { name, running } of clusters) {
    const measure = `memory of the largest node ${when}, MiB`;
    table.add({ row: "idle", subject: name, measure, values: [largestResidentMiB(running.pids)] });
  }
}
