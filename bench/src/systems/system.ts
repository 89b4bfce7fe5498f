/**
 * The interface through which the benchmark starts and stops a queue system, and shared code for managing server
 * processes.
 */
import type { ChildProcess } from "node:child_process";
import { spawn } from "node:child_process";
import { existsSync, openSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, join } from "node:path";

/** Tells a load process how to connect to a system. It is sent between processes as JSON. */
export interface Target {
  readonly driver:
    | "kqueuey"
    | "nats"
    | "nats-lean"
    | "rabbitmq"
    | "redis-streams"
    | "bullmq"
    | "pg-boss"
    | "beanstalkd";
  /** Addresses in the driver's format, in order of preference. */
  readonly addresses: readonly string[];
  readonly replicas: number;
}

/** A system whose servers have started. */
export interface RunningSystem {
  readonly target: Target;
  /** The process ids of the servers, excluding the load process. */
  readonly pids: readonly number[];
  /** The folder that holds the servers' data. */
  readonly folder: string;
  /** Kills the leader of `queue` with SIGKILL and returns its name. */
  killLeader(queue: string): Promise<string>;
  /** Kills and restarts all servers. Returns the time in ms from the restart until the system is available. */
  restart(): Promise<number>;
  /** Returns additional system-specific measurements by name. */
  stats?(): Promise<Readonly<Record<string, number>>>;
  stop(): Promise<void>;
}

/** One system in one configuration. */
export interface System {
  readonly name: string;
  readonly variant: string;
  /** The tunings to try. The best result is reported. */
  readonly tunings: readonly Tuning[];
  /** Returns the reason why the system cannot run on this machine, or undefined if it can. */
  unavailableReason(): string | undefined;
  start(folder: string): Promise<RunningSystem>;
}

/** The batch size and concurrency with which a workload uses a driver. */
export interface Tuning {
  /** The number of messages per send, and the maximum per receive. */
  readonly batch: number;
  readonly senders: number;
  readonly receivers: number;
}

/** Searches `folders` and then PATH for a program, and returns its path. */
export function findProgram(name: string, ...folders: string[]): string | undefined {
  const path = (process.env["PATH"] ?? "").split(delimiter);
  return [...folders, ...path].map((folder) => join(folder, name)).find((file) => existsSync(file));
}

/** Starts a server with its output appended to a log file. The server is killed when this process exits. */
export function startServer(
  program: string,
  args: readonly string[],
  options: {
    readonly log: string;
    readonly env?: Readonly<Record<string, string>>;
    readonly uid?: number;
    readonly gid?: number;
  },
): ChildProcess {
  const { log, env, ...identity } = options;
  const out = openSync(log, "a");
  const child = spawn(program, args, {
    stdio: ["ignore", out, out],
    env: { ...process.env, ...env },
    ...identity,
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
    process.once(signal, () => process.exit(128 + constants.signals[signal]));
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
