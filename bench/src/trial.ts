/**
 * Runs one trial: starts a system, runs a load process against it, collects the measurements and resource usage, and
 * stops the system.
 */
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Assignment, Figures, Phase, Report, Work } from "./assignment.ts";
import { untilDiskIsCalm } from "./calm-disk.ts";
import { compileLoad } from "./compile-load.ts";
import { type Running, reapAtExit, type System, type Tuning } from "./systems/system.ts";
import { deviceBytesWritten, largestResidentMiB, type Usage, usageOf } from "./usage.ts";
import { yardstickMicros } from "./yardstick.ts";

/** One run of one workload on one system. */
export interface Trial {
  readonly system: System;
  readonly work: Work;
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
export const ROOM_FOR_MESSAGES = "--max-semi-space-size=64";
const QUEUE = "bench";
/** A load process that runs longer than this is assumed to hang. */
const LOAD_TIMEOUT_MS = 15 * 60_000;

/**
 * Runs `use` against a new cluster. Returns its measurements together with the system's own statistics, the longest
 * stall of an idle process (`bystanderStall`) and the CPU calibration (`yardstick`).
 */
export async function onSystem(
  system: System,
  use: (running: Running) => Promise<Figures>,
): Promise<Figures> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
  let running: Running | undefined;
  let bystander: ChildProcess | undefined;
  const calibrationMicros = yardstickMicros();
  try {
    running = await system.start(folder);
    bystander = startBystander(folder);
    const measurements = await use(running);
    const systemStats = (await running.stats?.()) ?? {};
    const text = readFileSync(join(folder, `loop-${bystander.pid}.json`), "utf8");
    const { longestMs } = JSON.parse(text);
    return {
      ...measurements,
      ...systemStats,
      bystanderStall: Number(longestMs),
      yardstick: calibrationMicros,
    };
  } finally {
    bystander?.kill();
    await running?.stop();
    rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
    await untilDiskIsCalm();
  }
}

/** Runs a trial on a new cluster and returns its measurements. */
export async function runTrial(trial: Trial): Promise<Figures> {
  return await onSystem(trial.system, (running) => runLoad(running, trial));
}

/** Runs one load process against a running system, and adds resource usage to its measurements. */
export async function runLoad(
  running: Running,
  trial: Omit<Trial, "system"> & { readonly queue?: string },
): Promise<Figures> {
  const assignment: Assignment = {
    reach: running.reach,
    queue: trial.queue ?? QUEUE,
    bodyBytes: trial.bodyBytes,
    tuning: trial.tuning,
    warmUpSeconds: trial.warmUpSeconds,
    work: trial.work,
  };
  const child = fork(await compileLoad(), { execArgv: [ROOM_FOR_MESSAGES] });
  reapAtExit(child);
  child.send(assignment);
  return await new Promise((resolve, reject) => {
    let before: Sample | undefined;
    let cost: Figures = {};
    const sample = (): Sample => ({
      first: usageOf(running.pids.slice(0, 1)),
      servers: usageOf(running.pids),
      load: usageOf([child.pid ?? 0]),
      diskBytes: deviceBytesWritten(running.folder),
    });
    child.on("message", (report: Report) => {
      if (report.kind === "begin") before = sample();
      else if (report.kind === "end" && before !== undefined) {
        const { phase } = report;
        const after = sample();
        cost =
          phase === undefined
            ? costOf(before, after)
            : { ...cost, ...costPerCall(phase, before, after) };
      } else if (report.kind === "steady") void running.killLeader(assignment.queue);
      else if (report.kind === "done") {
        const residentMiB = largestResidentMiB(running.pids);
        const { replicas } = running.reach;
        const bodyBytes = trial.bodyBytes * replicas;
        resolve(perMillion({ ...report.figures, ...cost, residentMiB }, bodyBytes));
      }
    });
    const limit = setTimeout(() => {
      child.kill("SIGKILL");
      reject(
        new Error(`the load process did not finish within ${LOAD_TIMEOUT_MS / 60_000} minutes`),
      );
    }, LOAD_TIMEOUT_MS);
    child.once("exit", (code, signal) => {
      clearTimeout(limit);
      reject(new Error(`the load process exited early with ${signal ?? `status ${code}`}`));
    });
  });
}

/** Cumulative resource usage at one point in time. */
interface Sample {
  /** The usage of the server at the first address, which handles all requests of a load that uses only one address. */
  readonly first: Usage;
  readonly servers: Usage;
  readonly load: Usage;
  readonly diskBytes: number;
}

function costPerCall(phase: Phase, before: Sample, after: Sample): Figures {
  const { name, calls } = phase;
  const micros = (of: "first" | "servers" | "load"): number =>
    ((after[of].cpuSeconds - before[of].cpuSeconds) / calls) * 1e6;
  return {
    [`${name}LeaderCpuMicros`]: micros("first"),
    [`${name}ServersCpuMicros`]: micros("servers"),
    [`${name}DriverCpuMicros`]: micros("load"),
  };
}

function costOf(before: Sample, after: Sample): Figures {
  return {
    serverCpuSeconds: after.servers.cpuSeconds - before.servers.cpuSeconds,
    driverCpuSeconds: after.load.cpuSeconds - before.load.cpuSeconds,
    diskBytes: after.diskBytes - before.diskBytes,
  };
}

/** Converts total costs to costs per million messages. `bodyBytes` is the size of one body summed over all replicas. */
function perMillion(measurements: Figures, bodyBytes: number): Figures {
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
  reapAtExit(child);
  return child;
}
