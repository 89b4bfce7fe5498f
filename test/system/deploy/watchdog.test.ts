/** Runs a node from a folder of `kqueuey init`, and receives what the real `systemd-notify` sends on its behalf. */
import { spawn } from "node:child_process";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { succeeds } from "../tools/run.ts";

/** Stands in for systemd's notification socket. Node cannot open a Unix datagram socket. */
const RECEIVER = `
import socket, sys
receiver = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
receiver.bind(sys.argv[1])
print("listening", flush=True)
while True:
    print(receiver.recv(4096).decode(), flush=True)`;

test("a node whose peers are down reports its start to systemd and keeps the watchdog alive", async ({
  skip,
}) => {
  for (const program of ["systemd-notify", "python3"]) {
    if (!(await succeeds(program, "--version"))) return skip(`${program} is not installed`);
  }
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-watchdog-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const socket = join(folder, "notify");
  const receiver = spawn("python3", ["-c", RECEIVER, socket]);
  onTestFinished(() => void receiver.kill());
  let received = "";
  receiver.stdout.on("data", (chunk: Buffer) => {
    received += chunk.toString();
  });
  await expect.poll(() => received).toContain("listening");

  const port = await freePortBase([0, 1, 2, 3, 4, 5]);
  const hosts = [0, 2, 4].map((offset) => `127.0.0.1:${port + offset}`);
  const env = { KQUEUEY_CONTEXTS: join(folder, "contexts.json") };
  await new Program(["init", ...hosts], { cwd: folder, env }).ended();
  renameSync(join(folder, "kqueuey-cluster", "node-1"), join(folder, "moved"));
  const node = new Program(["serve", "--config", "kqueuey.yaml"], {
    cwd: join(folder, "moved"),
    env: { NOTIFY_SOCKET: socket, WATCHDOG_USEC: "600000", KQUEUEY_WAL_SEGMENT_BYTES: "16MiB" },
  });
  onTestFinished(() => node.kill());

  await expect.poll(() => received).toMatch(/^listening\nREADY=1\n.*WATCHDOG=1.*WATCHDOG=1/s);
  node.signal("SIGTERM");
  expect((await node.ended()).code).toBe(0);
  expect(node.output).not.toContain("systemd.failed");
});
