/** Tests `kqueuey dev`: its plan, state file and welcome text, and the launcher with stub node processes. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createClient } from "@kqueuey/client";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { CliContext } from "../environment.ts";
import { runCli } from "../program.ts";
import { ClientSpy } from "../testing/client-spy.ts";
import { setUp } from "../testing/command-line.ts";
import { logTail } from "./log-tail.ts";
import { commonFlags, planDev } from "./plan.ts";
import {
  type DevState,
  listedNodes,
  processStart,
  runningLauncher,
  writeState,
} from "./state-file.ts";
import { welcomeText } from "./welcome.ts";

const { execArgv } = process;
let directory = "";
beforeEach(() => {
  // Nodes inherit these flags, which would make each stub node load the TypeScript loader.
  process.execArgv = [];
  directory = mkdtempSync(join(tmpdir(), "kqueuey dev-"));
});
afterEach(() => {
  process.execArgv = execArgv;
  rmSync(directory, { recursive: true, force: true });
});

const OPTIONS = {
  nodes: 3,
  clientPortBase: 9_324,
  peerPortBase: 9_325,
  dataDir: ".kqueuey",
  logLevel: "info",
};

describe("planDev", () => {
  it("the default plan has three nodes with ports ten apart", () => {
    const plan = planDev(OPTIONS, "/work/.kqueuey");
    expect(
      plan.nodes.map(({ id, clientUrl, peerAddress }) => [id, clientUrl, peerAddress]),
    ).toEqual([
      [1, "http://127.0.0.1:9324", "127.0.0.1:9325"],
      [2, "http://127.0.0.1:9334", "127.0.0.1:9335"],
      [3, "http://127.0.0.1:9344", "127.0.0.1:9345"],
    ]);
    expect(plan.nodes[1]?.args.join(" ")).toBe(
      "serve --cluster-id dev --node-id 2 --client-listen 127.0.0.1:9334 --peer-listen 127.0.0.1:9335 " +
        "--peers 1@127.0.0.1:9325=http://127.0.0.1:9324,2@127.0.0.1:9335=http://127.0.0.1:9334," +
        "3@127.0.0.1:9345=http://127.0.0.1:9344 --storage-directory /work/.kqueuey/node-2 --wal-segment-bytes 16MiB --dead-after-ms 20s --log-level info",
    );
  });

  it("--edges is passed to every node, including those that join later", () => {
    const plan = planDev({ edges: 2, ...OPTIONS }, "/x");
    for (const { args } of plan.nodes) expect(args.join(" ")).toContain("--edges 2");
    expect(commonFlags(plan)).toMatchObject({ "--edges": "2" });
  });

  it("a plan with clashing ports is rejected, and the error names them", () => {
    expect(() => planDev({ ...OPTIONS, peerPortBase: 9_334 }, "/x")).toThrow(
      "127.0.0.1:9334 is used by both nodes 1 and 2",
    );
    expect(() => planDev({ ...OPTIONS, peerPortBase: 9_324 }, "/x")).toThrow(
      "peerListen is 127.0.0.1:9324, the same as clientListen",
    );
  });
});

describe("the dev state file", () => {
  const launcher = { pid: process.pid, startedAt: processStart(process.pid) };

  it("the state file identifies a running launcher and ignores stale or malformed contents", () => {
    const path = join(directory, "dev.json");
    expect(runningLauncher(path)).toBeUndefined();
    writeState(path, { clusterId: "dev", launcher, nodes: [] });
    expect(runningLauncher(path)).toBe(process.pid);
    writeState(path, { clusterId: "dev", launcher: { ...launcher, startedAt: "1" }, nodes: [] });
    expect(runningLauncher(path)).toBeUndefined();
    writeState(path, { clusterId: "dev", launcher: { pid: 2 ** 30, startedAt: null }, nodes: [] });
    expect(runningLauncher(path)).toBeUndefined();
    const node = {
      id: 1,
      pid: 1,
      clientUrl: "http://127.0.0.1:10024",
      peerAddress: "127.0.0.1:10025",
      dataDirectory: "",
      logFile: "",
      command: [],
    };
    writeState(path, { clusterId: "dev", launcher, nodes: [node] });
    expect(listedNodes(path)).toMatchObject([{ clientUrl: "http://127.0.0.1:10024" }]);
    writeState(path, {
      clusterId: "dev",
      launcher: { ...launcher, startedAt: "1" },
      nodes: [node],
    });
    expect(listedNodes(path)).toEqual([]);
    for (const text of ["", "{", "[]", '{"launcher":1}', '{"launcher":{"pid":"x"}}']) {
      writeFileSync(path, text);
      expect(runningLauncher(path)).toBeUndefined();
    }
  });
});

describe("logTail", () => {
  it("logTail returns the last lines of a log, or a note if it is empty", () => {
    const path = join(directory, "node.log");
    expect(logTail(path, 3)).toBe("    (the log is empty)\n");
    writeFileSync(path, Array.from({ length: 5_000 }, (_, line) => `line ${line}\n`).join(""));
    expect(logTail(path, 2)).toBe("    line 4998\n    line 4999\n");
  });
});

describe("welcomeText", () => {
  it("the welcome text shows the endpoints, the leader and example commands", () => {
    const text = welcomeText(planDev(OPTIONS, "/x"), { leader: 2, dataDir: ".kqueuey" });
    expect(text).toContain('cluster "dev", 3 nodes, node 2 is the leader');
    expect(text).toContain("  node 2  http://127.0.0.1:9334  leader\n");
    expect(text).toContain("curl -s http://127.0.0.1:9324/kqueuey.v1.QueueService/Send ");
    expect(text).toContain('  npx --no -- kqueuey send hello "hi"\n');
    expect(text).toContain('new SQSClient({ endpoint: "http://127.0.0.1:9324", region');
  });

  it("the welcome text mentions replicas only if some nodes do not store a queue", () => {
    const facts = { leader: 1, replicas: 3, dataDir: "my data" };
    expect(welcomeText(planDev(OPTIONS, "/x"), facts)).not.toMatch(/replica|group|-node/);
    const text = welcomeText(planDev({ ...OPTIONS, nodes: 4 }, "/x"), facts);
    expect(text).toContain("Each queue is stored on 3 of the 4 nodes.");
    expect(text).toContain("dev --add-node --data-dir 'my data'\n");
  });

  it("the examples include --endpoint when the ports are not the defaults", () => {
    const plan = planDev({ ...OPTIONS, clientPortBase: 19_324, peerPortBase: 19_325 }, "/x");
    expect(welcomeText(plan, { leader: undefined, dataDir: "d" })).toContain(
      'send hello "hi" --endpoint 127.0.0.1:19324,19334,19344\n',
    );
  });
});

const BASE_STEP = 200;
let nextBase = 20_000 + (process.pid % 50) * BASE_STEP;

/** Finds a range of free ports and reserves it against concurrent runs of these tests. */
async function freeBase(): Promise<number> {
  for (;;) {
    const base = nextBase;
    nextBase += BASE_STEP;
    try {
      (await listen(base + BASE_STEP - 1)).unref();
      const offsets = [0, 1, 10, 11, 20, 21, 100, 101, 110, 111, 120, 121];
      const servers = await Promise.all(offsets.map((offset) => listen(base + offset)));
      await Promise.all(servers.map((server) => new Promise((done) => server.close(done))));
      return base;
    } catch {
      // A port is in use: try the next range.
    }
  }
}

function listen(port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

function launch(base: number, ...more: string[]) {
  const stop = new AbortController();
  let out = "";
  let err = "";
  const waiting: { readonly text: string; readonly resolve: () => void }[] = [];
  const wrote = (): void => {
    for (const { text, resolve } of waiting) if (`${out}${err}`.includes(text)) resolve();
  };
  // The stub nodes serve only /readyz, so the leader comes from a stubbed call on a client that never connects.
  const spy = new ClientSpy();
  spy.stubStatus([], { leader: 3 });
  const context: CliContext = {
    env: {},
    out: (text) => {
      out += text;
      wrote();
    },
    err: (text) => {
      err += text;
      wrote();
    },
    outIsTerminal: true,
    lines: undefined,
    readFile: () => new Uint8Array(0),
    connect: (endpoints) => spy.wrap(createClient({ endpoints })),
    signal: stop.signal,
    becomeService: () => undefined,
    nowMs: () => performance.now(),
    mainPath: fileURLToPath(new URL("../testing/stub-node.js", import.meta.url)),
  };
  const ports = ["--client-port-base", String(base), "--peer-port-base", String(base + 1)];
  const ended = runCli(["dev", "--data-dir", directory, ...ports, ...more], context);
  return {
    stop: () => stop.abort("SIGINT"),
    ended,
    /** Resolves once `text` has been printed. */
    printed: (text: string) =>
      new Promise<void>((resolve) => {
        waiting.push({ text, resolve });
        wrote();
      }),
    out: () => out,
    err: () => err,
  };
}

function readState(): DevState {
  return JSON.parse(readFileSync(join(directory, "dev.json"), "utf8"));
}

describe("dev", () => {
  it("dev starts the nodes, prints the welcome text and stops them all on Ctrl-C", async () => {
    const base = await freeBase();
    const dev = launch(base);
    await dev.printed("KQueuey is running");
    expect(dev.out()).toContain(`node 3  http://127.0.0.1:${base + 20}  leader`);
    const state = readState();
    expect(state).toMatchObject({ clusterId: "dev", launcher: { pid: process.pid } });
    expect(state.nodes.map(({ id, clientUrl }) => [id, clientUrl])).toEqual([
      [1, `http://127.0.0.1:${base}`],
      [2, `http://127.0.0.1:${base + 10}`],
      [3, `http://127.0.0.1:${base + 20}`],
    ]);
    const pids = state.nodes.map(({ pid }) => pid ?? Number.NaN);
    for (const pid of pids) expect(process.kill(pid, 0)).toBe(true);
    expect(readFileSync(join(directory, "node-1.log"), "utf8")).toBe("node 1 starts\n");

    const second = launch(base + 100);
    expect(await second.ended).toBe(2);
    expect(second.err()).toContain(
      `the data in ${directory} is in use by kqueuey dev with pid ${process.pid}`,
    );

    dev.stop();
    expect(await dev.ended).toBe(0);
    for (const pid of pids) expect(() => process.kill(pid, 0)).toThrow("ESRCH");
    expect(existsSync(join(directory, "dev.json"))).toBe(false);
  });

  it("dev hides only its own folders from Git, and --fresh deletes the data of a larger cluster", async () => {
    const run = async (dataDir: string, ...more: string[]): Promise<readonly string[]> => {
      const dev = launch(await freeBase(), "--data-dir", dataDir, "--nodes", "1", ...more);
      await dev.printed('cluster "dev", 1 node,');
      dev.stop();
      await dev.ended;
      return readdirSync(dataDir).sort();
    };
    for (const name of ["node-2", "node-7", ".kqueuey"]) mkdirSync(join(directory, name));
    for (const name of ["node-2.log", "node-2/node.meta", "node-7.log"])
      writeFileSync(join(directory, name), "x");
    const kept = [".kqueuey", "node-1", "node-1.log", "node-7", "node-7.log"];
    expect(await run(directory, "--fresh")).toEqual(kept);
    for (const name of [".kqueuey", "new"])
      expect(await run(join(directory, name))).toContain(".gitignore");
  });

  it("dev reports a node that exits and keeps the others running", async () => {
    const dev = launch(await freeBase(), "--log-level", "warn");
    await dev.printed("the disk is on fire");
    await dev.printed("KQueuey is running");
    expect(dev.err()).toMatch(
      /node 2 \(pid \d+\) exited: exit code 1\. Last lines of .*node-2\.log:\n/,
    );
    expect(dev.err()).toContain("The other nodes keep running.");
    expect(dev.err()).toContain(` --storage-directory '${join(directory, "node-2")}' `);
    expect(readState().nodes.map(({ pid }) => pid === null)).toEqual([false, true, false]);
    dev.stop();
    expect(await dev.ended).toBe(0);
  });

  it("dev --kill-node kills a node of the running cluster, and rejects any other id", async () => {
    const kill = (id: string) => setUp().run("dev", "--kill-node", id, "--data-dir", directory);
    expect((await kill("2")).err).toContain("no kqueuey dev is running in");
    const dev = launch(await freeBase());
    await dev.printed("KQueuey is running");
    expect((await kill("2")).out).toMatch(/^killed node 2 /);
    await dev.printed("exited: signal SIGKILL");
    expect((await kill("2")).err).toContain("does not run node 2; it runs 1, 3");
    dev.stop();
    expect(await dev.ended).toBe(0);
  });

  it("dev exits with 1 when all nodes have exited", async () => {
    const dev = launch(await freeBase(), "--log-level", "error");
    expect(await dev.ended).toBe(1);
    expect(dev.err()).toContain("    the disk is on fire\n");
    expect(dev.err()).toContain("kqueuey: all nodes have exited\n");
  });

  it("dev stops all nodes and prints the reason when one rejects its data directory", async () => {
    const dev = launch(await freeBase(), "--log-level", "debug");
    expect(await dev.ended).toBe(2);
    expect(dev.err()).toContain("node 1 failed to start: it belongs to a cluster of nodes 1, 2,");
    expect(dev.err()).toContain("`kqueuey dev --nodes 2`; to delete it, add --fresh");
    expect(dev.err()).not.toContain("The other nodes keep running");
    expect(existsSync(join(directory, "dev.json"))).toBe(false);
  });

  it("dev names a port that is in use and the flag that changes it, and deletes nothing", async () => {
    const base = await freeBase();
    const taken = await listen(base + 11);
    writeFileSync(join(directory, "node-1.log"), "old\n");
    try {
      const dev = launch(base, "--fresh");
      expect(await dev.ended).toBe(2);
      expect(dev.err()).toContain(
        `port ${base + 11} of 127.0.0.1 is in use by another process; stop that process, or choose ` +
          "other ports with --peer-port-base",
      );
      expect(existsSync(join(directory, "dev.json"))).toBe(false);
      expect(readFileSync(join(directory, "node-1.log"), "utf8")).toBe("old\n");
    } finally {
      taken.close();
    }
  });

  it.runIf(process.platform === "linux")(
    "dev --fresh deletes nothing while a manually started node uses the data",
    async () => {
      const joined = join(directory, "node-4");
      mkdirSync(joined);
      const addresses = { directory: "d", clientListen: "127.0.0.1:1", peerListen: "127.0.0.1:2" };
      const welcome = { clusterId: "dev", nodeId: 4, members: [] };
      writeFileSync(join(joined, "joined.json"), JSON.stringify({ ...addresses, welcome }));
      const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
      const space = `${boot} ${readlinkSync("/proc/self/ns/pid")}`;
      const { pid } = process;
      const holder = { pid, started: processStart(pid) ?? "", space, id: "1" };
      writeFileSync(join(joined, "lock-1"), JSON.stringify(holder));
      writeFileSync(join(directory, "node-1.log"), "old\n");
      const dev = launch(await freeBase(), "--fresh", "--nodes", "1");
      expect(await Promise.race([dev.ended, dev.printed("KQueuey is running")])).toBe(2);
      expect(dev.err()).toContain(`node-4 is in use by process ${pid}, so nothing was deleted`);
      expect(existsSync(join(joined, "joined.json"))).toBe(true);
      expect(readFileSync(join(directory, "node-1.log"), "utf8")).toBe("old\n");
    },
  );

  it("dev --fresh deletes the nodes' data and leaves other files alone", async () => {
    const base = await freeBase();
    writeFileSync(join(directory, "mine.txt"), "mine");
    writeFileSync(join(directory, "node-1.log"), "old\n");
    const dev = launch(base, "--fresh", "--nodes", "1");
    await dev.printed("KQueuey is running");
    expect(readFileSync(join(directory, "node-1.log"), "utf8")).toBe("node 1 starts\n");
    expect(readFileSync(join(directory, "mine.txt"), "utf8")).toBe("mine");
    dev.stop();
    expect(await dev.ended).toBe(0);
  });
});
