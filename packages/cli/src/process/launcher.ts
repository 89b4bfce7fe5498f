/**
 * Reads the variables that the launcher of the standalone archive (scripts/release/launcher.sh) passes to this process.
 * Nodes and edges inherit `process.env`, which has no `NODE_OPTIONS`. The user's own commands get the context's
 * environment, in which that variable is restored.
 */
import { basename, delimiter, dirname } from "node:path";
import type { CliContext } from "../environment.ts";

/** Removes the launcher's variables from `env`, and returns the user's environment and the name of the launcher. */
export function takeLauncherVariables(
  env: NodeJS.ProcessEnv,
): Pick<CliContext, "env" | "launcher"> {
  const { _KQUEUEY_LAUNCHER: path, _KQUEUEY_NODE_OPTIONS: options } = env;
  if (path === undefined) return { env };
  delete env["_KQUEUEY_LAUNCHER"];
  delete env["_KQUEUEY_NODE_OPTIONS"];
  const isOnPath = env["PATH"]?.split(delimiter).includes(dirname(path)) === true;
  return {
    env: options === undefined ? env : { ...env, NODE_OPTIONS: options },
    launcher: isOnPath ? basename(path) : path,
  };
}
