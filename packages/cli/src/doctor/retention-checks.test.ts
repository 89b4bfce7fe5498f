/** Tests the checks of queues with a retention of four days, and of the memory that dead letters take. */
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { checkDeadLetterMemory, checkDefaultRetention } from "./retention-checks.ts";

test("the printed command turns off the retention of all queues of four days and of their dead letters", async () => {
  const { run, client } = setUp();
  const own = await client("new");
  const retentionMs = 4 * 86_400_000;
  await own.createQueue("emails", { attributes: { retentionMs } });
  await own.createQueue("plain", { attributes: { retentionMs, attempts: 0 } });
  const check = () => checkDefaultRetention(own, new AbortController().signal);
  const [{ what = "", next = "" } = {}] = await check();
  expect(what).toBe("a job that has waited for four days is deleted in emails, plain");
  const command = next.replace(/.*: kqueuey /, "");
  expect(command).toBe("queue set emails plain --retention off");
  expect((await run(...command.split(" "))).code).toBe(0);
  expect(await check()).toEqual([]);
  expect((await own.describeQueue("emails.dead")).attributes.retentionMs).toBe(0);
});

test("dead letters are a warning once their metered memory exceeds a quarter of the budget", async () => {
  const cli = setUp();
  const client = await cli.client("live");
  for (const name of ["small", "emails"])
    await client.createQueue(name, { attributes: { attempts: 1 } });
  await client.queue("live").send("job");
  await client.queue("small").send("job");
  await client.queue("emails").sendBatch(["a", "b"]);
  for (const name of ["small", "emails"])
    for (const message of await client.queue(name).receive({ maxMessages: 2 }))
      await message.release({ error: "declined" });
  await (await cli.cluster()).advance("2s");
  const status = await client.clusterStatus();
  const check = (bytes: number) =>
    checkDeadLetterMemory({
      client,
      status,
      signal: cli.stop.signal,
      metricsOf: async () =>
        `kqueuey_job_memory_limit_bytes 2800000\nkqueuey_dead_letter_memory_bytes ${bytes}`,
    });
  expect(await check(700_000)).toEqual([]);
  expect(await check(840_000)).toMatchObject([
    {
      severity: "warning",
      what: expect.stringContaining("3 dead letters take 30 %"),
      next: expect.stringContaining("kqueuey queue set emails.dead --retention 14d"),
    },
  ]);
});
