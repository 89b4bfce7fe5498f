/**
 * Reads the CPU, memory and disk usage of processes from `/proc` and `/sys`. On systems other than Linux, these
 * values are 0.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { cpus } from "node:os";

const TICKS_PER_SECOND = 100;
const SECTOR_BYTES = 512;

/** Returns the cumulative user and system CPU time of the processes and their descendants. */
export function cpuSeconds(pids: readonly number[]): number {
  return withDescendants(pids).reduce((sum, pid) => sum + cpuSecondsOf(pid), 0);
}

/**
 * Returns the largest resident memory that one of the processes has now and has had since its start, and the anonymous
 * memory of all of them and their descendants. The sum leaves out mapped files, which the processes share.
 */
export function memoryOf(
  pids: readonly number[],
): Record<"residentMiB" | "peakMiB" | "anonymousMiB", number> {
  const each = (some: readonly number[], field: RegExp): number[] =>
    some.map((pid) => numberIn(`/proc/${pid}/status`, field) / 1_024);
  return {
    residentMiB: Math.max(0, ...each(pids, /^VmRSS:\s+(\d+)/m)),
    peakMiB: Math.max(0, ...each(pids, /^VmHWM:\s+(\d+)/m)),
    anonymousMiB: each(withDescendants(pids), /^RssAnon:\s+(\d+)/m).reduce((a, b) => a + b, 0),
  };
}

/** Returns the cumulative CPU time of every thread of the processes in µs, by thread id. */
function threadCpuMicros(pids: readonly number[]): ReadonlyMap<string, number> {
  const micros = new Map<string, number>();
  for (const pid of pids) {
    for (const thread of list(`/proc/${pid}/task`)) {
      micros.set(thread, numberIn(`/proc/${pid}/task/${thread}/schedstat`, /^(\d+)/) / 1_000);
    }
  }
  return micros;
}

/** Returns the cumulative CPU time of the JIT compiler threads of those processes that are JVMs. */
export function jvmCompilerSeconds(pids: readonly number[]): number {
  return [...threadCpuMicros(pids)]
    .filter(([thread]) => /^C[12] Compiler/.test(read(`/proc/${thread}/comm`)))
    .reduce((sum, [, micros]) => sum + micros / 1e6, 0);
}

/** Returns the most MiB that one of the processes has read, whether from a disk, the page cache or a socket. */
export function largestReadMiB(pids: readonly number[]): number {
  return Math.max(0, ...pids.map((pid) => numberIn(`/proc/${pid}/io`, /^rchar: (\d+)/m) / 2 ** 20));
}

/** Returns a function that tells how busy all cores of the machine have been since this call, in percent. */
export function machineCpuMeter(): () => number {
  const busyMs = (): number =>
    cpus().reduce(
      (sum, { times }) => sum + times.user + times.nice + times.sys + times.irq,
      softInterruptMs(),
    );
  const [beforeMs, startedMs] = [busyMs(), performance.now()];
  return () => (100 * (busyMs() - beforeMs)) / ((performance.now() - startedMs) * cpus().length);
}

/** Returns the disk space allocated to a file, or to the files in a folder. Files may be deleted during the call. */
export function allocatedBytes(path: string): number {
  const entry = statSync(path, { throwIfNoEntry: false });
  if (entry === undefined) return 0;
  if (!entry.isDirectory()) return entry.blocks * SECTOR_BYTES;
  return list(path).reduce((sum, name) => sum + allocatedBytes(`${path}/${name}`), 0);
}

/** Linux processes loopback traffic in soft interrupts, which `os.cpus` leaves out. */
function softInterruptMs(): number {
  return (numberIn("/proc/stat", /^cpu +(?:\d+ ){6}(\d+)/) * 1_000) / TICKS_PER_SECOND;
}

function cpuSecondsOf(pid: number): number {
  const text = read(`/proc/${pid}/stat`);
  // The process name is in parentheses and may contain any character, so parse from the last ")".
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11] ?? 0) + Number(fields[12] ?? 0)) / TICKS_PER_SECOND;
}

function withDescendants(pids: readonly number[]): number[] {
  const all = [...pids];
  for (const pid of all) all.push(...childrenOf(pid));
  return [...new Set(all)];
}

function childrenOf(pid: number): number[] {
  return list(`/proc/${pid}/task`).flatMap((task) =>
    read(`/proc/${pid}/task/${task}/children`)
      .split(" ")
      .filter((word) => word !== "")
      .map(Number),
  );
}

function list(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function numberIn(file: string, pattern: RegExp): number {
  return Number(pattern.exec(read(file))?.[1] ?? 0);
}

function read(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}
