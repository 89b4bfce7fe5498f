/**
 * The interface through which the benchmark starts and stops a queue system, and shared code for managing server
 * processes.
 */
import type { ChildProcess } from "node:child_process";
import { spawn, spawnSync } from "node:child_process";
import { existsSync, openSync, readFileSync } from "node:fs";
import { connect } from "node:net";
import { constants } from "node:os";
import { delimiter, join } from "node:path";
import type { Cluster } from "../../../test/system/harness/cluster.ts";
import type { LinksFactory } from "../../../test/system/lab/links.ts";
import type { LoadProcess } from "../load-process.ts";
import type { Target } from "../load-protocol.ts";

/** A system whose servers have started. */
export interface RunningSystem {
  readonly target: Target;
  /** The process ids of the servers, excluding the load process. */
  readonly pids: readonly number[];
  /** The nodes, if the system is a version of KQueuey. */
  readonly cluster?: Cluster;
  /** The base URL at which each KQueuey node answers probes. */
  readonly probeUrls?: readonly string[];
  /** Returns the position of the leader of `queue` in `pids`, or -1. NATS and RabbitMQ have it. */
  leaderIndex?(queue: string): Promise<number>;
  /** Returns the number of replicas of each Raft group that belongs to a queue. NATS and RabbitMQ have it. */
  readonly countReplicas?: () => Promise<readonly number[]>;
  /** Lets new nodes join until the cluster has `nodes` of them. KQueuey has it. */
  growTo?(nodes: number): Promise<void>;
  /** Starts the system's own load process, which does not run on Node. Kafka has it. */
  startOwnLoadProcess?(): LoadProcess;
  stop(): Promise<void>;
}

/** What a workload needs from the servers. */
export interface StartOptions {
  /** With "signatures", KQueuey verifies SQS signatures. With "tls", KQueuey and Redis require TLS and credentials. */
  readonly security?: "signatures" | "tls";
  /** Creates the network between the servers, in which they are numbered from 1. By default they connect directly. */
  readonly createLinks?: LinksFactory | undefined;
  /** The number of KQueuey's nodes. The default is 3. */
  readonly nodes?: number;
  /** The number of edge processes of each KQueuey node. By default the node chooses it. */
  readonly edges?: number;
  /** Whether each KQueuey node gets a separate listener for probes, as in the Helm chart, if its version has one. */
  readonly hasProbeListener?: boolean;
  /** Additional flags of each KQueuey node. */
  readonly flags?: readonly string[];
}

/** One system in one configuration. */
export interface System {
  readonly name: string;
  /** The name as the report shows it. */
  readonly title: string;
  readonly variant: string;
  /** The built checkout whose client library the load process uses. The default is this one. */
  readonly checkout?: string;
  /** The warm-up that the system needs, if longer than the default. The systems it is compared with get it too. */
  readonly warmUpSeconds?: number;
  /** If the system cannot run on this machine, returns the reason and how to install it. */
  unavailableReason(): string | undefined;
  /** Downloads the system if necessary. Returns the reason for a failure, or undefined if the system is ready. */
  install?(): Promise<string | undefined>;
  /** Returns the name and version of an installed peer, such as "NATS 2.15.3". */
  readonly version?: () => string;
  /** Starts the servers, which keep their files in `folder`. */
  start(folder: string, options: StartOptions): Promise<RunningSystem>;
}

/** Searches `folders` and then PATH for a program, and returns its path. */
export function findProgram(name: string, ...folders: string[]): string | undefined {
  const path = (process.env["PATH"] ?? "").split(delimiter);
  return [...folders, ...path].map((folder) => join(folder, name)).find((file) => existsSync(file));
}

/** Runs a program, and returns the first version number in its output. */
export function readVersion(program: string, ...args: string[]): string {
  const { stdout } = spawnSync(program, args, { encoding: "utf8" });
  return /\d+\.\d+\.\d+/.exec(stdout)?.[0] ?? "of an unknown version";
}

/** Starts a server with its output appended to a log file. The server is killed when this process exits. */
export function startServer(
  program: string,
  args: readonly string[],
  options: {
    readonly log: string;
    readonly env?: Readonly<Record<string, string>>;
  },
): ChildProcess {
  const { log, env } = options;
  const out = openSync(log, "a");
  const child = spawn(program, args, {
    stdio: ["ignore", out, out],
    env: { ...process.env, ...env },
  });
  killOnExit(child);
  return child;
}

/** Kills `child` when this process exits. */
export function killOnExit(child: ChildProcess): void {
  const kill = (): boolean => child.kill("SIGKILL");
  process.once("exit", kill);
  child.once("exit", () => process.off("exit", kill));
}

/**
 * Turns termination signals into a normal exit. Otherwise the `exit` event, which kills the servers, would not fire.
 */
export function exitOnSignals(): void {
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
}

/** Sends `signal` to a server and waits until it has exited. */
export async function stopServer(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once("exit", resolve));
  child.kill(signal);
  await ended;
}

/** Retries `attempt` until it returns a value, for up to two minutes. `what` completes the message "waiting for …". */
export async function eventually<T>(
  what: string,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  const endMs = performance.now() + 120_000;
  let lastError: unknown;
  while (performance.now() < endMs) {
    try {
      const value = await attempt();
      if (value !== undefined) return value;
    } catch (error) {
      lastError = error;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  throw new Error(`timed out after two minutes waiting for ${what}`, { cause: lastError });
}

/** Waits until a server accepts connections. If it exits first, the error contains the end of its log. */
export async function waitForListener(
  name: string,
  server: { readonly child: ChildProcess; readonly port: number; readonly log: string },
): Promise<void> {
  const { child, port, log } = server;
  const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
  await eventually(`${name} to accept connections`, async () =>
    hasExited() ? true : await acceptsConnections(port),
  );
  if (!hasExited()) return;
  throw new Error(`${name} exited during startup:\n${readFileSync(log, "utf8").slice(-2_000)}`);
}

/** Resolves to true if a loopback port accepts a connection, and otherwise to undefined, as `eventually` expects. */
export function acceptsConnections(port: number): Promise<true | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port });
    const end = (ok: true | undefined): void => {
      socket.destroy();
      resolve(ok);
    };
    socket.once("connect", () => end(true));
    socket.once("error", () => end(undefined));
  });
}
