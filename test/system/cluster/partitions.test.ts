/** Tests a partitioned queue on a secured cluster: through a follower, with direct routing, and across a restore. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient, type Message, type QueueHandle } from "@kqueuey/client";
import { authorizationOf } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { identityFlags, run } from "../harness/commands.ts";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";

const ADMIN = { id: "admin", secret: "a-secret-for-this-test" };

/** Starts all nodes so that they require an access key, and waits until they are ready. */
async function startSecured(cluster: Cluster): Promise<void> {
  const file = join(cluster.folder, "keys.yaml");
  writeFileSync(file, `${ADMIN.id}: ${ADMIN.secret}\n`, { mode: 0o600 });
  for (const { id } of cluster.nodes)
    cluster.start(id, { KQUEUEY_AUTH: "all", KQUEUEY_ACCESS_KEYS_FILE: file });
  for (const { id } of cluster.nodes) await until(() => cluster.ready(id), { what: `node ${id}` });
}

async function asAdmin(endpoint: string, ...args: string[]): Promise<unknown> {
  const env = { KQUEUEY_ACCESS_KEY: `${ADMIN.id}:${ADMIN.secret}` };
  const program = new Program([...args, "--endpoint", endpoint, "--json"], { env });
  expect((await program.ended()).code, program.output).toBe(0);
  return JSON.parse(program.stdout);
}

/** Returns, for each node, how many messages were sent through it minus how many its partitions have stored. */
function forwardedSends(cluster: Cluster): Promise<readonly number[]> {
  const headers = { authorization: authorizationOf(ADMIN) };
  return Promise.all(
    cluster.endpoints.map(async (url) => {
      const text = await (await fetch(`${url}/metrics`, { headers })).text();
      const sum = (series: RegExp): number =>
        [...text.matchAll(series)].reduce((total, [, value]) => total + Number(value), 0);
      const through = sum(/^kqueuey_messages_total\{operation="send"\} (\d+)$/gm);
      return through - sum(/^kqueuey_queue_sent_total\{.*\} (\d+)$/gm);
    }),
  );
}

async function receiveAll(queue: QueueHandle, count: number): Promise<readonly Message[]> {
  const messages: Message[] = [];
  while (messages.length < count)
    messages.push(...(await queue.receive({ maxMessages: 100, waitMs: 1_000 })));
  return messages;
}

test("a partitioned queue works on a secured cluster through a follower, and is restored as one queue while it drains", async () => {
  const source = await prepareCluster();
  await startSecured(source);
  await using admin = createClient({ endpoints: source.endpoints, accessKey: ADMIN });
  await until(
    async () => {
      const { groups = [] } = await admin.clusterStatus();
      // Each node founds one group and leads it at first. Waiting for that balance would be slow after an election.
      return groups.filter(({ id, isFounding }) => id !== 0 && !isFounding).length === 3;
    },
    { what: "three data groups" },
  );
  const follower = source.url(source.otherThan((await admin.clusterStatus()).leader ?? 0));
  await asAdmin(follower, "queue", "create", "jobs", "--partitions", "4");
  await using sender = createClient({ endpoints: [follower], accessKey: ADMIN });
  const sent: string[] = [];
  const sendSome = async (): Promise<void> => {
    for (let at = 0; at < 12; at++) {
      sent.push(`job ${sent.length}`);
      await sender.queue("jobs").send(sent.at(-1) ?? "");
    }
  };
  await until(
    async () => {
      const before = await forwardedSends(source);
      await sendSome();
      return (await forwardedSends(source)).every((count, at) => count === before[at]);
    },
    { what: "a round of sends of which no node has to forward any" },
  );
  // A partition that has never stored a message is removed at once instead of draining.
  const hasEmptyPartition = async (): Promise<boolean> => {
    const { partitions = [] } = await admin.describeQueue("jobs");
    return partitions.some(({ available }) => available === 0);
  };
  while (await hasEmptyPartition()) await sendSome();
  await asAdmin(follower, "queue", "set", "jobs", "--partitions", "2");
  await sendSome();

  await using stranger = createClient({ endpoints: [follower] });
  await expect(stranger.queue("jobs").send("x")).rejects.toMatchObject({ code: "UNAUTHENTICATED" });
  const visibilityTimeoutMs = 600_000;
  const held = await sender
    .queue("jobs")
    .receive({ maxMessages: 2, waitMs: 20_000, visibilityTimeoutMs });
  expect(held).not.toEqual([]);

  const repository = `${join(source.folder, "backups")}/`;
  await asAdmin(follower, "backup", repository);
  const listed: unknown = JSON.parse((await run(["backups", repository, "--json"])).stdout);
  expect(listAt(listed, "backups")).toMatchObject([{ queues: 2, messages: sent.length }]);
  await Promise.all(source.nodes.map(({ id }) => source.kill(id)));

  const target = await prepareCluster({ nodes: 1 });
  await run(["restore", repository, ...identityFlags(target, 1)]);
  const { directory } = target.node(1);
  for (const command of ["verify", "recover"])
    expect((await run([command, directory])).stdout).toMatch(`${sent.length} messages in 2 queues`);
  await startSecured(target);
  const shown = await asAdmin(target.url(1), "queue", "show", "jobs");
  expect(shown).toMatchObject({ attributes: { partitions: 2 } });
  expect(listAt(shown, "partitions")).toHaveLength(6);
  await using restored = createClient({ endpoints: target.endpoints, accessKey: ADMIN });
  const queue = restored.queue("jobs");
  await queue.send("after the restore");
  const messages = await receiveAll(queue, sent.length + 1);
  expect(messages.map(({ text }) => text).sort()).toEqual([...sent, "after the restore"].sort());
  for (const { id, fencingToken } of held)
    expect(messages.find((each) => each.id === id)?.fencingToken).toBeGreaterThan(fencingToken);
  const outcomes = await queue.tombstone(messages);
  expect(new Set(outcomes.map(({ outcome }) => outcome))).toEqual(new Set(["effective"]));
});
