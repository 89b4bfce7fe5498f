/** Tests the option `declare` of the test cluster, and its warnings about unknown options. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { createTestCluster, startTestCluster } from "./index.ts";

function fileWith(text: string): string {
  const folder = mkdtempSync(join(tmpdir(), "kqueuey declare "));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "q.yaml"), text);
  return join(folder, "q.yaml");
}

test.each([1, 3])(
  "a cluster of %i nodes starts with everything that its file declares",
  async (nodes) => {
    const file = fileWith(`
queues:
  jobs: { attempts: 2, deadLetter: { queue: failed }, partitions: 2 }
  failed: { schedules: { tick: { every: 1h } } }
topics:
  orders: { subscriptions: { jobs } }`);
    const now = new Date("2030-06-01T00:00:00Z");
    const kq = await startTestCluster({ nodes, now, declare: pathToFileURL(file) });
    onTestFinished(() => kq.stop());
    expect(kq.now()).toEqual(now);
    const client = kq.client();
    await client.topic("orders").publish("order");
    expect(await client.describeQueue("jobs")).toMatchObject({
      available: 1,
      attributes: { deadLetter: { queue: "failed", maximumReceives: 2 }, partitions: 2 },
    });
    expect(await client.queue("failed").getSchedule("tick")).toMatchObject({ everyMs: 3_600_000 });
  },
);

test.each([
  ["a: { atempts: 3 }", "q.yaml:2: queues.a.atempts is an unknown key; did you mean attempts?"],
  ["a: { schedules: { s: { cron: 0 9 * * *, timeZone: BST } } }", /q.yaml:2: .*BST is ambiguous/],
])("a file with the entry %s is rejected with its line", async (entry, expected) => {
  await expect(startTestCluster({ declare: fileWith(`queues:\n  ${entry}`) })).rejects.toThrow(
    expected,
  );
});

test("an unknown option of a test cluster is an error", async () => {
  const options = { declared: "q.yaml", nodes: 1 } as const;
  await expect(startTestCluster(options)).rejects.toThrow("did you mean declare?");
  const faults = { seed: 1, deadLeader: 0 };
  await expect(startTestCluster({ faults })).rejects.toThrow("did you mean deadLeaders?");
  const scripted = { time: "manual", node: 3 } as const;
  expect(() => createTestCluster(scripted)).toThrow("no option node: did you mean nodes?");
});
