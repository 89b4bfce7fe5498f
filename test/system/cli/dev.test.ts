/** Tests `kqueuey dev`, which runs a local cluster as child processes. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { callWithRetries, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";

let folder = "";
let port = 0;
const started: Program[] = [];

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "kqueuey-dev-"));
  port = await freePortBase([0, 1, 10, 11, 20, 21]);
});

afterEach(async () => {
  const pids = nodesInState().map((node) => numberAt(node, "pid"));
  await Promise.all(started.splice(0).map((program) => program.kill()));
  // The nodes must exit with the launcher, however the launcher ended.
  await until(() => pids.every((pid) => !isAlive(pid)), { what: "the nodes to exit" });
  rmSync(folder, { recursive: true, force: true });
});

function dev(...flags: string[]): Program {
  return start(flags, {});
}

/** Starts `dev` through a shell, as npm does. When npm exits, it signals only that shell. */
function devByNpm(...flags: string[]): Program {
  const enter = ["sh", "-c", '"$@"; exit', "sh"];
  return start(flags, { enter, env: { npm_lifecycle_event: "start" } });
}

function start(
  flags: readonly string[],
  options: ConstructorParameters<typeof Program>[1],
): Program {
  const ports = ["--client-port-base", String(port), "--peer-port-base", String(port + 1)];
  const program = new Program(["dev", ...ports, ...flags], { cwd: folder, ...options });
  started.push(program);
  return program;
}

function nodesInState(): readonly unknown[] {
  const path = join(folder, ".kqueuey", "dev.json");
  return existsSync(path) ? listAt(JSON.parse(readFileSync(path, "utf8")), "nodes") : [];
}

/** Waits until the cluster has a leader and `dev` has printed its example commands. */
async function ready(program: Program): Promise<void> {
  await until(
    () => {
      if (!program.running) throw new Error(`dev exited:\n${program.output}`);
      return program.stdout.includes("curl");
    },
    { what: "dev to print its example commands" },
  );
}

function queueCall(method: string, fields: Readonly<Record<string, unknown>>): Promise<unknown> {
  const body = { queue: "kept", ...fields };
  return callWithRetries(`http://127.0.0.1:${port}`, `QueueService/${method}`, body);
}

describe("kqueuey dev", () => {
  test("kqueuey dev starts three nodes, keeps their data across a restart, deletes it with --fresh, and stops when its parent npm process exits", async () => {
    const first = dev();
    await ready(first);
    const nodes = nodesInState();
    expect(nodes.map((node) => textAt(node, "clientUrl"))).toEqual([
      `http://127.0.0.1:${port}`,
      `http://127.0.0.1:${port + 10}`,
      `http://127.0.0.1:${port + 20}`,
    ]);
    for (const node of nodes) {
      expect(first.stdout).toContain(textAt(node, "clientUrl"));
      expect(isAlive(numberAt(node, "pid"))).toBe(true);
    }
    await queueCall("CreateQueue", {});
    await queueCall("Send", { messages: [{ text: "still here" }], requestId: "send" });

    first.signal("SIGINT");
    const { code, signal } = await first.ended();
    expect([0, 130]).toContain(code);
    expect(signal).toBe(null);
    expect(nodes.some((node) => isAlive(numberAt(node, "pid")))).toBe(false);

    const second = dev();
    await ready(second);
    expect(await queueCall("DescribeQueue", {})).toMatchObject({ available: 1 });
    second.signal("SIGTERM");
    await second.ended();

    const third = devByNpm("--fresh");
    await ready(third);
    await expect(queueCall("DescribeQueue", {})).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
    const all = nodesInState().map((node) => numberAt(node, "pid"));
    await third.kill();
    await until(() => !all.some(isAlive), {
      what: "the nodes to exit after npm's shell was killed",
    });
  });

  test("dev --add-node works where processes cannot send signals, as on Windows", async () => {
    await ready(dev("--nodes", "1"));
    // Signal 0 only checks that a process exists.
    const noSignals = "const { kill } = process; process.kill = (pid) => kill(pid, 0);";
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(noSignals)}` };
    const add = new Program(["dev", "--add-node"], { cwd: folder, env });
    expect((await add.ended()).code, add.output).toBe(0);
    expect(nodesInState().map((node) => numberAt(node, "id"))).toEqual([1, 2]);
  });

  test("dev names a port that is in use and the flag to change it, and leaves nothing running", async () => {
    const blocker = createServer();
    await new Promise<void>((resolve) => blocker.listen(port + 10, "127.0.0.1", resolve));
    try {
      const program = dev();
      expect((await program.ended()).code).toBe(2);
      expect(program.output).toContain(String(port + 10));
      expect(program.output).toContain("--client-port-base");
      expect(nodesInState()).toEqual([]);
    } finally {
      await new Promise((resolve) => blocker.close(resolve));
    }
  });

  test("a second dev on the same data directory fails, and killing the first stops its nodes", async () => {
    const first = dev();
    await ready(first);
    const second = new Program(["dev"], { cwd: folder });
    started.push(second);
    const { code } = await second.ended();
    expect(code).not.toBe(0);
    expect(second.output).toContain(String(first.pid));
    await queueCall("CreateQueue", {});
    expect(await queueCall("DescribeQueue", {})).toMatchObject({ queue: "kept" });
    const pids = nodesInState().map((node) => numberAt(node, "pid"));
    await first.kill();
    await until(() => !pids.some(isAlive), { what: "the nodes to exit" });
  });

  test("dev rejects single-node data for a three-node cluster and suggests --nodes 1", async () => {
    const alone = dev("--nodes", "1");
    await ready(alone);
    await queueCall("CreateQueue", {});
    alone.signal("SIGTERM");
    await alone.ended();
    const three = dev();
    expect((await three.ended()).code).toBe(2);
    expect(three.output).toContain("node 1 failed to start");
    expect(three.output).toContain("kqueuey dev --nodes 1");
  });
});

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
