/** Tests the ordering and the time limits of the discrete-event scheduler. */
import { Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { World } from "./world.ts";

interface Planned {
  readonly atMs: number;
  readonly order: number;
}

/**
 * Runs tasks that schedule further tasks, some without delay. Returns them in scheduling order and in execution order.
 */
function runWorld(seed: number): { readonly planned: Planned[]; readonly ran: Planned[] } {
  const random = new Prng(seed);
  const world = new World();
  const planned: Planned[] = [];
  const ran: Planned[] = [];
  const plan = (): void => {
    const delayMs = random.pick([0, 0, 1, 2, 0.5]);
    const task = { atMs: world.nowMs + delayMs, order: planned.length };
    planned.push(task);
    world.schedule(delayMs, () => {
      ran.push(task);
      expect(world.nowMs).toBe(task.atMs);
      for (let more = random.between(0, 2); more > 0 && planned.length < 500; more--) plan();
    });
  };
  for (let i = 0; i < 20; i++) plan();
  world.runFor(random.between(0, 3));
  world.runUntil(() => ran.length === 30, random.between(0, 3));
  for (let i = 0; i < 20; i++) plan();
  while (world.step());
  expect(world.steps).toBe(ran.length);
  return { planned, ran };
}

describe("World", () => {
  it("tasks run in order of time, and in scheduling order at the same time", () => {
    for (let seed = 1; seed <= 50; seed++) {
      const { planned, ran } = runWorld(seed);
      const sorted = [...planned].sort((a, b) => a.atMs - b.atMs || a.order - b.order);
      expect(ran, `seed ${seed}`).toEqual(sorted);
    }
  });

  it("runFor and runUntil leave later tasks pending and advance the clock to their limit", () => {
    const world = new World();
    const ran: string[] = [];
    world.schedule(5, () => world.schedule(0, () => ran.push("at once")));
    world.schedule(6, () => ran.push("later"));
    world.runFor(5);
    expect(ran).toEqual(["at once"]);
    expect(world.nowMs).toBe(5);
    expect(world.runUntil(() => ran.length === 2, 0.5)).toBe(false);
    expect(world.nowMs).toBe(5.5);
    expect(world.runUntil(() => ran.length === 2, 0.5)).toBe(true);
  });
});
