/** Tests the warning for a test that waits on a virtual clock that nothing advances. */
import { expect, test } from "vitest";
import { HangDetector } from "./hang-detector.ts";
import { ManualTime } from "./manual-time.ts";

test("an idle cluster causes one warning, and an active cluster none", async () => {
  const host = new ManualTime();
  const warnings: string[] = [];
  let state = 0;
  new HangDetector(
    host,
    () => state,
    (text) => warnings.push(text),
  );
  for (state = 1; state < 10; state++) await host.advance(1_000);
  expect(warnings).toEqual([]);
  await host.advance(10_000);
  expect(warnings).toHaveLength(1);
  expect(warnings[0]).toContain("advance()");
});
