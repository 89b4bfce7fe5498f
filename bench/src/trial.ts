/**
 * Runs one trial: starts a system, runs a load process against it, collects the measurements and resource usage, and
 * stops the system.
 */
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { compileLoad } from "./compile-load.ts";
import { calibrateCpuMicros } from "./cpu-calibration.ts";
import { waitForIdleDisk } from "./idle-disk.ts";
import type {
  Assignment,
  Measurements,
  Phase,
  Report,
  Tuning,
  WorkloadSpec,
} from "./load-protocol.ts";
import {
  deviceBytesWritten,
  largestResidentMiB,
  machineCpuMeter,
  type Usage,
  usageOf,
} from "./resource-usage.ts";
import { killOnExit, type RunningSystem, type System } from "./systems/system.ts";

/** One run of one workload on one system. */
export interface Trial {
  readonly system: System;
  readonly work: WorkloadSpec;
  readonly tuning: Tuning;
  readonly bodyBytes: number;
  readonly warmUpSeconds: number;
}

const BYSTANDER = fileURLToPath(new URL("./bystander.mjs", import.meta.url));
const MONITOR = new URL("./loop-monitor.mjs", import.meta.url).href;
/**
 * The V8 flag for load processes. Messages in flight outlive the default young generation, and the resulting garbage
 * collection should not count against any system.
 */
export const LARGE_YOUNG_GENERATION_FLAG = "--max-semi-space-size=64";
/** The queue of a trial that names no other. */
export const QUEUE = "bench";
/** A load process that runs longer than this is assumed to hang. */
const LOAD_TIMEOUT_MS = 15 * 60_000;

/**
 * Runs `use` against a new cluster. Returns its measurements together with the system's own statistics, the longest
 * stall of an idle process (`bystanderStall`) and the CPU calibration (`yardstick`).
 */
export async function withSystem(
  system: System,
  use: (running: RunningSystem) => Promise<Measurements>,
): Promise<Measurements> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
  let running: RunningSystem | undefined;
  let bystander: ChildProcess | undefined;
  const calibrationMicros = calibrateCpuMicros();
  try {
    running = await system.start(folder);
    const idleResidentMiB = largestResidentMiB(running.pids);
    bystander = startBystander(folder);
    const measurements = await use(running);
    const systemStats = (await running.stats?.()) ?? {};
    const text = readFileSync(join(folder, `loop-${bystander.pid}.json`), "utf8");
    const { longestMs } = JSON.parse(text);
    return {
      ...measurements,
      idleResidentMiB,
      ...systemStats,
      bystanderStall: Number(longestMs),
      yardstick: calibrationMicros,
    };
  } finally {
    bystander?.kill();
    await running?.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
    await waitForIdleDisk();
  }
}

/** Runs a trial on a new cluster and returns its measurements. */
export async function runTrial(trial: Trial): Promise<Measurements> {
  return await withSystem(trial.system, (running) => runLoad(running, trial));
}

/** Runs one load process against a running system, and adds resource usage to its measurements. */
export async function runLoad(
  running: RunningSystem,
  trial: Omit<Trial, "system"> & { readonly queue?: string },
): Promise<Measurements> {
  const assignment: Assignment = {
    target: running.target,
    queue: trial.queue ?? QUEUE,
    bodyBytes: trial.bodyBytes,
    tuning: trial.tuning,
    warmUpSeconds: trial.warmUpSeconds,
    work: trial.work,
  };
  const program = await compileLoad();
  return await new Promise((resolve, reject) => {
    let before: Sample | undefined;
    let cost: Measurements = {};
    const sample = (): Sample => ({
      first: usageOf(running.pids.slice(0, 1)),
      servers: usageOf(running.pids),
      load: usageOf([child.pid ?? 0]),
      diskBytes: deviceBytesWritten(running.folder),
      machineCpuPercentSince: machineCpuMeter(),
    });
    const onReport = (report: Report): void => {
      if (report.kind === "begin") before = sample();
      else if (report.kind === "end" && before !== undefined) {
        const { phase } = report;
        const after = sample();
        cost =
          phase === undefined
            ? costOf(before, after)
            : { ...cost, ...costPerCall(phase, before, after) };
      } else if (report.kind === "steady") running.killLeader?.(assignment.queue).catch(abort);
      else if (report.kind === "done") {
        const residentMiB = largestResidentMiB(running.pids);
        const { replicas } = running.target;
        const bodyBytes = trial.bodyBytes * replicas;
        resolve(perMillion({ ...report.measurements, ...cost, residentMiB }, bodyBytes));
      }
    };
    const child =
      running.startLoad?.(assignment, onReport) ?? startNodeLoad(program, assignment, onReport);
    killOnExit(child);
    const abort = (error: Error): void => {
      child.kill("SIGKILL");
      reject(error);
    };
    const limit = setTimeout(() => {
      abort(
        new Error(`the load process did not finish within ${LOAD_TIMEOUT_MS / 60_000} minutes`),
      );
    }, LOAD_TIMEOUT_MS);
    // Unlike "exit", "close" follows the last report on standard output.
    child.once("close", (code, signal) => {
      clearTimeout(limit);
      reject(new Error(`the load process exited early with ${signal ?? `status ${code}`}`));
    });
  });
}

function startNodeLoad(
  program: string,
  assignment: Assignment,
  onReport: (report: Report) => void,
): ChildProcess {
  const child = fork(program, { execArgv: [LARGE_YOUNG_GENERATION_FLAG] });
  child.on("message", onReport);
  child.send(assignment);
  return child;
}

/** Cumulative resource usage at one point in time. */
interface Sample {
  /** The usage of the server at the first address, which handles all requests of a load that uses only one address. */
  readonly first: Usage;
  readonly servers: Usage;
  readonly load: Usage;
  readonly diskBytes: number;
  readonly machineCpuPercentSince: () => number;
}

function costPerCall(phase: Phase, before: Sample, after: Sample): Measurements {
  const { name, calls } = phase;
  const micros = (of: "first" | "servers" | "load"): number =>
    ((after[of].cpuSeconds - before[of].cpuSeconds) / calls) * 1e6;
  return {
    [`${name}LeaderCpuMicros`]: micros("first"),
    [`${name}ServersCpuMicros`]: micros("servers"),
    [`${name}DriverCpuMicros`]: micros("load"),
    [`${name}MachineCpuPercent`]: before.machineCpuPercentSince(),
  };
}

function costOf(before: Sample, after: Sample): Measurements {
  return {
    serverCpuSeconds: after.servers.cpuSeconds - before.servers.cpuSeconds,
    driverCpuSeconds: after.load.cpuSeconds - before.load.cpuSeconds,
    diskBytes: after.diskBytes - before.diskBytes,
    machineCpuPercent: before.machineCpuPercentSince(),
  };
}

/** Converts total costs to costs per million messages. `bodyBytes` is the size of one body summed over all replicas. */
function perMillion(measurements: Measurements, bodyBytes: number): Measurements {
  const { messages = 0, serverCpuSeconds, driverCpuSeconds, diskBytes, ...rest } = measurements;
  if (messages === 0 || serverCpuSeconds === undefined) return rest;
  return {
    ...rest,
    serverCpuPerMillion: (serverCpuSeconds / messages) * 1e6,
    driverCpuPerMillion: ((driverCpuSeconds ?? 0) / messages) * 1e6,
    diskBytesPerBodyByte: (diskBytes ?? 0) / messages / bodyBytes,
  };
}

function startBystander(folder: string): ReturnType<typeof fork> {
  const child = fork(BYSTANDER, {
    execArgv: ["--import", MONITOR],
    env: { ...process.env, LOOP_MONITOR_FOLDER: folder },
  });
  killOnExit(child);
  return child;
}
