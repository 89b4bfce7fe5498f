/** Tests that explanations, waits and result counts do not depend on where a message has ended. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";

test("an explanation says why a message is gone, also after its partition has been removed", async () => {
  const bench = new JobBench({ nodes: 3 });
  await bench.create("source");
  await bench.create("q", { partitions: 2 });
  const stranger = await bench.sendOne("source", "step");
  const messages = [{ queue: "q", message: message("follow-up") }];
  await bench.complete("source", await bench.receiveOne("source"), { messages });
  await bench.sendOne("q", "sent");
  const acknowledged = (await bench.drain("q")).map(({ messageId }) => messageId);
  const expired = await bench.sendOne("q", "late", { job: { ttlMs: 1_000 } });
  bench.cluster.advance(2_000);
  const explainAll = async (): Promise<string[]> => {
    const texts: string[] = [];
    for (const id of [...acknowledged, expired, stranger])
      texts.push((await bench.explain("q", id)).text);
    return texts;
  };
  const causes = [/was acknowledged/, /was acknowledged/, /time to live/, /never in this queue/];
  const before = await explainAll();
  expect(before).toEqual(causes.map((cause): unknown => expect.stringMatching(cause)));
  await bench.set("q", { partitions: 3 });
  bench.awaitRetirement("q");
  expect(await explainAll()).toEqual(before);
});

test("a dead letter that ends again in each new generation counts as one result", async () => {
  const bench = new JobBench({ nodes: 3 });
  await bench.createWithDeadLetters();
  const id = await bench.deadLetter("q", "job", { job: { keepResultMs: 600_000 } });
  await bench.deadLetter("q", "other", { job: { keepResultMs: 600_000 } });
  for (const partitions of [2, 3]) {
    await bench.set("q", { partitions });
    await bench.retry("q", id);
    await bench.release("q", await bench.receiveOne("q"), { failure: "again", isFinal: true });
    expect((await bench.describe("q")).jobs?.results).toBe(2);
  }
});

test.each([
  { nodes: 1, partitions: 1 },
  { nodes: 3, partitions: 2 },
])(
  "with $nodes nodes, a wait reports the end of a message whose queue is deleted right afterwards",
  async ({ nodes, partitions }) => {
    const bench = new JobBench({ nodes });
    await bench.create("q", { partitions });
    const waiting = bench.awaitResult("q", await bench.sendOne("q", "keeps no result"));
    const outcome = waiting.catch((error: unknown) => error);
    const held = await bench.receiveOne("q");
    bench.cluster.advance(100);
    await bench.complete("q", held);
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    expect(await bench.finish(outcome)).toMatchObject({ status: "unknown" });
  },
);
