/** Tests that the earlier spellings of flags have the same effect as the current ones. */
import { expect, test } from "vitest";
import { setUp } from "../testing/command-line.ts";

test("deprecated flags set the same attributes and the same key as the current ones", async () => {
  const { run } = setUp();
  const flags =
    "--max-in-flight 5 --group-max-in-flight 2 --retry-delay 1s --retry-max-delay 1m --noisy-in-flight 50 --noisy-percent 20";
  await run("queue", "create", "old", ...flags.split(" "));
  expect(JSON.parse((await run("queue", "show", "old", "--json")).out).attributes).toMatchObject({
    limit: { inFlight: 5 },
    groupLimit: { inFlight: 2 },
    retry: { initialMs: 1_000, maxMs: 60_000 },
    fairness: { inFlightMin: 50, inFlightPercent: 20 },
  });
  await run("send", "old", "x", "--key", "k");
  expect((await run("send", "old", "x", "--dedup-id", "k")).out).toContain("duplicate");
});
