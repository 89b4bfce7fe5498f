/**
 * The deployment that the manual recommends: three nodes from `kqueuey init`, with TLS and access keys, behind the nginx
 * of docs/operate/install.md. The tests of a file share the nodes. Each test starts with all nodes running, no queues
 * and its own nginx.
 */
import { readFileSync } from "node:fs";
import { globalAgent } from "node:https";
import { join } from "node:path";
import { type AccessKey, type ClusterClient, createClient } from "@kqueuey/client";
import { afterAll, onTestFailed, onTestFinished, type TestContext } from "vitest";
import { startNginx } from "../deploy/nginx.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { numberAt, textAt } from "../harness/rpc.ts";
import { CLUSTER_FOLDER, SERVE_COMMAND, SecureSite } from "../harness/secure-site.ts";
import { until } from "../harness/until.ts";
import { clientEnv } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { TOOLS } from "../tools/catalogue.ts";

const NODE_IDS = [1, 2, 3];
/** A connection that stays open for this long belongs to a long poll or a WebSocket. */
const HELD_MS = 500;

/** Call this at the top level of a test file. The returned function prepares the deployment for the current test. */
export function shareDeployment(): (skip: TestContext["skip"]) => Promise<Deployment> {
  let shared: SecureSite | undefined;
  afterAll(() => shared?.close());
  return async (skip) => {
    if (process.platform !== "linux") skip("finding the node in use needs /proc/net/tcp");
    const tool = requireTool(TOOLS.nginx, skip);
    if (shared === undefined) {
      shared = await SecureSite.open();
      await shared.init();
      for (const id of NODE_IDS) startNode(shared, id);
      // The proxy's certificate has a CA of its own. Programs trust only that CA, so they cannot bypass the proxy.
      await shared.shell("kqueuey certs 1 --out proxy");
    }
    const site = shared;
    onTestFailed(() => console.log(site.logs()));
    const [port = 0] = await freePorts(1);
    const deployment = new Deployment(site, `https://127.0.0.1:${port}`);
    await deployment.restartKilledNodes();
    await startNginx({
      tool,
      port,
      folder: site.folder,
      certificates: join(site.folder, "proxy", "node-1"),
      upstreams: NODE_IDS.map((id) => site.address(id)),
      upstreamCa: join(site.folder, CLUSTER_FOLDER, "ca.crt"),
    });
    await deployment.asAdmin(async (client) => {
      const { queues } = await client.listQueues();
      // A queue's dead letters are deleted with it.
      const owners = queues.filter((name) => !name.endsWith(".dead"));
      // The cluster refuses to delete a dead-letter queue that is in use.
      for (const name of owners) await client.setQueueAttributes(name, { deadLetter: null });
      for (const name of owners) await client.deleteQueue(name);
    });
    return deployment;
  };
}

/** One test's view of the deployment. */
export class Deployment {
  /** The URL of the proxy. */
  readonly url: string;
  readonly caFile: string;
  /** A temporary folder, which is removed with the cluster. */
  readonly folder: string;
  readonly #site: SecureSite;

  constructor(site: SecureSite, url: string) {
    this.#site = site;
    this.url = url;
    this.folder = site.folder;
    this.caFile = join(site.folder, "proxy", "ca.crt");
  }

  /**
   * The environment of a program that uses an AWS SDK. The cluster does not know the access key in these variables, so
   * a program works only if it gives its clients their own key. A call to any other service stays on this machine.
   */
  get awsEnv(): Record<string, string> {
    return { ...clientEnv(this.url), AWS_ENDPOINT_URL: this.url, PYTHONDONTWRITEBYTECODE: "1" };
  }

  /** Returns a client that connects through the proxy. The caller must close it. */
  connect(accessKey: AccessKey): ClusterClient {
    return createClient({
      endpoints: [this.url],
      accessKey,
      tls: { ca: readFileSync(this.caFile) },
    });
  }

  /** Runs `use` with a short-lived client, so that the test itself keeps no node in use. */
  async asAdmin<T>(use: (client: ClusterClient) => Promise<T>): Promise<T> {
    const file = join(this.#site.folder, CLUSTER_FOLDER, "admin.key");
    const [id = "", secret = ""] = readFileSync(file, "utf8").trim().split(":");
    await using client = this.connect({ id, secret });
    return await use(client);
  }

  /** Creates an access key. Its `id` must be unique within the test file. */
  async createKey(id: string, rights: string): Promise<AccessKey> {
    const printed = await this.#site.shell(`kqueuey key create ${id} --allow '${rights}' --json`);
    return { id, secret: textAt(JSON.parse(printed), "secret") };
  }

  /** Returns the id of the node that leads a queue. */
  async leaderOf(queue: string): Promise<number> {
    return numberAt(
      JSON.parse(await this.#site.shell(`kqueuey queue show ${queue} --json`)),
      "leader",
    );
  }

  /** Starts a `kqueuey` command that connects through the proxy. It is killed when the test ends. */
  kqueuey({ id, secret }: AccessKey, ...args: string[]): Program {
    const env = {
      KQUEUEY_ENDPOINT: this.url,
      KQUEUEY_ACCESS_KEY: `${id}:${secret}`,
      NODE_EXTRA_CA_CERTS: this.caFile,
    };
    const program = new Program(args, { env });
    onTestFailed(() => console.log(`--- kqueuey ${args.join(" ")}\n${program.output}`));
    onTestFinished(() => program.kill());
    return program;
  }

  /**
   * Waits until a node holds a program's long poll or WebSocket, and kills that node. nginx keeps no idle connections
   * to the nodes, so an open one is always in use.
   */
  async killNodeInUse(): Promise<void> {
    await this.restartKilledNodes();
    let earlier: readonly string[] = [];
    const findNode = (): number | undefined => {
      const open = NODE_IDS.map((id) => connectionsTo(this.#site.address(id)));
      const held = open.findIndex((some) => some.some((each) => earlier.includes(each)));
      earlier = open.flat();
      return NODE_IDS[held];
    };
    const id = await until(findNode, { what: "a node to be in use", intervalMsMin: HELD_MS });
    await this.#site.node(id).kill();
  }

  /** Kills a node, once the others are running. */
  async killNode(id: number): Promise<void> {
    await this.restartKilledNodes();
    await this.#site.node(id).kill();
  }

  /** Starts the nodes that were killed, and waits until all nodes are ready. */
  async restartKilledNodes(): Promise<void> {
    for (const id of NODE_IDS) if (!this.#site.node(id).running) startNode(this.#site, id);
    await this.#site.waitUntilReady(...NODE_IDS);
    // The readiness probes leave idle connections, which would count as being in use.
    globalAgent.destroy();
  }
}

/** Node 1 has an edge on any machine, so that the programs also meet one. */
function startNode(site: SecureSite, id: number): void {
  site.start(id, id === 1 ? `${SERVE_COMMAND} --edges 1` : SERVE_COMMAND);
}

/** Returns the local address of each established TCP connection to the port of a loopback address. */
function connectionsTo(address: string): string[] {
  const port = Number(address.split(":")[1]).toString(16).padStart(4, "0");
  const established = new RegExp(`\\w+:\\w+(?= 0100007F:${port} 01 )`, "gi");
  return readFileSync("/proc/net/tcp", "utf8").match(established) ?? [];
}
