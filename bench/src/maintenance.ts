/** Measures how maintenance operations affect clients: draining the leader, adding a node and taking a backup. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { exitWithUsageError, integerFlag, readFlags } from "../../scripts/flags.ts";
import { createCluster } from "../../test/system/harness/cluster.ts";
import { Program } from "../../test/system/harness/node-process.ts";
import { freePorts } from "../../test/system/harness/ports.ts";
import { call, listAt, numberAt, textAt } from "../../test/system/harness/rpc.ts";
import { until } from "../../test/system/harness/until.ts";
import { median } from "./results.ts";
import { exitOnSignals } from "./systems/system.ts";
import { BackgroundLoad, fill } from "./workloads/background-load.ts";

const OPERATION_TIMEOUT_MS = 600_000;
/** The maximum time for which an operation is observed. That gives enough samples even if it has not finished. */
const MAX_OBSERVATION_MS = 60_000;
/** The length of one sample. The host's speed varies from minute to minute, so compared samples must be adjacent. */
const SAMPLE_MS = 2_500;
const SETTLE_MS = 500;

const HELP = `node scripts/run.mjs bench/src/maintenance.ts drain|join|backup [flags]

Measures how a maintenance operation affects clients:

  drain    the longest pause between confirmed sends while the leader is drained
  join     the throughput lost while a new node copies the stored data
  backup   the throughput lost while a backup is written

  --data SIZE    data to store before a join or backup (default: 2GiB)
  --body COUNT   body size of the stored messages, in bytes (default: 16384)
  --rate COUNT   sends per second during a drain (default: 500)
  --times COUNT  number of drains (default: 6)

The three nodes, the load and the operation share this machine. A joining node runs at the lowest CPU priority and keeps
its data in memory, to approximate a node with its own cores and disk.`;

const { positionals, values: flags } = readFlags(HELP, {
  allowPositionals: true,
  options: {
    data: { type: "string", default: "2GiB" },
    body: { type: "string", default: "16384" },
    rate: { type: "string", default: "500" },
    times: { type: "string", default: "6" },
  },
});

const OPERATIONS: Readonly<Record<string, () => Promise<void>>> = {
  drain,
  join: () => measureThroughputLoss(joinNode),
  backup: () => measureThroughputLoss(writeBackup),
};
const run = OPERATIONS[positionals[0] ?? ""];
if (run === undefined)
  exitWithUsageError(`specify the operation to measure: ${Object.keys(OPERATIONS).join(", ")}`);
const rate = integerFlag("rate", flags.rate, 1);
const times = integerFlag("times", flags.times, 1);
const bodyBytes = integerFlag("body", flags.body, 1);
const dataBytes = parseSize(flags.data);
exitOnSignals();
const cluster = await createCluster({
  flags: ["--wal-segment-bytes", "64MiB", "--limits", "relaxed"],
});
/** The joining node's data folder. It is in memory where possible, which stands in for a separate disk. */
const joinerFolder = mkdtempSync(
  existsSync("/dev/shm") ? "/dev/shm/kqueuey-" : `${cluster.folder}/`,
);
try {
  cluster.startAll();
  await cluster.leader();
  await run();
} finally {
  await cluster.stop();
  rmSync(joinerFolder, { recursive: true, force: true });
}
process.exit(0);

async function drain(): Promise<void> {
  const client = createClient({ endpoints: cluster.endpoints, name: "bench" });
  await client.createQueue("steady");
  const load = new BackgroundLoad(client.queue("steady"));
  const loadFinished = load.sendAt(rate);
  await pause(5_000);
  for (let time = 1; time <= times; time++) {
    await pause(3_000);
    const leader = await cluster.leader({ queue: "steady" });
    const beganMs = performance.now();
    await callMembersApi({ action: "drain", node: leader });
    await until(
      async () => (await cluster.status(leader)).groups.every((group) => group.leader !== leader),
      { what: "new leaders for the node's groups" },
    );
    await pause(1_000);
    const during = load.longestPause(beganMs, performance.now());
    const before = load.longestPause(2 * beganMs - performance.now(), beganMs);
    console.log(
      `drain ${time}: longest pause in sends ${during.toFixed(0)} ms (${before.toFixed(0)} ms before the drain)`,
    );
    await callMembersApi({ action: "drain", node: leader, undo: true });
  }
  load.stop();
  await loadFinished;
  await client.close();
}

/** A maintenance operation in progress, and the process that performs it. */
interface Operation {
  readonly done: Promise<void>;
  readonly program: Program;
}

/**
 * Measures the throughput lost to an operation. It alternately resumes and suspends the operation's process, and
 * compares the send rates of the two states under a full send, receive and acknowledge load.
 */
async function measureThroughputLoss(begin: () => Promise<Operation>): Promise<void> {
  const client = createClient({ endpoints: cluster.endpoints, name: "bench", timeoutMs: 60_000 });
  for (const name of ["stock", "steady"]) await client.createQueue(name);
  const filledMs = await fill(client.queue("stock"), {
    bytes: dataBytes,
    bodyBytes,
  });
  console.log(`stored ${flags.data} in ${(filledMs / 1_000).toFixed(0)} s`);
  const load = new BackgroundLoad(client.queue("steady"));
  const loadFinished = load.sendAndReceive();
  await pause(10_000);
  const { done, program } = await begin();
  let isDone = false;
  // Ignore a rejection: an operation that outlasts the measurement fails when the cluster stops.
  done.then(
    () => {
      isDone = true;
    },
    () => undefined,
  );
  const rates: Record<"on" | "off", number[]> = { on: [], off: [] };
  const endMs = performance.now() + MAX_OBSERVATION_MS;
  while (!isDone && performance.now() < endMs) {
    for (const state of ["on", "off"] as const) {
      program.signal(state === "on" ? "SIGCONT" : "SIGSTOP");
      await pause(SETTLE_MS);
      const beganMs = performance.now();
      await pause(SAMPLE_MS);
      if (!isDone) rates[state].push(load.rate(beganMs, performance.now()));
    }
  }
  program.signal("SIGCONT");
  const [on, off] = [median(rates.on), median(rates.off)];
  const lossPercent = (100 * (1 - on / off)).toFixed(0);
  const summary = `${Math.round(on)} messages/s during the operation, ${Math.round(off)} while it is suspended`;
  console.log(`${summary}: ${lossPercent} % less (medians of ${rates.on.length} samples)`);
  load.stop();
  await loadFinished;
  await client.close();
}

async function joinNode(): Promise<Operation> {
  // With four replicas, the fourth node copies every group, including the one that holds the stored data.
  const plan = new Program(["cluster", "plan", "--replicas", "4", "--endpoint", cluster.url(1)]);
  if ((await plan.ended()).code !== 0) throw new Error(plan.output);
  const invitation = await callMembersApi({ action: "invite" });
  const id = numberAt(invitation, "nodeId");
  const [clientPort, peerPort] = await freePorts(2);
  const nodeFlags = [
    ...["--client-listen", `127.0.0.1:${clientPort}`, "--peer-listen", `127.0.0.1:${peerPort}`],
    ...["--storage-directory", join(joinerFolder, `node-${id}`)],
  ];
  const joinFlags = ["--join", cluster.url(1), "--token", textAt(invitation, "token")];
  // In production the new node has its own cores. Here it runs at the lowest priority to approximate that.
  const joiner = new Program(["serve", ...joinFlags, ...nodeFlags], {
    enter: ["nice", "-n", "19"],
  });
  const hasAllGroups = async (): Promise<boolean> => {
    const status = await call(cluster.url(1), "ClusterService/Status", {});
    return listAt(status, "groups").every((group) => listAt(group, "ready").includes(id));
  };
  const done = until(
    async () => {
      await pause(500);
      if (!joiner.running) throw new Error(joiner.output);
      return await hasAllGroups();
    },
    { what: `node ${id} to have a replica of every group`, timeoutMs: OPERATION_TIMEOUT_MS },
  );
  return { program: joiner, done: done.then(() => undefined) };
}

async function writeBackup(): Promise<Operation> {
  const endpoint = cluster.endpoints.join(",");
  const file = join(cluster.folder, "backup.kq");
  const backup = new Program(["backup", file, "--endpoint", endpoint]);
  const done = backup.ended(OPERATION_TIMEOUT_MS).then(({ code }) => {
    if (code !== 0) throw new Error(backup.output);
  });
  return { program: backup, done };
}

/** Calls the leader's membership endpoint directly. Running `kqueuey cluster` would take CPU time from the nodes. */
async function callMembersApi(
  request: Readonly<Record<string, unknown>> | undefined,
): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const init = request === undefined ? {} : { method: "POST", body: JSON.stringify(request) };
  return await until(
    async () => {
      const { leader } = await cluster.status(1);
      const response = await fetch(`${cluster.url(leader)}/members`, { headers, ...init });
      const text = await response.text();
      if (response.ok) return JSON.parse(text);
      throw new Error(text);
    },
    { what: "a response from the leader" },
  );
}

function parseSize(text: string): number {
  const [, count, unit] = /^(\d+)(MiB|GiB)$/.exec(text) ?? [];
  if (count === undefined)
    exitWithUsageError(`--data must be a size in MiB or GiB, such as 2GiB, but is "${text}"`);
  return Number(count) * (unit === "GiB" ? 1_073_741_824 : 1_048_576);
}
