/**
 * Runs random publishes, shipments, recalls and discards on a topic with small limits. `TopicDriver` also compares
 * each step with that of a replica which has just loaded a checkpoint.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { validateCommand } from "../src/index.ts";
import { applyEntry, entryOf } from "./driver.ts";
import { FIFO_QUEUE } from "./job-driver.ts";
import { discardCopies, publish } from "./topic-commands.ts";
import { TopicDriver } from "./topic-driver.ts";

const SUBSCRIPTIONS = [10, 20, 30];
const LANES = [10, 11, 20, 21, 30, 31];

const message = fc.record({
  to: fc.subarray(SUBSCRIPTIONS),
  size: fc.constantFrom(1, 1, 200),
  group: fc.constantFrom("a", "b"),
  envelopeBytes: fc.constantFrom(undefined, 90),
  hasDeadLetterQueue: fc.boolean(),
});
const step = fc.record({
  action: fc.constantFrom(
    "publish",
    "publish",
    "carry",
    "carry",
    "recall",
    "discard",
    "purge",
    "wait",
  ),
  batch: fc.array(message, { minLength: 1, maxLength: 12 }),
  lane: fc.constantFrom(...LANES),
  stride: fc.integer({ min: 1, max: 3 }),
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

class Scenario extends TopicDriver {
  readonly matches: number[] = [];
  readonly #isFifo: boolean;
  #inFlight: Uint8Array | undefined;

  constructor(isFifo: boolean) {
    super({ subscriptions: SUBSCRIPTIONS, limits: "4,25", scope: isFifo ? "queue" : undefined });
    this.#isFifo = isFifo;
    const small = { maximumMessageBytes: 100, jobs: { maxMessages: 3 }, ...(isFifo && FIFO_QUEUE) };
    for (const queue of [10, 11, 20, 31])
      this.do({ op: "create", queue, attributes: queue < 20 ? small : { delayMs: 5 } });
  }

  take({ action, batch, lane, stride }: Step): void {
    const items = this.lane(lane).filter((_, i) => i % stride === 0);
    if (action === "publish") this.#publish(batch);
    else if (action === "carry") this.carry(stride);
    else if (action === "discard") this.do(discardCopies(lane - (lane % 2)));
    else if (action === "purge") this.do({ op: "purge", queue: lane });
    else if (action === "wait") this.timeMs += 500 ** stride;
    else if (items.length > 0)
      this.do({ op: "recall", reason: "full", deadLetters: stride < 3, items });
  }

  /** Ends the shipment in flight, and begins one with every `stride`-th copy. */
  carry(stride: number): void {
    if (this.#inFlight !== undefined) this.arrive(this.#inFlight);
    const items = LANES.flatMap((id) => this.lane(id)).filter((_, i) => (i + 1) % stride === 0);
    this.#inFlight = items.length === 0 ? undefined : this.ship(items);
  }

  #publish(batch: Step["batch"]): void {
    const before = this.counts.published;
    this.do(
      publish(
        batch.map((each, i) => ({ key: this.#isFifo ? `${this.index}/${i}` : undefined, ...each })),
      ),
    );
    expect([0, batch.length]).toContain(this.counts.published - before);
    if (this.counts.published > before) this.matches.push(...batch.flatMap(({ to }) => to));
  }
}

test("every match is waiting or counted once, and no body outlives its copies", () => {
  const steps = fc.array(step, { minLength: 20, maxLength: 50 });
  const property = fc.property(fc.boolean(), steps, (isFifo, all) => {
    const scenario = new Scenario(isFifo);
    for (const each of all) {
      scenario.take(each);
      const { published, subscriptions } = scenario.counts;
      for (const { id, delivered, deadLettered, dropped, backlog, filtered } of subscriptions) {
        const matched = scenario.matches.filter((match) => match === id).length;
        expect([delivered + deadLettered + dropped + backlog.count, filtered]).toEqual([
          matched,
          published - matched,
        ]);
      }
    }
    scenario.carry(Number.POSITIVE_INFINITY);
    for (const queue of LANES) scenario.do({ op: "purge", queue });
    for (const id of SUBSCRIPTIONS) scenario.do(discardCopies(id));
    expect(scenario.bodies.size).toBe(0);
  });
  fc.assert(property, { numRuns: 40, seed: 1 });
});

test("a publish or a delivery with a changed byte is rejected, or keeps the invariants", () => {
  const property = fc.property(fc.boolean(), fc.nat(), fc.nat(255), (isDelivery, at, byte) => {
    const scenario = new Scenario(true);
    const messageOf = (key: string) => ({ to: SUBSCRIPTIONS, group: "g", key, envelopeBytes: 9 });
    scenario.do(publish([messageOf("a")]));
    const command = isDelivery
      ? scenario.ship(LANES.flatMap((id) => scenario.lane(id)))
      : publish([messageOf("b")]);
    command[at % command.length] = byte;
    if (!validateCommand(command).ok) return;
    applyEntry(scenario.machine, 100, entryOf(command, 0));
    expect(scenario.machine.checkInvariants()).toBeUndefined();
  });
  fc.assert(property, { numRuns: 200, seed: 1 });
});
