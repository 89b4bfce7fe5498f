/**
 * Measures the rows `restart` and `restart-reads`. A cluster is killed again directly after its first delivery. It
 * therefore takes no CPU time from the other cluster, and has little time for a checkpoint that would shorten its next
 * restart.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Measurements } from "../load-protocol.ts";
import { formatValue } from "../report.ts";
import { QUEUE } from "../trial.ts";
import { BODY_BYTES } from "./loads.ts";
import type { RowName } from "./method.ts";
import { ratiosOf, valuesOf } from "./sampling.ts";
import type { StageDeps } from "./stage.ts";
import type { Subject, SubjectOptions } from "./subject.ts";

/** The time between the last confirmed send and the crash, in which the slower follower can catch up. */
const CRASH_DELAY_MS = 3_000;
/** A restart takes much longer than a sample of load, so there is one pair of restarts for this many of samples. */
const PAIRS_PER_RESTART = 4;
const LARGE_BODY_BYTES = 1_024;

interface Backlog {
  readonly messages: number;
  readonly bodyBytes: number;
}

/** Restarts a cluster with a backlog and an empty cluster of the same version in turns. */
export async function measureRestartRow(deps: StageDeps, version: SubjectOptions): Promise<void> {
  const { method, table } = deps;
  const backlog = { messages: method.restartMessages, bodyBytes: BODY_BYTES };
  const empty = await startAndCrash(deps, version, { ...backlog, messages: 0 });
  const full = await startAndCrash(deps, version, backlog);
  const ofFull: Measurements[] = [];
  const ofEmpty: Measurements[] = [];
  for (let pair = 0; pair < method.pairs; pair += PAIRS_PER_RESTART) {
    ofFull.push(await restart(full));
    ofEmpty.push(await restart(empty));
  }
  addTimes(deps, { row: "restart", subject: empty.name, samples: ofEmpty }, 0);
  addTimes(deps, { row: "restart", subject: full.name, samples: ofFull }, storedMiB(backlog));
  const values = ratiosOf(valuesOf(ofFull, "restartMs"), valuesOf(ofEmpty, "restartMs"));
  table.add({
    row: "restart",
    subject: full.name,
    measure: "time relative to an empty cluster",
    values,
  });
}

/** Restarts a cluster with large bodies once, because the bytes read depend little on the host's speed. */
export async function measureRestartReadsRow(
  deps: StageDeps,
  version: SubjectOptions,
): Promise<void> {
  const backlog = { messages: deps.method.restartReadsMessages, bodyBytes: LARGE_BODY_BYTES };
  const full = await startAndCrash(deps, version, backlog);
  const samples = [await restart(full)];
  const labels = { row: "restart-reads", subject: full.name } as const;
  addTimes(deps, { samples, ...labels }, storedMiB(backlog));
  const values = valuesOf(samples, "restartReadMiB").map((read) => read / storedMiB(backlog));
  deps.table.add({ measure: "bytes read relative to the stored bodies", values, ...labels });
}

async function startAndCrash(
  { start }: StageDeps,
  version: SubjectOptions,
  { messages, bodyBytes }: Backlog,
): Promise<Subject> {
  const contents = messages === 0 ? "no messages" : `${formatValue(messages)} × ${bodyBytes} B`;
  const subject = await start({ ...version, name: `${version.name} with ${contents}` });
  if (messages > 0) {
    const perSecond = await subject.fill(messages, bodyBytes);
    console.log(`    ${subject.name}: filled at ${formatValue(perSecond)} messages/s`);
  }
  await pause(CRASH_DELAY_MS);
  await subject.running.killAll?.();
  return subject;
}

async function restart({ name, running }: Subject): Promise<Measurements> {
  if (running.restart === undefined) throw new Error(`"${name}" cannot be restarted`);
  const sample = await running.restart(QUEUE);
  await running.killAll?.();
  const { restartMs = 0, restartCpuSeconds = 0, restartReadMiB = 0 } = sample;
  console.log(
    `    ${name}: first delivery after ${formatValue(restartMs / 1_000)} s and ` +
      `${formatValue(restartCpuSeconds)} CPU seconds; a node read up to ${formatValue(restartReadMiB)} MiB`,
  );
  return sample;
}

function addTimes(
  { table }: StageDeps,
  restarts: {
    readonly row: RowName;
    readonly subject: string;
    readonly samples: readonly Measurements[];
  },
  bodiesMiB: number,
): void {
  const { row, subject, samples } = restarts;
  const seconds = valuesOf(samples, "restartMs").map((ms) => ms / 1_000);
  table.evidence.push(restarts);
  table.add({ row, subject, measure: "time to the first delivery, s", values: seconds });
  if (bodiesMiB === 0) return;
  const values = seconds.map((each) => each / (bodiesMiB / 1_024));
  table.add({ row, subject, measure: "time per GiB of bodies, s", values });
}

function storedMiB({ messages, bodyBytes }: Backlog): number {
  return (messages * bodyBytes) / 2 ** 20;
}
