/** Takes the periodic measurements of a soak run, of each node and of the load. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Cluster } from "../../harness/cluster.ts";
import type { Load } from "../../load/load.ts";
import type { Testbed } from "../testbed.ts";

/** The resource usage of one node at one time. */
export interface NodeSample {
  readonly id: number;
  readonly pid: number;
  readonly rssBytes: number;
  /** The size of the heap's objects after a full collection. */
  readonly liveHeapBytes: number;
  /** The resident memory without V8's heap, which is mainly buffers and native allocations. */
  readonly outsideHeapBytes: number;
  readonly fileDescriptors: number;
  /** The connections that the load holds open to the node, up to the number of its clients. */
  readonly clientConnections: number;
  readonly diskBytes: number;
  /** The 99th percentile of the event-loop delay in the last second, in milliseconds. */
  readonly loopMs: number;
}

/** All measurements taken at one time. */
export interface Sample {
  /** Seconds since the load started. */
  readonly atS: number;
  /** The nodes that were running and could be measured. */
  readonly nodes: readonly NodeSample[];
  /** Confirmed and ended jobs per second since the previous sample. */
  readonly sentPerS: number;
  readonly donePerS: number;
  /** Send latency, including the senders' lag behind their schedule. Undefined if no send completed. */
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
  /** The number of messages in the queues, according to the workloads. */
  readonly backlog: number;
  /** The highest reported term of the target group, or 0 if none responded. Each election increases it. */
  readonly term: number;
  /** The leader of that term, or 0 if no node knows it. */
  readonly leader: number;
}

interface SamplerDeps {
  readonly testbed: Testbed;
  readonly load: Load;
  readonly nowS: () => number;
  readonly log: (line: string) => void;
}

const SAMPLE_EVERY_MS = 5_000;
const SAMPLES_PER_LINE = 12;
const TCP_ESTABLISHED = "01";

/** Collects the samples of one run. */
export class Sampler {
  readonly samples: Sample[] = [];
  readonly #latenciesMs: number[] = [];

  recordLatency(ms: number): void {
    this.#latenciesMs.push(ms);
  }

  /** Takes samples until `signal` aborts. */
  async run({ testbed, load, nowS, log }: SamplerDeps, signal: AbortSignal): Promise<void> {
    const totals = () => ({
      atS: nowS(),
      sent: load.count("confirmed"),
      done: load.count("ended"),
    });
    while (!signal.aborted) {
      const before = totals();
      await pause(SAMPLE_EVERY_MS);
      const leads = await leadership(testbed.cluster, testbed.group);
      const { atS, sent, done } = totals();
      const latencies = this.#latenciesMs.splice(0).sort((a, b) => a - b);
      const sample = {
        atS,
        nodes: sampleNodes(testbed.cluster, load.clients),
        sentPerS: (sent - before.sent) / (atS - before.atS),
        donePerS: (done - before.done) / (atS - before.atS),
        p50Ms: latencies[Math.floor(0.5 * latencies.length)],
        p99Ms: latencies[Math.floor(0.99 * latencies.length)],
        backlog: sent - done,
        ...leads,
      };
      this.samples.push(sample);
      if (this.samples.length % SAMPLES_PER_LINE === 0) log(describeSample(sample));
    }
  }
}

function describeSample({ sentPerS, p50Ms, p99Ms, nodes, backlog }: Sample): string {
  const memory = nodes.map(({ rssBytes }) => Math.round(rssBytes / 1_048_576)).join("/");
  const latency = `${p50Ms?.toFixed(0) ?? "–"}/${p99Ms?.toFixed(0) ?? "–"} ms`;
  const descriptors = nodes.map((node) => node.fileDescriptors - node.clientConnections).join("/");
  return `${sentPerS.toFixed(0)}/s, ${latency}, backlog ${backlog}, ${memory} MiB, ${descriptors} descriptors`;
}

/** Measures every running node. */
function sampleNodes(cluster: Cluster, clients: number): readonly NodeSample[] {
  return cluster.running.flatMap((id) => {
    const { pid } = cluster.program(id);
    const { directory } = cluster.node(id);
    try {
      const monitored = JSON.parse(
        readFileSync(join(cluster.folder, `monitor-${pid}.json`), "utf8"),
      );
      return {
        id,
        pid,
        rssBytes: residentBytes(pid),
        liveHeapBytes: Number(monitored.liveHeapBytes),
        outsideHeapBytes: Number(monitored.outsideHeapBytes),
        fileDescriptors: readdirSync(`/proc/${pid}/fd`).length,
        clientConnections: Math.min(clients, connectionsTo(cluster.url(id))),
        diskBytes: folderBytes(directory),
        loopMs: Number(monitored.loopMs),
      };
    } catch {
      // The process has just started or just exited.
      return [];
    }
  });
}

/** Returns the highest term of `group` among the nodes that respond, and its leader. */
async function leadership(
  cluster: Cluster,
  group: number,
): Promise<Pick<Sample, "term" | "leader">> {
  const none = { term: 0, leader: 0 };
  const reportOf = async (node: number): Promise<typeof none> => {
    const { term } = await cluster.progress(node, group);
    const { groups } = await cluster.status(node);
    return { term, leader: groups.find(({ id }) => id === group)?.leader ?? 0 };
  };
  const reported = await Promise.all(cluster.running.map((id) => reportOf(id).catch(() => none)));
  const later = (a: typeof none, b: typeof none): boolean =>
    b.term > a.term || (b.term === a.term && b.leader > a.leader);
  return reported.reduce((best, each) => (later(best, each) ? each : best), none);
}

/** Counts the established connections to an IPv4 URL at their client ends, which a node cannot leak. */
function connectionsTo(url: string): number {
  const { hostname, port } = new URL(url);
  const address = Buffer.from(hostname.split(".").map(Number).reverse()).toString("hex");
  const remote = `${address}:${Number(port).toString(16).padStart(4, "0")}`.toUpperCase();
  const rows = readFileSync("/proc/self/net/tcp", "utf8").split("\n");
  return rows.filter((row) => row.includes(` ${remote} ${TCP_ESTABLISHED} `)).length;
}

function residentBytes(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const kib = /VmRSS:\s+(\d+) kB/.exec(status)?.[1];
  // An exiting process has no VmRSS line. A NaN sample would blank the plot's memory panel.
  if (kib === undefined) throw new Error(`process ${pid} is exiting`);
  return Number(kib) * 1_024;
}

/** Returns the disk space that a folder's files occupy. Files that are deleted meanwhile are skipped. */
function folderBytes(folder: string): number {
  let bytes = 0;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    try {
      bytes += entry.isDirectory() ? folderBytes(path) : statSync(path).blocks * 512;
    } catch {}
  }
  return bytes;
}
