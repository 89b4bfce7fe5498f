/** Tests the `kqueuey schedule` commands against the real engine. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const NIGHTLY = ["schedule", "put", "q", "nightly", "--cron", "30 2 * * *"];

test("put creates, keeps and replaces a schedule, and shows its next run in its time zone", async () => {
  const { run, client } = setUp({}, { now: new Date("2030-01-15T12:00Z") });
  await client("q");
  const berlin = [...NIGHTLY, "--time-zone", "Europe/Berlin"];
  expect((await run(...berlin)).out).toMatch(
    /^created schedule nightly of queue q\nnext run: 2030-01-16 02:30:00 GMT\+1, in /,
  );
  expect((await run(...berlin)).out).toContain("is unchanged");
  expect(JSON.parse((await run(...NIGHTLY, "-f", "body.bin", "--json")).out)).toMatchObject({
    outcome: "updated",
    schedule: { message: { bodyBase64: "/wA=" }, nextRunsMs: { length: 5 } },
  });
  expect((await run("schedule", "show", "q", "nightly")).out).toContain("2030-01-20 02:30:00 UTC");
});

test("a schedule sends its message with its options, except while it is paused or after it is deleted", async () => {
  const { run, client, cluster } = setUp();
  const own = await client("q");
  const depthAfter = async (...command: string[]): Promise<number> => {
    expect(await run("schedule", ...command)).toMatchObject({ code: 0, err: "" });
    await (await cluster()).advance("6s");
    return (await own.describeQueue("q")).available;
  };
  const options = ["--every", "5s", "--priority", "low", "--attribute", "a=b"];
  expect(await depthAfter("put", "q", "s", ...options)).toBe(1);
  expect(await depthAfter("pause", "q", "s")).toBe(1);
  expect(await depthAfter("run", "q", "s")).toBe(2);
  expect(await depthAfter("resume", "q", "s")).toBe(3);
  expect(await depthAfter("delete", "q", "s")).toBe(3);
  expect((await own.peekMessages("q")).messages[0]).toMatchObject({
    text: "s",
    attributes: { a: "b", "kqueuey.schedule": "s" },
    job: { priority: "low" },
  });
});

test("list covers every page and every queue, and skips partitioned queues", async () => {
  const { run, client } = setUp();
  const own = await client("a", "b");
  await own.createQueue("split", { attributes: { partitions: 2 } });
  expect((await run("schedule", "list")).out).toContain("no schedules");
  const definition = { everyMs: 3_600_000, message: "x" };
  await Promise.all(
    Array.from({ length: 101 }, (_, at) => own.queue("a").putSchedule(`s${at}`, definition)),
  );
  await own.queue("b").putSchedule("last", definition);
  await own.queue("b").pauseSchedule("last");
  expect(JSON.parse((await run("schedule", "list", "--json")).out).schedules).toHaveLength(102);
  expect((await run("schedule", "list", "b")).out).toBe(
    "QUEUE  SCHEDULE  TIMING    NEXT RUN  LAST RUN\nb      last      every 1h  paused    never\n",
  );
});

test.each([
  [["put", "q", "s"], 2, "give either --cron"],
  [["put", "q", "s", "--every", "500ms"], 2, "it must be from 1s to 49d"],
  [["put", "q", "s", "--every", "5s", "--cron", "* * * * *"], 2, "cannot be used with"],
  [["put", "q", "s", "--cron", "0 3 * *"], 2, "five fields"],
  [["put", "q", "s", "--cron", "0 3 * * *", "--time-zone", "Berlin"], 2, "is not a time zone"],
  [["show", "q", "s"], 3, "SCHEDULE_NOT_FOUND"],
  [["pause", "q", "s"], 3, "kqueuey schedule list"],
])("schedule %j exits with %d", async (words, exitCode, expected) => {
  const { run, client } = setUp();
  await client("q");
  const { code, err } = await run("schedule", ...words);
  expect([code, err]).toEqual([exitCode, expect.stringContaining(expected)]);
});
