/** Moves messages between two clusters, of which one is secured, has edges and has a partitioned queue. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { edgesOf } from "../edges/edge-processes.ts";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { textAt } from "../harness/rpc.ts";

const QUEUE = "orders.fifo";
const GROUPS = 7;
const MESSAGES = Array.from({ length: 2_500 }, (_, at) => ({
  body: `${at}`,
  groupId: `${at % GROUPS}`,
}));

test("a partitioned FIFO queue moves out of a secured cluster with edges, and back in order", async () => {
  const secured = await startCluster({ flags: ["--edges", "1", ...STABLE_LEADERS] });
  const other = await startCluster({ nodes: 1 });
  await edgesOf(secured, 1, 1);
  const request = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"id":"admin"}',
  };
  const secret = textAt(
    await (await fetch(`${secured.url(1)}/access/secure`, request)).json(),
    "secret",
  );
  const client = createClient({ endpoints: [secured.url(1)], accessKey: { id: "admin", secret } });
  onTestFinished(() => client.close());
  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
  await client.createQueue(QUEUE, { attributes: { fifo, partitions: 2 } });
  await client.queue(QUEUE).sendBatch(MESSAGES.slice(0, 4));
  await client.setQueueAttributes(QUEUE, { partitions: 3 });
  await client.queue(QUEUE).sendBatch(MESSAGES.slice(4));

  const folder = mkdtempSync(join(tmpdir(), "kqueuey-move-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const env = { KQUEUEY_CONTEXTS: join(folder, "contexts.json"), KQUEUEY_ENDPOINT: other.url(1) };
  const run = async (line: string): Promise<string> => {
    const program = new Program(line.split(" "), { env, cwd: folder });
    onTestFinished(async () => void (await program.kill()));
    expect((await program.ended()).code, program.output).toBe(0);
    return program.stdout;
  };
  writeFileSync(join(folder, "key"), `admin:${secret}\n`);
  await run(`context add prod --endpoint ${secured.url(1)} --access-key-file key`);
  await run(`queue create ${QUEUE}`);
  expect(await run(`move prod:${QUEUE} ${QUEUE}`)).toBe(`moved 2,500 messages to ${QUEUE}\n`);
  expect((await client.describeQueue(QUEUE)).available).toBe(0);
  await run(`move ${QUEUE} prod:${QUEUE}`);

  expect((await client.describeQueue(QUEUE)).available).toBe(MESSAGES.length);
  const returned: typeof MESSAGES = [];
  while (returned.length < MESSAGES.length) {
    const batch = await client
      .queue(QUEUE)
      .receive({ maxMessages: 1_000, waitMs: 5_000, visibilityTimeoutMs: 600_000 });
    returned.push(...batch.map(({ text, groupId = "" }) => ({ body: text, groupId })));
    await Promise.all(batch.map((message) => message.ack()));
  }
  const byGroup = (messages: typeof MESSAGES) =>
    messages.toSorted((a, b) => a.groupId.localeCompare(b.groupId));
  expect(byGroup(returned)).toEqual(byGroup(MESSAGES));
});
