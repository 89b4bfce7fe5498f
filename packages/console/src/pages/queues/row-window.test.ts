/** Tests the row window of the virtualised table. */
import { expect, test } from "vitest";
import { windowAt } from "./row-window.ts";

test("the row window covers the viewport at every scroll position", () => {
  for (let above = -500; above < 400_000; above += 7_777) {
    const { first, count } = windowAt(above, 900, 41);
    expect(first * 41).toBeLessThanOrEqual(Math.max(0, above));
    expect((first + count) * 41).toBeGreaterThanOrEqual(above + 900);
    expect(count).toBeLessThanOrEqual(100);
  }
});
