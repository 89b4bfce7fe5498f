/** Tests that calls with the same abort signal share one listener. */
import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { whenAborted } from "./abort-listeners.ts";

test("subscribers to one signal share a listener, which is removed with the last of them", () => {
  const abort = new AbortController();
  const called: number[] = [];
  const ends = Array.from({ length: 100 }, (_, i) =>
    whenAborted(abort.signal, () => called.push(i)),
  );
  expect(getEventListeners(abort.signal, "abort")).toHaveLength(1);
  for (const end of ends.slice(2)) end();
  abort.abort();
  expect(called).toEqual([0, 1]);
  for (const end of ends) end();

  const quiet = new AbortController();
  whenAborted(quiet.signal, () => called.push(-1))();
  expect(getEventListeners(quiet.signal, "abort")).toHaveLength(0);
  whenAborted(quiet.signal, () => called.push(7));
  quiet.abort();
  expect(called).toEqual([0, 1, 7]);
});

test("a subscriber is not called if an earlier subscriber unsubscribes it during the abort", () => {
  const abort = new AbortController();
  const called: string[] = [];
  let endSecond = (): void => undefined;
  whenAborted(abort.signal, () => {
    called.push("first");
    endSecond();
  });
  endSecond = whenAborted(abort.signal, () => called.push("second"));
  abort.abort();
  expect(called).toEqual(["first"]);
});
