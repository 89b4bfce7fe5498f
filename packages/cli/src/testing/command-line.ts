/** Runs command lines on a cluster in memory, for tests. */
import type { AccessKey } from "@kqueuey/client";
import type { CliContext } from "../environment.ts";
import { runCli } from "../program.ts";
import { FakeCluster, fakeClient } from "./fake-client.ts";

export interface Ended {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface CommandLine {
  readonly cluster: FakeCluster;
  readonly run: (...args: string[]) => Promise<Ended>;
  /** Ctrl-C. */
  readonly stop: AbortController;
  /** The endpoints of each client that was made. */
  readonly connected: readonly (readonly string[])[];
  /** What each showed. */
  readonly accessKeys: readonly (AccessKey | undefined)[];
}

export function setUp(changes: Partial<CliContext> = {}): CommandLine {
  const cluster = new FakeCluster();
  const stop = new AbortController();
  const connected: (readonly string[])[] = [];
  const accessKeys: (AccessKey | undefined)[] = [];
  const run = async (...args: string[]): Promise<Ended> => {
    let out = "";
    let err = "";
    const context = cliContext({
      out: (text) => {
        out += text;
      },
      err: (text) => {
        err += text;
      },
      connect: (endpoints, { accessKey }) => {
        connected.push(endpoints);
        accessKeys.push(accessKey);
        return fakeClient(cluster);
      },
      signal: stop.signal,
      ...changes,
    });
    const code = await runCli(args, context);
    return { code, out, err };
  };
  return { cluster, run, stop, connected, accessKeys };
}

/** A world in which nothing happens but what `changes` says. */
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
    connect: () => fakeClient(new FakeCluster()),
    signal: new AbortController().signal,
    becomeService: () => undefined,
    nowMs: () => 0,
    mainPath: "main.js",
    ...changes,
  };
}

export async function* linesOf(...lines: string[]): AsyncGenerator<string> {
  yield* lines;
}
