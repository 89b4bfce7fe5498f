/**
 * Runs command lines in tests, against the real engine in this process. Every client connects to that in-memory
 * cluster, whichever endpoints the command selects.
 */
import type { AccessKey, ClusterClient } from "@kqueuey/client";
import {
  type InProcessCluster,
  type StartTestClusterOptions,
  startTestCluster,
} from "@kqueuey/client/testing";
import { onTestFinished } from "vitest";
import type { CliContext } from "../environment.ts";
import { runCli } from "../program.ts";
import { ClientSpy } from "./client-spy.ts";

/** The exit code and output of one command. */
export interface CommandResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** A command line with its own cluster. */
export interface CommandLine {
  readonly run: (...args: string[]) => Promise<CommandResult>;
  /** Returns the cluster, which starts on first use and stops with the test. */
  readonly cluster: () => Promise<InProcessCluster>;
  /** Creates these queues and returns a client for the test's own calls, which `spy` does not see. */
  readonly client: (...queues: string[]) => Promise<ClusterClient>;
  /** Records and intercepts the calls that commands make. */
  readonly spy: ClientSpy;
  /** Aborting it simulates Ctrl-C. */
  readonly stop: AbortController;
  /** The endpoints of each client that a command created. */
  readonly connected: readonly (readonly string[])[];
  /** The access key of each such client. */
  readonly accessKeys: readonly (AccessKey | undefined)[];
}

/** Creates a command line for the current test. `changes` override parts of its environment. */
export function setUp(
  changes: Partial<CliContext> = {},
  clusterOptions: StartTestClusterOptions = {},
): CommandLine {
  const spy = new ClientSpy();
  const stop = new AbortController();
  const connected: (readonly string[])[] = [];
  const accessKeys: (AccessKey | undefined)[] = [];
  let starting: Promise<InProcessCluster> | undefined;
  onTestFinished(async () => (await starting)?.stop());

  const cluster = (): Promise<InProcessCluster> => {
    starting ??= startTestCluster(clusterOptions);
    return starting;
  };
  const client = async (...queues: string[]): Promise<ClusterClient> => {
    const created = (await cluster()).client();
    for (const queue of queues) await created.createQueue(queue);
    return created;
  };
  const run = async (...args: string[]): Promise<CommandResult> => {
    const running = await cluster();
    return runCommand(args, {
      connect: (endpoints, { accessKey }) => {
        connected.push(endpoints);
        accessKeys.push(accessKey);
        return spy.wrap(running.client());
      },
      signal: stop.signal,
      ...changes,
    });
  };
  return { run, cluster, client, spy, stop, connected, accessKeys };
}

/** Runs one command line without starting a cluster. `changes` override parts of its environment. */
export async function runCommand(
  args: readonly string[],
  changes: Partial<CliContext> = {},
): Promise<CommandResult> {
  let out = "";
  let err = "";
  const context = cliContext({
    out: (text) => {
      out += text;
    },
    err: (text) => {
      err += text;
    },
    ...changes,
  });
  const code = await runCli(args, context);
  return { code, out, err };
}

/** Returns an environment without I/O or a cluster, except for what `changes` provides. */
export function cliContext(changes: Partial<CliContext> = {}): CliContext {
  return {
    env: {},
    out: () => undefined,
    err: () => undefined,
    outIsTerminal: true,
    lines: undefined,
    readFile: (path) => {
      if (path !== "body.bin") throw new Error(`ENOENT: ${path}`);
      return new Uint8Array([0xff, 0]);
    },
    connect: () => {
      throw new Error("this test has no cluster");
    },
    signal: new AbortController().signal,
    becomeService: () => undefined,
    nowMs: () => 0,
    mainPath: "main.js",
    ...changes,
  };
}

/** Yields the given lines, as standard input would. */
export async function* linesOf(...lines: string[]): AsyncGenerator<string> {
  yield* lines;
}
