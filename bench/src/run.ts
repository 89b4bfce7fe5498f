/**
 * A run measures one workload on newly started servers. It owns their processes and files, and records every sample
 * and every failure as soon as it is known.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CpuQuota, ownCgroup } from "./cpu-quota.ts";
import { waitForIdleDisk } from "./idle-disk.ts";
import type { Measurements } from "./load-protocol.ts";
import type { Sample } from "./results.ts";
import { Subject } from "./subject.ts";
import type { StartOptions, System } from "./systems/system.ts";

/** The CPU quota of a node. Nine such nodes and their load process fit on two cores. */
const NODE_QUOTA_CORES = 0.12;

/** How long each case is measured on each system. */
export interface Timing {
  readonly warmUpSeconds: number;
  readonly samples: number;
  /** The duration of one sample. */
  readonly seconds: number;
}

/** The settings of a run, with the workload's defaults filled in. */
export interface Settings extends Timing {
  /** The names of the selected cases. */
  readonly cases: readonly string[];
  /** The size of backlogs, bursts and fleets, in percent of the default. */
  readonly scalePercent: number;
  /** The cgroup in which CPU quotas are created. The default is the cgroup of this process. */
  readonly cgroup: string | undefined;
}

/** Receives the outcomes of a run. */
export interface RunDeps {
  readonly onSample: (sample: Omit<Sample, "run">) => void;
  readonly onFailure: (what: string, error: unknown) => void;
}

/** What a workload uses to start subjects and to report their samples. */
export class Run {
  readonly systems: readonly System[];
  readonly settings: Settings;
  readonly #deps: RunDeps;
  readonly #subjects: Subject[] = [];
  readonly #cleanUps: (() => void)[] = [];

  constructor(systems: readonly System[], settings: Settings, deps: RunDeps) {
    this.systems = systems;
    this.settings = settings;
    this.#deps = deps;
  }

  /** Returns those of a workload's cases that the user has selected. */
  select<T extends { readonly name: string }>(cases: readonly T[]): T[] {
    return cases.filter(({ name }) => this.settings.cases.includes(name));
  }

  /** Applies `--scale` to a default size. */
  scaled(size: number): number {
    return Math.ceil((size * this.settings.scalePercent) / 100);
  }

  /** Creates a temporary folder that exists until `stopAll`. */
  createFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
    this.afterStop(() => rmSync(folder, { recursive: true, force: true, maxRetries: 20 }));
    return folder;
  }

  /** Starts a subject that lives until `stopAll`. */
  async start(system: System, options: StartOptions = {}): Promise<Subject> {
    const subject = new Subject(system, await system.start(this.createFolder(), options));
    this.#subjects.push(subject);
    return subject;
  }

  /** Starts a subject for each system. A system that fails to start is reported and left out. */
  async startAll(options: StartOptions = {}): Promise<Subject[]> {
    const subjects: Subject[] = [];
    for (const system of this.systems) {
      await this.attempt(system.title, async () =>
        subjects.push(await this.start(system, options)),
      );
    }
    return subjects;
  }

  /** Creates a CPU quota for each process, by its id. A quota applies once the caller has added the process. */
  createQuotas(pids: readonly number[], cores = NODE_QUOTA_CORES): ReadonlyMap<number, CpuQuota> {
    const quotas = new Map<number, CpuQuota>();
    for (const pid of pids) {
      try {
        const quota = new CpuQuota(this.settings.cgroup ?? ownCgroup(), pid, cores);
        this.afterStop(() => quota.remove());
        quotas.set(pid, quota);
      } catch (cause) {
        throw new Error("cannot create a CPU quota: name a writable Linux cgroup with --cgroup", {
          cause,
        });
      }
    }
    return quotas;
  }

  /** Runs `work`, reports its failure instead of throwing, and returns whether it succeeded. */
  async attempt(what: string, work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      this.#deps.onFailure(what, error);
      return false;
    }
  }

  record(
    { name, title, variant }: System,
    titles: Pick<Sample, "caseTitle" | "loadTitle">,
    round: number,
    values: Measurements,
  ): void {
    this.#deps.onSample({ system: { name, title, variant }, ...titles, round, values });
  }

  /** Registers a step that runs after the servers have stopped, or when this process exits. */
  afterStop(cleanUp: () => void): void {
    process.once("exit", cleanUp);
    this.#cleanUps.push(cleanUp);
  }

  /** Stops all subjects, deletes their data and waits until the disk is idle. */
  async stopAll(): Promise<void> {
    if (this.#cleanUps.length === 0) return;
    for (const subject of this.#subjects.splice(0)) {
      subject.stopLoadProcess();
      await this.attempt(subject.system.title, () => subject.running.stop());
    }
    for (const cleanUp of this.#cleanUps.splice(0)) {
      process.off("exit", cleanUp);
      cleanUp();
    }
    await waitForIdleDisk();
  }
}
