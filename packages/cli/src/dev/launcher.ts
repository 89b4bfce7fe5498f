/**
 * Runs the cluster of `kqueuey dev`: starts the nodes, waits until they are ready, prints the welcome text and stops
 * them at the end. If a node rejects its data or configuration at startup, all nodes are stopped, because the others
 * would wait for it.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { ClusterClient } from "@kqueuey/client";
import { dataGroupsOf, errorMessage, KQueueyError } from "@kqueuey/contract";
import { type Declarations, findLockHolder, hasIdentity } from "@kqueuey/server";
import type { CliContext } from "../environment.ts";
import { CommandExit, EXIT_CODE } from "../errors/exit-code.ts";
import { saveCompileCache } from "../process/compile-cache.ts";
import { whenAborted } from "../process/when-aborted.ts";
import { renderJson } from "../render/json.ts";
import { LOG_LINES_SHOWN, lastErrorLine, lastLineWith, logTail } from "./log-tail.ts";
import { isRemoved, joinedNodes } from "./members.ts";
import type { NodeProcess } from "./node-process.ts";
import type { DevPlan } from "./plan.ts";
import { checkPorts } from "./ports.ts";
import { type Readiness, readinessOf } from "./readiness.ts";
import { DEV_FOLDER, DEV_STATE, runningLauncher } from "./state-file.ts";
import { Supervisor } from "./supervisor.ts";
import { type WelcomeFacts, welcomeText } from "./welcome.ts";

/** The options of `runDev`. */
export interface LaunchOptions {
  readonly fresh: boolean;
  /** The data directory as the user typed it, for messages. */
  readonly dataDir: string;
  readonly json: boolean;
  /** The queues, schedules and topics that the nodes create. */
  readonly declarations?: Declarations | undefined;
  /** Applies their file, and then keeps applying it in the background until `context.signal` is aborted. */
  readonly follow?:
    | ((context: CliContext, client: ClusterClient, file: string) => Promise<void>)
    | undefined;
}

/** How long `kqueuey dev` waits for a node to become ready. */
export const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 30;
const START_REQUEST_POLL_MS = 250;

/** Runs the planned nodes until Ctrl-C, SIGTERM, or the exit of the last node. */
export async function runDev(
  context: CliContext,
  plan: DevPlan,
  options: LaunchOptions,
): Promise<void> {
  createDirectory(plan.directory);
  requireNoLauncher(`${plan.directory}/${DEV_STATE}`, options.dataDir);
  // Check the ports before deleting data, because a port in use may belong to a manually started node that uses this
  // data.
  await checkPorts(plan);
  if (options.fresh) await removeData(plan);
  const nodes = new Supervisor(context, plan);
  context.becomeService(() => nodes.reload());
  saveCompileCache();
  const requestTimer = setInterval(() => {
    nodes.startRequestedNodes().catch((error: unknown) => {
      context.err(`kqueuey: cannot start the added node: ${errorMessage(error)}\n`);
    });
  }, START_REQUEST_POLL_MS);
  const allEnded = nodes.allEnded.then(() => "ended" as const);
  const interrupted = whenAborted(context.signal).then(() => "interrupted" as const);
  const ended = new AbortController();
  const urls = plan.nodes.map((node) => node.clientUrl);
  const follower = options.follow && context.connect(urls, { timeoutMs: 10_000 });
  try {
    const ready = whenReady(nodes.processes, context.signal);
    const first = await Promise.race([nodes.configFailure, ready, allEnded, interrupted]);
    if (typeof first === "object") throw startupErrorOf(first);
    if (first === "ready") {
      nodes.markServing();
      if (follower !== undefined && options.declarations !== undefined) {
        const signal = AbortSignal.any([context.signal, ended.signal]);
        await options.follow?.({ ...context, signal }, follower, options.declarations.file);
      }
      if (options.json) context.out(renderJson(nodes.state()));
      else {
        const current = { ...plan, nodes: plan.nodes.filter((node) => !isRemoved(node)) };
        const facts = await clusterFactsOf(context, current);
        const local = { launcher: context.launcher, isFollowed: follower !== undefined };
        context.out(welcomeText(current, { ...local, ...options, ...facts }));
      }
      await Promise.race([allEnded, interrupted]);
    } else if (first === "late") throw notReady(plan);
    if (!context.signal.aborted) {
      context.err("kqueuey: all nodes have exited\n");
      throw new CommandExit(EXIT_CODE.fault);
    }
    context.err("\nstopping\n");
  } finally {
    clearInterval(requestTimer);
    ended.abort();
    await follower?.close();
    await nodes.stop();
  }
}

/** Creates the data directory and hides it from Git, unless it is a folder of the user that may have other files. */
function createDirectory(directory: string): void {
  const isOwn = mkdirSync(directory, { recursive: true }) !== undefined;
  const path = join(directory, ".gitignore");
  if ((isOwn || basename(directory) === DEV_FOLDER) && !existsSync(path))
    writeFileSync(path, "*\n");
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
  // An earlier cluster may have had more nodes. Each node that `dev` has started has a log.
  const earlier = readdirSync(plan.directory)
    .filter((name) => /^node-\d+\.log$/.test(name))
    .map((name) => join(plan.directory, name))
    .map((logFile) => ({ logFile, dataDirectory: logFile.replace(/\.log$/, "") }))
    .filter(({ dataDirectory }) => hasIdentity(dataDirectory));
  const all = [...plan.nodes, ...joinedNodes(plan), ...earlier];
  const nodes = [...new Map(all.map((node) => [basename(node.dataDirectory), node])).values()];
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

/**
 * Resolves with "ready" once every running node passes `/readyz`, or with "late" on a timeout or Ctrl-C.
 * Rejects if a node cannot create what `--declare` names, because waiting would not help.
 */
async function whenReady(
  processes: readonly NodeProcess[],
  signal: AbortSignal,
): Promise<"ready" | "late"> {
  const untilMs = performance.now() + READY_TIMEOUT_MS;
  while (performance.now() < untilMs && !signal.aborted) {
    const running = processes.filter((child) => child.running);
    const states = await pollUntilUnready(running);
    const rejected = running.find((_, at) => states[at]?.conditions.includes("declare.incomplete"));
    if (rejected === undefined && states.length > 0 && states.every(({ isReady }) => isReady))
      return "ready";
    const logged = rejected && lastLineWith(rejected.node.logFile, " declare.failed ");
    if (logged !== undefined) {
      const text = `an entry of --declare cannot be created. Correct the file, or start without it to change the cluster:\n  ${logged}`;
      throw new KQueueyError("CONFIG_INVALID", text);
    }
    await new Promise((resolve) => setTimeout(resolve, READY_POLL_MS));
  }
  return "late";
}

/** Asks the nodes in turn until one is unready, because each request takes CPU time from the starting nodes. */
async function pollUntilUnready(processes: readonly NodeProcess[]): Promise<readonly Readiness[]> {
  const states: Readiness[] = [];
  for (const { node } of processes) {
    if (states.at(-1)?.isReady !== false) states.push(await readinessOf(node.clientUrl));
  }
  return states;
}

async function clusterFactsOf(
  context: CliContext,
  plan: DevPlan,
): Promise<Omit<WelcomeFacts, "dataDir">> {
  const client = context.connect(
    plan.nodes.map((node) => node.clientUrl),
    { timeoutMs: 5_000 },
  );
  try {
    const status = await client.clusterStatus({ signal: context.signal });
    return { leader: status.leader, replicas: dataGroupsOf(status)[0]?.replicasWanted };
  } catch {
    // The cluster is ready regardless. The welcome text then names no leader.
    return { leader: undefined };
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
