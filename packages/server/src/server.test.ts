/** Tests how `startServer` handles a fatal error during startup. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadConfig } from "./config/load.ts";
import { createLogger } from "./observe/log.ts";
import { startServer } from "./server.ts";

test("startup fails instead of hanging if the directory lock is lost while the engine is opening", async () => {
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-start-"));
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    fs.rmSync(storageDirectory, { recursive: true, force: true });
  });
  // Once the engine creates its first directory, the disk stops responding, and another process empties the storage
  // directory, including the lock file.
  vi.spyOn(fs, "mkdir").mockImplementation(() => {
    for (const name of fs.readdirSync(storageDirectory)) {
      fs.rmSync(path.join(storageDirectory, name), { recursive: true });
    }
    vi.advanceTimersByTime(1_000);
  });
  const flags = { storageDirectory, clientListen: "127.0.0.1:0" };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  const logger = createLogger({
    level: "error",
    format: "json",
    fields: {},
    write: () => undefined,
  });
  await expect(startServer({ config, logger })).rejects.toThrow(
    "the node had to stop: another process took over the data directory",
  );
});
