/** Tests the client's `ensureQueue` against a real node. */
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";

test("concurrent ensureQueue calls apply all requested attributes, and an immutable attribute is rejected", async () => {
  const cluster = await startCluster({ nodes: 1 });
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());

  // Half of the callers request one attribute and half request another. Both attributes must be applied.
  const requested = [{ delayMs: 5 }, { visibilityTimeoutMs: 60_000 }] as const;
  await Promise.all(
    Array.from({ length: 40 }, (_, n) =>
      client.ensureQueue("q", { attributes: requested[n % 2] ?? {} }),
    ),
  );
  const { attributes } = await client.describeQueue("q");
  expect(attributes).toMatchObject({ delayMs: 5, visibilityTimeoutMs: 60_000 });
  expect(await client.ensureQueue("q", { attributes })).toEqual({ created: false, changed: [] });

  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
  expect(await client.ensureQueue("a.fifo")).toEqual({ created: true, changed: [] });
  expect(await client.ensureQueue("a.fifo", { attributes: { fifo } })).toEqual({
    created: false,
    changed: ["fifo"],
  });
  expect(await client.ensureQueue("a.fifo")).toEqual({ created: false, changed: [] });
  expect((await client.describeQueue("a.fifo")).attributes.fifo).toEqual(fifo);
  const otherScope = { fifo: { ...fifo, deduplicationScope: "messageGroup" } } as const;
  await expect(client.ensureQueue("a.fifo", { attributes: otherScope })).rejects.toThrow(
    'has deduplicationScope "queue", which cannot be changed',
  );

  // The two sends share one batch, which the node rejects because of the first. The second must still succeed.
  const plain = client.queue("b.fifo");
  await client.ensureQueue("b.fifo");
  const [without, identified] = await Promise.allSettled([
    plain.send({ body: "1", groupId: "g" }),
    plain.send({ body: "2", groupId: "g", key: "2" }),
  ]);
  expect(without).toMatchObject({ status: "fulfilled", value: { sequence: 1 } });
  expect(identified).toMatchObject({ status: "fulfilled", value: { sequence: 2 } });
});
