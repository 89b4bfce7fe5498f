/** Measures the rows that use the native client: `batches`, `single-messages` and `backlog`. */
import { formatValue } from "../report.ts";
import { BATCHES, BODY_BYTES, SINGLE_MESSAGES } from "./loads.ts";
import { sampleInTurns } from "./sampling.ts";
import type { StageDeps } from "./stage.ts";
import type { Subject, SubjectOptions } from "./subject.ts";

const LOADS = [
  ["batches", BATCHES],
  ["single-messages", SINGLE_MESSAGES],
] as const;

/** A backlog has fewer and longer samples, so that less of its background work falls between them. */
const BACKLOG_SAMPLE_FACTOR = 2;

/** Compares the current version with the baseline, if there is one. Both rows run on the same clusters. */
export async function measureThroughputRows(
  { method, table, start }: StageDeps,
  versions: readonly SubjectOptions[],
): Promise<void> {
  const clusters: Subject[] = [];
  for (const version of versions) clusters.push(await start(version));
  for (const [row, load] of LOADS) {
    if (!method.rows.includes(row)) continue;
    const all = await sampleInTurns(clusters, load, method);
    for (const series of all) table.addRates(row, series, "messages/s");
    const [current, baseline] = all;
    if (current !== undefined && baseline !== undefined) table.addRatio(row, current, baseline);
  }
}

/**
 * Compares two clusters of one version, of which one has a backlog. Two queues of one cluster would share a WAL, so the
 * empty queue would pay for compacting the backlog.
 */
export async function measureBacklogRow(
  { method, table, start }: StageDeps,
  version: SubjectOptions,
): Promise<void> {
  const name = `${version.name} with ${formatValue(method.backlogMessages)} messages`;
  const full = await start({ ...version, name });
  const empty = await start({ ...version, name: `${version.name} without a backlog` });
  await full.fill(method.backlogMessages, BODY_BYTES);
  const all = await sampleInTurns([full, empty], BATCHES, {
    warmUpSeconds: method.warmUpSeconds,
    pairs: Math.ceil(method.pairs / BACKLOG_SAMPLE_FACTOR),
    sampleMs: method.sampleMs * BACKLOG_SAMPLE_FACTOR,
  });
  for (const series of all) table.addRates("backlog", series, "messages/s");
  const [ofFull, ofEmpty] = all;
  if (ofFull !== undefined && ofEmpty !== undefined) table.addRatio("backlog", ofFull, ofEmpty);
}
