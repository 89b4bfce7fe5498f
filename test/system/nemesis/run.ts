/** Runs one nemesis plan: starts a cluster and a load, injects the plan's faults and checks what the clients saw. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Load } from "../load/load.ts";
import { probeAttributes } from "./attribute-probe.ts";
import type { FaultRecord } from "./fault.ts";
import { Nemesis } from "./nemesis.ts";
import type { Plan } from "./plan.ts";
import { probeCalls } from "./soak/call-probe.ts";
import { describeGrowth } from "./soak/growth-check.ts";
import { restoreCluster } from "./soak/restore-cluster.ts";
import { type Sample, Sampler } from "./soak/sample.ts";
import { Testbed } from "./testbed.ts";

/** The result of one run. */
export interface RunReport {
  /** A description of each violation, whose kind precedes the first colon. The list is empty if the run passed. */
  readonly violations: readonly string[];
  /** The counts of each workload's events, by its queue. */
  readonly queues: Readonly<Record<string, Readonly<Record<string, number>>>>;
  readonly faults: readonly FaultRecord[];
  /** Empty unless the plan is a soak. */
  readonly samples: readonly Sample[];
}

/** The settings of one run. */
export interface RunOptions {
  /** The folder to which a failed run saves its plan and logs. */
  readonly outputFolder?: string;
  readonly onLine?: (line: string) => void;
  /** Skips the remaining faults. */
  readonly signal?: AbortSignal;
}

/** The folder for the plans and logs of failed runs. */
export const FAILURES_FOLDER: string = fileURLToPath(
  new URL("../../../.kqueuey/nemesis", import.meta.url),
);

const MONITOR = fileURLToPath(new URL("./soak/node-monitor.mjs", import.meta.url));
/** The number of jobs that must be confirmed between two faults. */
const SENDS_BETWEEN_FAULTS = 100;

/** Runs a plan on a new cluster. Errors during the run are reported as violations. */
export async function runPlan(plan: Plan, options: RunOptions): Promise<RunReport> {
  const imports = plan.soakS === undefined ? [] : [MONITOR];
  const testbed = await Testbed.create({
    nodes: plan.nodes,
    flags: ["--edges", String(plan.edges)],
    imports,
  });
  try {
    return await new Run(plan, options, testbed).execute();
  } finally {
    await testbed.close();
  }
}

class Run {
  readonly #plan: Plan;
  readonly #options: RunOptions;
  readonly #testbed: Testbed;
  readonly #load: Load;
  readonly #sampler = new Sampler();
  readonly #faults: FaultRecord[] = [];
  readonly #journal: string[] = [];
  readonly #violations: string[] = [];
  /** When the load started. */
  #startedMs: number | undefined;

  constructor(plan: Plan, options: RunOptions, testbed: Testbed) {
    this.#plan = plan;
    this.#options = options;
    this.#testbed = testbed;
    // A soak has too many jobs for the journal.
    const settings =
      plan.soakS === undefined
        ? { timeoutMs: 15_000, log: (line: string) => this.#journal.push(this.#withTime(line)) }
        : { timeoutMs: 60_000, confirmed: (ms: number) => this.#sampler.recordLatency(ms) };
    this.#load = new Load({ endpoints: testbed.cluster.endpoints, ...settings }, plan.queues);
  }

  async execute(): Promise<RunReport> {
    const [testbed, load, violations] = [this.#testbed, this.#load, this.#violations];
    for (const reason of testbed.unsupported) this.#log(`skipped: ${reason}`);
    try {
      await testbed.startAll();
      if (this.#plan.isRestored === true) await restoreCluster(testbed, this.#plan.queues);
      await load.start();
      await testbed.targetQueue(load.workload().queue);
      this.#startedMs = performance.now();
      const ending = new AbortController();
      const injecting = this.#injectFaults().finally(() => ending.abort());
      await Promise.all([injecting, this.#observe(ending.signal), this.#makeCalls(ending.signal)]);
      await load.drain();
    } catch (error) {
      violations.push(describeError(error));
    }
    this.#log(load.summary());
    violations.unshift(...testbed.unexpectedExits(), ...load.violations());
    const { outputFolder } = this.#options;
    if (violations.length > 0 && outputFolder !== undefined) this.#save(outputFolder);
    await load.stop();
    const queues = Object.fromEntries(
      load.workloads.map(({ queue, findings }) => [queue, Object.fromEntries(findings.counts)]),
    );
    return { violations, queues, faults: this.#faults, samples: this.#sampler.samples };
  }

  async #injectFaults(): Promise<void> {
    const nemesis = new Nemesis(this.#testbed, (line) => this.#log(line));
    await this.#load.waitForSends(SENDS_BETWEEN_FAULTS);
    for (const fault of this.#plan.faults) {
      if (fault.atS !== undefined && fault.atS < this.#nowS()) continue;
      await this.#waitUntil(fault.atS);
      if (this.#options.signal?.aborted === true) return;
      const atS = this.#nowS();
      await nemesis.inject(fault);
      this.#faults.push({ kind: fault.kind, atS, healedAtS: this.#nowS() });
      await this.#load.waitForSends(SENDS_BETWEEN_FAULTS);
    }
    await this.#waitUntil(this.#plan.soakS);
  }

  /** Checks the growth of resources in a soak, and the linearizability of attributes in other runs. */
  async #observe(signal: AbortSignal): Promise<void> {
    const [testbed, load, { soakS }] = [this.#testbed, this.#load, this.#plan];
    if (soakS === undefined) {
      const probes = load.workloads.map(({ queue }) =>
        probeAttributes(testbed.cluster.endpoints, queue, signal),
      );
      this.#violations.push(...(await Promise.all(probes)).flat());
      return;
    }
    await this.#sampler.run(
      { testbed, load, nowS: () => this.#nowS(), log: (line) => this.#log(line) },
      signal,
    );
    if (this.#nowS() >= soakS)
      this.#violations.push(...describeGrowth(this.#sampler.samples, soakS));
  }

  async #makeCalls(signal: AbortSignal): Promise<void> {
    if (this.#plan.isRestored !== true) return;
    const { endpoints } = this.#testbed.cluster;
    this.#violations.push(...(await probeCalls(endpoints, signal, (line) => this.#log(line))));
  }

  async #waitUntil(atS = 0): Promise<void> {
    while (this.#nowS() < atS && this.#options.signal?.aborted !== true) await pause(100);
  }

  #nowS(): number {
    return this.#startedMs === undefined ? 0 : (performance.now() - this.#startedMs) / 1_000;
  }

  #withTime(line: string): string {
    return `${this.#nowS().toFixed(3)} s  ${line}`;
  }

  #log(line: string): void {
    this.#journal.push(this.#withTime(line));
    this.#options.onLine?.(this.#withTime(line));
  }

  #save(folder: string): void {
    mkdirSync(folder, { recursive: true });
    const write = (name: string, text: string) => writeFileSync(join(folder, name), `${text}\n`);
    write("plan.json", JSON.stringify(this.#plan, undefined, 2));
    write("journal.txt", this.#journal.join("\n"));
    write("violations.txt", this.#violations.join("\n"));
    write("logs.txt", this.#testbed.logs());
    this.#log(`to replay: npm run nemesis -- --replay ${join(folder, "plan.json")}`);
  }
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause === undefined ? "" : `: ${describeError(error.cause)}`;
  return `${error.message}${cause}`;
}
