/** Tests the repair of children under retried calls, late reports and an earlier feature level. */
import { ByteWriter, must } from "@kqueuey/base";
import { formatBatchKey, NO_MESSAGE_ID } from "@kqueuey/contract";
import { COMMAND, encodeCloseParents, sequence } from "@kqueuey/queue";
import { type EngineReply, METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { FIFO, intercept, message } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";
import { callEngine } from "../calls/engine-call.ts";
import type { JobOptions } from "../job-types.ts";

/** Opens a cluster with a parent of three children, whose first failure in `q` is final. */
async function open(options: ConstructorParameters<typeof JobBench>[0] = { nodes: 3 }) {
  const bench = new JobBench(options);
  await bench.create("parents");
  await bench.createWithDeadLetters();
  const id = await bench.sendOne("parents", "parent", { job: { children: 3 } });
  const child = (index: number, repair = false, job: JobOptions = {}): NewMessage =>
    message(`child ${index}`, { job: { parent: { queue: "parents", id, index, repair }, ...job } });
  const failNext = async (): Promise<void> => {
    await bench.release("q", await bench.receiveOne("q"), { isFinal: true });
    bench.settle();
  };
  const counts = async (): Promise<unknown> => (await bench.explain("parents", id)).job?.children;
  /** Replies to every report in place of the parent's group, and returns the function that ends this. */
  const divertReports = (reply: "held" | EngineReply): (() => void) => {
    const spies = bench.cluster.nodes.map((node) =>
      intercept(node, (_, request) =>
        request.kind === "command" && request.command[0] === COMMAND.reportChildren
          ? reply
          : undefined,
      ),
    );
    return () => {
      for (const spy of spies) spy.end();
    };
  };
  return { bench, child, failNext, counts, divertReports };
}

test("the attempts of one repair store one copy, even if that has already failed again", async () => {
  const { bench, child, failNext } = await open();
  await bench.send("q", [child(0)]);
  await failNext();
  await bench.send("q", [child(0, true)], "repair-1");
  await failNext();
  await bench.send("q", [child(0, true)], "repair-1");
  expect(await bench.texts("q")).toEqual([]);
  await bench.send("q", [child(0, true)], "repair-2");
  expect(await bench.texts("q")).toEqual(["child 0"]);
});

describe.each(["a request id", "a batch key"])("a call with %s", (kind) => {
  test.each(["q", "q.fifo"])(
    "stores its other messages in %s once, although a place has changed between its attempts",
    async (queue) => {
      const { bench, child } = await open();
      await bench.create("q.fifo", FIFO);
      const batch = [message("before"), child(0), child(1), message("after")].map(
        (each): NewMessage => ({ groupId: "g", isKeyOptional: true, ...each }),
      );
      const now = bench.cluster.node.host.wallMs();
      const requestId = kind === "a batch key" ? formatBatchKey("batch", now) : "call";
      await bench.send(queue, batch, requestId);
      expect(await bench.texts(queue)).toHaveLength(4);
      bench.settle();
      await bench.send(queue, batch, requestId);
      expect(await bench.texts(queue)).toEqual([]);
    },
  );
});

test("a done child is skipped in any queue, and the rest of its batch is stored", async () => {
  const { bench, child } = await open();
  await bench.create("other");
  await bench.send("q", [child(0)]);
  await bench.drain("q");
  bench.settle();
  for (const other of [message("plain"), child(1)]) {
    const [skipped] = await bench.send("other", [child(0), other]);
    expect(skipped).toMatchObject({ duplicate: true, messageId: NO_MESSAGE_ID });
  }
  expect(await bench.texts("other")).toEqual(["plain", "child 1"]);
});

test("a cancelled child whose place is still pending does not replace a newer message in its slot", async () => {
  const { bench, child, counts, divertReports } = await open();
  const inSlot = child(0, false, { slot: "s" });
  const [sent] = await bench.send("q", [inSlot]);
  const endDelay = divertReports("held");
  await bench.cancel("q", must(sent, "a result").messageId);
  await bench.sendOne("q", "newer", { job: { slot: "s" } });
  expect(await counts()).toMatchObject({ failed: 0 });
  expect(await bench.send("q", [inSlot])).toMatchObject([{ unrepaired: [0] }]);
  endDelay();
  expect(await bench.texts("q")).toEqual(["newer"]);
});

describe("before the parent has the report of an ending", () => {
  test("a repair sends a child that has failed, and skips one that is done", async () => {
    const { bench, child, failNext, counts, divertReports } = await open();
    await bench.send("q", [child(0), child(1)]);
    divertReports("held");
    await failNext();
    await bench.drain("q");
    expect(await counts()).toMatchObject({ done: 0, failed: 0 });
    await bench.send("q", [child(0, true), child(1, true)]);
    expect(await bench.texts("q")).toEqual(["child 0"]);
  });

  test("neither a repeat nor a repair runs a failed place again that has since become done", async () => {
    const { bench, child, failNext, counts, divertReports } = await open();
    await bench.send("q", [child(0)]);
    await failNext();
    await bench.send("q", [child(0, true)]);
    divertReports("held");
    await bench.drain("q");
    expect(await counts()).toMatchObject({ done: 0, failed: 1 });
    await bench.send("q", [child(0)]);
    await bench.send("q", [child(0, true)]);
    expect(await bench.texts("q")).toEqual([]);
  });
});

test("a repair fails if the report of a child has been lost", async () => {
  const { bench, child, divertReports } = await open();
  await bench.send("q", [child(0)]);
  divertReports({ kind: "outcome", outcome: { kind: "done", changed: true, replayed: false } });
  await bench.drain("q");
  bench.settle();
  await expect(bench.send("q", [child(0, true)])).rejects.toThrow(/0 was not repaired.*lost/);
});

test("a closed parent refuses new children, repeated ones and repairs", async () => {
  const { bench, child } = await open();
  await bench.send("q", [child(0)]);
  const { engine } = bench.cluster.node;
  const entry = engine.replica(METADATA_GROUP)?.machine.findQueue("parents");
  const { group, queueId } = must(entry, "the queue of the parent");
  const writer = new ByteWriter();
  encodeCloseParents(writer, [{ group, queueId, sequence: sequence(1) }]);
  await bench.finish(
    callEngine(engine, group, { kind: "command", command: writer.take(), caller: undefined }),
  );
  for (const each of [child(1), child(0), child(0, true)])
    await expect(bench.send("q", [each])).rejects.toThrow(/is being cancelled/);
});

test("below level 11, a repeat drops a dead child as a duplicate, and a repair is refused", async () => {
  const { bench, child, failNext } = await open({ nodes: 1, pinnedLevel: 10 });
  const [first] = await bench.send("q", [child(0), child(1, false, { slot: "s" })]);
  await failNext();
  expect(await bench.send("q", [child(0)])).toEqual([{ ...first, duplicate: true }]);
  await expect(bench.send("q", [child(0, true)])).rejects.toMatchObject({
    code: "UNSUPPORTED",
    message: expect.stringContaining("cluster upgrade"),
  });
  await bench.cancel("q", must((await bench.peek("q"))[0], "the second child").messageId);
  bench.settle();
  await bench.send("q", [child(1, false, { slot: "s" })]);
  expect(await bench.texts("q")).toEqual(["child 1"]);
});
