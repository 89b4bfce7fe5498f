/** Tests what `startServer` reports during startup, and how it handles a fatal error. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { NodeEngine } from "@kqueuey/replica";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "./config/load.ts";
import { ClientPort } from "./lifecycle/client-port.ts";
import { createLogger } from "./observe/log.ts";
import { type StartOptions, startServer } from "./server.ts";

function createOptions(): StartOptions {
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-start-"));
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    fs.rmSync(storageDirectory, { recursive: true, force: true });
  });
  const flags = { storageDirectory, clientListen: "127.0.0.1:0" };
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
