/** Derives the package.json of a published package from that of its workspace. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../bootstrap.mjs";

/** A package.json. */
export type Manifest = Readonly<Record<string, unknown>>;

/** The version of the release. */
export const VERSION: string = String(readManifest(".")["version"]);

/** Fields that refer to the workspace, and are therefore not published. */
const WORKSPACE_FIELDS = [
  "private",
  "exports",
  "bin",
  "files",
  "scripts",
  "dependencies",
  "devDependencies",
];

/** Returns the published manifest of the workspace in `folder`. `fields` describe the package's files. */
export function publicManifest(folder: string, fields: Manifest): Manifest {
  const own = readManifest(folder);
  const kept = Object.entries(own).filter(([name]) => !WORKSPACE_FIELDS.includes(name));
  const address = repositoryAddress();
  const repository =
    address === undefined ? {} : { repository: { type: "git", url: address, directory: folder } };
  return { ...Object.fromEntries(kept), ...repository, ...fields };
}

/** Reads the package.json of a folder of this repository. */
export function readManifest(folder: string): Manifest {
  const value: unknown = JSON.parse(readFileSync(join(ROOT, folder, "package.json"), "utf8"));
  if (typeof value !== "object" || value === null) throw new Error(`${folder}: no package.json`);
  return { ...value };
}

/**
 * Returns the URL of the git remote in npm's format, which npm's provenance check compares with the build's origin.
 * Returns undefined when the remote is a local folder.
 */
export function repositoryAddress(): string | undefined {
  try {
    const remote = execFileSync("git", ["remote", "get-url", "origin"], {
      cwd: ROOT,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    });
    return publicAddress(remote.trim());
  } catch {
    return undefined;
  }
}

/** Converts `git@host:path` and `https://name:secret@host/path` to `git+https://host/path.git`. */
export function publicAddress(remote: string): string | undefined {
  const [, host, path] =
    /^(?:https?:\/\/|ssh:\/\/)(?:[^@/]*@)?([^/:]+(?::\d+)?)\/(.+)$/.exec(remote) ??
    /^[^@/\s]+@([^:/]+):(.+)$/.exec(remote) ??
    [];
  if (host === undefined || path === undefined) return undefined;
  return `git+https://${host}/${path.replace(/(\.git)?\/?$/, ".git")}`;
}
