/** What npm makes of this repository's packages, installed in an empty folder as a user has them. */
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type RunResult, run } from "../tools/run.ts";

export const ROOT: string = fileURLToPath(new URL("../../..", import.meta.url));

/** Where programs of this repository's own installation are: compilers and runners that need no registry here. */
export const NODE_MODULES: string = join(ROOT, "node_modules");

/** A project of a user's with both packages in it. */
export interface Project {
  readonly folder: string;
  /** Where the client is in it. */
  readonly client: string;
  /** Runs a command in it; its output, if it ended well. Throws it otherwise. */
  run(command: string, ...args: readonly string[]): Promise<string>;
  remove(): void;
}

/** Packs what is built here and installs it, without a registry: the packages need nothing else. */
export async function installProject(env: Readonly<Record<string, string>>): Promise<Project> {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-install-"));
  const project: Project = {
    folder,
    client: join(folder, "node_modules", "@kqueuey", "client"),
    run: async (command, ...args) => outputOf(await run(command, args, { cwd: folder, env })),
    remove: () => rmSync(folder, { recursive: true, force: true }),
  };
  const packages = join(folder, "packages");
  const pack = ["--import", "tsx", "scripts/pack.ts", "--dirty", "--to", packages];
  const made = outputOf(await run(process.execPath, pack, { cwd: ROOT }));
  const paths = made
    .trim()
    .split("\n")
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
