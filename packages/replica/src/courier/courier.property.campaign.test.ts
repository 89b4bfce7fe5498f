/**
 * Runs the couriers of three groups under random schedules in which deliveries are lost, repeated and delayed, leaders
 * restart from snapshots, the catalogue is stale, bodies are lost for a while, and queues are purged and deleted.
 */
import { must } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import fc from "fast-check";
import { expect, test } from "vitest";
import { CourierHarness } from "../../test/courier-harness.ts";

const RUNS = 80 * Number(process.env["PROPERTY_RUNS"] ?? 1);

const WEIGHTS = {
  deadLetter: 8,
  commit: 16,
  arrive: 12,
  repeat: 5,
  timeOut: 2,
  advance: 8,
  elect: 3,
  refresh: 3,
  move: 3,
  cancel: 1,
  lose: 1,
  remove: 1,
} as const;

type Step = readonly [action: string, a: number, b: number];

const steps: fc.Arbitrary<readonly Step[]> = fc.array(
  fc.tuple(
    fc.constantFrom(...Object.entries(WEIGHTS).flatMap(([name, n]) => Array<string>(n).fill(name))),
    fc.nat(99),
    fc.nat(99),
  ),
  { maxLength: 200, size: "max" },
);

/** Two sources in different groups share a dead-letter queue in the third, whose messages can move to an archive. */
class World {
  readonly harness = new CourierHarness();
  readonly dead: number;
  readonly archive: number;
  readonly sources: readonly number[];
  /** The message group of each message that was sent. */
  readonly sent = new Map<number, string>();
  /** The messages that were in a queue when it was purged or deleted. Only these may be missing in the end. */
  readonly removed = new Set<number>();
  /** True once a task has returned messages to their sources, behind newer messages of their groups. */
  isReordered = false;
  #tasks = 0;

  constructor(isFifo: boolean) {
    const { harness } = this;
    this.dead = harness.create(3, { isFifo });
    this.archive = harness.create(1, { isFifo });
    this.sources = [1, 2].map((group) => harness.create(group, { isFifo, deadLetter: this.dead }));
  }

  get queues(): readonly number[] {
    return [this.dead, this.archive, ...this.sources];
  }

  step([action, a, b]: Step): void {
    const { harness } = this;
    const group = harness.group((a % 3) + 1);
    const waiting = harness.network.filter(({ done }) => done !== undefined);
    const packet = waiting[a % waiting.length];
    const old = harness.network[a % harness.network.length];
    if (action === "deadLetter") this.#deadLetter(a, b);
    if (action === "commit") group.commit();
    if (action === "arrive" && packet !== undefined) harness.arrive(packet, b % 4 > 0);
    if (action === "repeat" && old !== undefined) harness.arrive(old, false);
    if (action === "timeOut" && packet !== undefined) harness.timeOut(packet);
    if (action === "advance") harness.advance(a * 8);
    if (action === "elect") group.elect(b % 2 === 0);
    if (action === "refresh") harness.refreshCatalogue(b % 4);
    if (action === "move") this.#move(b % 4 === 0 ? undefined : this.archive);
    if (action === "cancel")
      harness.execute({ op: "cancelMove", queue: this.dead, task: this.#tasks });
    if (action === "lose") harness.lost.set(this.sent.size - (a % 5), "lost");
    if (action === "remove" && b % 2 === 0) this.#remove(a, b % 4 === 0);
    harness.run();
  }

  #exists(queue: number): boolean {
    return this.harness.homeOf(queue).machine.describe(queueId(queue)) !== undefined;
  }

  #deadLetter(a: number, b: number): void {
    const source = must(this.sources[a % 2], "a source");
    for (let i = 0; i <= b % 3 && this.#exists(source); i++) {
      const group = `${source}/${(a + i * b) % 2}`;
      this.sent.set(this.harness.send(source, group), group);
    }
    this.harness.deadLetter(source, (b % 5) + 1);
  }

  #move(destination: number | undefined): void {
    const task = this.#tasks + 1;
    const outcome = this.harness.execute({ op: "startMove", queue: this.dead, task, destination });
    if (outcome?.kind !== "move") return;
    this.#tasks = task;
    if (destination === undefined) this.isReordered = true;
  }

  #remove(a: number, deletes: boolean): void {
    const queue = must(this.queues[a % 4], "a queue");
    if (!this.#exists(queue)) return;
    for (const id of this.harness.contents(queue)) this.removed.add(id);
    if (deletes) this.harness.delete(queue);
    else this.harness.execute({ op: "purge", queue });
  }
}

function check(isFifo: boolean, schedule: readonly Step[]): void {
  const world = new World(isFifo);
  const { harness, queues, sent, removed } = world;
  for (const step of schedule) world.step(step);
  harness.lost.clear();
  harness.refreshCatalogue();
  harness.settle({ rounds: 40, stepMs: 250 });
  for (const packet of harness.network) harness.arrive(packet, false);

  for (const { machine } of harness.groups) {
    expect(machine.checkInvariants()).toBeUndefined();
    expect([machine.transfers.isIdle, machine.runningMoveSources()]).toEqual([true, []]);
  }
  const all = queues.flatMap((queue) => harness.contents(queue));
  expect(new Set(all).size, "no message is doubled").toBe(all.length);
  const missing = [...sent.keys()].filter((id) => !all.includes(id) && !removed.has(id));
  expect(missing, "no message is lost").toEqual([]);
  if (world.isReordered) return;
  const archived = harness.contents(world.archive);
  const tasks = harness.homeOf(world.dead).machine.moveTasks(queueId(world.dead)) ?? [];
  if (removed.size === 0 && tasks.length > 0 && tasks.length < 10) {
    expect(tasks.reduce((sum, { moved }) => sum + moved, 0)).toBe(archived.length);
  }
  if (!isFifo) return;
  const passed = [...archived, ...harness.contents(world.dead)];
  for (const group of new Set(sent.values())) {
    const ids = passed.filter((id) => sent.get(id) === group);
    expect(ids, "FIFO order holds").toEqual(ids.toSorted((a, b) => a - b));
  }
}

test("under any faults, every message ends up in exactly one queue, in FIFO order, and tasks count exactly", () => {
  fc.assert(fc.property(fc.boolean(), steps, check), { numRuns: RUNS });
});
