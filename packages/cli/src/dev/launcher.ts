/**
 * Supervises the cluster of `kqueuey dev`: starts the nodes, waits until they are ready, prints the welcome text and
 * stops them at the end.
 *
 * A node that exits is reported but not restarted, so that users who experiment with failures can see them. If a node
 * rejects its data or configuration at startup, all nodes are stopped, because the others would wait for it.
 */
import { existsSync, mkdirSync, rmSync } from "node:fs";
import { KQueueyError } from "@kqueuey/contract";
import { findLockHolder, isMarkedRemoved } from "@kqueuey/server";
import { CommandExit } from "../cluster/cluster-command.ts";
import { whenAborted } from "../commands/node/serve.ts";
import type { CliContext } from "../environment.ts";
import { EXIT_CODE } from "../errors/exit-code.ts";
import { renderJson } from "../render/json.ts";
import { shellWord } from "../render/shell-word.ts";
import { lastErrorLine, logTail } from "./log-tail.ts";
import { joinedNodes } from "./members.ts";
import { type NodeProcess, startNode } from "./node-process.ts";
import type { DevPlan, PlannedNode } from "./plan.ts";
import { checkPorts } from "./ports.ts";
import { DEV_STATE, processStart, removeState, runningLauncher, writeState } from "./state-file.ts";
import { welcomeText } from "./welcome.ts";

/** The options of `runDev`. */
export interface LaunchOptions {
  readonly fresh: boolean;
  /** The data directory as the user typed it, for messages. */
  readonly dataDir: string;
  readonly json: boolean;
}

const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 50;
/** A node's graceful shutdown takes at most 10 s. After this timeout it is killed. */
const STOP_TIMEOUT_MS = 15_000;
const LOG_LINES_SHOWN = 12;

/** Runs the planned nodes until Ctrl-C, SIGTERM, or the exit of the last node. */
export async function runDev(
  context: CliContext,
  plan: DevPlan,
  options: LaunchOptions,
): Promise<void> {
  const statePath = `${plan.directory}/${DEV_STATE}`;
  mkdirSync(plan.directory, { recursive: true });
  requireNoLauncher(statePath, options.dataDir);
  // Check the ports before deleting data, because a port in use may belong to a manually started node that uses this
  // data.
  await checkPorts(plan);
  if (options.fresh) await removeData(plan);
  const processes = plan.nodes.map((node) => startNode(node, context.mainPath));
  const publish = (): void => writeState(statePath, stateOf(plan, processes));
  publish();
  context.becomeService(() => {
    for (const child of processes) child.kill("SIGHUP");
  });
  let serving = false;
  let stopping = false;
  const watches = processes.map((child) =>
    child.ended.then((how) => {
      if (stopping) return;
      publish();
      if (isRemoved(child.node)) {
        if (serving) context.err(`\nkqueuey: node ${child.node.id} was removed from the cluster\n`);
      } else if (serving || !hasConfigError(child)) reportExit(context, child, how);
    }),
  );
  const configFailure = new Promise<NodeProcess>((resolve) => {
    for (const child of processes) {
      void child.ended.then(() => {
        if (hasConfigError(child)) resolve(child);
      });
    }
  });
  const allEnded = Promise.all(watches).then(() => "ended" as const);
  const interrupted = whenAborted(context.signal).then(() => "interrupted" as const);
  try {
    const ready = whenReady(processes, context.signal);
    const first = await Promise.race([configFailure, ready, allEnded, interrupted]);
    if (typeof first === "object") throw startupErrorOf(first);
    if (first === "ready") {
      serving = true;
      if (options.json) context.out(renderJson(stateOf(plan, processes)));
      else {
        const current = { ...plan, nodes: plan.nodes.filter((node) => !isRemoved(node)) };
        const leader = await leaderOf(context, current);
        context.out(welcomeText(current, { leader, dataDir: options.dataDir }));
      }
      await Promise.race([allEnded, interrupted]);
    } else if (first === "late") throw notReady(plan);
    if (!context.signal.aborted) {
      context.err("kqueuey: all nodes have exited\n");
      throw new CommandExit(EXIT_CODE.fault);
    }
    context.err("\nstopping\n");
  } finally {
    stopping = true;
    await stopAll(context, processes);
    removeState(statePath);
  }
}

function requireNoLauncher(statePath: string, dataDir: string): void {
  const pid = runningLauncher(statePath);
  if (pid === undefined) return;
  throw new KQueueyError(
    "CONFIG_INVALID",
    `the data in ${dataDir} is in use by kqueuey dev with pid ${pid}; stop that process, or ` +
      "choose another directory and ports with --data-dir and --port",
    { details: { pid } },
  );
}

/** Deletes the nodes' data directories and logs, and nothing else. Deletes nothing if a node is still running. */
async function removeData(plan: DevPlan): Promise<void> {
  const nodes = [...plan.nodes, ...joinedNodes(plan, "info")];
  // The port check misses a node that joined later or was started manually on other ports.
  await Promise.all(nodes.map(({ dataDirectory }) => requireUnused(dataDirectory)));
  for (const node of nodes) {
    rmSync(node.dataDirectory, { recursive: true, force: true });
    rmSync(node.logFile, { force: true });
  }
}

async function requireUnused(dataDirectory: string): Promise<void> {
  const pid = existsSync(dataDirectory) ? await findLockHolder(dataDirectory) : undefined;
  if (pid === undefined) return;
  throw new KQueueyError(
    "CONFIG_INVALID",
    `${dataDirectory} is in use by process ${pid}, so nothing was deleted: stop that process first`,
    { details: { pid } },
  );
}

function stateOf(
  plan: DevPlan,
  processes: readonly NodeProcess[],
): Parameters<typeof writeState>[1] {
  return {
    clusterId: plan.clusterId,
    launcher: { pid: process.pid, startedAt: processStart(process.pid) },
    nodes: processes
      .filter(({ node }) => !isRemoved(node))
      .map(({ node, pid, running, command }) => ({
        id: node.id,
        pid: running ? (pid ?? null) : null,
        clientUrl: node.clientUrl,
        peerAddress: node.peerAddress,
        dataDirectory: node.dataDirectory,
        logFile: node.logFile,
        command,
      })),
  };
}

/** A node that was replaced while it was down learns of its removal only at its next start, and then exits. */
function isRemoved(node: PlannedNode): boolean {
  return isMarkedRemoved(node.dataDirectory);
}

function reportExit(context: CliContext, child: NodeProcess, how: string): void {
  const { node } = child;
  context.err(
    `\nkqueuey: node ${node.id} (pid ${child.pid ?? "none"}) exited: ${how}. Last lines of ` +
      `${node.logFile}:\n${logTail(node.logFile, LOG_LINES_SHOWN)}  The other nodes keep running. ` +
      "To restart all nodes, press Ctrl-C and run `kqueuey dev`. To restart only node " +
      `${node.id}:\n    ${child.command.map(shellWord).join(" ")}\n`,
  );
}

/** Whether the node exited because its configuration or data is unusable, which a restart would not fix. */
function hasConfigError(child: NodeProcess): boolean {
  return child.exitCode === EXIT_CODE.usage;
}

/** Builds an error from the node's last message. For a membership mismatch it adds the `dev` flags that resolve it. */
function startupErrorOf({ node }: NodeProcess): KQueueyError {
  const why = lastErrorLine(node.logFile).replace(/^CONFIG_INVALID: /, "");
  const [, members] = why.match(/ belongs to a cluster of nodes? ([\d, ]*\d)/) ?? [];
  const count = members?.split(",").length;
  const next =
    count === undefined
      ? ""
      : `\n  To keep the data, run \`kqueuey dev --nodes ${count}\`; to delete it, add --fresh.`;
  return new KQueueyError("CONFIG_INVALID", `node ${node.id} failed to start: ${why}${next}`);
}

/** Resolves with "ready" once every running node passes `/readyz`, or with "late" on a timeout or Ctrl-C. */
async function whenReady(
  processes: readonly NodeProcess[],
  signal: AbortSignal,
): Promise<"ready" | "late"> {
  const untilMs = performance.now() + READY_TIMEOUT_MS;
  while (performance.now() < untilMs && !signal.aborted) {
    const running = processes.filter((child) => child.running);
    const ready = await Promise.all(running.map((child) => isReady(child.node.clientUrl)));
    if (ready.length > 0 && ready.every((isNodeReady) => isNodeReady)) return "ready";
    await new Promise((resolve) => setTimeout(resolve, READY_POLL_MS));
  }
  return "late";
}

async function isReady(clientUrl: string): Promise<boolean> {
  try {
    const response = await fetch(`${clientUrl}/readyz`, { signal: AbortSignal.timeout(2_000) });
    await response.arrayBuffer();
    return response.ok;
  } catch {
    return false;
  }
}

async function leaderOf(context: CliContext, plan: DevPlan): Promise<number | undefined> {
  const client = context.connect(
    plan.nodes.map((node) => node.clientUrl),
    { timeoutMs: 5_000 },
  );
  try {
    return (await client.clusterStatus({ signal: context.signal })).leader;
  } catch {
    // The cluster is ready regardless. The welcome text then names no leader.
    return undefined;
  } finally {
    await client.close();
  }
}

function notReady(plan: DevPlan): KQueueyError {
  const tails = plan.nodes.map(
    (node) => `  ${node.logFile}:\n${logTail(node.logFile, LOG_LINES_SHOWN)}`,
  );
  return new KQueueyError(
    "UNAVAILABLE",
    `the cluster did not become ready within ${READY_TIMEOUT_MS / 1_000} s. Last lines of the logs:\n${tails.join("")}`,
  );
}

/** Sends SIGTERM to all nodes, and SIGKILL to those that do not exit in time. */
async function stopAll(context: CliContext, processes: readonly NodeProcess[]): Promise<void> {
  for (const child of processes) child.kill("SIGTERM");
  const kill = setTimeout(() => {
    for (const child of processes) {
      if (!child.running) continue;
      context.err(`kqueuey: node ${child.node.id} did not stop in time; killing it\n`);
      child.kill("SIGKILL");
    }
  }, STOP_TIMEOUT_MS);
  await Promise.all(processes.map((child) => child.ended));
  clearTimeout(kill);
}
