/** Starts load processes. The one on Node has an IPC channel, and one in another language exchanges lines of text. */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { compileLoad } from "./compile-load.ts";
import type { LoadCommand, Measurements, Target } from "./load-protocol.ts";

/** A load process. It sends one response when it is ready, and then one for each command. */
export interface LoadProcess {
  readonly child: ChildProcess;
  send(command: LoadCommand, onSent: (error?: Error | null) => void): void;
  onNextResponse(listener: (measurements: Measurements) => void): void;
}

/** Starts `load.ts` with these flags of Node, and with the client library of a checkout. */
export async function forkLoadProcess(
  target: Target,
  checkout: string | undefined,
  flags: readonly string[],
): Promise<LoadProcess> {
  const program = await compileLoad(checkout);
  const child = fork(program, [JSON.stringify(target)], { execArgv: [...flags] });
  return {
    child,
    send: (command, onSent) => child.send(command, onSent),
    onNextResponse: (listener) => child.once("message", listener),
  };
}

/** Starts a program that has only one load. It reads each duration as a line, and responds with a line of JSON. */
export function spawnLoadProcess(program: string, args: readonly string[]): LoadProcess {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
  // The callback of a failed write receives the same error.
  child.stdin.on("error", () => undefined);
  const listeners: ((measurements: Measurements) => void)[] = [];
  createInterface({ input: child.stdout }).on("line", (line) => {
    if (line.startsWith("{")) listeners.shift()?.(JSON.parse(line));
    // The JVM prints its own warnings to standard output.
    else console.error(line);
  });
  return {
    child,
    send: ({ ms }, onSent) => child.stdin.write(`${Math.round(ms)}\n`, onSent),
    onNextResponse: (listener) => listeners.push(listener),
  };
}
