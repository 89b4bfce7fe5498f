/** Runs a cluster whose nodes have a memory limit, and measures their peak memory and their stalls. It needs Linux. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../harness/cluster.ts";
import { until } from "../harness/until.ts";

const MIB = 1_048_576;
const PROBE = new URL("node-probe.mjs", import.meta.url).href;
const START_TIMEOUT_MS = 600_000;

/** The memory of each node. */
export interface MemoryOptions {
  readonly memoryMiB: number;
  /** A lower limit to report to nodes without a cgroup, so that their budget is quick to fill. */
  readonly reportedMiB?: number;
  /** The cgroup under which each node gets one of its own. Without it, the limit is reported but not enforced. */
  readonly cgroup?: string | undefined;
}

/** The CPU time for which a node's event loop was blocked. */
export interface Stall {
  readonly totalMs: number;
  /** The estimated part outside the garbage collector. */
  readonly workMs: number;
}

/** The processes of one cluster. The caller must call `stop`. */
export class LimitedCluster {
  readonly #cluster: Cluster;
  readonly #options: MemoryOptions;
  readonly #stallsFile: string;
  readonly #cgroups = new Set<string>();

  constructor(cluster: Cluster, options: MemoryOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#stallsFile = join(cluster.folder, "stalls.txt");
    writeFileSync(this.#stallsFile, "");
  }

  /** Kills the nodes that are running, starts all nodes, and waits until they are ready. */
  async restart(): Promise<void> {
    const cluster = this.#cluster;
    await Promise.all(cluster.running.map((id) => cluster.kill(id)));
    await this.startStopped();
  }

  /** Starts the nodes that are not running, and waits until all nodes are ready. */
  async startStopped(): Promise<void> {
    const cluster = this.#cluster;
    for (const { id } of cluster.nodes) if (!cluster.running.includes(id)) this.#start(id);
    for (const { id } of cluster.nodes) {
      await until(() => cluster.running.length < cluster.nodes.length || cluster.ready(id), {
        what: `node ${id} to be ready`,
        timeoutMs: START_TIMEOUT_MS,
      });
    }
  }

  /** Returns the highest resident memory that a node has had since its start. Throws if a node has died. */
  peakMiB(): number {
    const peaks = this.#cluster.nodes.map(({ id }) => {
      const { pid, running } = this.#cluster.program(id);
      if (!running) throw new Error(`node ${id} has died`);
      const children = `/proc/${pid}/task/${pid}/children`;
      const edges = existsSync(children) ? readFileSync(children, "utf8").match(/\d+/g) : [];
      return [String(pid), ...(edges ?? [])].reduce((sum, each) => sum + peakKiBOf(each), 0);
    });
    return Math.ceil(Math.max(...peaks) / 1_024);
  }

  /** Returns the stalls of all nodes since the previous call. */
  takeStalls(): readonly Stall[] {
    const stalls = readFileSync(this.#stallsFile, "utf8").matchAll(/(\d+) (\d+)/g);
    writeFileSync(this.#stallsFile, "");
    return Array.from(stalls, ([, total, work]) => ({
      totalMs: Number(total),
      workMs: Number(work),
    }));
  }

  /** Kills the nodes, and removes their data and their cgroups. */
  async stop(): Promise<void> {
    await this.#cluster.stop();
    for (const folder of this.#cgroups) {
      const remove = (): boolean => {
        rmdirSync(folder);
        return true;
      };
      await until(remove, { what: `the processes in ${folder} to exit` });
    }
  }

  #start(id: number): void {
    const { memoryMiB, cgroup, reportedMiB = memoryMiB } = this.#options;
    // This is the size of the old generation that Node derives from a limit.
    const heapMiB = Math.min(memoryMiB >> 1, 2_048);
    const inherited = process.env["NODE_OPTIONS"] ?? "";
    const env = {
      NODE_OPTIONS: `${inherited} --import ${PROBE} --max-old-space-size=${heapMiB}`,
      CAPACITY_STALLS_FILE: this.#stallsFile,
    };
    if (cgroup === undefined) {
      this.#cluster.start(id, { CAPACITY_MEMORY_BYTES: String(reportedMiB * MIB), ...env });
      return;
    }
    const folder = join(cgroup, `kqueuey-capacity-${process.pid}-${id}`);
    if (!this.#cgroups.has(folder)) mkdirSync(folder);
    this.#cgroups.add(folder);
    const limit = ["memory.max", "memory.limit_in_bytes"]
      .map((name) => join(folder, name))
      .find(existsSync);
    if (limit === undefined)
      throw new Error(`the memory controller is not enabled for the children of ${cgroup}`);
    writeFileSync(limit, String(memoryMiB * MIB));
    // The process must enter the cgroup before Node starts and reads its limit.
    this.#cluster.start(id, env, ["sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', folder]);
  }
}

function peakKiBOf(pid: string): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0);
}
