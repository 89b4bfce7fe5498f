/**
 * `npm run bench:edges`: measures the CPU time of the engine's thread per SQS batch call, with and without edges.
 * docs/internals/edges.md describes the method. Its parameters are not flags, so that results stay comparable.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { exitWithUsageError, readFlags } from "../../../scripts/flags.ts";
import { type Cluster, createCluster } from "../../../test/system/harness/cluster.ts";
import { call } from "../../../test/system/harness/rpc.ts";
import { until } from "../../../test/system/harness/until.ts";
import { describeMachine } from "../machine.ts";
import { threadCpuMicros, usageOf } from "../resource-usage.ts";
import { BATCH } from "../sqs/driver.ts";
import { RawSqsDriver } from "../sqs/raw-driver.ts";
import { exitOnSignals } from "../systems/system.ts";

const HELP = `npm run bench:edges -- [flags]

Measures the CPU time of the engine's thread per SQS batch call, with and without edge processes. It needs Linux and
takes one to two minutes. docs/internals/edges.md describes the method.

  --smoke   shorten every phase, to check that the benchmark works; the results are meaningless`;

const EDGES = 2;
const CALLERS = 128;
const BODIES = Array.from({ length: BATCH }, () => "x".repeat(128));
const QUEUE = "bench";
const KEY = { accessKeyId: "BENCH", secretAccessKey: "a-secret-for-the-benchmark" };
/** The phases count calls and not time, so that the JIT compiler has come equally far on a slow machine. */
const FULL_SCHEDULE = { warmUpCalls: 30_000, samples: 7, sampleCalls: 5_000 };
const SMOKE_SCHEDULE = { warmUpCalls: 1_000, samples: 1, sampleCalls: 1_000 };

/** A cluster whose queue leader gets the load. */
interface Subject {
  readonly pid: number;
  readonly drivers: readonly RawSqsDriver[];
}

/** CPU times in µs per call. */
interface Sample {
  readonly engine: number;
  readonly node: number;
  readonly callsPerSecond: number;
}

const { values: flags } = readFlags(HELP, {
  options: { smoke: { type: "boolean", default: false } },
});
if (process.platform !== "linux") exitWithUsageError("the benchmark of edges needs Linux");
exitOnSignals();
const { warmUpCalls, samples, sampleCalls } = flags.smoke ? SMOKE_SCHEDULE : FULL_SCHEDULE;
const machine = describeMachine(fileURLToPath(new URL("../../..", import.meta.url)));
console.log(
  `${machine.cpu}, ${machine.cores} cores, Node ${machine.node}, commit ${machine.commit}`,
);

const clusters: Cluster[] = [];
try {
  const [plain, withEdges] = [await start(0), await start(EDGES)];
  for (const subject of [plain, withEdges]) await sample(subject, warmUpCalls);
  const pairs: (readonly [Sample, Sample])[] = [];
  // The samples alternate, so that a change in the host's speed affects both clusters alike.
  while (pairs.length < samples) {
    pairs.push([await sample(plain, sampleCalls), await sample(withEdges, sampleCalls)]);
  }
  console.log(
    "| Edges | Engine thread, µs per call | Whole node, µs per call | Calls per second |",
  );
  console.log("|---|---|---|---|");
  for (const side of [0, 1] as const) {
    const cells = (["engine", "node", "callsPerSecond"] as const).map((column) =>
      Math.round(median(pairs.map((pair) => pair[side][column]))),
    );
    console.log(`| ${side * EDGES} | ${cells.join(" | ")} |`);
  }
  const ratios = pairs.map(([without, edges]) => edges.engine / without.engine);
  const all = ratios.map((ratio) => ratio.toFixed(2)).join(", ");
  console.log(`\nEngine thread with edges against without: ${median(ratios).toFixed(2)} (${all})`);
} finally {
  await Promise.all(clusters.map((cluster) => cluster.stop()));
}
process.exit(0);

async function start(edges: number): Promise<Subject> {
  const cluster = await createCluster({
    // A loaded machine must not cause elections, which would move the leader away from the load.
    flags: ["--edges", String(edges), "--auth", "keys", "--election-timeout-ms", "3s"],
    env: (folder) => ({ KQUEUEY_ACCESS_KEYS_FILE: join(folder, "keys.yaml") }),
  });
  clusters.push(cluster);
  const keys = `${KEY.accessKeyId}: ${KEY.secretAccessKey}\n`;
  writeFileSync(join(cluster.folder, "keys.yaml"), keys, { mode: 0o600 });
  cluster.startAll();
  await cluster.leader();
  await call(cluster.url(1), "QueueService/CreateQueue", { queue: QUEUE });
  const leader = await cluster.leader({ queue: QUEUE });
  const { pid } = cluster.program(leader);
  await until(() => cluster.program(leader).stdout.split("edge.started").length > edges, {
    what: "the edges to start",
  });
  const drivers: RawSqsDriver[] = [];
  while (drivers.length < CALLERS) {
    drivers.push(await RawSqsDriver.open(cluster.url(leader), QUEUE, KEY));
  }
  // The node closes a connection that sends nothing for ten seconds after it was opened.
  await Promise.all(drivers.map((driver) => driver.receive()));
  return { pid, drivers };
}

/** Lets every caller send, receive and delete a batch in a loop, and measures the node meanwhile. */
async function sample({ pid, drivers }: Subject, callsMin: number): Promise<Sample> {
  // The id of a process's main thread is the process id.
  const engineMicros = (): number => threadCpuMicros([pid]).get(String(pid)) ?? 0;
  const before = { engine: engineMicros(), node: usageOf([pid]).cpuSeconds, ms: performance.now() };
  let calls = 0;
  const callers = drivers.map(async (driver) => {
    while (calls < callsMin) {
      await driver.sendBatch(BODIES);
      const handles = await driver.receive();
      if (handles.length > 0) await driver.deleteBatch(handles);
      calls += handles.length > 0 ? 3 : 2;
    }
  });
  await Promise.all(callers);
  return {
    engine: (engineMicros() - before.engine) / calls,
    node: ((usageOf([pid]).cpuSeconds - before.node) * 1e6) / calls,
    callsPerSecond: (calls * 1_000) / (performance.now() - before.ms),
  };
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}
