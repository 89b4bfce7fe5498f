/** Tests that unique jobs behave alike in one Raft group, in several groups and in partitions. */
import { decodeUtf8, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message, numbered } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";

const UNIQUE = { job: { uniqueSlot: "s" } } as const;
const CALL = { job: { uniqueSlot: "s", keepResultMs: 30_000 } } as const;
const REPLACING = { job: { slot: "s" } } as const;

async function resultOfSlot(bench: JobBench): Promise<readonly unknown[]> {
  const query = { messageIds: [], slot: "s", waitMs: 0 };
  const [found] = await bench.run((broker) => broker.getResult(context(), "q", query));
  return [found?.messageId, found?.status, found?.result && decodeUtf8(found.result)];
}

describe.each([
  { where: "in one Raft group", nodes: 1, attributes: {} },
  { where: "in several Raft groups", nodes: 3, attributes: {} },
  { where: "with partitions", nodes: 3, attributes: { partitions: 3 } },
])("unique jobs $where", ({ nodes, attributes }) => {
  async function started(): Promise<JobBench> {
    const bench = new JobBench({ nodes });
    await bench.createWithDeadLetters(attributes);
    return bench;
  }

  test("a retried batch repeats its originals and duplicates after the jobs have ended", async () => {
    const bench = await started();
    const bodies = numbered("m", 12);
    const batch = bodies.map((body, at) => message(body, { job: { uniqueSlot: `s${at % 6}` } }));
    const sent = await bench.send("q", batch, "batch");
    expect(sent.map((each) => each.duplicate === true)).toEqual(bodies.map((_, at) => at >= 6));
    const ids = sent.map((each) => each.messageId);
    expect(ids.slice(6)).toEqual(ids.slice(0, 6));
    expect((await bench.texts("q")).sort()).toEqual(bodies.slice(0, 6));
    if (nodes > 1) bench.failOver("q");
    expect(await bench.send("q", batch, "batch")).toEqual(sent);
    expect(await bench.texts("q")).toEqual([]);
  });

  test("a key whose send was a duplicate keeps returning the occupant's id", async () => {
    const bench = await started();
    await bench.sendOne("q", "replaced", UNIQUE);
    const messageId = await bench.sendOne("q", "occupant", REPLACING);
    const keyed = [message("keyed", { deduplicationId: "k", ...UNIQUE })];
    expect(await bench.send("q", keyed, "one")).toMatchObject([{ messageId, duplicate: true }]);
    expect(await bench.texts("q")).toEqual(["occupant"]);
    for (const id of ["one", "two"])
      expect(await bench.send("q", keyed, id)).toMatchObject([{ messageId, duplicate: true }]);
    expect(await bench.texts("q")).toEqual([]);
  });

  describe.each(["a send", "a follow-up"])("if the occupant came from %s", (origin) => {
    test.each(["send", "batch", "follow-up"])(
      "the key of a duplicate cancels it, and is then free for a %s",
      async (way) => {
        const bench = await started();
        await bench.create("source");
        const followUp = async (next: NewMessage): Promise<void> => {
          await bench.sendOne("source", "parent");
          const messages = [{ queue: "q", message: next }];
          await bench.complete("source", await bench.receiveOne("source"), { messages });
          bench.settle();
        };
        if (origin === "a send") await bench.sendOne("q", "occupant", UNIQUE);
        else await followUp(message("occupant", UNIQUE));
        const keyed = message("keyed", { deduplicationId: "k", ...UNIQUE });
        await bench.send("q", [keyed], "first");
        const outcome = bench.run((broker) => broker.cancelMessage(context(), "q", { key: "k" }));
        expect(await outcome).toBe("cancelled");
        await bench.send("q", [keyed], "first");
        expect(await bench.texts("q")).toEqual([]);
        const other = message("keyed", { deduplicationId: "other", job: { uniqueSlot: "t" } });
        const batch = way === "batch" ? [keyed, other] : [keyed];
        if (way === "follow-up") await followUp(keyed);
        else expect((await bench.send("q", batch, "second"))[0]).not.toHaveProperty("duplicate");
        expect(await bench.texts("q")).toEqual(batch.map(() => "keyed"));
      },
    );
  });

  test("a call gets the result of a running job that was sent without one, also by its slot", async () => {
    const bench = await started();
    expect(await resultOfSlot(bench)).toEqual(["", "unknown", undefined]);
    const id = await bench.sendOne("q", "job", UNIQUE);
    const held = await bench.receiveOne("q");
    expect(held).toMatchObject({ keepsResult: true, isResultOptional: true });
    expect(await bench.sendOne("q", "call", CALL)).toBe(id);
    expect(await resultOfSlot(bench)).toEqual([id, "running", undefined]);
    await bench.complete("q", held, { result: "42" });
    expect(await resultOfSlot(bench)).toEqual([id, "done", "42"]);
    const next = await bench.sendOne("q", "next", CALL);
    expect(await resultOfSlot(bench)).toEqual([next, "waiting", undefined]);
  });

  test.each([{}, { deduplicationId: "k" }])(
    "a job queues its successor, whose id a duplicate with %o gets",
    async (key) => {
      const bench = await started();
      await bench.sendOne("q", "job", UNIQUE);
      const { receiptHandle } = await bench.receiveOne("q");
      const messages = [message("next", UNIQUE), message("duplicate", { ...key, ...UNIQUE })].map(
        (each) => ({ queue: "q", message: each }),
      );
      const { messageIds } = await bench.run((broker) =>
        broker.complete(context(), "q", { receiptHandle, messages }),
      );
      const id = await bench.sendOne("q", "direct", UNIQUE);
      expect(messageIds).toEqual([id, id]);
      expect(await bench.drain("q")).toMatchObject([{ messageId: id }]);
    },
  );

  test.each([
    [UNIQUE, REPLACING],
    [REPLACING, UNIQUE],
  ])("a dead letter with %j stays while its slot has a job with %j", async (ofDead, ofOccupant) => {
    const bench = await started();
    const id = await bench.deadLetter("q", "dead", ofDead);
    await bench.sendOne("q", "occupant", ofOccupant);
    await expect(bench.retry("q", id)).rejects.toThrow("occupied");
    await bench.run((broker) => broker.startMoveTask(context(), "dead", {}));
    bench.settle();
    const tasks = await bench.run((broker) => broker.listMoveTasks(context(), "dead"));
    expect(tasks).toMatchObject([{ status: "completed", moved: 0, skipped: 1 }]);
    expect(await bench.texts("q")).toEqual(["occupant"]);
    expect(await bench.retry("q", id)).toBe("retried");
    expect(await bench.sendOne("q", "duplicate", UNIQUE)).toBe(id);
    expect(await bench.texts("q")).toEqual(["dead"]);
  });

  test("a schedule skips its ticks and refuses a manual run while the slot is occupied", async () => {
    const bench = await started();
    await bench.sendOne("q", "occupant", UNIQUE);
    const definition = { timing: { everyMs: 1_000 }, message: message("tick", UNIQUE) };
    const { schedule } = await bench.put("q", "n", definition);
    expect(schedule?.definition.message.job).toEqual(UNIQUE.job);
    expect((await bench.put("q", "n", definition)).outcome).toBe("unchanged");
    bench.cluster.advance(2_500);
    await expect(bench.run((broker) => broker.runSchedule(context(), "q", "n"))).rejects.toThrow(
      "occupied",
    );
    await bench.acknowledge("q", [await bench.receiveOne("q")]);
    bench.cluster.advance(2_500);
    expect(await bench.peek("q")).toHaveLength(1);
  });

  test("an exported job stays unique, and its import collides with an occupant", async () => {
    const bench = await started();
    await bench.deadLetter("q", "moved", UNIQUE);
    await bench.sendOne("q", "occupant", REPLACING);
    const page = await bench.run((broker) =>
      broker.exportMessages(context(), "dead", { after: "", limit: 10 }),
    );
    const { message: exported, order } = must(page.messages[0], "an exported message");
    expect(exported.job).toMatchObject(UNIQUE.job);
    const importOne = () =>
      bench.run((broker) =>
        broker.importMessages(context(), "q", [{ importId: "i", message: exported, order }]),
      );
    expect(await importOne()).toEqual([{ outcome: "conflict" }]);
    await bench.drain("q");
    expect(await importOne()).toMatchObject([{ outcome: "stored" }]);
  });

  test("a slot stays occupied while its queue is repartitioned, until a purge", async () => {
    const bench = await started();
    const id = await bench.sendOne("q", "occupant", CALL);
    await bench.set("q", { partitions: 2 });
    bench.settle();
    expect(await bench.sendOne("q", "duplicate", UNIQUE)).toBe(id);
    expect(await resultOfSlot(bench)).toEqual([id, "waiting", undefined]);
    await bench.run((broker) => broker.purgeQueue(context(), "q"));
    await bench.sendOne("q", "next", UNIQUE);
    expect(await bench.texts("q")).toEqual(["next"]);
  });
});
