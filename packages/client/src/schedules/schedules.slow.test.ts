/** Tests the schedules of a queue on the test cluster's virtual clock. */

import { expect, test } from "vitest";
import { POSITIVE, startJobCluster } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

test("a schedule runs on the virtual clock, except while it is paused", async () => {
  const { kq, client, queue } = await startJobCluster();
  const count = async () => (await client.describeQueue("q")).available;
  await queue.putSchedule("s", { everyMs: 60_000, message: "tick" });
  await kq.advance("185s");
  expect(await count()).toBe(3);
  expect(await queue.pauseSchedule("s")).toEqual({ changed: true });
  await kq.advance("3m");
  await queue.runSchedule("s");
  expect(await count()).toBe(4);
  expect(await queue.resumeSchedule("s")).toEqual({ changed: true });
  await kq.advance("61s");
  expect(await count()).toBe(5);
  await queue.deleteSchedule("s");
  expect(await queue.getSchedule("s")).toBeUndefined();
  await expect(queue.deleteSchedule("s")).rejects.toMatchObject({ code: "SCHEDULE_NOT_FOUND" });
});

test("one long advance sends every run, even if missed runs are skipped", async () => {
  const { kq, client, queue } = await startJobCluster(
    {},
    { now: new Date("2030-06-01T12:00:00Z") },
  );
  await queue.putSchedule("s", { cron: "*/5 * * * *", missed: "skip", message: "tick" });
  await kq.advance("16m");
  expect((await client.describeQueue("q")).available).toBe(3);
});

test("a schedule is returned as it was put, and putting it again changes nothing", async () => {
  const { queue } = await startJobCluster({}, { now: new Date("2030-06-01T12:00:00Z") });
  const attributes = { kind: "x", size: { type: "Number", value: "7" } };
  const message = { body: "tick", attributes, groupId: "g", priority: "low", ttlMs: 5 } as const;
  const definition = {
    cron: "0 3 * * *",
    timeZone: "Asia/Tokyo",
    overlap: "skip",
    message,
  } as const;
  const { outcome, schedule } = await queue.putSchedule("b", definition);
  expect(outcome).toBe("created");
  expect(schedule).toMatchObject({ ...definition, name: "b", missed: "once", isPaused: false });
  expect(schedule?.nextRunsMs[0]).toBe(Date.parse("2030-06-02T03:00:00+09:00"));
  expect(await queue.putSchedule("b", { ...schedule, message })).toMatchObject({
    outcome: "unchanged",
  });
  const other = { everyMs: 3_600_000, message: "x" };
  expect(await queue.putSchedule("b", other, { onlyIfMissing: true })).toMatchObject({
    outcome: "unchanged",
  });
  await queue.putSchedule("a", other);
  expect(await queue.listSchedules({ limit: 1 })).toMatchObject({
    schedules: [{ name: "a" }],
    nextAfter: "a",
  });
  expect(await queue.listSchedules({ after: "a" })).toMatchObject({ schedules: [{ name: "b" }] });
});

test("a handle with a schema validates the messages of schedules and calls", async () => {
  const { client } = await startJobCluster();
  const typed = client.queue("q", { schema: POSITIVE });
  const message = js({ data: "seven" });
  const invalid = { code: "INVALID_MESSAGE" };
  await expect(typed.putSchedule("s", { everyMs: 1_000, message })).rejects.toMatchObject(invalid);
  await expect(typed.call(message)).rejects.toMatchObject(invalid);
  typed.work(({ data }) => data + 1);
  expect(await typed.call({ data: 7 })).toMatchObject({ data: 8 });
});
