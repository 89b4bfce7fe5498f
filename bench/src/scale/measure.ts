/** Measures one configuration of the scaling benchmark: disk usage, CPU time and throughput under a quota. */
import { type ChildProcess, fork } from "node:child_process";
import { rmSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import type { Cluster } from "../../../test/system/harness/cluster.ts";
import { allocatedBytes, threadCpuMicros } from "../resource-usage.ts";
import { median } from "../results.ts";
import { killOnExit, stopServer } from "../systems/system.ts";
import { LARGE_YOUNG_GENERATION_FLAG } from "../trial.ts";
import { balanceGroups, clusterFor, createQueuesInOneGroup, leadersOf } from "./cluster.ts";
import { CpuQuota } from "./cpu-quota.ts";
import type { LoadCommand, LoadCounters } from "./load.ts";
import { type Configuration, LOAD, QUOTA, type Schedule } from "./method.ts";

/** The settings that all configurations share. */
export interface MeasureOptions {
  readonly schedule: Schedule;
  /** The path of the compiled load process. */
  readonly loadProgram: string;
  /** The cgroup in which the nodes' cgroups are created. */
  readonly parentCgroup: string;
}

/** The mean size of a node's data directory without messages, and its growth with the backlog. */
export interface DiskResult {
  readonly emptyBytes: number;
  readonly growthBytes: number;
}

/** The CPU time per message at one rate. */
export interface CpuResult {
  readonly perSecond: number;
  readonly busiestThreadMicros: number;
  readonly totalMicros: number;
  /** The reasons why the result is not valid. */
  readonly problems: readonly string[];
}

/** The throughput under the CPU quota. */
export interface QuotaResult {
  readonly perSecond: number;
  readonly throttledShare: number;
  readonly loadUtilization: number;
  /** The reasons why the result is not valid. */
  readonly problems: readonly string[];
}

/** All results of one configuration. */
export interface ScaleResult {
  readonly name: string;
  readonly disk: DiskResult;
  readonly fixed: CpuResult;
  readonly growing: CpuResult;
  /** It is undefined if the measurement was skipped, and `skipReason` then says why. */
  readonly quota?: QuotaResult;
  readonly skipReason?: string;
}

/** A running cluster and its load process. */
export interface Subject {
  readonly cluster: Cluster;
  readonly schedule: Schedule;
  command(command: LoadCommand): Promise<LoadCounters>;
  leaders(): Promise<string>;
  /** Puts every node under the CPU quota. Returns the reason if that is not possible. */
  limitCpu(): readonly CpuQuota[] | string;
}

/** A CPU measurement is valid if the load reaches this share of its rate. */
const RATE_SHARE_MIN = 0.9;
/** Preallocation has finished when the mean size of a data directory changes by less than this in a second. */
const STABLE_BYTES = 65_536;

/** Measures one configuration on a cluster of its own. */
export function measure(
  configuration: Configuration,
  options: MeasureOptions,
): Promise<ScaleResult> {
  return withSubject(configuration, options, async (subject) => {
    const disk = await measureDisk(subject);
    await subject.command({ kind: "run" });
    await pause(options.schedule.warmUpMs);
    const fixed = await measureCpu(subject, LOAD.fixedRate);
    const grownRate = LOAD.ratePerNode * configuration.nodes;
    const growing = grownRate === LOAD.fixedRate ? fixed : await measureCpu(subject, grownRate);
    const result = { name: configuration.name, disk, fixed, growing };
    const quotas = subject.limitCpu();
    if (typeof quotas === "string") return { skipReason: quotas, ...result };
    await subject.command({ kind: "run" });
    return { quota: await measureQuota(subject, quotas, configuration.hasGroups), ...result };
  });
}

/** Starts a cluster, passes it to `use` and removes it. The files and cgroups are also removed if this process exits. */
export async function withSubject<T>(
  configuration: Configuration,
  { schedule, loadProgram, parentCgroup }: MeasureOptions,
  use: (subject: Subject) => Promise<T>,
): Promise<T> {
  const cluster = await clusterFor(configuration);
  const quotas: CpuQuota[] = [];
  const cleanUp = (): void => {
    for (const quota of quotas) quota.remove();
    rmSync(cluster.folder, { recursive: true, force: true, maxRetries: 20 });
  };
  // The cluster harness registered its listener earlier, so it has killed the nodes when this one runs.
  process.once("exit", cleanUp);
  const client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const load = fork(loadProgram, cluster.endpoints, { execArgv: [LARGE_YOUNG_GENERATION_FLAG] });
  killOnExit(load);
  const limitCpu = (): readonly CpuQuota[] | string => {
    try {
      for (const { id } of cluster.nodes) {
        const quota = new CpuQuota(parentCgroup, id);
        quotas.push(quota);
        quota.add(cluster.program(id).pid);
      }
      return quotas;
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  };
  try {
    if (!configuration.hasGroups) await createQueuesInOneGroup(cluster);
    cluster.startAll();
    await cluster.leader();
    await balanceGroups(cluster, client);
    return await use({
      cluster,
      schedule,
      command: (command) => sendCommand(load, command),
      leaders: () => leadersOf(client),
      limitCpu,
    });
  } catch (error) {
    console.error(cluster.logs());
    throw error;
  } finally {
    await stopServer(load, "SIGKILL");
    await client.close();
    await cluster.stop();
    process.off("exit", cleanUp);
    cleanUp();
  }
}

function sendCommand(load: ChildProcess, command: LoadCommand): Promise<LoadCounters> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error("the load process exited early"));
    load.once("exit", onExit);
    load.once("message", (counters: LoadCounters) => {
      load.off("exit", onExit);
      resolve(counters);
    });
    load.send(command, (error) => {
      if (error !== null) onExit();
    });
  });
}

/** Measures growth instead of size, because an empty node already has preallocated WAL segments and a reserve file. */
async function measureDisk(subject: Subject): Promise<DiskResult> {
  const { cluster, schedule } = subject;
  const meanBytes = (): number =>
    sum(cluster.nodes.map(({ directory }) => allocatedBytes(directory))) / cluster.nodes.length;
  const stableBytes = async (): Promise<number> => {
    for (;;) {
      const bytes = meanBytes();
      await pause(1_000);
      if (Math.abs(meanBytes() - bytes) < STABLE_BYTES) return meanBytes();
    }
  };
  const emptyBytes = await stableBytes();
  await subject.command({ kind: "fill", batches: schedule.backlogBatches });
  return { emptyBytes, growthBytes: (await stableBytes()) - emptyBytes };
}

async function measureCpu(subject: Subject, rate: number): Promise<CpuResult> {
  const { cluster, schedule } = subject;
  const pids = cluster.nodes.map(({ id }) => cluster.program(id).pid);
  await subject.command({ kind: "run", rate });
  const sampled = await sample(subject, schedule.cpuMs, () => threadCpuMicros(pids));
  const { before, after, messages, perSecond, problems } = sampled;
  const micros = [...after].map(([thread, total]) => total - (before.get(thread) ?? 0));
  if (perSecond < RATE_SHARE_MIN * rate) problems.push(`the load did not reach ${rate} messages/s`);
  return {
    perSecond,
    busiestThreadMicros: Math.max(...micros) / messages,
    totalMicros: sum(micros) / messages,
    problems,
  };
}

/** Measures the running load under the quota. `isSpread` says that all nodes lead a share of it. */
export async function measureQuota(
  subject: Subject,
  quotas: readonly CpuQuota[],
  isSpread: boolean,
): Promise<QuotaResult> {
  const read = (): number[] => quotas.map((quota) => quota.throttledPeriods());
  const sampled = await sample(subject, subject.schedule.quotaMs, read);
  const { before, after, elapsedMs, perSecond, loadUtilization, problems } = sampled;
  const periods = (elapsedMs * 1_000) / QUOTA.periodMicros;
  const shares = after.map((count, index) => (count - (before[index] ?? 0)) / periods);
  // With one group the leader is the bottleneck, and the followers do not need their whole quota.
  const throttledShare = isSpread ? median(shares) : Math.max(...shares);
  if (throttledShare < QUOTA.throttledShareMin) problems.push("the quota did not limit the nodes");
  if (loadUtilization > QUOTA.loadUtilizationMax) problems.push("the load process was saturated");
  return { perSecond, throttledShare, loadUtilization, problems };
}

/** The values of a counter at both ends of a measurement, and what the load process did between them. */
interface Sample<T> {
  readonly before: T;
  readonly after: T;
  readonly elapsedMs: number;
  readonly messages: number;
  readonly perSecond: number;
  readonly loadUtilization: number;
  readonly problems: string[];
}

async function sample<T>(subject: Subject, ms: number, read: () => T): Promise<Sample<T>> {
  const leaders = await subject.leaders();
  await pause(subject.schedule.settleMs);
  const first = await subject.command({ kind: "read" });
  const before = read();
  await pause(ms);
  const last = await subject.command({ kind: "read" });
  const after = read();
  const elapsedMs = last.nowMs - first.nowMs;
  const messages = last.messages - first.messages;
  return {
    before,
    after,
    elapsedMs,
    messages,
    perSecond: (messages * 1_000) / elapsedMs,
    loadUtilization: (last.activeMs - first.activeMs) / elapsedMs,
    problems: (await subject.leaders()) === leaders ? [] : ["a leader changed or was silent"],
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
