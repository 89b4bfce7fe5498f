/** Limits the CPU time of processes with Linux control groups (cgroups), version 1 or 2. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The period for which the kernel grants a quota. */
export const QUOTA_PERIOD_MS = 100;

const PERIOD_MICROS = QUOTA_PERIOD_MS * 1_000;
const ROOT = "/sys/fs/cgroup";
const REMOVE_ATTEMPTS = 250;
const REMOVE_RETRY_MS = 20;

/** A new cgroup with the quota of one process. The caller must call `remove` after the process in it has been killed. */
export class CpuQuota {
  readonly #folder: string;

  constructor(parent: string, pid: number, cores: number) {
    this.#folder = join(parent, `kqueuey-bench-${process.pid}-${pid}`);
    mkdirSync(this.#folder);
    const micros = Math.round(cores * PERIOD_MICROS);
    try {
      if (this.#has("cpu.max")) this.#write("cpu.max", `${micros} ${PERIOD_MICROS}`);
      else if (this.#has("cpu.cfs_quota_us")) {
        this.#write("cpu.cfs_period_us", PERIOD_MICROS);
        this.#write("cpu.cfs_quota_us", micros);
      } else throw new Error(`the cpu controller is not enabled for the children of ${parent}`);
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Moves all threads of a process into the cgroup. */
  add(pid: number): void {
    this.#write("cgroup.procs", pid);
  }

  /** Lets the processes in the cgroup run without a limit. */
  lift(): void {
    if (this.#has("cpu.max")) this.#write("cpu.max", "max");
    else this.#write("cpu.cfs_quota_us", -1);
  }

  /** Returns the number of periods so far in which the process used up its quota. */
  throttledPeriods(): number {
    const statistics = readFileSync(join(this.#folder, "cpu.stat"), "utf8");
    return Number(/^nr_throttled (\d+)/m.exec(statistics)?.[1] ?? 0);
  }

  /** Removes the cgroup. It blocks while a killed process is still exiting, so that an `exit` listener can call it. */
  remove(): void {
    for (let attempt = 1; existsSync(this.#folder); attempt++) {
      try {
        rmdirSync(this.#folder);
      } catch (error) {
        if (attempt === REMOVE_ATTEMPTS) throw error;
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, REMOVE_RETRY_MS);
      }
    }
  }

  #has(file: string): boolean {
    return existsSync(join(this.#folder, file));
  }

  #write(file: string, value: string | number): void {
    writeFileSync(join(this.#folder, file), String(value));
  }
}

/** Returns the folder of this process's cgroup, in the hierarchy that has the cpu controller. */
export function ownCgroup(): string {
  const text = readFileSync("/proc/self/cgroup", "utf8");
  const version1 = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(text)?.[1];
  if (version1 !== undefined) return join(ROOT, "cpu", version1);
  return join(ROOT, /^0::(.*)$/m.exec(text)?.[1] ?? "");
}
