/** Expands `~` in configured paths. No shell does that for a YAML file, a systemd unit or `--flag=~/path`. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

/**
 * Replaces a leading `~` with the home directory. Earlier versions took it literally and created a directory named `~`,
 * so a path that exists as written is kept: expanding it would start the node without its data.
 */
export function expandHome(
  path: string,
  env: Readonly<Record<string, string | undefined>>,
  exists: (path: string) => boolean = existsSync,
): string {
  if ((path !== "~" && !path.startsWith("~/")) || exists(path)) return path;
  try {
    return join(env["HOME"] || homedir(), path.slice(1));
  } catch {
    // The user has no home directory, as in a container with an arbitrary user id.
    return path;
  }
}
