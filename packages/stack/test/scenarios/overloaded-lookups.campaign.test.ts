/** Tests lookups of results whose own calls to the partitions exceed what the leaders admit at once. */
import { HEALTHY_NETWORK } from "@kqueuey/sim";
import { expect, test } from "vitest";
import { runScenario } from "./scenario.ts";

const network = { ...HEALTHY_NETWORK, delayMs: { from: 20, to: 20 } };

test.each([
  { title: "a batch of long polls", waitMs: 20_000, isBatch: true },
  { title: "a poll of partitions that share groups", waitMs: 0, isBatch: false },
])("$title gets its results from leaders that admit one lookup", (each) =>
  runScenario(
    async (scenario) => {
      const client = scenario.app.client();
      await client.createQueue("jobs", { attributes: { partitions: 12 } });
      const queue = client.queue<number>("jobs");
      const numbers = [0, 1, 2, 3, 4, 5];
      const ids: string[] = [];
      for (const data of numbers)
        ids.push((await queue.send({ data, keepResultMs: 600_000 })).messageId);
      const worker = queue.work(({ data }) => data);
      await scenario.until("the jobs to end", () => worker.stats().completed === ids.length);
      await worker.stop();
      const read = async (id: string) => (await queue.result(id, { waitMs: each.waitMs })).data;
      const results: unknown[] = [];
      for (const batch of each.isBatch ? [ids] : ids.map((id) => [id]))
        results.push(...(await Promise.all(batch.map(read))));
      expect(results).toEqual(numbers);
    },
    { hasLowCapacity: true, network },
  ),
);
