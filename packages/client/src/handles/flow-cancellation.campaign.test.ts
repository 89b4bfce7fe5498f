/** Tests `cancel` with `descendants`, against the real engine in this process. */
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { withWelcome } from "../../test/older-transport.ts";
import { Admin } from "../admin/admin.ts";
import { createClient } from "../index.ts";

const FLOW = {
  parent: { queue: "q", body: "collection", key: "collection" },
  children: ["a", "b"].map((body) => ({ queue: "other", body })),
};

test("a flow that was cancelled halfway runs no parent, and runs in full when it is started again", async () => {
  const { kq, client, queue } = await startJobCluster({}, { nodes: 3 });
  const ran: string[] = [];
  for (const name of ["documents", "chunks"]) await client.createQueue(name);
  for (const name of ["q", "documents"])
    client.queue(name).work(({ text }) => void ran.push(`${text}`));
  client.queue("other").work(async ({ text = "" }) => {
    await client.fanOut({
      parent: { queue: "documents", body: text, key: text, allowFailures: true },
      children: ["1", "2"].map((number) => ({ queue: "chunks", body: text + number })),
    });
  });
  await client.fanOut(FLOW);
  await kq.until(async () => (await textsIn(client, "chunks")).length === 4);
  const chunks = client.queue("chunks");
  await chunks.tombstone(await chunks.receive({ maxMessages: 1 }));
  expect(await queue.cancel({ key: "collection" }, { descendants: true })).toBe("cancelled");
  chunks.work(({ text }) => void ran.push(`${text}`));
  await kq.advance("5s");
  expect(ran).toEqual([]);

  await client.fanOut(FLOW);
  await kq.until(() => ran.includes("collection"));
  expect(ran.sort()).toEqual(["a", "a1", "a2", "b", "b1", "b2", "collection"]);
});

test("an unfinished cancellation by key continues with the id of its root", async () => {
  const { client, queue } = await startJobCluster();
  const { messageId } = await client.fanOut(FLOW);
  const exchange = vi.spyOn(Admin.prototype, "exchange");
  onTestFinished(() => exchange.mockRestore());
  const $typeName = "kqueuey.v1.CancelFlowResponse";
  exchange.mockResolvedValueOnce({ $typeName, outcome: "unfinished", descendants: 1, messageId });
  expect(await queue.cancel({ key: "collection" }, { descendants: true })).toBe("cancelled");
  expect(exchange.mock.calls[1]?.[1]).toMatchObject({ target: { value: messageId } });
  expect(await textsIn(client, "other")).toEqual([]);
});

test("a message in a slot has no descendants, and is cancelled as usual", async () => {
  const { queue } = await startJobCluster();
  await queue.send({ body: "m", slot: "s" });
  expect(await queue.cancel({ slot: "s" }, { descendants: true })).toBe("cancelled");
});

test("a node of release 2.0.0 is not asked to cancel descendants, and the parent stays", async () => {
  const { kq, client } = await startJobCluster();
  const { messageId } = await client.fanOut(FLOW);
  const transport = withWelcome(kq.transport, { protocolVersion: 24 });
  await using older = createClient({ endpoints: kq.endpoints, transport });
  await expect(older.queue("q").cancel(messageId, { descendants: true })).rejects.toThrow(
    /does not support cancellations of descendants: upgrade all nodes/,
  );
  expect(await textsIn(client, "q")).toEqual(["collection"]);
});
