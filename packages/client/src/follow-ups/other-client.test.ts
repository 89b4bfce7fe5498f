/** Tests the completion of a message through another client than the one that received it. */
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "../testing/index.ts";

test("a message can be completed after the client that received it has closed", async () => {
  const cluster = await startTestCluster();
  onTestFinished(() => cluster.stop());
  const [first, second] = [cluster.client(), cluster.client()];
  await first.createQueue("jobs");
  await first.queue("jobs").send("job");
  const messages = await first.queue("jobs").receive();
  await first.close();
  const jobs = second.queue("jobs");
  const completions = messages.map((message) => jobs.complete(message, { result: "done" }));
  expect(await Promise.all(completions)).toEqual([true]);
});
