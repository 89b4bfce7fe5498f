/** Sets up a PostgreSQL server with default settings, which fsync every commit. PostgreSQL cannot run as root. */
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { findProgram } from "./system.ts";

const DEBIAN_INSTALL_ROOT = "/usr/lib/postgresql";
const USER = "postgres";

/** Returns the folders where Debian installs PostgreSQL's programs, one per version. */
export function postgresFolders(): string[] {
  try {
    return readdirSync(DEBIAN_INSTALL_ROOT).map((version) =>
      join(DEBIAN_INSTALL_ROOT, version, "bin"),
    );
  } catch {
    return [];
  }
}

/**
 * Returns the ids of the `postgres` user if this process runs as root. Otherwise the server runs as the current user.
 */
export function postgresIdentity(): { readonly uid?: number; readonly gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const idOf = (flag: string): number =>
    Number(execFileSync("id", [flag, USER], { encoding: "utf8" }));
  return { uid: idOf("-u"), gid: idOf("-g") };
}

/** Creates an empty database in `data`. */
export function preparePostgres(data: string): void {
  const identity = postgresIdentity();
  if (identity.uid !== undefined && identity.gid !== undefined) {
    // The parent folder is accessible only to root, but the `postgres` user must be able to traverse it.
    chmodSync(dirname(data), 0o711);
    chownSync(data, identity.uid, identity.gid);
  }
  const program = findProgram("initdb", ...postgresFolders()) ?? "initdb";
  const args = ["--pgdata", data, "--auth", "trust", "--username", USER, "--no-sync"];
  execFileSync(program, args, { ...identity, cwd: data, stdio: "ignore" });
}

/** Returns the server's command-line arguments. It listens only on the loopback address. */
export function postgresArgs(port: number, data: string): readonly string[] {
  return [
    ...["-D", data, "-p", String(port), "-c", "listen_addresses=127.0.0.1"],
    ...["-c", "unix_socket_directories="],
  ];
}

/** Returns the connection URL of the server on `port`. */
export function postgresUrl(port: number): string {
  return `postgres://${USER}@127.0.0.1:${port}/${USER}`;
}
