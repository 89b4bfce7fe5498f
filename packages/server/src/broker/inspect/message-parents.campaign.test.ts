/** Tests which parent a peek and an explanation name for a message that holds a place. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";

const PEEK = { state: "all", after: 0, limit: 10, bodyBytes: 0 } as const;

/** Starts a cluster with a parent of three children in `parents`, and returns the options of its children. */
async function start(partitions?: number) {
  const bench = new JobBench({ nodes: 3 });
  await bench.create("parents", partitions === undefined ? {} : { partitions });
  await bench.createWithDeadLetters();
  await bench.create("next");
  const id = await bench.sendOne("parents", "parent", { job: { children: 3 } });
  return { bench, id, placeAt: (index: number) => ({ parent: { queue: "parents", id, index } }) };
}

test.each([undefined, 3])(
  "an heir, a dead letter and a nested parent name their parent, whose queue has %s partitions",
  async (partitions) => {
    const { bench, id, placeAt } = await start(partitions);
    await bench.sendOne("q", "first stage", { job: placeAt(0) });
    const heir = { queue: "next", message: message("heir", { job: { inheritsParent: true } }) };
    await bench.complete("q", await bench.receiveOne("q"), { messages: [heir] });
    const letter = await bench.deadLetter("q", "broken", { job: placeAt(1) });
    await bench.sendOne("q", "nested", {
      deduplicationId: "k",
      job: { children: 1, ...placeAt(2) },
    });

    const parent = { hasParent: true, parentQueue: "parents", parentId: id };
    for (const [childIndex, queue] of ["next", "dead", "q"].entries())
      expect(await bench.peek(queue)).toMatchObject([{ job: { ...parent, childIndex } }]);
    expect((await bench.explain("q", letter)).job).toMatchObject({ ...parent, childIndex: 1 });
  },
);

test("the queue of a parent is named only if the caller may inspect it, and only while it exists", async () => {
  const { bench, id, placeAt } = await start();
  const child = await bench.sendOne("q", "child", { job: placeAt(0) });
  const parentsSeenBy = async (mayRead: (queue: string) => boolean) => {
    const page = await bench.run((broker) => broker.peekMessages(context(), "q", PEEK, mayRead));
    const { job } = await bench.run((broker) =>
      broker.explainMessage(context(), "q", child, mayRead),
    );
    return [page.messages[0]?.job, job].map((each) => [each?.parentQueue, each?.parentId]);
  };
  expect(await parentsSeenBy(() => true)).toEqual(Array(2).fill(["parents", id]));
  expect(await parentsSeenBy((queue) => queue === "q")).toEqual(Array(2).fill([undefined, id]));
  await bench.run((broker) => broker.deleteQueue(context(), "parents"));
  bench.cluster.advance(5_000);
  await bench.create("parents");
  expect(await parentsSeenBy(() => true)).toEqual(Array(2).fill([undefined, id]));
});

test("a parent whose cancellation has failed halfway is shown as closed", async () => {
  const { bench, id, placeAt } = await start();
  await bench.sendOne("q", "child", { job: placeAt(0) });
  expect((await bench.explain("parents", id)).job?.isClosed).toBeUndefined();
  // The right on the children's queue is lost after the first pass, which changes nothing.
  let checks = 0;
  const checkAccess = (queue: string): void => {
    if (queue === "q" && ++checks > 1) throw new KQueueyError("ACCESS_DENIED", "no right");
  };
  await bench.sendOne("q", "nested", { deduplicationId: "k", job: { children: 1, ...placeAt(1) } });
  await expect(
    bench.run((broker) => broker.cancelFlow(context(), "parents", { messageId: id }, checkAccess)),
  ).rejects.toThrow("no right");
  expect(await bench.peek("parents")).toMatchObject([{ job: { isClosed: true } }]);
  expect(await bench.explain("parents", id)).toMatchObject({
    reason: "children",
    text: expect.stringMatching(/^being cancelled with its descendants/),
  });
});
