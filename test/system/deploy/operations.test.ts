/**
 * Follows the operating manual through the life of a cluster that has TLS, access keys and a sealing key, behind one
 * nginx address and under load: a rolling upgrade, the replacement of a dead node, a certificate renewal, a backup
 * and a restore. No confirmed message may be lost.
 */
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { expect, test } from "vitest";
import { untilReady } from "../harness/pacing.ts";
import { freePorts } from "../harness/ports.ts";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";
import { CLUSTER_FOLDER, SecureSite } from "../harness/secure-site.ts";
import { until } from "../harness/until.ts";
import { CLIENT_TIMEOUT_MS, expectCleanDrain, startLoad } from "../load/fixture.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";
import { buildRelease } from "../versions/earlier-program.ts";
import { LOWEST_LEVEL_RELEASE } from "../versions/releases.ts";
import { startNginx } from "./nginx.ts";

const BACKLOG_MESSAGES = 500;
const FIRST_NODES = [1, 2, 3];
const NODES_AFTER_REPLACEMENT = [1, 2, 4];

/** Runs a `kqueuey` command as the administrator, through the proxy, and returns its JSON output. */
type Administrator = (command: string) => Promise<unknown>;

test("a secured cluster behind nginx loses no message in an upgrade, a node replacement, a certificate renewal and a restore", {
  timeout: 900_000,
}, async ({ skip }) => {
  const tool = requireTool(TOOLS.nginx, skip);
  const earlier = await buildRelease(LOWEST_LEVEL_RELEASE, skip);

  const site = await SecureSite.create();
  site.install(earlier.program);
  await site.init();
  const adminKey = await setUpCluster(site);

  // The proxy's certificate has a CA of its own. Clients trust only that CA, so they cannot bypass the proxy.
  await site.shell("kqueuey certs 1 --out proxy");
  const [port = 0] = await freePorts(1);
  const endpoint = `https://127.0.0.1:${port}`;
  const startProxy = (ids: readonly number[]) =>
    startNginx({
      tool,
      port,
      folder: site.folder,
      certificates: join(site.folder, "proxy", "node-1"),
      upstreams: ids.map((id) => site.address(id)),
      upstreamCa: join(site.folder, CLUSTER_FOLDER, "ca.crt"),
    });
  const proxy = await startProxy(FIRST_NODES);
  const admin: Administrator = async (command) => {
    const variables = {
      KQUEUEY_ENDPOINT: endpoint,
      KQUEUEY_ACCESS_KEY: adminKey,
      NODE_EXTRA_CA_CERTS: "proxy/ca.crt",
    };
    return JSON.parse(await site.shell(`kqueuey ${command} --json`, variables));
  };

  await admin("queue create invoices --visibility-timeout 10s");
  const key = await admin("key create apps --allow send,receive");
  const access = {
    endpoints: [endpoint],
    ca: readFileSync(join(site.folder, "proxy", "ca.crt")),
    accessKey: { id: "apps", secret: textAt(key, "secret") },
    operatorKey: { id: "admin", secret: adminKey.slice("admin:".length) },
  };
  const http = await startLoad(access, [{ name: "orders", leaseMs: 10_000 }]);
  // This application keeps the same clients and the same worker from start to finish.
  const library = await startLoad({ ...access, timeoutMs: CLIENT_TIMEOUT_MS }, [
    { name: "invoices", transport: "client", workers: ["single"], batchMax: 1, leaseMs: 10_000 },
  ]);
  const waitForProgress = () =>
    Promise.all([http.waitForEach("ended", 200), library.waitForEach("ended", 20)]);
  await waitForProgress();

  await admin("backup backups/");
  await upgrade(site, numberAt(await admin("cluster status"), "leader"));
  await admin("cluster upgrade");
  await waitForProgress();
  // The documented configuration must not give up on all nodes when they restart in quick succession.
  const proxyLog = readFileSync(join(site.folder, "error.log"), "utf8");
  expect(/^.*no live upstreams.*$/m.exec(proxyLog)?.[0]).toBeUndefined();

  await replaceDeadLeader(site, admin);
  await proxy.stop();
  await startProxy(NODES_AFTER_REPLACEMENT);
  await waitForProgress();

  await renewCertificates(site);
  await waitForProgress();

  // This backup reuses the repository of the earlier release.
  await admin("backup backups/ --retain 48");
  await admin("verify backups/");

  // A restore loses whatever was sent after the backup, so the applications pause, as for a move to other machines.
  for (const load of [http, library]) await load.workload().stopSending();
  await http.workload().stopWorkers();
  await http.workload().send(BACKLOG_MESSAGES);
  await expect
    .poll(() => admin("queue show invoices"))
    .toMatchObject({ available: 0, inFlight: 0 });
  await admin("backup backups/ --retain 48");
  await restore(site);
  http.workload().startWorkers();
  for (const load of [http, library]) load.workload().startSenders();
  await waitForProgress();
  await admin("key list");

  await expectCleanDrain(http, library);
});

/** Starts the nodes, and returns an administrator's access key that the cluster stores. */
async function setUpCluster(site: SecureSite): Promise<string> {
  for (const id of FIRST_NODES) site.start(id);
  await site.waitUntilReady(...FIRST_NODES);
  const output = await site.shell("kqueuey cluster secure; kqueuey queue create orders");
  return /KQUEUEY_ACCESS_KEY=(admin:\S+)/.exec(output)?.[1] ?? "";
}

/** Follows steps 2 to 4 of "Rolling upgrade" in upgrade.md. */
async function upgrade(site: SecureSite, leader: number): Promise<void> {
  site.install();
  for (const id of [...FIRST_NODES.filter((each) => each !== leader), leader]) {
    await site.stop(id);
    site.start(id);
    await site.waitUntilReady(id);
  }
}

/** Kills node 3 while it leads, and follows "Replace a node" in members.md. */
async function replaceDeadLeader(site: SecureSite, admin: Administrator): Promise<void> {
  await admin("cluster transfer 3");
  await site.node(3).kill();
  await admin("cluster replace 3 10.0.0.4:9324");
  await site.join(4);
  await untilReady(
    async () => {
      const nodes = listAt(await admin("cluster nodes"), "nodes");
      const ids = nodes.map((node) => numberAt(node, "id"));
      const allVote = nodes.every((node) => ["voter", "leader"].includes(textAt(node, "role")));
      return allVote && ids.join() === NODES_AFTER_REPLACEMENT.join();
    },
    { what: "node 4 to replace node 3 as a voter", intervalMsMin: 1_000 },
  );
}

/** Follows "Certificates" in security.md, and waits until every node presents its new certificate. */
async function renewCertificates(site: SecureSite): Promise<void> {
  const before = await Promise.all(NODES_AFTER_REPLACEMENT.map((id) => servedSerial(site, id)));
  await site.shell(`kqueuey certs --out ${CLUSTER_FOLDER}`);
  for (const id of NODES_AFTER_REPLACEMENT) {
    await site.installFolder(id);
    site.node(id).signal("SIGHUP");
    const renewed = new X509Certificate(readFileSync(site.pathOn(id, "/etc/kqueuey/tls.crt")));
    expect(before).not.toContain(renewed.serialNumber);
    await until(async () => (await servedSerial(site, id)) === renewed.serialNumber, {
      what: `node ${id} to present its renewed certificate`,
    });
  }
}

/** Returns the serial number of the certificate that node `id` presents to clients. */
async function servedSerial(site: SecureSite, id: number): Promise<string | undefined> {
  const { hostname, port } = new URL(`https://${site.address(id)}`);
  const socket = connect({ host: hostname, port: Number(port), ca: site.ca });
  try {
    await once(socket, "secureConnect");
    return socket.getPeerX509Certificate()?.serialNumber;
  } finally {
    socket.destroy();
  }
}

/** Follows "Restore a backup" in backup.md. The new cluster runs on the same machines. */
async function restore(site: SecureSite): Promise<void> {
  const peers = NODES_AFTER_REPLACEMENT.map((id) => `${id}@10.0.0.${id}:9325`).join();
  await Promise.all(NODES_AFTER_REPLACEMENT.map((id) => site.stop(id)));
  for (const id of NODES_AFTER_REPLACEMENT) {
    rmSync(site.pathOn(id, "/var/lib/kqueuey"), { recursive: true });
    const config = site.pathOn(id, "/etc/kqueuey.yaml");
    await site.shell(`kqueuey restore backups/ --config "${config}" --peers ${peers}`);
  }
  for (const id of NODES_AFTER_REPLACEMENT) site.start(id);
  await site.waitUntilReady(...NODES_AFTER_REPLACEMENT);
}
