/** Tests schedules from the broker's calls to the messages that their ticks send. */
import { crc32 } from "node:zlib";
import { ByteWriter, decodeUtf8, encodeUtf8, must, wallTime } from "@kqueuey/base";
import { encodePutSchedule, NO_REQUEST_ID } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import type { ReceivedMessage } from "../broker.ts";
import { callEngine } from "../calls/engine-call.ts";
import type { ScheduleInput, ScheduleQuery } from "../job-api.ts";
import { toJobMessage } from "../messages/embedded-messages.ts";

async function started(startMs?: number): Promise<JobBench> {
  const bench = new JobBench(startMs === undefined ? {} : { startMs });
  await bench.create("q");
  return bench;
}

function attributeOf({ attributes }: ReceivedMessage, name: string): string | undefined {
  const found = attributes.find((attribute) => attribute.name === name);
  return found && decodeUtf8(found.value);
}

describe("a schedule", () => {
  test("an interval sends exactly one message per tick across failovers", async () => {
    const bench = await started();
    const attributes = [{ name: "kind", type: "String", value: encodeUtf8("report") }];
    const { schedule } = await bench.put("q", "often", {
      timing: { everyMs: 5_000 },
      message: message("tick", { attributes, job: { priority: "high" } }),
    });
    const [firstMs = 0] = schedule?.nextRunsMs ?? [];
    expect(schedule?.nextRunsMs).toEqual([0, 1, 2, 3, 4].map((at) => firstMs + at * 5_000));
    for (const dueMs of [firstMs + 5_000, firstMs + 20_000]) {
      bench.cluster.advance(dueMs - 10 - bench.cluster.nowMs());
      bench.failOver("q");
    }
    bench.cluster.advance(firstMs + 32_000 - bench.cluster.nowMs());
    expect(await bench.describe("q")).toMatchObject({ jobs: { availableHigh: 7, schedules: 1 } });
    const received = await bench.drain("q");
    expect(new Set(received.map((each) => attributeOf(each, "kqueuey.tick"))).size).toBe(7);
    for (const each of received) {
      expect([attributeOf(each, "kind"), attributeOf(each, "kqueuey.schedule")]).toEqual([
        "report",
        "often",
      ]);
    }
    expect(await bench.schedules("q")).toMatchObject([{ lastRunMs: firstMs + 30_000 }]);
  });

  test("a cron expression runs at the end of a daylight-saving gap", async () => {
    const bench = await started(Date.parse("2027-03-14T06:59:50Z"));
    const definition = { timing: { cron: "30 2 * * *" }, timeZone: "America/New_York" };
    const { schedule } = await bench.put("q", "nightly", definition);
    expect(schedule?.definition).toMatchObject({ ...definition, missed: "once", overlap: "allow" });
    const runs = ["2027-03-14T07:00Z", "2027-03-15T06:30Z"].map(Date.parse);
    expect(schedule?.nextRunsMs.slice(0, 2)).toEqual(runs);
    expect(await bench.texts("q")).toEqual([]);
    bench.cluster.advance(12_000);
    expect(await bench.texts("q")).toEqual(["nightly"]);
    expect((await bench.schedules("q"))[0]?.nextRunsMs[0]).toBe(runs[1]);
  });

  test("putting it again keeps the next run unless the timing changes", async () => {
    const bench = await started();
    const created = await bench.put("q", "s");
    bench.cluster.advance(3_000);
    const unchanged = await bench.put("q", "s");
    const reworded = await bench.put("q", "s", { message: message("new") });
    const retimed = await bench.put("q", "s", { timing: { everyMs: 20_000 } });
    const definition = { timing: { everyMs: 1_000 }, message: message("ignored") };
    const kept = await bench.run((broker) =>
      broker.putSchedule(context(), "q", { name: "s", definition, onlyIfMissing: true }),
    );
    const all = [created, unchanged, reworded, retimed, kept];
    expect(all.map(({ outcome }) => outcome)).toEqual([
      "created",
      "unchanged",
      "updated",
      "updated",
      "unchanged",
    ]);
    const [first = 0, ...others] = all.map(({ schedule }) => schedule?.nextRunsMs[0]);
    expect(others.slice(0, 2)).toEqual([first, first]);
    expect(others[2]).toBeGreaterThanOrEqual(first + 13_000);
    expect(kept.schedule).toEqual(retimed.schedule);
  });

  test("while it is paused it runs only on request, and resuming makes up for nothing", async () => {
    const bench = await started();
    await bench.put("q", "s");
    const pause = (isPaused: boolean) =>
      bench.run((broker) => broker.pauseSchedule(context(), "q", { name: "s", isPaused }));
    const run = () => bench.run((broker) => broker.runSchedule(context("1"), "q", "s"));
    expect([await pause(true), await pause(true)]).toEqual([true, false]);
    bench.cluster.advance(25_000);
    expect(await bench.schedules("q")).toMatchObject([{ isPaused: true, nextRunsMs: [] }]);
    const { messageId } = await run();
    expect(await run()).toEqual({ messageId });
    expect([await pause(false), await pause(false)]).toEqual([true, false]);
    bench.cluster.advance(1_000);
    expect(await bench.drain("q")).toMatchObject([{ messageId }]);
    bench.cluster.advance(10_000);
    expect(await bench.texts("q")).toEqual(["s"]);
  });

  test("after it is deleted it sends nothing, and only a repeated deletion still succeeds", async () => {
    const bench = await started();
    await bench.put("q", "s");
    const remove = (requestId: string) =>
      bench.run((broker) => broker.deleteSchedule(context(requestId), "q", "s"));
    await remove("1");
    await remove("1");
    const missing = { code: "SCHEDULE_NOT_FOUND" };
    await expect(remove("2")).rejects.toMatchObject(missing);
    await expect(
      bench.run((broker) => broker.runSchedule(context(), "q", "s")),
    ).rejects.toMatchObject(missing);
    await expect(
      bench.run((broker) => broker.pauseSchedule(context(), "q", { name: "s", isPaused: true })),
    ).rejects.toMatchObject(missing);
    bench.cluster.advance(11_000);
    expect(await bench.texts("q")).toEqual([]);
  });

  test("ticks are skipped while the previous message remains, or while the queue is full", async () => {
    const bench = await started();
    await bench.create("full", { jobs: { maxMessages: 1 } });
    await bench.put("q", "s", { timing: { everyMs: 1_000 }, overlap: "skip" });
    await bench.put("full", "s", { timing: { everyMs: 1_000 } });
    bench.cluster.advance(5_500);
    for (const queue of ["q", "full"])
      expect(await bench.describe(queue)).toMatchObject({ available: 1 });
    await expect(
      bench.run((broker) => broker.runSchedule(context(), "full", "s")),
    ).rejects.toMatchObject({ code: "QUEUE_FULL" });
  });

  test("the equal messages of a FIFO queue's ticks are not deduplicated", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", FIFO);
    await expect(bench.put("q.fifo", "s")).rejects.toThrow("must have a group id");
    await bench.put("q.fifo", "s", {
      timing: { everyMs: 1_000 },
      message: message("tick", { groupId: "a" }),
    });
    bench.cluster.advance(3_500);
    const received = await bench.drain("q.fifo");
    expect(received).toHaveLength(3);
    expect(received[0]).toMatchObject({ groupId: "a", sequenceNumber: expect.any(String) });
  });

  test("schedules are listed by name in pages, with the definitions that were put", async () => {
    const bench = await started();
    const sent = message("body", {
      groupId: "g",
      traceHeader: "trace",
      job: { ttlMs: 5_000, slot: "s", maxDelayMs: 0, keepResultMs: 9, priority: "low" },
    });
    const definition = {
      timing: { cron: "0 0 1 1 *" },
      message: sent,
      missed: "skip",
      overlap: "skip",
    };
    for (const name of numbered("s", 5).toReversed()) await bench.put("q", name, definition);
    const list = async (query: ScheduleQuery) => {
      const page = await bench.run((broker) => broker.listSchedules(context(), "q", query));
      return [page.schedules.map(({ name }) => name), page.nextAfter];
    };
    expect(await list({ limit: 3 })).toEqual([["s0", "s1", "s2"], "s2"]);
    expect(await list({ limit: 2, after: "s2" })).toEqual([["s3", "s4"], undefined]);
    expect(await list({ name: "s3" })).toEqual([["s3"], undefined]);
    expect(await list({ name: "s" })).toEqual([[], undefined]);
    await expect(list({ limit: 101 })).rejects.toThrow("limit is 101");
    expect((await bench.schedules("q"))[0]?.definition).toEqual({ ...definition, timeZone: "UTC" });
  });

  test("a name may be any printable text, and a cron expression may have seconds", async () => {
    const bench = await started();
    await bench.put("q", "report:Müller AG", { timing: { cron: "0/2 * * * * *" } });
    bench.cluster.advance(2_500);
    expect(attributeOf(await bench.receiveOne("q"), "kqueuey.schedule")).toBe("report:Müller AG");
  });

  test("an ambiguous time zone is accepted only for a schedule that already has it", async () => {
    const bench = await started();
    const { engine } = bench.cluster.leader;
    const { queueId } = must(engine.replica(METADATA_GROUP)?.machine.findQueue("q"), "the queue");
    const [cron, timeZone] = ["0 9 * * *", "BST"];
    const definition = {
      cron,
      timeZone,
      everyMs: 0,
      missed: "once",
      overlap: "allow",
      message: toJobMessage(message("before"), wallTime(0), ""),
    } as const;
    const writer = new ByteWriter();
    encodePutSchedule(
      writer,
      { requestId: NO_REQUEST_ID, queueId, name: "old", onlyIfMissing: false, definition },
      crc32,
    );
    await bench.finish(
      callEngine(engine, METADATA_GROUP, {
        kind: "command",
        command: writer.take(),
        caller: undefined,
      }),
    );
    const { schedule } = await bench.put("q", "old", { timing: { cron }, timeZone });
    expect(new Date(schedule?.nextRunsMs[0] ?? 0).getUTCHours()).toBe(3);
    await expect(bench.put("q", "new", { timing: { cron }, timeZone })).rejects.toThrow(
      "BST is ambiguous",
    );
    await expect(bench.put("q", "old", { timing: { cron }, timeZone: "ist" })).rejects.toThrow(
      "ist is ambiguous",
    );
  });

  test("a put only if missing succeeds although the queue would now refuse its message", async () => {
    const bench = await started();
    const definition = { timing: { everyMs: 60_000 }, message: message("x".repeat(2_000)) };
    const put = (name: string) =>
      bench.run((broker) =>
        broker.putSchedule(context(), "q", { name, definition, onlyIfMissing: true }),
      );
    await put("s");
    await bench.set("q", { maximumMessageBytes: 1_024 });
    expect(await put("s")).toMatchObject({ outcome: "unchanged" });
    await expect(put("other")).rejects.toMatchObject({ code: "MESSAGE_TOO_LARGE" });
  });

  test("an invalid definition is rejected with the reason", async () => {
    const bench = await started();
    await bench.set("q", { maximumMessageBytes: 1_024 });
    const attribute = (name: string) => ({ name, type: "String", value: encodeUtf8("v") });
    const cases: readonly [Partial<ScheduleInput>, string][] = [
      [{ timing: { cron: "0 0 30 2 *" } }, "never matches"],
      [{ timing: { cron: "* * * * *" }, timeZone: "Nowhere" }, "is not a time zone"],
      [{ timing: { everyMs: 999 } }, "every_ms is 999"],
      [{ timeZone: "Europe/Berlin" }, "no effect on a schedule with an interval"],
      [{ missed: "all" }, "must be once or skip"],
      [{ overlap: "never" }, "must be allow or skip"],
      [{ message: message("a", { delayMs: 1 }) }, "cannot have a delay"],
      [{ message: message("a", { deduplicationId: "k" }) }, "cannot have a deduplication id"],
      [
        { message: message("a", { attributes: numbered("a", 9).map(attribute) }) },
        "the maximum is 8",
      ],
      [
        { message: message("a", { attributes: [attribute("kqueuey.tick")] }) },
        "sets the attribute",
      ],
      [{ message: message("x".repeat(65_537)) }, "the maximum is 65536"],
      [{ message: message("x".repeat(1_025)) }, "the queue's maximum is 1024"],
      [{ message: message("a", { job: { ttlMs: -1 } }) }, "ttl_ms is -1"],
    ];
    for (const [fields, reason] of cases)
      await expect(bench.put("q", "s", fields)).rejects.toThrow(reason);
    await expect(bench.put("q", "a\nb")).rejects.toThrow("schedule name");
    expect(await bench.schedules("q")).toEqual([]);
  });
});
