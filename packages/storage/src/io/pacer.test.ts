/** Tests the token bucket that limits background work. */
import { expect, test } from "vitest";
import { Pacer } from "./pacer.ts";

test("the pacer allows its rate, with a burst of a tenth of a second", () => {
  const pacer = new Pacer(1_000);
  const opens = (nowMs: number, spend = 0): boolean => {
    pacer.tick(nowMs);
    const { open } = pacer;
    pacer.spend(spend);
    return open;
  };
  expect(opens(5_000, 100)).toBe(true);
  expect(opens(5_000)).toBe(false);
  // Spending more than is available keeps the pacer closed until the deficit is refilled.
  expect(opens(5_010, 60)).toBe(true);
  expect(opens(5_060)).toBe(false);
  expect(opens(5_061)).toBe(true);
  // A clock that goes backwards adds no tokens, and a long pause adds only the burst size.
  expect(opens(5_000, 1)).toBe(true);
  expect(opens(5_000)).toBe(false);
  expect(opens(99_000, 99)).toBe(true);
  expect(opens(99_000, 1)).toBe(true);
  expect(opens(99_000)).toBe(false);
  // The time before the first tick adds no tokens.
  const early = new Pacer(1_000);
  early.spend(100);
  early.tick(5_000);
  expect(early.open).toBe(false);
});
