/** Searches the disks of in-process nodes for the contents of ended messages, after a week of virtual time. */
import { must } from "@kqueuey/base";
import { startTestCluster } from "@kqueuey/client/testing";
import { MemoryCluster } from "@kqueuey/server/testing";
import { expect, onTestFinished, test, vi } from "vitest";

type Node = MemoryCluster["node"];

const DAY_MS = 86_400_000;
const KEPT = { attributes: { retentionMs: 14 * DAY_MS } };

function filesOf({ disk }: Pick<Node, "disk">, folder = ""): string[] {
  const found: { path: string; kind: string }[] = [];
  disk.list(folder, (listed) => {
    for (const { name, kind } of listed.ok ? listed.value : [])
      found.push({ path: folder === "" ? name : `${folder}/${name}`, kind });
  });
  disk.run();
  return found.flatMap(({ path, kind }) => (kind === "file" ? path : filesOf({ disk }, path)));
}

function filesWith(node: Node, text: string): string[] {
  return filesOf(node).filter((path) => {
    const { buffer, byteOffset, length } = node.disk.contents(path);
    return Buffer.from(buffer, byteOffset, length).includes(text);
  });
}

async function start(nodes: 1 | 3 = 1) {
  const step = vi.spyOn(MemoryCluster.prototype, "step");
  const kq = await startTestCluster({ nodes, now: new Date("2030-01-01") });
  const cluster = must(
    step.mock.contexts.find((each) => each instanceof MemoryCluster),
    "the cluster has started",
  );
  step.mockRestore();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.createQueue("q", KEPT);
  const isErasing = (): boolean =>
    cluster.nodes.some((node) => node.isUp && node.engine.erasure?.overdueMs !== 0);
  /** The clock jumps over most of each day, but a pass that is due gets up to three minutes of ticks. */
  const wait = (days: number): void => {
    for (let day = 0; day < days; day++) {
      const endMs = cluster.time.nowMs + DAY_MS;
      cluster.step(endMs, 200);
      while (cluster.time.nowMs < endMs) {
        const fromMs = cluster.time.nowMs;
        while (cluster.time.nowMs < fromMs + (isErasing() ? 180_000 : 3_000))
          cluster.step(Number.POSITIVE_INFINITY, 200);
        cluster.time.moveTo(Math.max(cluster.time.nowMs, Math.min(endMs, fromMs + DAY_MS / 2)));
      }
    }
    cluster.advance(3_000);
  };
  const found = (text: string): string[] => cluster.nodes.flatMap((node) => filesWith(node, text));
  /** Acknowledges the messages that start with "secret", and returns the bodies of the others. */
  const ackSecrets = async (name = "q"): Promise<string[]> => {
    const messages = await client.queue(name).receive({ maxMessages: 1_000, waitMs: 1_000 });
    await Promise.all(
      messages.map((each) => (each.text.startsWith("secret") ? each.ack() : each.release())),
    );
    return messages.map(({ text }) => text).filter((text) => !text.startsWith("secret"));
  };
  return { kq, cluster, client, queue: client.queue("q"), wait, found, ackSecrets };
}

const SURVIVORS = Array.from({ length: 200 }, (_, at) => `survivor ${at}`);

test("every way of ending a message erases it from all nodes of an idle cluster, without a snapshot", async () => {
  const { kq, cluster, client, queue, wait, found, ackSecrets } = await start(3);
  await queue.sendBatch(["secret in a batch", ...SURVIVORS]);
  await queue.send({ body: "secret", attributes: { name: "secret attribute" } });
  await ackSecrets();
  await queue.cancel((await queue.send("secret, cancelled")).messageId);
  await queue.send({ body: "secret, expired", ttlMs: 1_000 });
  for (const body of ["secret, replaced", "newer"]) await queue.send({ body, slot: "slot" });
  for (const body of ["original", "secret duplicate"]) await queue.send({ body, key: "key" });
  for (const name of ["purged", "deleted", "short"]) {
    await client.createQueue(name, { attributes: { retentionMs: 60_000 } });
    await client.queue(name).send(`secret, ${name}`);
  }
  await client.purgeQueue("purged");
  await client.deleteQueue("deleted");
  await kq.advance("2s");
  const generations = (): string[] =>
    cluster.nodes.flatMap((node) => filesOf(node).filter((path) => /gen-0*[2-9]/.test(path)));
  const before = generations().map((path) => path.replace(/[^/]*$/, ""));
  expect(found("secret")).not.toEqual([]);
  wait(7);
  expect(found("secret")).toEqual([]);
  expect((await ackSecrets()).sort()).toEqual([...SURVIVORS, "newer", "original"].sort());
  expect(generations().filter((path) => !before.some((folder) => path.startsWith(folder)))).toEqual(
    [],
  );
  expect(cluster.nodes.map(({ engine }) => engine.scrub?.corruptEntries)).toEqual([0, 0, 0]);
});

test("results and history leave the checkpoints after they have expired", async () => {
  const { client, wait, found } = await start();
  await client.createQueue("jobs", { attributes: { historyMs: 4 * DAY_MS } });
  const jobs = client.queue("jobs");
  const worker = jobs.work(() => "secret result");
  const { messageId } = await jobs.send({ body: "secret job", keepResultMs: DAY_MS });
  await jobs.result(messageId, { waitMs: 10_000 });
  await worker.stop();
  wait(4);
  expect(found("secret job").join()).toContain("pages-");
  wait(7);
  expect(found("secret")).toEqual([]);
});

test("an untouched backlog is copied once, even across restarts, and again when one of its messages ends", async () => {
  const { kq, cluster, queue, wait, found, ackSecrets } = await start();
  await queue.sendBatch(["secret", ...SURVIVORS]);
  await queue.send("x".repeat(200_000));
  wait(4);
  const files = found("survivor");
  expect(files).toEqual([expect.stringContaining("bodies-")]);
  expect(cluster.node.engine.erasure?.rewrittenBytes).toBeGreaterThan(200_000);
  await kq.killLeader();
  wait(3);
  expect(cluster.node.engine.erasure?.passes).toBe(1);
  expect(cluster.node.engine.erasure?.rewrittenBytes).toBeLessThan(20_000);
  expect(found("survivor")).toEqual(files);
  await ackSecrets();
  wait(4);
  expect(found("secret")).toEqual([]);
  expect(await ackSecrets()).toHaveLength(SURVIVORS.length + 1);
});

test("a published body is erased while its neighbours have more references than the entry has bodies", async () => {
  const { client, wait, found, ackSecrets } = await start();
  await client.createQueue("r", KEPT);
  const topic = client.topic("events");
  for (const name of ["q", "r"]) await topic.subscribe(name);
  await topic.publishBatch(["secret", "one", "two"]);
  wait(4);
  for (const name of ["q", "r"]) await ackSecrets(name);
  wait(7);
  expect(found("secret")).toEqual([]);
  expect((await ackSecrets("r")).sort()).toEqual(["one", "two"]);
});

test("recycled segments are erased, although the node restarts daily and its clock is set back", async () => {
  const { kq, cluster, client, queue, wait, found } = await start();
  for (let sent = 0; sent < 40; sent++) await queue.send("secret".repeat(170_000));
  await client.purgeQueue("q");
  cluster.advance(20_000);
  expect(found("secret").length).toBeGreaterThan(1);
  for (let day = 1; day <= 7; day++) {
    await kq.killLeader();
    if (day === 3) cluster.wallOffsetMs = -365 * DAY_MS;
    wait(1);
  }
  expect(found("secret")).toEqual([]);
});

test("a pass waits while disk space is low, and reports its delay", async () => {
  const { cluster, queue, wait, found, ackSecrets } = await start();
  await queue.send("secret");
  await ackSecrets();
  cluster.node.disk.spaceBytes = 20_000_000;
  wait(5);
  expect(cluster.node.engine.erasure?.overdueMs).toBeGreaterThan(DAY_MS);
  cluster.node.disk.spaceBytes = Number.MAX_SAFE_INTEGER;
  wait(1);
  expect(found("secret")).toEqual([]);
});

test("a stopped node does not prevent erasure on the others, and catches up on it after its return", async () => {
  const { cluster, queue, wait, found, ackSecrets } = await start(3);
  await queue.sendBatch(["secret", "survivor"]);
  await ackSecrets();
  const { follower } = cluster;
  cluster.crash(follower);
  wait(7);
  expect(found("secret")).toEqual(filesWith(follower, "secret"));
  cluster.restart(follower);
  wait(1);
  expect(found("secret")).toEqual([]);
});

test("a purge frees the body segment that compaction has left open", async () => {
  const { cluster, client, queue, wait, found } = await start();
  for (let sent = 0; sent < 3; sent++) await queue.send("secret".repeat(100_000));
  wait(4);
  expect(found("secret")).toEqual([expect.stringContaining("bodies-")]);
  await client.purgeQueue("q");
  cluster.advance(20_000);
  expect(found("secret")).toEqual([]);
});

test("the scrub still reports a lost body after a pass has copied its entry without it", async () => {
  const { kq, cluster, queue, wait, found } = await start();
  await queue.send("victim");
  wait(1);
  const file = cluster.node.disk.contents(must(found("victim")[0], "a segment"));
  file[Buffer.from(file).indexOf("victim")] = 0;
  wait(3);
  await kq.killLeader();
  wait(1);
  expect(cluster.node.engine.scrub?.corruptEntries).toBeGreaterThan(0);
});

test("no node erases its log during the first day for which a peer is away", async () => {
  const { cluster, wait } = await start(3);
  wait(2);
  const passes = (): unknown[] =>
    cluster.nodes.filter(({ isUp }) => isUp).map(({ engine }) => engine.erasure?.passes);
  cluster.crash(cluster.follower);
  const before = passes();
  wait(1);
  cluster.advance(120_000);
  expect(cluster.leader.engine.erasure?.overdueMs).toBeGreaterThan(0);
  expect(passes()).toEqual(before);
});
