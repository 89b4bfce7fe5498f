/** Runs a private PostgreSQL server from Debian's packages. It listens on loopback and fsyncs every commit. */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client } from "pg";
import { freePorts } from "./ports.ts";
import { until } from "./until.ts";

const INSTALL_ROOT = "/usr/lib/postgresql";
const PROGRAMS = (existsSync(INSTALL_ROOT) ? readdirSync(INSTALL_ROOT) : [])
  .map((version) => join(INSTALL_ROOT, version, "bin"))
  .findLast((folder) => existsSync(join(folder, "initdb")));

/** Whether the PostgreSQL server is installed. */
export const HAS_POSTGRES: boolean = PROGRAMS !== undefined;

interface PostgresOptions {
  /** The files to write into the data directory before the first start, by name. */
  readonly files?: Readonly<Record<string, string>>;
  /** Whether the server also listens on a Unix socket in its data directory. */
  readonly hasSocket?: boolean;
}

/** A PostgreSQL server with a temporary data directory. */
export class Postgres {
  readonly url: string;
  readonly port: number;
  /** The data directory. */
  readonly folder = mkdtempSync(join(tmpdir(), "kqueuey-postgres-"));
  /** PostgreSQL does not run as root. */
  readonly #identity = process.getuid?.() === 0 ? { uid: idOf("-u"), gid: idOf("-g") } : undefined;
  readonly #socketFolder: string;
  #server: ChildProcess | undefined;

  constructor(port: number, hasSocket: boolean) {
    this.#socketFolder = hasSocket ? this.folder : "";
    this.port = port;
    this.url = `postgres://postgres@127.0.0.1:${port}/postgres`;
  }

  /** Creates an empty database and starts its server. The caller must call `stop`. */
  static async create({ files = {}, hasSocket = false }: PostgresOptions = {}): Promise<Postgres> {
    const [port = 0] = await freePorts(1);
    const postgres = new Postgres(port, hasSocket);
    await postgres.#initialize(files);
    await postgres.start();
    return postgres;
  }

  /** Starts the server, also after a crash, and waits until it accepts queries. */
  async start(): Promise<void> {
    const args = [
      "-D",
      this.folder,
      "-h",
      "127.0.0.1",
      "-p",
      String(this.port),
      "-k",
      this.#socketFolder,
    ];
    const options = { cwd: this.folder, stdio: "ignore", ...this.#identity } as const;
    const server = spawn(programPath("postgres"), args, options);
    const quit = (): void => void server.kill("SIGQUIT");
    process.on("exit", quit);
    server.once("exit", () => process.off("exit", quit));
    this.#server = server;
    await until(() => this.query("SELECT 1"), { what: "PostgreSQL to accept queries" });
  }

  /** Opens a connection, which the caller must end. */
  async connect(): Promise<Client> {
    // A lost connection also fails the next query, which reports it.
    const client = new Client(this.url).on("error", () => undefined);
    await client.connect();
    return client;
  }

  /** Runs SQL on a new connection, and returns the rows of its last statement. */
  async query(sql: string, values: readonly unknown[] = []): Promise<Record<string, unknown>[]> {
    const client = await this.connect();
    try {
      const results = [await client.query<Record<string, unknown>>(sql, [...values])].flat();
      return results.at(-1)?.rows ?? [];
    } finally {
      await client.end();
    }
  }

  /** Ends all server processes without a checkpoint, so that the next start runs crash recovery. */
  async crash(): Promise<void> {
    if (this.#server?.kill("SIGQUIT") === true) await once(this.#server, "exit");
  }

  /** Ends the server and deletes its data. */
  async stop(): Promise<void> {
    await this.crash();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #initialize(files: Readonly<Record<string, string>>): Promise<void> {
    if (this.#identity) chownSync(this.folder, this.#identity.uid, this.#identity.gid);
    const flags = ["--auth=trust", "--username=postgres", "--encoding=UTF8", "--no-locale"];
    await promisify(execFile)(programPath("initdb"), [...flags, "--no-sync", this.folder], {
      cwd: this.folder,
      ...this.#identity,
    });
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.folder, name);
      writeFileSync(path, text, { mode: 0o600 });
      if (this.#identity) chownSync(path, this.#identity.uid, this.#identity.gid);
    }
  }
}

/** Returns the path of one of PostgreSQL's programs. */
export function programPath(name: string): string {
  if (PROGRAMS === undefined) throw new Error("PostgreSQL is not installed");
  return join(PROGRAMS, name);
}

function idOf(flag: "-u" | "-g"): number {
  return Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" }));
}
