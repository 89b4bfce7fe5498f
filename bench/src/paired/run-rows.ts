/** Runs the main benchmarks stage by stage. A stage that fails is reported, and the later stages still run. */
import { writeFileSync } from "node:fs";
import type { Machine } from "../machine.ts";
import { Progress } from "../progress.ts";
import { elasticmq } from "../systems/elasticmq.ts";
import { kqueueyAt } from "../systems/kqueuey.ts";
import type { Method, RowName } from "./method.ts";
import { measureBacklogRow, measureThroughputRows } from "./native-rows.ts";
import { measureRestartReadsRow, measureRestartRow } from "./restart-rows.ts";
import { RowTable } from "./row-table.ts";
import { measureSqsRows } from "./sqs-rows.ts";
import type { StageDeps } from "./stage.ts";
import { type SubjectOptions, withSubjects } from "./subject.ts";

/** The settings of a run of the main benchmarks. */
export interface RowOptions {
  readonly method: Method;
  /** The built checkout of the version to compare with. */
  readonly baseline: string | undefined;
  readonly json: string | undefined;
}

interface Stage {
  readonly rows: readonly RowName[];
  run(deps: StageDeps): Promise<void>;
}

/** Measures the checkout in `root`, prints the table, and returns whether every stage succeeded. */
export async function runRows(
  root: string,
  machine: Machine,
  options: RowOptions,
): Promise<boolean> {
  const { baseline, json } = options;
  const method = { ...options.method, rows: await availableRows(options.method.rows) };
  const stages = allStages(root, baseline)
    .map((stage) => ({ ...stage, rows: stage.rows.filter((row) => method.rows.includes(row)) }))
    .filter(({ rows }) => rows.length > 0);
  console.log("Main benchmarks (--rows selects some, and --quick compares with the peers instead)");
  const table = new RowTable();
  const progress = new Progress(stages.length);
  const failed: RowName[] = [];
  for (const stage of stages) {
    progress.next(stage.rows.join(", "));
    try {
      await withSubjects((start) => stage.run({ method, table, start }));
    } catch (error) {
      console.error(error);
      failed.push(...stage.rows);
    }
    const saved = {
      machine,
      baseline,
      method,
      lines: table.lines,
      evidence: table.evidence,
      failed,
    };
    if (json !== undefined) writeFileSync(json, `${JSON.stringify(saved, undefined, 2)}\n`);
  }
  console.log(`\nFinished in ${progress.elapsed}.\n\n${table.format()}`);
  if (failed.length > 0)
    console.log(`\nThese rows may be incomplete after an error: ${failed.join(", ")}`);
  return failed.length === 0;
}

async function availableRows(rows: readonly RowName[]): Promise<readonly RowName[]> {
  if (!rows.includes("elasticmq")) return rows;
  const why = elasticmq.unavailableReason() ?? (await elasticmq.install?.());
  if (why === undefined) return rows;
  console.log(`Skipped elasticmq: ${why}`);
  return rows.filter((row) => row !== "elasticmq");
}

/** The stages that measure only the baseline come last, so an interrupted run has the current version's rows. */
function allStages(root: string, baseline: string | undefined): Stage[] {
  const versionAt = (name: string, checkout: string): SubjectOptions => ({
    name,
    checkout,
    system: kqueueyAt(checkout),
  });
  const others = baseline === undefined ? [] : [versionAt("baseline", baseline)];
  const versions = [versionAt("current", root), ...others] as const;
  return [
    { rows: ["sqs", "elasticmq", "idle"], run: (deps) => measureSqsRows(deps, versions) },
    { rows: ["batches", "single-messages"], run: (deps) => measureThroughputRows(deps, versions) },
    ...versions.flatMap((version): Stage[] => [
      { rows: ["backlog"], run: (deps) => measureBacklogRow(deps, version) },
      { rows: ["restart"], run: (deps) => measureRestartRow(deps, version) },
      { rows: ["restart-reads"], run: (deps) => measureRestartReadsRow(deps, version) },
    ]),
  ];
}
