/** Tests what `startServer` reports during startup, how it handles a fatal error, and its port for probes. */
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { NodeEngine } from "@kqueuey/replica";
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../test/free-port.ts";
import { loadConfig } from "./config/load.ts";
import { PROBE_CONNECTIONS_MAX } from "./http/probe-listener.ts";
import { ClientPort } from "./lifecycle/client-port.ts";
import { createLogger } from "./observe/log.ts";
import { type StartOptions, startServer } from "./server.ts";

function createOptions(more: Readonly<Record<string, string>> = {}): StartOptions {
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-start-"));
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    fs.rmSync(storageDirectory, { recursive: true, force: true });
  });
  const flags = {
    storageDirectory,
    clientListen: "127.0.0.1:0",
    peerListen: "127.0.0.1:0",
    ...more,
  };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const logger = createLogger({
    level: "error",
    format: "json",
    fields: {},
    write: () => undefined,
  });
  return { config, logger };
}

test("startup fails instead of hanging if the directory lock is lost while the engine is opening", async () => {
  const options = createOptions();
  const { storageDirectory } = options.config;
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  // Once the engine creates its first directory, the disk stops responding, and another process empties the storage
  // directory, including the lock file.
  vi.spyOn(fs, "mkdir").mockImplementation(() => {
    for (const name of fs.readdirSync(storageDirectory)) {
      fs.rmSync(path.join(storageDirectory, name), { recursive: true });
    }
    vi.advanceTimersByTime(1_000);
  });
  await expect(startServer(options)).rejects.toThrow(
    "the node had to stop: another process took over the data directory",
  );
});

test("a node whose engine is ready reports that it is unready until its client port is open", async () => {
  const engines = vi.spyOn(NodeEngine.prototype, "open").mock.contexts;
  const open = vi.spyOn(ClientPort.prototype, "open");
  let conditions: readonly string[] = [];
  open.mockImplementationOnce(async function (this: ClientPort) {
    const context = { principal: "anonymous", signal: new AbortController().signal };
    const [engine] = engines;
    const isReady = () => engine instanceof NodeEngine && engine.unreadyReason() === undefined;
    await vi.waitUntil(isReady, 30_000);
    conditions = (await this.internalBroker.clusterStatus(context)).nodes[0]?.conditions ?? [];
    return this.open();
  });
  await using _server = await startServer(createOptions());
  expect(conditions).toContain("node.unready");
});

test("the probe port serves only the probes, also behind stalled connections, until the node stops", async () => {
  const port = await freePort();
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status;
  await using server = await startServer(createOptions({ probeListen: `127.0.0.1:${port}` }));
  await vi.waitUntil(async () => (await statusOf("/readyz")) === 200, 30_000);
  expect(await Promise.all(["/clusterz", "/metrics", "/"].map(statusOf))).toEqual([404, 404, 404]);
  const stalled = Array.from({ length: PROBE_CONNECTIONS_MAX }, () =>
    net.connect(port, "127.0.0.1").resume(),
  );
  const displaced = Promise.race(stalled.map((socket) => once(socket, "close")));
  await Promise.all(stalled.map((socket) => once(socket, "connect")));
  expect(await statusOf("/healthz")).toBe(200);
  await displaced;
  await server.stop();
  await expect(statusOf("/healthz")).rejects.toThrow();
});

test("startup names the flag of a probe port that is in use", async () => {
  const port = await freePort();
  const other = net.createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  const options = createOptions({ probeListen: `127.0.0.1:${port}` });
  await expect(startServer(options)).rejects.toThrow("choose another with --probe-listen");
});
