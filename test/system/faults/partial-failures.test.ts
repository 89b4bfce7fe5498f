/**
 * Tests failures that close no connection, with the real client and a cluster that has edges, TLS and access keys. A
 * fault is removed only after the clients have made progress despite it. The failover benchmark measures the pauses.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient, type QueueHandle } from "@kqueuey/client";
import {
  afterAll,
  beforeAll,
  beforeEach,
  expect,
  onTestFailed,
  onTestFinished,
  test,
} from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import { type Cluster, createCluster } from "../harness/cluster.ts";
import { run } from "../harness/commands.ts";
import { watchElections } from "../harness/log-events.ts";
import { until } from "../harness/until.ts";
import { cutLinks, type Links } from "../lab/links.ts";
import { RelayNetwork } from "../lab/relay-network.ts";
import { CLIENT_TIMEOUT_MS, expectCleanDrain, startLoad } from "../load/fixture.ts";
import type { Load } from "../load/load.ts";

const NODES = [1, 2, 3];
const ACCESS_KEY = { id: "test", secret: "a-secret-for-the-partial-failure-test" };
/** The lease that a worker takes by default. */
const LEASE_MS = 10_000;
/** The longest wait of a receive. */
const WAIT_MS = 20_000;
/** A stall of this length counts as overload, but is shorter than the election timeout. */
const STALL_MS = 400;

/** The nodes that lead the source queue and the target queue when the fault starts. */
interface Leaders {
  readonly source: number;
  readonly target: number;
}

let folder: string;
let cluster: Cluster;
let links: Links;
let queueCount = 0;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-partial-"));
  const [certificates, keys] = [join(folder, "certs"), join(folder, "keys.yaml")];
  await run(["certs", "--out", certificates]);
  writeFileSync(keys, `${ACCESS_KEY.id}: ${ACCESS_KEY.secret}\n`, { mode: 0o600 });
  cluster = await createCluster({
    certificates,
    accessKey: ACCESS_KEY,
    // A short --dead-after-ms also makes leadership return to a recovered node sooner, which the next test waits for.
    flags: ["--edges", "1", "--auth", "all", "--access-keys-file", keys, "--dead-after-ms", "5s"],
    links: async (peers) => {
      links = await RelayNetwork.create(peers, "this test must run without root");
      return links;
    },
  });
  for (const id of NODES)
    cluster.start(id, { KQUEUEY_PEER_TLS_DIRECTORY: join(certificates, `node-${id}`) });
  for (const id of NODES) await edgesOf(cluster, id, 1);
  await cluster.leader();
});
beforeEach(() => onTestFailed(() => console.log(cluster.logs())));
afterAll(async () => {
  await cluster.stop();
  rmSync(folder, { recursive: true, force: true });
});

test("work continues while the link between the leaders of two queues is cut", async () => {
  await expectServiceDuring(({ source, target }) => cutLinks(links, source, [target]));
});

test("work continues while the link between the leaders of two queues carries only one direction", async () => {
  await expectServiceDuring(({ source, target }) =>
    links.setLink({ from: source, to: target }, { cut: true }),
  );
});

test("clients leave a leader that is cut off from its peers", async () => {
  await expectServiceDuring(async ({ source }) => {
    const peers = NODES.filter((id) => id !== source);
    await cutLinks(links, source, peers);
    // This also proves that no traffic bypasses the relays.
    await until(async () => !(await cluster.ready(source)), {
      what: `node ${source} to be unready`,
    });
  });
});

test("clients leave a leader whose engine is frozen while its edge keeps running", async () => {
  await expectServiceDuring(({ source }) => cluster.pause(source));
});

test("nodes that are all short of CPU keep working and do not pass leadership back and forth", async () => {
  let stalls = 0;
  let elections = 0;
  await expectServiceDuring(async (_, signal) => {
    const countElections = watchElections(cluster);
    for (; !signal.aborted; stalls += 1) {
      for (const id of NODES) cluster.pause(id);
      await pause(STALL_MS);
      for (const id of NODES) cluster.resume(id);
      await pause(STALL_MS);
    }
    elections = countElections().won;
  });
  // Nodes that hand over whenever they stall hold about three elections per stall in their four Raft groups. Some
  // elections are legitimate, because a busy machine can prolong a stall beyond the election timeout.
  expect(elections).toBeLessThan(stalls);
});

/**
 * Starts the clients, injects a fault, and checks their progress while it lasts. It then removes the fault and checks
 * that nothing was lost or duplicated. A fault that needs a loop runs it until `signal` is aborted.
 */
async function expectServiceDuring(
  inject: (leaders: Leaders, signal: AbortSignal) => Promise<void> | void,
): Promise<void> {
  const admin = connect();
  const { source, target, dead, idle, slow } = await createQueues(admin);
  const load = await startJobs(source, { outputs: target, dead });
  const leaders = await distinctLeaders(source, target);
  // A client with several endpoints would start at a random node, and might never use the one that fails.
  const atLeader = (name: string): QueueHandle =>
    connect([cluster.url(leaders.source)]).queue(name);
  const expectLeaseKept = await startLongJob(atLeader(slow));
  const expectWakeUp = await startLongPoll(atLeader(idle), admin);
  await expectProgress(load);
  // When this message is due in cluster time, every lease that was not renewed during the fault has expired.
  await admin.queue(slow).send({ body: "timer", delayMs: LEASE_MS + 500 });

  const ending = new AbortController();
  const fault = inject(leaders, ending.signal);
  try {
    await Promise.all([
      expectProgress(load),
      expectWakeUp(),
      expectLeaseKept(),
      expectAdministration(admin),
    ]);
    await expectProgress(load);
  } finally {
    ending.abort();
    await fault;
    for (const id of NODES) cluster.resume(id);
    await links.heal();
  }
  await cluster.leader({ ids: NODES });
  await expectCleanDrain(load);
}

/** Starts jobs that each end as either a follow-up message or a dead letter. */
function startJobs(name: string, names: Record<"outputs" | "dead", string>): Promise<Load> {
  const ca = readFileSync(join(folder, "certs", "ca.crt"));
  const access = { endpoints: cluster.endpoints, accessKey: ACCESS_KEY, ca };
  return startLoad({ ...access, timeoutMs: CLIENT_TIMEOUT_MS }, [
    {
      name,
      names,
      transport: "client",
      workers: ["single"],
      features: ["followUps", "failures"],
      attempts: 3,
      unusualEvery: 2,
      leaseMs: 5_000,
      batchMax: 1,
      sendPauseMs: 100,
    },
  ]);
}

/** Waits until further jobs of both kinds, and all earlier jobs, have reached the queues of the target's group. */
async function expectProgress(load: Load): Promise<void> {
  await Promise.all([
    load.waitForSends(4),
    load.waitForEach("followUps", 2),
    load.waitForEach("deadLetters", 2),
  ]);
  await load.workload().stopSending();
  await expect
    .poll(() => load.count("followUps") + load.count("deadLetters"))
    .toBe(load.count("confirmed"));
  load.workload().startSenders();
}

/** Returns a default client. It discovers the nodes that `endpoints` omits. */
function connect(endpoints: readonly string[] = cluster.endpoints): ClusterClient {
  const tls = { ca: readFileSync(join(folder, "certs", "ca.crt")) };
  const client = createClient({ endpoints, accessKey: ACCESS_KEY, tls });
  onTestFinished(() => client.close());
  return client;
}

/** Creates the queues of one test. The target and the dead-letter queue share a Raft group, and the rest another. */
async function createQueues(
  admin: ClusterClient,
): Promise<Record<"source" | "target" | "dead" | "idle" | "slow", string>> {
  const createIn = (group: number): Promise<string> =>
    until(
      async () => {
        const name = await createQueue(admin);
        return (await admin.describeQueue(name)).raftGroup === group && name;
      },
      { what: `a new queue in group ${group}` },
    );
  const [source, target] = [await createIn(1), await createIn(2)];
  const [idle, dead] = [await createIn(1), await createIn(2)];
  return { source, target, dead, idle, slow: await createIn(1) };
}

async function createQueue(admin: ClusterClient): Promise<string> {
  queueCount += 1;
  const name = `queue-${queueCount}`;
  // A message whose delivery is lost in the fault returns after this timeout.
  await admin.createQueue(name, { attributes: { visibilityTimeoutMs: 5_000 } });
  return name;
}

function distinctLeaders(sourceQueue: string, targetQueue: string): Promise<Leaders> {
  return until(
    async () => {
      const source = await cluster.leader({ queue: sourceQueue });
      const target = await cluster.leader({ queue: targetQueue });
      return source !== target && { source, target };
    },
    { what: "different nodes to lead the source and the target" },
  );
}

/**
 * Starts a job that runs until the queue delivers the message "timer" to another consumer. The returned function waits
 * for that, and checks that the job still holds its lease.
 */
async function startLongJob(queue: QueueHandle): Promise<() => Promise<void>> {
  await queue.send("long job");
  const job = await new Promise<{ signal: AbortSignal; ack: () => Promise<boolean> }>((started) => {
    queue.work(
      (message, { signal }) => {
        started({ signal, ack: () => message.ack() });
        return new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
      },
      {
        concurrency: 1,
        prefetch: 0,
        visibilityTimeoutMs: LEASE_MS,
        stopTimeoutMs: 0,
        onError: () => undefined,
      },
    );
  });
  return async () => {
    const rival = connect().queue(queue.name);
    const received: string[] = [];
    await until(
      async () => {
        const messages = await rival.receive({ maxMessages: 2, waitMs: 1_000 });
        received.push(...messages.map(({ text }) => text));
        return job.signal.aborted || received.length > 0;
      },
      { what: "the job's first lease to end" },
    );
    expect(job.signal.reason, "the reason why the running job was aborted").toBeUndefined();
    expect(received).toEqual(["timer"]);
    expect(await job.ack()).toBe(true);
  };
}

/**
 * Starts a long poll on a client that makes no other calls. The returned function sends a message, and checks that this
 * poll returns it. The message does not outlive the wait, so a poll that sits out its wait at a failed node misses it.
 */
async function startLongPoll(
  queue: QueueHandle,
  sender: ClusterClient,
): Promise<() => Promise<void>> {
  // The first call opens the connection, so that the poll is waiting before the fault starts.
  await queue.receive();
  const outcome = queue.receive({ waitMs: WAIT_MS }).then(
    (messages) => messages.map(({ text }) => text),
    (error: unknown) => error,
  );
  return async () => {
    await sender.queue(queue.name).send({ body: "wake up", ttlMs: WAIT_MS * 0.75 });
    expect(await outcome, "the result of the long poll").toEqual(["wake up"]);
  };
}

/** Checks that queues can be created, and that a load balancer would still find a majority of the nodes ready. */
async function expectAdministration(admin: ClusterClient): Promise<void> {
  // Consecutive queues are placed in different Raft groups.
  for (const _ of NODES) await createQueue(admin);
  await until(
    async () =>
      (await Promise.all(NODES.map((id) => cluster.ready(id)))).filter(Boolean).length >= 2,
    { what: "two nodes to be ready" },
  );
}
