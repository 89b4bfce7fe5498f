/** Runs BullMQ's Redis server, which fsyncs every write and has no replica. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/system/harness/ports.ts";
import { CREDENTIALS } from "../sqs/signer.ts";
import { issueCertificates } from "./certificates.ts";
import type { RunningSystem, StartOptions, System } from "./system.ts";
import { findProgram, readVersion, startServer, stopServer, waitForListener } from "./system.ts";

const PROGRAM = "redis-server";

/** BullMQ on one Redis server. */
export const bullmq: System = {
  name: "bullmq",
  title: "BullMQ",
  variant: "1 Redis node, fsync",
  unavailableReason: () =>
    findProgram(PROGRAM) === undefined
      ? `${PROGRAM} is not installed: install it with "apt-get install redis-server"`
      : undefined,
  version: () => `BullMQ ${libraryVersion()} on Redis ${readVersion(PROGRAM, "--version")}`,
  start,
};

function libraryVersion(): string {
  const manifest: { readonly dependencies: { readonly bullmq: string } } = JSON.parse(
    readFileSync(new URL("../../package.json", import.meta.url), "utf8"),
  );
  return manifest.dependencies.bullmq;
}

async function start(folder: string, { security }: StartOptions): Promise<RunningSystem> {
  const [port = 0] = await freePorts(1);
  const ca = security === "tls" ? await issueCertificates(folder) : undefined;
  const secureArgs = [
    ...["--port", "0", "--tls-port", String(port), "--tls-auth-clients", "no"],
    ...["--tls-cert-file", join(folder, "node-1/tls.crt")],
    ...["--tls-key-file", join(folder, "node-1/tls.key")],
    ...["--requirepass", CREDENTIALS.secretAccessKey],
  ];
  const args = [
    ...(ca === undefined ? ["--port", String(port)] : secureArgs),
    ...["--bind", "127.0.0.1", "--dir", folder, "--save", ""],
    ...["--appendonly", "yes", "--appendfsync", "always", "--maxmemory-policy", "noeviction"],
  ];
  const log = join(folder, "redis.log");
  const child = startServer(PROGRAM, args, { log });
  await waitForListener("Redis", { child, port, log });
  return {
    target: { driver: "bullmq", addresses: [`redis://127.0.0.1:${port}`], replicas: 1, ca },
    pids: [child.pid ?? 0],
    stop: () => stopServer(child, "SIGKILL"),
  };
}
