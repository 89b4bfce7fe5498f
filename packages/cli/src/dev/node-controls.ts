/**
 * Adds and kills nodes of a `kqueuey dev` cluster from another terminal. A new node joins here, which leaves its
 * identity in its data directory. A start request then makes the launcher run it.
 */
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { KQueueyError } from "@kqueuey/contract";
import { joinCluster, loadConfig } from "@kqueuey/server";
import { adminFor } from "../cluster/admin-command.ts";
import type { CliContext } from "../environment.ts";
import { READY_TIMEOUT_MS } from "./launcher.ts";
import { LOG_LINES_SHOWN, logTail } from "./log-tail.ts";
import { portOf } from "./members.ts";
import { DEV_HOST, PORT_STEP } from "./plan.ts";
import { isPortFree } from "./ports.ts";
import { readinessOf } from "./readiness.ts";
import { requestStart } from "./start-requests.ts";
import { DEV_STATE, type ListedNode, listedNodes, runningLauncher } from "./state-file.ts";

const POLL_MS = 100;
/** How many pairs of ports are tried for a new node. */
const PORT_ATTEMPTS_MAX = 50;

interface RunningCluster {
  readonly statePath: string;
  readonly nodes: readonly ListedNode[];
}

/** Adds a node to the cluster that runs in `dataDir`, and resolves once the node is ready. */
export async function addNode(context: CliContext, dataDir: string): Promise<ListedNode> {
  const { nodes, statePath } = runningCluster(dataDir);
  const { signal } = context;
  const endpoints = nodes.map(({ clientUrl }) => clientUrl);
  const admin = adminFor(context, {
    endpoint: endpoints,
    context: undefined,
    json: undefined,
    timeout: undefined,
  });
  // A node that was started by hand is a member, but the state file does not list it.
  const members = await admin.listMembers({ signal });
  const ports = await nextPorts(nodes, members.nodes);
  const { nodeId: id, token } = await admin.inviteMember({ signal });
  const storageDirectory = resolve(dataDir, `node-${id}`);
  mkdirSync(storageDirectory, { recursive: true });
  const flags = { join: endpoints.join(","), token, storageDirectory, ...ports };
  await joinCluster(loadConfig({ flags, env: {}, readFile: () => "" }).config);
  requestStart(dataDir, id);
  const untilMs = context.nowMs() + READY_TIMEOUT_MS;
  while (context.nowMs() < untilMs) {
    const node = listedNodes(statePath).find((each) => each.id === id);
    if (node?.pid === null) break;
    if (node !== undefined && (await readinessOf(node.clientUrl)).isReady) return node;
    await sleep(POLL_MS);
    signal.throwIfAborted();
  }
  const logFile = `${storageDirectory}.log`;
  throw new KQueueyError(
    "UNAVAILABLE",
    `node ${id} joined but did not become ready; \`kqueuey cluster remove ${id}\` removes it. ` +
      `Last lines of ${logFile}:\n${logTail(logFile, LOG_LINES_SHOWN)}`,
  );
}

/** Kills a node of the cluster that runs in `dataDir` with SIGKILL, as a crash would. */
export function killNode(dataDir: string, id: number): ListedNode {
  const running = runningCluster(dataDir).nodes.filter(({ pid }) => pid !== null);
  const node = running.find((each) => each.id === id);
  if (node === undefined || node.pid === null) {
    const ids = running.map((each) => each.id).join(", ");
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      `kqueuey dev does not run node ${id}; it runs ${ids}`,
    );
  }
  process.kill(node.pid, "SIGKILL");
  return node;
}

function runningCluster(dataDir: string): RunningCluster {
  const statePath = resolve(dataDir, DEV_STATE);
  const launcherPid = runningLauncher(statePath);
  if (launcherPid !== undefined) return { statePath, nodes: listedNodes(statePath) };
  throw new KQueueyError(
    "CONFIG_INVALID",
    `no kqueuey dev is running in ${dataDir}; start it in another terminal, or name its directory with --data-dir`,
  );
}

/** Continues the series of the nodes' ports, skipping those that another process or a member that is down uses. */
async function nextPorts(
  nodes: readonly ListedNode[],
  members: readonly { readonly peerAddress: string }[],
): Promise<{ readonly clientListen: string; readonly peerListen: string }> {
  const taken = new Set(members.map(({ peerAddress }) => portOf(peerAddress)));
  let client = Math.max(...nodes.map(({ clientUrl }) => portOf(clientUrl)));
  let peer = Math.max(...nodes.map(({ peerAddress }) => portOf(peerAddress)));
  for (const { clientUrl } of nodes) taken.add(portOf(clientUrl));
  for (let attempt = 0; attempt < PORT_ATTEMPTS_MAX; attempt++) {
    client += PORT_STEP;
    peer += PORT_STEP;
    if (taken.has(client) || taken.has(peer)) continue;
    if ((await isPortFree(client)) && (await isPortFree(peer))) {
      return { clientListen: `${DEV_HOST}:${client}`, peerListen: `${DEV_HOST}:${peer}` };
    }
  }
  throw new KQueueyError(
    "CONFIG_INVALID",
    `there are no free ports for another node up to port ${client}; restart kqueuey dev with --fresh and another --port`,
  );
}
