/** Tests the fault injectors themselves, because a test proves nothing if its fault does not actually occur. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  fsyncSync,
  openSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { testUnless } from "../nemesis/fixture.ts";
import { disksUnavailable, namespacesUnavailable, powerLossUnavailable } from "./capabilities.ts";
import { runSync, succeeds } from "./command.ts";
import { NamespaceNetwork } from "./namespace-network.ts";
import { packetFilter } from "./packet-filter.ts";
import { RelayNetwork } from "./relay-network.ts";
import { SmallDisks } from "./small-disks.ts";

const MIB = 1_048_576;
/** How long a test waits for a reply that must not arrive. */
const NO_REPLY_WAIT_MS = 400;
const LEFTOVERS = fileURLToPath(new URL("./testing/leave-behind.ts", import.meta.url));

/** Returns whether node `from` gets a reply to a UDP packet sent to an echo server on node `to`. */
async function getsReply(
  network: NamespaceNetwork,
  from: number,
  to: number,
  waitMs = 60_000,
): Promise<boolean> {
  const server = runIn(
    network,
    to,
    "const s = D(); s.on('message', (m, r) => s.send(m, r.port, r.address)); s.bind(7777, () => console.log('bound'));",
  );
  onTestFinished(() => void server.kill("SIGKILL"));
  await once(server.stdout, "data");
  const sender = runIn(
    network,
    from,
    `const s = D(); s.on('message', () => process.exit(0)); setTimeout(() => process.exit(1), ${waitMs}); s.send('x', 7777, '${network.hostOf(to)}');`,
  );
  const [code] = await once(sender, "exit");
  server.kill("SIGKILL");
  await once(server, "exit");
  return code === 0;
}

function runIn(network: NamespaceNetwork, id: number, code: string): ReturnType<typeof spawnPiped> {
  const program = `const D = () => require('node:dgram').createSocket('udp4'); ${code}`;
  const [command = "", ...args] = [...network.enter(id), process.execPath, "-e", program];
  return spawnPiped(command, args);
}

function spawnPiped(command: string, args: readonly string[]) {
  return spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
}

describe("NamespaceNetwork", () => {
  testUnless(
    namespacesUnavailable(),
    "a link that is cut or lossy in one direction drops packets until it is healed",
    async () => {
      const network = await NamespaceNetwork.create([1, 2, 3]);
      onTestFinished(() => network.close());
      expect(await getsReply(network, 1, 2)).toBe(true);
      // The request arrives but the reply is dropped. A fault in either direction is enough to prevent a reply.
      await network.setLink({ from: 2, to: 1 }, { cut: true });
      expect(await getsReply(network, 1, 2, NO_REPLY_WAIT_MS)).toBe(false);
      expect(await getsReply(network, 3, 2)).toBe(true);
      await network.setLink({ from: 2, to: 1 }, { lossRate: 0 });
      await network.setLink({ from: 1, to: 2 }, { lossRate: 0.999_999 });
      expect(await getsReply(network, 1, 2, NO_REPLY_WAIT_MS)).toBe(false);
      await network.heal();
      expect(await getsReply(network, 1, 2)).toBe(true);
    },
  );

  testUnless(
    namespacesUnavailable() ?? disksUnavailable(),
    "the next run removes the network and disks that a killed run left behind",
    async () => {
      const child = spawn(process.execPath, ["--import", "tsx", LEFTOVERS], {
        stdio: ["ignore", "pipe", "inherit"],
      });
      const [line] = await once(child.stdout, "data");
      const [bridge = "", folder = ""] = String(line).trim().split(" ");
      // Once the child is dead, a test that runs in parallel may remove its bridge.
      const hadBridge = succeeds("ip", "link", "show", bridge);
      child.kill("SIGKILL");
      await once(child, "exit");
      expect(hadBridge).toBe(true);
      const next = await NamespaceNetwork.create([1]);
      onTestFinished(() => next.close());
      const alias = succeeds("ip", "link", "show", bridge)
        ? runSync("ip", "link", "show", bridge)
        : "";
      expect(alias).not.toContain(`alias ${child.pid}-`);
      expect(existsSync(folder)).toBe(false);
      expect(readFileSync("/proc/mounts", "utf8")).not.toContain(folder);
    },
  );

  test("the packet filter is emitted in tc's BPF bytecode notation", () => {
    expect(packetFilter([])).toBe("4,40 0 0 12,21 1 0 2048,6 0 0 0,6 0 0 0");
    expect(packetFilter([{ to: "10.77.0.2", lossRate: 1 }])).toBe(
      "7,40 0 0 12,21 1 0 2048,6 0 0 0,32 0 0 30,21 0 1 172818434,6 0 0 2,6 0 0 0",
    );
  });
});

describe("RelayNetwork", () => {
  test("a relay holds data in the direction that is cut, and delivers it after healing", async () => {
    const [port = 0, other = 0] = await freePorts(2);
    const received: string[] = [];
    const accepted: Socket[] = [];
    const server: Server = createServer((socket) => {
      accepted.push(socket);
      socket.on("data", (chunk: Buffer) => received.push(chunk.toString()));
    });
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    const network = await RelayNetwork.create(
      [
        { id: 1, port: other },
        { id: 2, port },
      ],
      "chosen by the test",
    );
    const relayPort = Number(network.peerAddress({ from: 1, to: 2 }).split(":")[1]);
    const client = connect(relayPort, "127.0.0.1");
    onTestFinished(async () => {
      client.destroy();
      await network.close();
      server.close();
    });
    client.write("a");
    await until(() => received.join("") === "a", { what: "the first byte" });
    await network.setLink({ from: 1, to: 2 }, { cut: true });
    client.write("b");
    // The reverse direction is open. Once its byte has arrived, any byte that leaked through the cut would have too.
    const reply = once(client, "data");
    accepted[0]?.write("c");
    expect(String((await reply)[0])).toBe("c");
    expect(received.join("")).toBe("a");
    await network.heal();
    await until(() => received.join("") === "ab", { what: "the byte that was held" });
  });
});

describe("SmallDisks", () => {
  testUnless(
    powerLossUnavailable(),
    "a power failure loses unsynced data and keeps synced data",
    async () => {
      const disks = await SmallDisks.create([1], 32 * MIB);
      onTestFinished(() => disks.close());
      const path = (name: string): string => join(disks.mountOf(1), name);
      const file = openSync(path("synced"), "w");
      writeSync(file, "kept");
      fsyncSync(file);
      closeSync(file);
      writeFileSync(path("cached"), "gone");
      await disks.cutPower([1]);
      expect(() => writeFileSync(path("later"), "x")).toThrow();
      await disks.restorePower([1]);
      expect(readFileSync(path("synced"), "utf8")).toBe("kept");
      expect(existsSync(path("cached")) ? readFileSync(path("cached"), "utf8") : "").toBe("");
      writeFileSync(path("later"), "x");
    },
  );

  testUnless(
    disksUnavailable(),
    "a full disk rejects a write and accepts it after space is freed",
    async () => {
      const disks = await SmallDisks.create([1], 32 * MIB);
      onTestFinished(() => disks.close());
      const path = join(disks.mountOf(1), "file");
      await disks.fill(1);
      expect(() => writeFileSync(path, Buffer.alloc(MIB))).toThrow(/ENOSPC/);
      disks.removeBallast(1);
      writeFileSync(path, Buffer.alloc(MIB));
    },
  );
});

test("the wall-clock shift affects only the preloading process, and not its monotonic clock", () => {
  const preload = new URL("./wall-clock.mjs", import.meta.url).href;
  const file = fileURLToPath(new URL("./testing/one-day.txt", import.meta.url));
  const program = "console.log(Date.now(), new Date().getTime(), performance.now())";
  const output = runSync(
    "env",
    `SYSTEM_TEST_CLOCK_FILE=${file}`,
    process.execPath,
    "--import",
    preload,
    "-e",
    program,
  );
  const [now = 0, constructed = 0, monotonic = 0] = output.trim().split(" ").map(Number);
  expect(now - Date.now()).toBeGreaterThan(86_000_000);
  expect(constructed - Date.now()).toBeGreaterThan(86_000_000);
  expect(monotonic).toBeLessThan(60_000);
});
