/** Tests that calls with the same abort signal share one listener. */
import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { whenAborted } from "./abort-listeners.ts";

test("many calls share one listener, which goes with the last", () => {
  const abort = new AbortController();
  const told: number[] = [];
  const ends = Array.from({ length: 100 }, (_, i) => whenAborted(abort.signal, () => told.push(i)));
  expect(getEventListeners(abort.signal, "abort")).toHaveLength(1);
  for (const end of ends.slice(2)) end();
  abort.abort();
  expect(told).toEqual([0, 1]);
  for (const end of ends) end();

  const quiet = new AbortController();
  whenAborted(quiet.signal, () => told.push(-1))();
  expect(getEventListeners(quiet.signal, "abort")).toHaveLength(0);
  whenAborted(quiet.signal, () => told.push(7));
  quiet.abort();
  expect(told).toEqual([0, 1, 7]);
});

test("who is ended by another of the same signal is not told", () => {
  const abort = new AbortController();
  const told: string[] = [];
  let endSecond = (): void => undefined;
  whenAborted(abort.signal, () => {
    told.push("first");
    endSecond();
  });
  endSecond = whenAborted(abort.signal, () => told.push("second"));
  abort.abort();
  expect(told).toEqual(["first"]);
});
