/** Runs the peers that have no consensus-based replication. Each is one server that fsyncs every write. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import type { Target, Tuning } from "../load-protocol.ts";
import {
  postgresArgs,
  postgresFolders,
  postgresIdentity,
  postgresUrl,
  preparePostgres,
} from "./postgres.ts";
import type { System } from "./system.ts";
import { acceptsConnections, eventually, findProgram, startServer, stopServer } from "./system.ts";

const TUNINGS: readonly Tuning[] = [
  { batch: 100, senders: 8, receivers: 4 },
  { batch: 500, senders: 8, receivers: 4 },
];

/** Redis Streams, BullMQ, pg-boss and beanstalkd. */
export const singleServerSystems: readonly System[] = [
  singleServer("redis-streams", "1 node, fsync", {
    program: "redis-server",
    driver: "redis-streams",
    address: (port) => `redis://127.0.0.1:${port}`,
    args: redisArgs,
  }),
  singleServer("bullmq", "1 Redis node, fsync", {
    program: "redis-server",
    driver: "bullmq",
    address: (port) => `redis://127.0.0.1:${port}`,
    args: redisArgs,
  }),
  singleServer("pg-boss", "1 PostgreSQL node, fsync", {
    program: "postgres",
    folders: postgresFolders(),
    driver: "pg-boss",
    address: postgresUrl,
    args: postgresArgs,
    prepare: preparePostgres,
    identity: postgresIdentity,
  }),
  singleServer("beanstalkd", "1 node, fsync", {
    program: "beanstalkd",
    driver: "beanstalkd",
    address: String,
    args: (port, folder) => ["-l", "127.0.0.1", "-p", String(port), "-b", folder, "-f0"],
  }),
];

/**
 * Celery on Redis. A worker waits for each of its writes to Redis, so several workers are faster than one with a pool:
 * their writes share an fsync.
 */
export const celerySystems: readonly System[] = [
  celery("4 solo workers", 4),
  celery("1 prefork worker", 1),
];

interface ServerDefinition {
  readonly program: string;
  /** Additional folders to search for the program. */
  readonly folders?: readonly string[];
  readonly driver: Target["driver"];
  address(port: number): string;
  args(port: number, folder: string): readonly string[];
  /** Initialises the empty data folder. */
  prepare?(folder: string): void;
  /** Returns the user and group that run the server, if they differ from this process's. */
  identity?(): { readonly uid?: number; readonly gid?: number };
}

function celery(variant: string, workers: number): System {
  const redis = singleServer("celery", `1 Redis node, fsync, ${variant}`, {
    program: "redis-server",
    driver: "celery",
    address: (port) => `redis://127.0.0.1:${port}`,
    args: redisArgs,
  });
  return { ...redis, tunings: [{ batch: 1_000, senders: 1, receivers: workers }] };
}

function redisArgs(port: number, folder: string): readonly string[] {
  return [
    ...["--port", String(port), "--bind", "127.0.0.1", "--dir", folder, "--save", ""],
    ...["--appendonly", "yes", "--appendfsync", "always", "--maxmemory-policy", "noeviction"],
  ];
}

function singleServer(name: string, variant: string, server: ServerDefinition): System {
  const program = findProgram(server.program, "/usr/bin", "/usr/sbin", ...(server.folders ?? []));
  return {
    name,
    variant,
    fsync: true,
    startSeconds: 2,
    tunings: TUNINGS,
    unavailableReason: () =>
      program === undefined ? `${server.program} is not installed` : undefined,
    start: async (folder) => {
      const [port = 0] = await freePorts(1);
      const data = join(folder, "data");
      mkdirSync(data, { recursive: true });
      server.prepare?.(data);
      const launch = (): ReturnType<typeof startServer> =>
        startServer(program ?? server.program, server.args(port, data), {
          log: join(folder, "log"),
          ...server.identity?.(),
        });
      let child = launch();
      await eventually(`${server.program} to accept connections`, () => acceptsConnections(port));
      return {
        target: { driver: server.driver, addresses: [server.address(port)], replicas: 1 },
        get pids() {
          return [child.pid ?? 0];
        },
        folder,
        killLeader: async () => {
          await stopServer(child, "SIGKILL");
          return server.program;
        },
        restart: async () => {
          await stopServer(child, "SIGKILL");
          const startedMs = performance.now();
          child = launch();
          await eventually(`${server.program} to accept connections`, () =>
            acceptsConnections(port),
          );
          return { restartMs: performance.now() - startedMs };
        },
        stop: () => stopServer(child, "SIGKILL"),
      };
    },
  };
}
