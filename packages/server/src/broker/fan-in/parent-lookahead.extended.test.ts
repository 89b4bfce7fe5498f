/** Tests that the calls on a deep flow need far fewer reads than it has levels, and spare other flows. */
import { expect, test } from "vitest";
import { childOf, type Flow, FlowBench } from "../../../test/flow-bench.ts";
import { context, intercept } from "../../../test/partition-bench.ts";

const DEPTH = 120;

function nested(bench: FlowBench, queue: string, outer: Flow): Promise<Flow> {
  const parent = { queue: outer.queue, id: outer.messageId, index: 0 };
  return bench.parent(queue, 1, { deduplicationId: outer.messageId, job: { parent } });
}

/** Returns the result of a call, and the number of its reads in the Raft group of `q`. */
async function countReads<Result>(bench: FlowBench, call: () => Promise<Result>) {
  let reads = 0;
  const counted = bench.groupOf("q");
  const spies = bench.cluster.nodes.map((node) =>
    intercept(node, (group, request) => {
      const isSearch = request.kind === "inspect" && request.query.kind === "placeHolders";
      if (group === counted && isSearch) reads += 1;
      return undefined;
    }),
  );
  const result = await call();
  for (const spy of spies) spy.end();
  return { result, reads };
}

test.each([1, 3])(
  "a chain of parents in two queues with %i partitions is listed, redriven and cancelled with few reads",
  async (partitions) => {
    const bench = new FlowBench();
    for (const queue of ["even", "odd"]) await bench.create(queue, { partitions });
    await bench.share("failed", ["q"], 1);
    const [root, other] = [await bench.parent("even", 1), await bench.parent("even", 1)];
    const ids: string[] = [];
    let [last, lastOfOther] = [root, other];
    for (let level = 0; level < DEPTH; level++) {
      const queue = level % 2 === 0 ? "even" : "odd";
      last = await nested(bench, queue, last);
      lastOfOther = await nested(bench, queue, lastOfOther);
      ids.push(last.messageId);
    }
    await bench.send("q", [childOf(last, 0), childOf(lastOfOther, 0)]);
    await bench.failAll("q");
    bench.settle();

    const listing = await countReads(bench, () => bench.list({ ...root, maxResults: 1_000 }));
    expect(listing.result.map(({ messageId }) => messageId)).toEqual([...ids, expect.any(String)]);
    const redrive = await countReads(bench, () => bench.redriveAll(root));
    expect(redrive.result).toEqual({ redriven: 1 });
    bench.settle();
    const target = { messageId: root.messageId };
    const cancellation = await countReads(bench, () =>
      bench.run((broker) => broker.cancelFlow(context(), "even", target)),
    );
    expect(cancellation.result).toEqual({ outcome: "cancelled", descendants: DEPTH + 1 });
    for (const { reads } of [listing, redrive, cancellation]) {
      expect(reads).toBeGreaterThan(0);
      expect(reads).toBeLessThan(DEPTH / 2);
    }
    expect(await bench.list({ ...other, maxResults: 1_000 })).toHaveLength(DEPTH + 1);
  },
);
