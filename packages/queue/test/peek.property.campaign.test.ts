/** Tests `peek` and `explain` on random queues: they must predict the next receive, and paging must skip no message. */
import { must, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { messageId, messageIdBytes, type PeekOrder, queueId } from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { Driver } from "./driver.ts";

const QUEUE = queueId(1);

type Kind = "plain" | "grouped" | "fifo";

/** Creates a queue with a random history that leaves messages in all states. */
function randomQueue(kind: Kind, seed: number): Driver {
  const random = new Prng(seed);
  const driver = new Driver();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const attributes =
    kind === "fifo" ? { fifo } : { fairness: { inFlightMin: 2, inFlightPercent: 20 } };
  driver.run(
    [
      { op: "init", secret: 1 },
      { op: "create", queue: 1, attributes },
    ],
    1_000,
  );
  let sent = 0;
  let leases: TestLease[] = [];
  let now = 1_000;
  for (let step = 0; step < 60; step++) {
    now += random.between(0, 3_000);
    driver.run([nextCommand()], now);
  }
  return driver;

  function nextCommand(): TestCommand {
    const dice = random.between(0, 9);
    if (dice < 5) return send(random.between(1, 12));
    if (dice < 8) {
      const visibilityMs = random.between(1, 8_000);
      const limit = random.between(1, 6);
      const [grant] = driver.run([{ op: "receive", queue: 1, limit, visibilityMs }], now);
      const { sequences, tokens } = grant as { sequences: number[]; tokens: number[] };
      leases = sequences.map((each, i) => [each, tokens[i] ?? 0]);
    }
    const some = leases.slice(0, random.between(0, leases.length));
    leases = [];
    if (some.length === 0) return send(1);
    if (dice === 8) {
      const delayed = some.map(([each, token]): TestLease => [each, token, 5_000]);
      return { op: "release", queue: 1, leases: delayed };
    }
    return { op: "tombstone", queue: 1, leases: some };
  }

  function send(count: number): TestCommand {
    const group = (): string => `g${random.between(1, 4)}`;
    const sizes = Array.from({ length: count }, () => ({ size: random.between(0, 2_000) }));
    if (kind === "fifo") {
      const messages = sizes.map((each) => {
        sent += 1;
        return { ...each, group: group(), deduplicationId: `${sent}` };
      });
      return { op: "sendFifo", queue: 1, messages };
    }
    const messages = sizes.map((each) => ({
      ...each,
      ...(random.chance(1, 5) ? { delayMs: 4_000 } : {}),
      ...(kind === "grouped" && random.chance(3, 4) ? { group: group() } : {}),
    }));
    return { op: "send", queue: 1, messages };
  }
}

function peekAll(driver: Driver, order: PeekOrder, limit: number): readonly number[] {
  const sequences: number[] = [];
  let after: number | undefined = 0;
  while (after !== undefined) {
    const page = driver.machine.peek(QUEUE, { order, after, limit });
    sequences.push(...(page?.messages ?? []).map(({ sequence }) => sequence));
    after = page?.nextAfter;
  }
  return sequences;
}

describe.each<Kind>(["plain", "grouped", "fifo"])("peeking at a %s queue", (kind) => {
  it("the order 'next' predicts the next receive, and peeking changes no state", () => {
    for (let seed = 1; seed <= 15; seed++) {
      const driver = randomQueue(kind, seed);
      const before = driver.machine.stateHash();
      const next = driver.machine.peek(QUEUE, { order: "next", after: 0, limit: 8 });
      expect(driver.machine.stateHash()).toBe(before);
      const [grant] = driver.run([{ op: "receive", queue: 1, limit: 8 }]);
      expect(next?.messages.map(({ sequence }) => sequence)).toEqual(grant?.["sequences"]);
    }
  });

  it("paging returns every message exactly once", () => {
    for (let seed = 1; seed <= 8; seed++) {
      const driver = randomQueue(kind, seed);
      const all = peekAll(driver, "all", 7);
      const byState = (["ready", "delayed", "in-flight"] as const).map((order) =>
        peekAll(driver, order, 3),
      );
      expect(all).toEqual([...all].sort((a, b) => a - b));
      expect(byState.flat().sort((a, b) => a - b)).toEqual(all);
      const view = driver.machine.describe(QUEUE);
      const counts = [view?.available, view?.delayed, view?.inFlight];
      expect(byState.map((some) => some.length)).toEqual(counts);
    }
  });
});

it.each<Kind>(["plain", "grouped"])(
  "explain reports each message's position in the receive order of a %s queue",
  (kind) => {
    for (let seed = 1; seed <= 15; seed++) {
      const { machine } = randomQueue(kind, seed);
      const secret = must(machine.secret, "a secret");
      const next = machine.peek(QUEUE, { order: "next", after: 0, limit: 1_000 })?.messages ?? [];
      const ahead = next.map(({ sequence }) => {
        const id = must(messageIdBytes(messageId(secret, QUEUE, sequence)), "an id");
        return machine.explain(QUEUE, id)?.ahead;
      });
      expect(ahead).toEqual([...next.keys()]);
    }
  },
);
