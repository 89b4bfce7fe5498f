/** Corrupts one message on every replica of its data group, and then lists and discards it as an operator would. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { run } from "../harness/commands.ts";
import { listAt, numberAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Testbed } from "../nemesis/testbed.ts";

const LOST = ["the first lost body", "the second lost body"];

test("a message lost on all replicas of a data group blocks no others, and a node without a replica can discard it", async () => {
  const testbed = await Testbed.create({ nodes: 4 });
  const { cluster } = testbed;
  onTestFinished(() => testbed.close());
  onTestFailed(() => console.log(cluster.logs()));
  await testbed.startAll();
  await using client = createClient({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  await client.createQueue("orders", { attributes: { visibilityTimeoutMs: 3_600_000 } });
  await testbed.targetQueue("orders");
  const orders = client.queue("orders");
  const ids = new Map<string, string>();
  for (const text of ["before", ...LOST, "after"]) {
    ids.set(text, (await orders.send(text)).messageId);
  }
  // After a checkpoint, a node starts without the log entries of these messages.
  await testbed.checkpointAll();
  const replicas = await testbed.replicasOf(testbed.group);
  const outsider = cluster.url(testbed.ids.find((id) => !replicas.includes(id)) ?? 0);
  await testbed.kill(replicas);
  for (const id of replicas) {
    for (const text of LOST) expect(overwrite(cluster.node(id).directory, text)).toBeGreaterThan(0);
    testbed.start(id);
  }
  await testbed.waitUntilHealthy();

  const received: string[] = [];
  const lost = await until(
    async () => {
      const messages = await orders.receive({ maxMessages: 10, waitMs: 500 });
      received.push(...messages.map(({ text }) => text));
      await orders.tombstone(messages);
      const listed = listAt(await (await fetch(`${outsider}/lostz`)).json(), "messages");
      return received.length >= 2 && listed.length === LOST.length && listed;
    },
    { what: () => `two lost messages and two intact ones (received: ${received.join(", ")})` },
  );
  expect(received.toSorted()).toEqual(["after", "before"]);
  expect(new Set(lost.map((each) => textAt(each, "messageId")))).toEqual(
    new Set(LOST.map((text) => ids.get(text))),
  );
  await expect
    .poll(async () => cluster.conditions(await testbed.findLeader()))
    .toContain("messages.lost");

  // Release 0.2.0 names a message without its group.
  const ref = { entry: numberAt(lost[0], "entry"), offset: numberAt(lost[0], "offset") };
  const response = await fetch(`${outsider}/lostz`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ messages: [ref] }),
  });
  expect(response.status, await response.text()).toBe(200);
  const stored = async (): Promise<number> => {
    expect(await orders.receive()).toEqual([]);
    const { available, inFlight, delayed } = await client.describeQueue("orders");
    return available + inFlight + delayed;
  };
  await expect.poll(stored).toBe(1);
  const { stdout } = await run(["cluster", "lost", "--discard", "--json", "--endpoint", outsider]);
  expect(JSON.parse(stdout)).toMatchObject({ count: 1, discarded: 1 });
  await expect.poll(stored).toBe(0);

  await testbed.kill([await testbed.findLeader()]);
  expect(await stored()).toBe(0);
  expect(testbed.unexpectedExits()).toEqual([]);
});

/** Changes the first byte of every copy of `text` in the files below `directory`. Returns the number of copies. */
function overwrite(directory: string, text: string): number {
  let copies = 0;
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const bytes = readFileSync(path);
    if (!bytes.includes(text)) continue;
    for (let at = bytes.indexOf(text); at >= 0; at = bytes.indexOf(text)) {
      bytes.write("#", at);
      copies += 1;
    }
    writeFileSync(path, bytes);
  }
  return copies;
}
