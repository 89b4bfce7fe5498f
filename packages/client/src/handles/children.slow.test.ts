/** Tests listing and redriving the children of a parent. */

import { create } from "@bufbuild/protobuf";
import { descriptorOf } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import { QueueCalls } from "../admin/queue-calls.ts";
import type { Child } from "../api/child-types.ts";

async function collect(children: AsyncIterable<Child>, into: Child[] = []): Promise<Child[]> {
  for await (const child of children) into.push(child);
  return into;
}

test("children and redriveChildren pass all pages of a flow", async () => {
  const { client, queue } = await startJobCluster({ attempts: 1 });
  await client.createQueue("parents");
  const parents = client.queue("parents");
  const { messageId: id } = await client.fanOut({
    parent: { queue: parents, body: "parent", key: "k" },
    children: Array.from({ length: 2_100 }, () => ({ queue, body: "child" })),
  });
  const [first] = await queue.receive({ maxMessages: 1 });
  await first?.release({ error: "broken" });
  const listed = await collect(parents.children(id));
  expect(listed.map(({ parent }) => parent?.index)).toEqual([...listed.keys()]);
  expect(listed).toHaveLength(2_100);
  expect(await collect(parents.children(id, { deadOnly: true }))).toEqual([
    {
      queue: "q.dead",
      source: "q",
      messageId: first?.id,
      sequence: 1,
      state: "dead",
      parent: { queue: "parents", id, index: 0 },
    },
  ]);
  expect(await parents.redriveChildren(id)).toEqual({ redriven: 1 });
});

test.each([
  [{ unavailable: 1 }, "UNAVAILABLE"],
  [{ forbidden: 1 }, "ACCESS_DENIED"],
])("a listing with %j yields what it has, and then throws", async (gaps, code) => {
  const { queue } = await startJobCluster();
  const page = create(descriptorOf("listChildren").output, { children: [{ queue: "q" }], ...gaps });
  const execute = vi.spyOn(QueueCalls.prototype, "execute").mockResolvedValue(page);
  onTestFinished(() => execute.mockRestore());
  const listed: Child[] = [];
  const children = queue.children("00000000-0000-4000-8000-000000000000");
  await expect(collect(children, listed)).rejects.toMatchObject({ code });
  expect(listed).toHaveLength(1);
});

test("children and redriveChildren refuse an object as the id, and unknown options", async () => {
  const { queue } = await startJobCluster();
  const { messageId } = await queue.send({ body: "x" });
  for (const call of [
    () => queue.children(js({ key: "k" })).next(),
    () => queue.children(messageId, js({ dead: true })).next(),
    () => queue.redriveChildren(js({ key: "k" })),
  ])
    await expect(call()).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});
