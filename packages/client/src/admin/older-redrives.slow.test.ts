/** Tests the redrives of a client whose nodes introduce themselves as release 2.0.0. */
import { expect, onTestFinished, test } from "vitest";
import { deadLetter, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { withWelcome } from "../../test/older-transport.ts";
import { createClient, type DeadLetterTarget } from "../index.ts";

async function start() {
  const cluster = await startJobCluster({ deadLetter: { queue: "other", maximumReceives: 1 } });
  const { kq } = cluster;
  const transport = withWelcome(kq.transport, { protocolVersion: 24 });
  const older = createClient({ endpoints: kq.endpoints, transport });
  onTestFinished(() => older.close());
  await deadLetter(cluster, "q", ["a"]);
  return { ...cluster, older };
}

test.each<[DeadLetterTarget]>([["q"], [{ source: "q" }], [{ store: "other" }]])(
  "older nodes redrive the target %j",
  async (target) => {
    const { kq, client, older } = await start();
    const { taskId } = await older.redrive(target);
    await kq.advance("5s");
    expect(await textsIn(client, "q")).toEqual(["a"]);
    expect(await older.listRedrives(target)).toMatchObject([{ taskId, moved: 1 }]);
  },
);

test("older nodes redrive a dead-letter queue by its name only if it has no attempts, and never to a destination", async () => {
  const { kq, client, older } = await start();
  await expect(older.redrive("other")).rejects.toThrow("with the store other");
  await client.setQueueAttributes("other", { attempts: null });
  await client.deleteQueue("other.dead");
  await expect(older.redrive("other", { destination: "q" })).rejects.toThrow("live messages");
  await older.redrive("other");
  await kq.advance("5s");
  expect(await textsIn(client, "q")).toEqual(["a"]);
});
