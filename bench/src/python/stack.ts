/** What the Python workloads share: the interface of their workers, and the Python environment. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { install, isInstalled, requireTool, type Tool } from "../../../test/system/tools/cache.ts";

/** A queue together with the worker processes that run its jobs in Python. */
export interface Stack {
  readonly workerPids: readonly number[];
  /** Stores one job for each text. */
  send(texts: readonly string[]): Promise<void>;
  /** Returns the number of jobs that the server holds, whether they wait or are in flight. */
  unacknowledged(): Promise<number>;
  stop(): Promise<void>;
}

/** The log file and the environment of the Python processes. */
export interface ProcessOptions {
  readonly log: string;
  readonly env: Readonly<Record<string, string>>;
}

/** The variables with which Python finds the benchmark's modules. */
export const PYTHON_ENV: ProcessOptions["env"] = {
  PYTHONPATH: fileURLToPath(new URL("../../python", import.meta.url)),
  PYTHONDONTWRITEBYTECODE: "1",
};

/** Returns the interpreter of a virtual environment, which the first call installs. */
export async function installPython(tool: Tool): Promise<string> {
  let output = "";
  if (!isInstalled(tool)) {
    console.log(`Downloading ${tool.fingerprint} with pip into node_modules/.cache (once)`);
    ({ output } = await install(tool));
  }
  const folder = requireTool(tool, () => {
    throw new Error(`cannot install ${tool.fingerprint}, which needs python3 with venv: ${output}`);
  });
  return join(folder, "bin", "python");
}
