/**
 * The cache of external tools that the full test suite uses. `npm run test:prepare` fills it, so that no test downloads
 * or compiles anything within its own timeout. A test whose tool is missing is skipped by name.
 */
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { TestContext } from "vitest";
import type { RunResult } from "./run.ts";

/** `node_modules` is never committed and survives between runs. */
const CACHE = fileURLToPath(new URL("../../../node_modules/.cache/kqueuey-tools", import.meta.url));

/** An external program or library, and how to install it into a folder. */
export interface Tool {
  readonly name: string;
  /** Everything that determines the installed result. A change makes the tool be installed again. */
  readonly fingerprint: string;
  /** Commands that must succeed before the tool can be installed, such as `go version`. */
  readonly requires: readonly (readonly [string, ...string[]])[];
  install(folder: string): Promise<RunResult>;
}

/** Whether an installation of this version of the tool has completed. */
export function isInstalled(tool: Tool): boolean {
  return existsSync(join(folderOf(tool), "installed"));
}

/** Installs the tool into an empty folder. The marker is written last, so an interrupted run counts as none. */
export async function install(tool: Tool): Promise<RunResult> {
  const folder = folderOf(tool);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const result = await tool.install(folder);
  if (result.ok) writeFileSync(join(folder, "installed"), "");
  return result;
}

/** Returns the tool's folder, or skips the calling test when the tool is not installed. */
export function requireTool(tool: Tool, skip: TestContext["skip"]): string {
  if (isInstalled(tool)) return folderOf(tool);
  return skip(`${tool.name} is not installed; npm run test:prepare installs it or says why not`);
}

/** Returns the folder in which the tool is or will be installed. */
export function folderOf({ name, fingerprint }: Tool): string {
  const hash = createHash("sha256").update(fingerprint).digest("hex").slice(0, 12);
  return join(CACHE, `${name}-${hash}`);
}
