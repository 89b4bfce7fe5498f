/** Injects each fault into real nodes, and checks that `kqueuey doctor` names its cause, its queues and a command. */

import { randomUUID } from "node:crypto";
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { type Cluster, type ClusterOptions, FIRST_DATA_GROUP } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { CallFailure, call, callWithRetries, listAt, textAt } from "../harness/rpc.ts";
import { stalledExport } from "../harness/stalled-export.ts";
import { until } from "../harness/until.ts";
import { disksUnavailable } from "../lab/capabilities.ts";
import { filesOf, flipBit } from "../nemesis/corruption.ts";
import { Testbed } from "../nemesis/testbed.ts";

const DAY_MS = 86_400_000;
const MIB = 1_048_576;
const queue = "orders";
/** The memory budget of such a node is 6 MiB. */
const SMALL = { SYSTEM_TEST_MEMORY_MIB: "48" };
const NODE_OPTIONS = ["node-faults.mjs", "wall-clock.mjs"]
  .map((name) => `--import ${new URL(`../lab/${name}`, import.meta.url).href}`)
  .join(" ");

const ADMIN = { id: "AKIDEXAMPLE", secret: "a-secret-for-this-test-only" };
const ADMIN_ENV = { KQUEUEY_ACCESS_KEY: `${ADMIN.id}:${ADMIN.secret}` };

interface Row {
  readonly fault: string;
  readonly inject: () => Promise<Cluster>;
  /** A call that an application repeats while `doctor` runs. */
  readonly traffic?: (cluster: Cluster) => Promise<unknown>;
  /** Each pattern must match one finding, which is joined with its next step into one line. */
  readonly findings: readonly RegExp[];
  /** The environment of `doctor`. */
  readonly env?: Readonly<Record<string, string>>;
  readonly skipReason?: string | undefined;
}

/** Starts a cluster, of one node by default, and creates the queue. */
async function start(options: ClusterOptions = {}, env = {}, attributes = {}): Promise<Cluster> {
  const cluster = await startCluster({
    nodes: 1,
    env: (folder) => ({ NODE_OPTIONS, SYSTEM_TEST_CLOCK_FILE: join(folder, "clock"), ...env }),
    ...options,
  });
  await callWithRetries(
    cluster.url(1),
    "QueueService/CreateQueue",
    { queue, attributes },
    { accessKey: options.accessKey },
  );
  return cluster;
}

/** Returns "stored", or the error code. */
async function send(
  cluster: Cluster,
  messages: readonly object[] = [{ text: "precious" }],
): Promise<string> {
  return call(cluster.url(1), "QueueService/Send", { queue, messages }).then(
    () => "stored",
    (error: unknown) => (error instanceof CallFailure ? error.code : "unknown"),
  );
}

/** Sends jobs that each take much memory. */
function sendJobs(cluster: Cluster, options = {}): Promise<string> {
  const jobs = Array.from({ length: 500 }, () => ({ slot: randomUUID().repeat(3), ...options }));
  return send(
    cluster,
    jobs.map((job) => ({ text: "x", groupId: job.slot, job })),
  );
}

const sendExpiring = (cluster: Cluster): Promise<string> => sendJobs(cluster, { ttlMs: 1_000 });
const sendLarge = (cluster: Cluster): Promise<string> =>
  send(cluster, [{ text: "x".repeat(MIB / 4) }]);

async function fill(cluster: Cluster, sendMore: typeof sendLarge, code: string): Promise<Cluster> {
  for (let sends = 0; (await sendMore(cluster)) !== code; sends++)
    expect(sends).toBeLessThan(2_000);
  return cluster;
}

function setClock(cluster: Cluster, offsetMs: number): void {
  writeFileSync(join(cluster.folder, "clock"), String(offsetMs));
}

function waitForLog(cluster: Cluster, line: RegExp): Promise<boolean> {
  return until(() => line.test(cluster.program(1).output), { what: `the log line ${line.source}` });
}

async function backUp(cluster: Cluster): Promise<void> {
  const file = join(cluster.folder, `${randomUUID()}.kq`);
  await new Program(["backup", file, "--endpoint", cluster.url(1)]).ended();
}

async function startWithCheckpoint(): Promise<Cluster> {
  const cluster = await start();
  await sendJobs(cluster);
  await backUp(cluster);
  return cluster;
}

function corruptCheckpoint(cluster: Cluster, group: number = FIRST_DATA_GROUP): void {
  const { directory } = cluster.node(1);
  for (const path of filesOf(directory, "pages", group)) flipBit(path, 0.5);
}

async function restartWithCorruptCheckpoint(group: number): Promise<Cluster> {
  const cluster = await startWithCheckpoint();
  await cluster.kill(1);
  corruptCheckpoint(cluster, group);
  // The first start finds the corruption and exits. After the second, the replica is in probation.
  await cluster.start(1).ended();
  cluster.start(1);
  return cluster;
}

/** Starts unread exports until the response budget has refused several, which takes 20 seconds. */
async function stallResponses(cluster: Cluster): Promise<Cluster> {
  for (let sends = 0; sends < 20; sends++) await sendLarge(cluster);
  const sockets = Array.from({ length: 10 }, () => exportUnread(cluster));
  const areRefused = (): boolean => {
    sockets.push(exportUnread(cluster));
    // Only an error response is this short.
    return sockets.filter(({ bytesRead }) => bytesRead > 0 && bytesRead < 4_096).length > 10;
  };
  await until(areRefused, { what: "exports to be refused", intervalMsMin: 250 });
  return cluster;
}

/** The export uses JSON, because a page in protobuf can fit into the socket buffers. */
function exportUnread(cluster: Cluster): Socket {
  return stalledExport(cluster.node(1).clientPort, queue, "json");
}

/** Opens a connection that stays open until the test ends. */
function openConnection(cluster: Cluster): Socket {
  const socket = connect(cluster.node(1).clientPort, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

const ROWS: readonly Row[] = [
  {
    fault: "a full memory budget, behind an edge",
    inject: async () =>
      fill(await start({ flags: ["--edges", "1"] }, SMALL), sendJobs, "LIMIT_REACHED"),
    traffic: sendJobs,
    findings: [
      /^FAIL.*LIMIT_REACHED.*memory.*affects orders next: kqueuey top/m,
      /^WARN.*largest backlogs are in orders next: .*kqueuey queue purge/m,
    ],
  },
  {
    fault: "dead letters that fill the memory",
    inject: async () => {
      const cluster = await start({}, SMALL, { jobs: { attempts: 1, deadLetterExpired: true } });
      return fill(cluster, sendExpiring, "LIMIT_REACHED");
    },
    traffic: sendExpiring,
    findings: [
      /^FAIL.*dead letters.*memory.*affects orders next: kqueuey top/m,
      /^WARN.*largest backlogs are in orders\.dead/m,
    ],
  },
  {
    fault: "a node with too little memory",
    inject: async () => {
      const cluster = await start({ nodes: 3 });
      for (let batch = 0; batch < 60; batch++) await sendJobs(cluster);
      await cluster.kill(3);
      cluster.start(3, SMALL);
      return cluster;
    },
    findings: [/^FAIL +node 3 +has too little memory.*affects orders next: .*kqueuey top/m],
  },
  {
    fault: "a full disk",
    skipReason: disksUnavailable(),
    inject: async () => {
      const testbed = await Testbed.create({ nodes: 1, diskBytes: 256 * MIB });
      onTestFinished(() => testbed.close());
      await testbed.startAll();
      await callWithRetries(testbed.cluster.url(1), "QueueService/CreateQueue", { queue });
      await testbed.disks?.fill(1);
      return fill(testbed.cluster, sendLarge, "STORAGE_FULL");
    },
    traffic: sendLarge,
    findings: [/^FAIL.*STORAGE_FULL.*disk.*affects orders next: kqueuey top/m],
  },
  {
    fault: "a queue at its maximum length",
    inject: () => start({}, {}, { jobs: { maxMessages: 1 } }),
    traffic: send,
    findings: [/^WARN.*QUEUE_FULL.*affects orders next: kqueuey top/m],
  },
  {
    fault: "batch entries that a full queue refuses",
    inject: () => start({}, {}, { jobs: { maxMessages: 1 } }),
    traffic: async (cluster) => {
      const keyed = ["first", randomUUID()].map((key) => ({ text: "x", deduplicationId: key }));
      expect(await send(cluster, keyed)).toBe("stored");
    },
    findings: [/^WARN.*QUEUE_FULL.*affects orders next: kqueuey top/m],
  },
  {
    fault: "too many waiting receives",
    inject: () => start({ flags: ["--waiting-polls-max", "1"] }),
    traffic: (cluster) => {
      const receive = () => call(cluster.url(1), "QueueService/Receive", { queue, waitMs: 500 });
      return Promise.allSettled([receive(), receive()]);
    },
    findings: [/^WARN.*THROTTLED.*raise waitingPollsMax.*affects orders next: kqueuey top/m],
  },
  {
    fault: "the connection limit of a node",
    inject: async () => {
      const cluster = await start({ flags: ["--connections-max", "20"] });
      const sockets = Array.from({ length: 21 }, () => openConnection(cluster));
      await waitForLog(cluster, /connections\.refused/);
      for (const socket of sockets) socket.destroy();
      return cluster;
    },
    findings: [/^FAIL.*connection limit next: raise connectionsMax/m],
  },
  {
    fault: "the connection limit of an access key",
    inject: async () => {
      const cluster = await start({
        accessKey: ADMIN,
        env: (folder) => {
          const file = join(folder, "keys.yaml");
          writeFileSync(file, `${ADMIN.id}: ${ADMIN.secret}\n`);
          return { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: file };
        },
      });
      const args = "key create shop --allow all --connections 1 --json --endpoint".split(" ");
      const creation = new Program([...args, cluster.url(1)], { env: ADMIN_ENV });
      await creation.ended();
      const secret = /"secret\w*": ?"([^"]+)"/.exec(creation.output)?.[1];
      writeFileSync(join(cluster.folder, "key"), `shop:${secret ?? expect.fail(creation.output)}`);
      return cluster;
    },
    traffic: async (cluster) => {
      const key = readFileSync(join(cluster.folder, "key"), "base64");
      openConnection(cluster).write(
        `GET /kqueuey.v1.QueueService/ListQueues HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Basic ${key}\r\n\r\n`,
      );
    },
    env: ADMIN_ENV,
    findings: [/^WARN.*THROTTLED.*access key shop .*limit of 1 connections.* next: kqueuey top/m],
  },
  {
    fault: "a dead letter, for a key that sees only dead letters",
    inject: async () => {
      const env = (folder: string) => {
        const file = join(folder, "keys.yaml");
        const support = `{ secret: ${ADMIN.secret}, allow: ["receive:*.dead*"] }`;
        writeFileSync(file, `${ADMIN.id}: ${ADMIN.secret}\nsupport: ${support}\n`);
        return { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: file };
      };
      const cluster = await start({ accessKey: ADMIN, env }, {}, { jobs: { attempts: 1 } });
      const api = (method: string, request: object) =>
        callWithRetries(cluster.url(1), `QueueService/${method}`, request, { accessKey: ADMIN });
      await api("Send", { queue, messages: [{ text: "job" }] });
      const [job] = listAt(await api("Receive", { queue, waitMs: 10_000 }), "messages");
      const entry = { receiptHandle: textAt(job, "receiptHandle"), failure: "broken" };
      await api("Release", { queue, entries: [entry] });
      return cluster;
    },
    env: { KQUEUEY_ACCESS_KEY: `support:${ADMIN.secret}` },
    findings: [/orders has 1 dead letter next: .*kqueuey dlq list orders/m],
  },
  {
    fault: "stalled responses, behind an edge",
    inject: async () => stallResponses(await start({ flags: ["--edges", "1"] })),
    traffic: async (cluster) => exportUnread(cluster),
    findings: [/^WARN.*THROTTLED.*responses are unread.*affects orders next: kqueuey top/m],
  },
  {
    fault: "a corrupt checkpoint that the node cannot rewrite",
    inject: async () => {
      const cluster = await startWithCheckpoint();
      await cluster.kill(1);
      const [pages = ""] = filesOf(cluster.node(1).directory, "pages", FIRST_DATA_GROUP);
      cluster.start(1, { SYSTEM_TEST_FULL_FOLDER: dirname(pages) });
      await callWithRetries(cluster.url(1), "QueueService/Receive", { queue });
      // The checkpoint is loaded by now, and the scrub reads it again ten seconds later.
      corruptCheckpoint(cluster);
      await waitForLog(cluster, /storage\.corrupt /);
      return cluster;
    },
    findings: [/^FAIL.*corrupt file.*affects orders next: keep the node running.*kqueuey doctor/m],
  },
  {
    fault: "a corrupt checkpoint, which the node repairs",
    inject: async () => {
      const cluster = await startWithCheckpoint();
      corruptCheckpoint(cluster);
      await backUp(cluster);
      return cluster;
    },
    findings: [/^NOTE.*corrupt.*files found.* next: .*kqueuey cluster lost/m],
  },
  {
    fault: "a lost body that a backup finds",
    inject: async () => {
      const cluster = await start({ flags: ["--recent-bodies-bytes-max", "0"] });
      await send(cluster);
      for (const path of filesOf(cluster.node(1).directory, "log", FIRST_DATA_GROUP)) {
        const position = readFileSync(path).indexOf("precious");
        if (position < 0) continue;
        const file = openSync(path, "r+");
        writeSync(file, "#", position);
        closeSync(file);
      }
      await backUp(cluster);
      return cluster;
    },
    findings: [/^FAIL.*corrupt on every.*affects orders next: .*kqueuey cluster lost/m],
  },
  {
    fault: "a bug that stops a group",
    inject: async () => {
      const cluster = await start({}, { SYSTEM_TEST_FAULTY_SLOT: "faulty" });
      await send(cluster, [{ text: "x", job: { slot: "faulty" } }]);
      return cluster;
    },
    findings: [
      /^FAIL.*stopped a replica.*entry \d+.*planted.*affects orders next: .*kqueuey recover/m,
      /^FAIL.*group 1: quorum lost while replicas are stopped.* next: .*kqueuey verify/m,
    ],
  },
  {
    fault: "a single node that starts with corrupt metadata",
    inject: () => restartWithCorruptCheckpoint(0),
    findings: [/^FAIL +cluster +the data of the only node is corrupt.* next: .*kqueuey restore/m],
  },
  {
    fault: "a single node that starts with a corrupt checkpoint",
    inject: () => restartWithCorruptCheckpoint(FIRST_DATA_GROUP),
    findings: [
      /^FAIL.*group 1: the data of the only node is corrupt.* next: .*kqueuey restore/m,
      /^FAIL.*corrupt file.*checkpoint.*affects orders next: .*kqueuey restore/m,
      /^WARN.*without a leader in group 1; affects orders next: kqueuey cluster status/m,
    ],
  },
  {
    fault: "a clock that was 40 days ahead at startup",
    inject: async () => {
      const cluster = await start();
      const outcome = await send(cluster, [
        { text: "x", job: { ttlMs: DAY_MS } },
        { text: "x", delayMs: 45 * DAY_MS },
      ]);
      expect(outcome).toBe("stored");
      cluster.program(1).signal("SIGTERM");
      await cluster.program(1).ended();
      setClock(cluster, 40 * DAY_MS);
      cluster.start(1);
      await waitForLog(cluster, /outage\.counted .*countedMs=3456\d{6}/);
      await waitForLog(cluster, /outage\.expired .*queue=orders count=1/);
      setClock(cluster, 0);
      await waitForLog(cluster, /clock\.stepped .*steppedMs=-345/);
      return cluster;
    },
    traffic: send,
    findings: [
      /^WARN.* 1 message ends up to 40 d early; affects orders next: .*kqueuey message peek/m,
    ],
  },
];

test.for(ROWS.map((row) => [row.fault, row] as const))(
  "doctor explains %s",
  async ([, { inject, traffic, findings, env = {}, skipReason }], { skip }) => {
    if (skipReason !== undefined) skip(skipReason);
    const cluster = await inject();
    let report = "";
    const isExplained = async (): Promise<boolean> => {
      const doctor = new Program(["doctor", "--endpoint", cluster.url(1)], { env });
      const hasEnded = async (): Promise<boolean> => {
        await traffic?.(cluster);
        return !doctor.running;
      };
      await until(hasEnded, { what: "doctor to exit", intervalMsMin: 100 });
      await doctor.ended();
      report = doctor.output.replaceAll(/\n +next:/g, " next:");
      return findings.every((finding) => finding.test(report));
    };
    await until(isExplained, { what: () => `the findings in:\n${report}`, intervalMsMin: 2_000 });
  },
);
