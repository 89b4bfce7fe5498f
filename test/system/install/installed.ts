/** Packs this repository's packages and installs them in an empty project, as a user would. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type RunResult, run } from "../tools/run.ts";

/** The repository root. */
export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));

/** This repository's `node_modules`, which provides compilers and test runners without a registry. */
export const NODE_MODULES: string = join(ROOT, "node_modules");

/** A temporary project in which the client and the command line are installed. */
export interface Project {
  readonly folder: string;
  /** The folder of the installed client package. */
  readonly client: string;
  /** Runs a command in the project and returns its output. If the command fails, throws an error with that output. */
  run(command: string, ...args: readonly string[]): Promise<string>;
  remove(): void;
}

/** Packs the current build and installs it offline, which works because the packages have no dependencies. */
export async function installProject(env: Readonly<Record<string, string>>): Promise<Project> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-install-"));
  const project: Project = {
    folder,
    client: join(folder, "node_modules", "@kqueuey", "client"),
    run: async (command, ...args) => outputOf(await run(command, args, { cwd: folder, env })),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
  const packages = join(folder, "packages");
  const pack = [
    "--import",
    "tsx",
    "scripts/release/main.ts",
    "packages",
    "--dirty",
    "--to",
    packages,
  ];
  const packed = outputOf(await run(process.execPath, pack, { cwd: ROOT }));
  const paths = packed
    .trim()
    .split("\n")
    .filter((path) => path.endsWith(".tgz"))
    .map((path) => join(ROOT, path));
  writeFileSync(join(folder, "package.json"), '{ "private": true }\n');
  await project.run("npm", "install", "--offline", "--no-audit", ...paths);
  cpSync(fileURLToPath(new URL("programs", import.meta.url)), folder, { recursive: true });
  return project;
}

function outputOf({ ok, output }: RunResult): string {
  if (!ok) throw new Error(output);
  return output;
}
