/** Tests that a node with an empty directory does not bootstrap a cluster where peers expect a member. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import tls from "node:tls";
import { incarnation, nodeId } from "@kqueuey/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { freePort } from "../../test/free-port.ts";
import { loadConfig } from "../config/load.ts";
import type { ServerConfig } from "../config/spec.ts";
import { encodeHello, PEER_PROTOCOL_VERSION } from "../transport/handshake.ts";
import { beginFoundingCheck, hasIdentity } from "./founding-check.ts";

const host = "127.0.0.1";

const hello = encodeHello({
  protocol: PEER_PROTOCOL_VERSION,
  clusterId: new Uint8Array(16),
  from: nodeId(2),
  to: nodeId(4),
  incarnation: incarnation(1),
  channel: "main",
  nonce: 1,
});

async function checkFounding(config: ServerConfig): Promise<void> {
  await (await beginFoundingCheck(config)).complete();
}

test.each([
  ["in plaintext", (port: number) => net.connect({ host, port }).end(hello)],
  ["over TLS", (port: number) => tls.connect({ host, port, servername: "node-4" })],
])("an empty node that a peer dials %s refuses to bootstrap", async (_how, dial) => {
  const port = await freePort();
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-founding-"));
  const flags = { storageDirectory, peerListen: `${host}:${port}` };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  // The node listens until a peer connects, however slow the machine is.
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const redial = setInterval(() => dial(port).on("error", () => undefined), 20);
  onTestFinished(() => {
    clearInterval(redial);
    vi.useRealTimers();
    fs.rmSync(storageDirectory, { recursive: true });
  });
  await expect(checkFounding(config)).rejects.toThrow("run kqueuey cluster replace 4");
  await checkFounding({ ...config, bootstrap: true });
  fs.writeFileSync(path.join(storageDirectory, "node.meta"), "");
  await checkFounding(config);
});

test("a peer that dials while the event loop is blocked is noticed, although the time is up", async () => {
  const port = await freePort();
  const storageDirectory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-founding-"));
  const flags = { storageDirectory, peerListen: `${host}:${port}` };
  const { config } = loadConfig({ flags, env: {}, readFile: () => "" });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => {
    vi.useRealTimers();
    fs.rmSync(storageDirectory, { recursive: true });
  });
  const check = await beginFoundingCheck(config);
  // Like a real timer, this runs before the next iteration of the event loop polls the sockets.
  await new Promise((resolve) => setImmediate(resolve));
  const dial = `net.connect(${port}, "${host}").end(Buffer.from([${hello.join()}]), process.exit)`;
  execFileSync(process.execPath, ["-e", dial]);
  vi.runAllTimers();
  await expect(check.complete()).rejects.toThrow("run kqueuey cluster replace 4");
});

test("a node.meta that cannot be read still counts as an identity", () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-identity-"));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  expect(hasIdentity(directory)).toBe(false);
  // Permissions do not stop root, but no user can read a directory as a file.
  fs.mkdirSync(path.join(directory, "node.meta"));
  expect(hasIdentity(directory)).toBe(true);
});
