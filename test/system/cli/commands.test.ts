/** Runs the built `kqueuey` command against a real three-node cluster. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Cluster, STABLE_LEADERS } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { at, listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";

interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly output: string;
}

/** Returns a function that runs `kqueuey` with `args` against the cluster, with `input` as standard input. */
function commandRunner(
  cluster: Cluster,
): (args: readonly string[], input?: string) => Promise<CommandResult> {
  return async (args, input) => {
    const program = new Program(args, {
      env: { KQUEUEY_ENDPOINT: cluster.endpoints.join(",") },
      cwd: cluster.folder,
      ...(input === undefined ? {} : { input }),
    });
    const { code } = await program.ended();
    return { code, stdout: program.stdout, output: program.output };
  };
}

/** Several commands in a row can outlast the default visibility timeout on a busy machine. */
const LONG_LEASE = ["--visibility-timeout", "10m"];

const shared = shareCluster({ flags: STABLE_LEADERS });

test("the queue commands create, list, show, update, redrive, purge and delete a queue", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  const created = await run(["queue", "create", "orders", "--visibility-timeout", "5m", "--json"]);
  expect(JSON.parse(created.stdout)).toEqual({ queue: "orders", created: true });
  const again = await run(["queue", "create", "orders", "--visibility-timeout", "5m", "--json"]);
  expect(JSON.parse(again.stdout)).toEqual({ queue: "orders", created: false });
  const other = await run(["queue", "create", "orders", "--visibility-timeout", "6m"]);
  expect(other.code).toBe(5);

  expect((await run(["queue", "list"])).stdout).toContain("orders");
  await run(["queue", "set", "orders", "--delay", "10m"]);
  const shown = await run(["queue", "show", "orders", "--json"]);
  expect(JSON.parse(shown.stdout)).toMatchObject({
    name: "orders",
    attributes: { visibilityTimeoutMs: 300_000, delayMs: 600_000 },
    available: 0,
  });

  await run(["send", "orders", "hello"]);
  expect(JSON.parse((await run(["queue", "show", "orders", "--json"])).stdout)).toMatchObject({
    delayed: 1,
  });
  await run(["queue", "create", "late"]);
  await run(["queue", "set", "orders", "--attempts", "1"]);
  const started = await run(["dlq", "redrive", "orders", "--to", "late", "--rate", "1"]);
  expect(started.stdout).toMatch(/^started task [0-9a-f-]{36}\n$/);
  const [task] = JSON.parse((await run(["dlq", "redrive", "orders", "--list", "--json"])).stdout);
  expect(task).toMatchObject({ destination: "late", messagesPerSecond: 1, moved: 0, toMove: 0 });
  expect((await run(["dlq", "redrive", "nowhere"])).code).toBe(3);
  expect((await run(["queue", "purge", "orders"])).code).toBe(0);
  expect((await run(["queue", "delete", "orders"])).code).toBe(0);
  expect((await run(["queue", "show", "orders"])).code).toBe(3);
});

test("messages sent from an argument, standard input and a file can be received, released and acknowledged", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  await run(["queue", "create", "jobs", ...LONG_LEASE]);
  const file = join(cluster.folder, "job.json");
  writeFileSync(file, '{"job":3}');
  expect((await run(["send", "jobs", "one"])).code).toBe(0);
  expect((await run(["send", "jobs"], "two\n\nthree\n")).stdout).toContain("2");
  expect((await run(["send", "jobs", "--file", file, "--attribute", "kind=file"])).code).toBe(0);

  const received = await run(["receive", "jobs", "--max", "10", "--json"]);
  const messages = received.stdout.trim().split("\n").map(parse);
  expect(messages.map((message) => textAt(message, "body"))).toEqual([
    "one",
    "two",
    "three",
    '{"job":3}',
  ]);
  expect(at(messages[3], "attributes")).toEqual({ kind: "file" });
  const receipts = messages.map((message) => textAt(message, "receiptHandle"));
  const [first = "", second = "", ...rest] = receipts;

  expect((await run(["extend", "jobs", first, "--help"])).stdout).toContain("Examples");
  expect((await run(["release", "jobs", second])).code).toBe(0);
  const redelivered = await run(["receive", "jobs", "--json"]);
  expect(parse(redelivered.stdout)).toMatchObject({ body: "two", attempt: 2 });
  const acked = await run(["ack", "jobs", first, ...rest]);
  expect(acked).toMatchObject({ code: 0 });
  // The receipt handle of the first delivery is stale now, and the exit code reports that.
  const stale = await run(["ack", "jobs", second, "--json"]);
  expect(stale.code).toBe(5);
  expect(parse(stale.stdout)).toMatchObject([{ outcome: "stale" }]);
  expect((await run(["ack", "jobs", "no-receipt"])).code).not.toBe(0);
});

test("the help lists the commands, and a usage error exits with code 2", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  const help = await run(["--help"]);
  expect(help.code).toBe(0);
  for (const command of ["serve", "dev", "queue", "send", "receive", "ack", "extend", "release"]) {
    expect(help.stdout).toContain(command);
  }
  expect((await run(["receive", "jobs", "--max", "0"])).code).toBe(2);
  expect((await run(["sned", "jobs"])).code).toBe(2);
});

function parse(text: string): unknown {
  return JSON.parse(text);
}

test("a FIFO queue delivers each group in order and drops duplicate sends", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  expect((await run(["queue", "create", "orders", "--fifo"])).code).toBe(2);
  await run(["queue", "create", "orders.fifo", "--fifo", ...LONG_LEASE]);
  const shown = await run(["queue", "show", "orders.fifo", "--json"]);
  expect(JSON.parse(shown.stdout)).toMatchObject({
    attributes: { fifo: { deduplicationScope: "queue", contentBasedDeduplication: false } },
  });
  expect((await run(["send", "orders.fifo", "x"])).code).toBe(2);
  const send = (body: string, group: string, id: string): Promise<CommandResult> =>
    run(["send", "orders.fifo", body, "--group", group, "--key", id, "--json"]);
  const first = JSON.parse((await send("a1", "a", "1")).stdout);
  await send("a2", "a", "2");
  await send("b1", "b", "3");
  const again = JSON.parse((await send("other", "b", "1")).stdout);
  expect(again).toEqual({ ...first, duplicate: true });
  const receive = ["receive", "orders.fifo", "--json", "--max", "1"];
  const one = JSON.parse((await run(receive)).stdout);
  const named = { groupId: "a", deduplicationId: "1", sequenceNumber: "10000000000000000001" };
  expect(one).toMatchObject({ body: "a1", ...named });
  expect(JSON.parse((await run(receive)).stdout)).toMatchObject({ body: "b1", groupId: "b" });
  expect((await run(receive)).stdout).toBe("");
  await run(["ack", "orders.fifo", textAt(one, "receiptHandle")]);
  expect(JSON.parse((await run([...receive, "--ack"])).stdout)).toMatchObject({ body: "a2" });
});

test("the fairness thresholds change the count of noisy groups, but not the order of delivery", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  const settings = ["--fairness-in-flight-min", "3", "--fairness-in-flight-percent", "20"];
  await run(["queue", "create", "fair", ...settings, ...LONG_LEASE]);
  const send = (body: string, group: string): Promise<CommandResult> =>
    run(["send", "fair", body, "--group", group]);
  const loud = Array.from({ length: 6 }, (_, number) => `loud-${number}\n`);
  await run(["send", "fair", "--group", "loud"], loud.join(""));
  const receive = async (max: number): Promise<string[]> => {
    const { stdout } = await run(["receive", "fair", "--json", "--max", `${max}`]);
    return stdout.split("\n").flatMap((line) => (line === "" ? [] : [textAt(parse(line), "body")]));
  };
  expect(await receive(3)).toEqual(["loud-0", "loud-1", "loud-2"]);
  await send("quiet", "quiet");
  const shown = JSON.parse((await run(["queue", "show", "fair", "--json"])).stdout);
  expect(shown).toMatchObject({
    attributes: { fairness: { inFlightMin: 3, inFlightPercent: 20 } },
    noisyGroups: 1,
    availableQuiet: 1,
  });
  expect(await receive(2)).toEqual(["loud-3", "quiet"]);
  // At 100 % no group is ever noisy.
  const off = await run([
    "queue",
    "set",
    "fair",
    "--fairness-in-flight-min",
    "3",
    "--fairness-in-flight-percent",
    "100",
  ]);
  expect(off.code).toBe(0);
  const { stdout } = await run(["queue", "show", "fair", "--json"]);
  expect(JSON.parse(stdout)).toMatchObject({ noisyGroups: 0 });
  // The busy group still waits for its turn.
  await send("late", "quiet");
  expect(await receive(3)).toEqual(["late", "loud-4", "loud-5"]);
});

test("cluster status lists all nodes, and a command exits with code 4 when no node is reachable", async () => {
  const cluster = await shared();
  const run = commandRunner(cluster);
  // Each node reports its progress to the others twice a second.
  const status = await until(
    async () => {
      const reported = parse((await run(["cluster", "status", "--json"])).stdout);
      return (
        listAt(reported, "nodes").every(
          (node) => numberAt(node, "appliedIndex") > 0 && at(node, "healthy") === true,
        ) && reported
      );
    },
    { what: "all three nodes to be healthy and report an applied entry" },
  );
  expect(textAt(status, "clusterId")).toBe(cluster.id);
  expect(numberAt(status, "leader")).toBe(await cluster.leader());
  const nodes = listAt(status, "nodes");
  expect(nodes.map((node) => numberAt(node, "id"))).toEqual([1, 2, 3]);
  for (const node of nodes) {
    const layout = cluster.node(numberAt(node, "id"));
    expect(node).toMatchObject({
      clientUrl: layout.clientUrl,
      peerAddress: `127.0.0.1:${layout.peerPort}`,
      healthy: true,
    });
  }
  await Promise.all(cluster.running.map((id) => cluster.kill(id)));
  const unreachable = await run(["queue", "list", "--timeout", "2s", "--json"]);
  expect(unreachable.code).toBe(4);
});
