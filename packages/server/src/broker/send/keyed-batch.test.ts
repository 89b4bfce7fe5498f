/** Tests the commands of keyed batches, and the retries that take another way than their first attempt. */
import { COMMAND, isKeyedBatch } from "@kqueuey/queue";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { bodiesOf, context, intercept, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { RequestIds } from "../calls/request-ids.ts";

const keyed = (key: string, body = key) => message(body, { deduplicationId: key });
const MIXED = [message("a"), keyed("b"), message("c"), keyed("d"), message("e")];

/** Creates the queue "q", and a topic of the same name to which it subscribes. */
async function open(partitions = 1): Promise<PublishBench> {
  const bench = new PublishBench({ nodes: 1 });
  await bench.create("q", { partitions });
  await bench.createTopic("q", { partitions });
  await bench.subscribe("q", "q");
  return bench;
}

/** Makes a call while the leaders refuse keyed batches, as they do at feature level 7. */
function separately<T>({ cluster }: PublishBench, call: () => Promise<T>): Promise<T> {
  const refusal = intercept(cluster.node, (_, request) =>
    request.kind === "command" && isKeyedBatch(request.command)
      ? { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } }
      : undefined,
  );
  return call().finally(refusal.end);
}

describe.for(["send", "publish"] as const)("a %s with keys", (verb) => {
  test.for([1, 3])(
    "is one command for each of %i partitions, and finds archived keys",
    async (partitions) => {
      const bench = await open(partitions);
      const batch = numbered("k", 20).map((key) => keyed(key));
      const earlier = await separately(bench, () => bench[verb]("q", batch.slice(5, 15)));
      for (const body of ["x", "y", "z"]) {
        bench.cluster.jump(61_000);
        await bench[verb]("q", [message(body)]);
      }
      const kinds: unknown[] = [];
      const observer = intercept(bench.cluster.node, (_, request) => {
        if (request.kind === "command" && request.caller !== undefined)
          kinds.push(request.command[0]);
        return undefined;
      });
      const results = await bench[verb]("q", [...batch, ...MIXED], "call");
      observer.end();
      expect(kinds).toEqual(Array.from({ length: partitions }, () => COMMAND[`${verb}Keyed`]));
      expect(results.filter(({ duplicate }) => duplicate)).toMatchObject(earlier);
      expect(
        await separately(bench, () => bench[verb]("q", [...batch, ...MIXED], "call")),
      ).toMatchObject(results.map(({ messageId }) => ({ messageId })));
      expect(await bench.drain("q")).toHaveLength(28);
    },
  );

  test("recognises an attempt that stored all messages without a key as one command", async () => {
    const bench = await open();
    const id = { kind: "hash", hash: new Uint8Array(16).fill(7) } as const;
    const sameCall = vi.spyOn(RequestIds.prototype, "make").mockReturnValue(id);
    onTestFinished(() => sameCall.mockRestore());
    const first = await bench[verb](
      "q",
      [..."ace"].map((body) => message(body)),
      "call",
    );
    const retry = await bench[verb]("q", MIXED, "call");
    sameCall.mockRestore();
    expect([retry[0], retry[2], retry[4]]).toEqual(first);
    expect(bodiesOf(await bench.drain("q")).join("")).toBe("acebd");
  });
});

test("a message that a full queue has refused is not overtaken in its slot", async () => {
  const bench = new PublishBench({ nodes: 1 });
  await bench.create("q", { jobs: { maxMessages: 1 } });
  const job = { slot: "s" };
  const batch = [
    message("old", { job }),
    message("other"),
    { job, ...keyed("new") },
    keyed("fits"),
  ];
  const results = await bench.run((broker) => broker.send(context("call"), "q", batch));
  expect(results.map(({ ok }) => ok)).toEqual([false, false, false, true]);
});
