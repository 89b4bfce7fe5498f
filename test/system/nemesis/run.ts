/** Runs one nemesis plan: starts a cluster and a load, injects the plan's faults and checks the histories. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Load } from "./load.ts";
import { Nemesis } from "./nemesis.ts";
import type { Plan } from "./plan.ts";
import { Testbed } from "./testbed.ts";

/** The result of one run. */
export interface RunReport {
  readonly plan: Plan;
  /** A description of each violation. The list is empty if the run passed. */
  readonly violations: readonly string[];
  /** A one-line summary of the load. */
  readonly summary: string;
  /** The faults that this host cannot inject. */
  readonly unsupported: readonly string[];
  readonly journal: readonly string[];
}

/** The settings of one run. */
export interface RunOptions {
  /** The folder to which a failed run saves its plan, journal, logs and histories. */
  readonly outputFolder: string;
  readonly onLine?: (line: string) => void;
  /** Stops the run before its next fault. */
  readonly signal?: AbortSignal;
}

/** The number of sends that must be acknowledged between two faults. */
const SENDS_BETWEEN_FAULTS = 100;

/** Runs a plan on a new cluster. Errors during the run are reported as violations. */
export async function runPlan(plan: Plan, options: RunOptions): Promise<RunReport> {
  const startedMs = performance.now();
  const journal: string[] = [];
  const log = (line: string): void => {
    const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
    journal.push(`${seconds} s  ${line}`);
    options.onLine?.(`${seconds} s  ${line}`);
  };
  const testbed = await Testbed.create({ nodes: plan.nodes });
  const load = new Load({ endpoints: testbed.cluster.endpoints, bodyBytes: plan.bodyBytes });
  const violations: string[] = [];
  try {
    for (const reason of testbed.unsupported) log(`skipped: ${reason}`);
    await testbed.startAll();
    await load.start();
    await testbed.targetQueue(load.nativeQueue);
    await load.waitForSends(SENDS_BETWEEN_FAULTS);
    const nemesis = new Nemesis(testbed, log);
    for (const fault of plan.faults) {
      if (options.signal?.aborted === true) break;
      await nemesis.inject(fault);
      await load.waitForSends(SENDS_BETWEEN_FAULTS);
    }
    await load.drain();
    log(load.summary());
    violations.push(...load.violations());
  } catch (error) {
    violations.push(describeError(error));
  }
  violations.push(...testbed.unexpectedExits());
  const summary = load.summary();
  const report = { plan, violations, summary, unsupported: testbed.unsupported, journal };
  if (violations.length > 0)
    saveFailure(report, { folder: options.outputFolder, logs: testbed.cluster.logs(), load });
  await load.stop();
  await testbed.close();
  return report;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause === undefined ? "" : ` (${describeError(error.cause)})`;
  return `${error.message}${cause}`;
}

function saveFailure(
  report: RunReport,
  artifacts: { readonly folder: string; readonly logs: string; readonly load: Load },
): void {
  mkdirSync(artifacts.folder, { recursive: true });
  const write = (name: string, text: string): void =>
    writeFileSync(join(artifacts.folder, name), text);
  write("plan.json", JSON.stringify(report.plan, null, 2));
  write("journal.txt", `${report.journal.join("\n")}\n`);
  write("violations.txt", `${report.violations.join("\n")}\n`);
  write("logs.txt", artifacts.logs);
  for (const [queue, history] of Object.entries(artifacts.load.histories)) {
    const lines = history.events.map((event) => JSON.stringify(event));
    write(`history-${queue}.jsonl`, `${lines.join("\n")}\n`);
  }
}
