/** Tests the order of events under the asynchronous scheduler, and how a run fails. */
import { World } from "@kqueuey/sim";
import { expect, test, vi } from "vitest";
import { runInVirtualTime } from "./scheduler.ts";

test("all promise and nextTick callbacks of an event run before the next event", async () => {
  const world = new World();
  const body = async (): Promise<number> => {
    world.schedule(2, () => undefined);
    await new Promise<void>((resolve) => world.schedule(1, resolve));
    for (let i = 0; i < 100; i++) await new Promise((resolve) => process.nextTick(resolve));
    return world.nowMs;
  };
  expect(await runInVirtualTime(world, body, vi.fn())).toBe(1);
  expect(world.steps).toBe(1);
});

test("a run that waits without a pending event fails instead of hanging", async () => {
  const run = runInVirtualTime(new World(), () => new Promise(() => undefined), vi.fn());
  await expect(run).rejects.toThrow("the run is stuck");
});

test("an exception in an event is reported, and the run continues", async () => {
  const world = new World();
  const onError = vi.fn();
  world.schedule(1, () => {
    throw new Error("planted");
  });
  await runInVirtualTime(world, () => new Promise<void>((end) => world.schedule(2, end)), onError);
  expect(onError.mock.calls).toEqual([[new Error("planted")]]);
});
