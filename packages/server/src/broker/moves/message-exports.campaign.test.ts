/** Tests exports at every node of a cluster. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";

const FIRST_PAGE = { after: "", limit: 10 };

test("every node exports the options of a message and the pause of its queue", async () => {
  const bench = new JobBench();
  await bench.create("q");
  const job = { priority: "low", slot: "s", ttlMs: 5_000, keepResultMs: 7_000 };
  await bench.sendOne("q", "a", { delayMs: 600_000, job });
  await bench.run((broker) => broker.pauseQueue(context(), "q", true));
  for (let node = 1; node <= 3; node++) {
    const page = await bench.run((broker) => broker.exportMessages(context(), "q", FIRST_PAGE));
    expect(page).toMatchObject({ isPaused: true, messages: [{ message: { job } }] });
  }
});
