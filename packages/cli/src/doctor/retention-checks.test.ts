/** Tests the check of queues with a retention of four days. */
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";
import { checkDefaultRetention } from "./retention-checks.ts";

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
