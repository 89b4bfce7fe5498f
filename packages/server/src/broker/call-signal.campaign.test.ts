/** Tests of the lightweight abort signal. */
import { expect, test } from "vitest";
import { CallAborter } from "./call-signal.ts";

test("abort calls each listener once and skips removed listeners", () => {
  const aborter = new CallAborter();
  const calls: string[] = [];
  const stays = (): void => {
    calls.push("stays");
  };
  const goes = (): void => {
    calls.push("goes");
  };
  aborter.addEventListener("abort", stays);
  aborter.addEventListener("abort", goes);
  aborter.removeEventListener("abort", goes);
  aborter.removeEventListener("abort", goes);
  expect(aborter.aborted).toBe(false);
  aborter.abort();
  aborter.abort();
  expect(aborter.aborted).toBe(true);
  expect(calls).toEqual(["stays"]);
});

test("listeners run in the order of their addition after the first one was removed", () => {
  const aborter = new CallAborter();
  const calls: string[] = [];
  const first = (): void => void calls.push("first");
  aborter.addEventListener("abort", first);
  aborter.addEventListener("abort", () => calls.push("second"));
  aborter.removeEventListener("abort", first);
  aborter.addEventListener("abort", () => calls.push("third"));
  aborter.abort();
  expect(calls).toEqual(["second", "third"]);
});

test("a listener that removes itself during abort does not prevent the next one from running", () => {
  const aborter = new CallAborter();
  let calls = 0;
  const once = (): void => {
    calls += 1;
    aborter.removeEventListener("abort", once);
  };
  aborter.addEventListener("abort", once);
  aborter.addEventListener("abort", () => {
    calls += 1;
  });
  aborter.abort();
  expect(calls).toBe(2);
});
