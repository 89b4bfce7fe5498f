/**
 * Measures the workload `startup`: the time from the start of a command until it is ready for clients. The commands run
 * with their default settings. Each series first starts once without being measured, which fills the page cache and
 * creates the data directory of the restarts.
 */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { httpRequest } from "../../../test/system/harness/http-request.ts";
import { Program } from "../../../test/system/harness/node-process.ts";
import { freePortBase } from "../../../test/system/harness/ports.ts";
import type { Measurements } from "../load-protocol.ts";
import type { Run } from "../run.ts";
import { type Series, sampleInTurns } from "../sampling.ts";
import { programOf } from "../systems/kqueuey.ts";
import type { System } from "../systems/system.ts";

/** How to start a command on consecutive ports, and how to tell that it is ready. */
interface Command {
  readonly args: (directory: string, port: number) => string[];
  readonly untilReady: (program: Program, port: number) => Promise<void>;
}

const SERVE: Command = {
  args: (directory, port) => [
    ...["serve", "--storage-directory", directory],
    ...["--client-listen", `127.0.0.1:${port}`, "--peer-listen", `127.0.0.1:${port + 1}`],
  ],
  untilReady: pollReadiness,
};

const DEV: Command = {
  args: (directory, port) => ["dev", "--data-dir", directory, "--port", String(port)],
  // The command prints its first output, which is the welcome text, when all nodes are ready.
  untilReady: (program) => program.waitForOutput(/\S/),
};

const DEV_ONE: Command = { ...DEV, args: (...args) => [...DEV.args(...args), "--nodes", "1"] };

/** The cases. A fresh start gets a new data directory for every sample. */
export const STARTS = [
  { name: "serve", title: "`serve`, one node in a new directory", command: SERVE, isFresh: true },
  { name: "serve-again", title: "`serve`, restart of that node", command: SERVE, isFresh: false },
  { name: "dev", title: "`dev`, three nodes in a new directory", command: DEV, isFresh: true },
  { name: "dev-one", title: "`dev`, one node in a new directory", command: DEV_ONE, isFresh: true },
] as const;

/** The client and peer ports of the three nodes of `dev`, relative to the first. */
const PORT_OFFSETS = [0, 1, 10, 11, 20, 21];
const POLL_MS = 10;
const READY_TIMEOUT_MS = 60_000;

/** Measures each selected case on every version. */
export async function measureStartup(run: Run): Promise<void> {
  const series: Series[] = [];
  for (const { title, command, isFresh } of run.select(STARTS)) {
    for (const system of run.systems) {
      const [folder, port] = [run.createFolder(), await freePortBase(PORT_OFFSETS)];
      let starts = 0;
      const sample = (): Promise<Measurements> =>
        startOnce(system, command, join(folder, `data-${isFresh ? starts++ : 0}`), port);
      if (await run.attempt(`${system.title}, ${title}`, sample))
        series.push({ system, caseTitle: title, sample });
    }
  }
  await sampleInTurns(run, series);
}

async function startOnce(
  system: System,
  command: Command,
  directory: string,
  port: number,
): Promise<Measurements> {
  const startedMs = performance.now();
  const program = new Program(command.args(directory, port), { program: programOf(system) });
  try {
    await command.untilReady(program, port);
    return { readyMs: performance.now() - startedMs };
  } catch (cause) {
    throw new Error(`the command did not become ready:\n${program.output}`, { cause });
  } finally {
    program.signal("SIGTERM");
    await program.ended();
  }
}

/** Polls at a fixed interval, because the growing one of `until` would add up to a tenth to the result. */
async function pollReadiness(program: Program, port: number): Promise<void> {
  const signal = AbortSignal.timeout(READY_TIMEOUT_MS);
  while (program.running) {
    const request = httpRequest(`http://127.0.0.1:${port}/readyz`, { signal });
    if ((await request.catch(() => undefined))?.status === 200) return;
    await pause(POLL_MS, undefined, { signal });
  }
  throw new Error("the node exited");
}
