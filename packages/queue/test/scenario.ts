/**
 * Generates random histories for property tests. fast-check draws small numbers, which a `Scenario` interprets as
 * commands on existing queues, leases and requests. This lets fast-check shrink a failing history.
 */
import { groupId } from "@kqueuey/base";
import fc from "fast-check";
import type { OutboxItem } from "../src/format/transfers/transfer-commands.ts";
import { DEAD_LETTER_NOW, type QueueAttributeChanges, queueId } from "../src/index.ts";
import { failureOf, type TestCommand, type TestLease, type TestRequest } from "./commands.ts";
import { type PlainOutcome, WALL_AHEAD_MS } from "./driver.ts";
import { arriving, deliver, itemsOf, recall, settle, ship } from "./transfer-commands.ts";

/** Returns the number of runs for a property. Set `PROPERTY_RUNS=20`, for example, to multiply it. */
export function runs(usual: number): number {
  return usual * Number(process.env["PROPERTY_RUNS"] ?? 1);
}

/** A drawn command: an operation, and numbers whose meaning depends on that operation. */
export interface Draw {
  readonly op: TestCommand["op"];
  readonly queue: number;
  readonly a: number;
  readonly b: number;
  readonly request: number;
}

/** A drawn entry. */
export interface DrawnEntry {
  readonly advanceMs: number;
  /** The error of this entry's wall clock. */
  readonly wallOffMs: number;
  /** How far to advance a queue's token counter before this entry, in tests that support it. */
  readonly tokens: number;
  readonly draws: readonly Draw[];
}

const op: fc.Arbitrary<TestCommand["op"]> = fc.oneof(
  { weight: 8, arbitrary: fc.constant<TestCommand["op"]>("send") },
  { weight: 10, arbitrary: fc.constant<TestCommand["op"]>("receive") },
  { weight: 6, arbitrary: fc.constant<TestCommand["op"]>("tombstone") },
  { weight: 3, arbitrary: fc.constant<TestCommand["op"]>("extend") },
  { weight: 3, arbitrary: fc.constant<TestCommand["op"]>("release") },
  { weight: 3, arbitrary: fc.constant<TestCommand["op"]>("undelivered") },
  { weight: 3, arbitrary: fc.constant<TestCommand["op"]>("fail") },
  { weight: 2, arbitrary: fc.constant<TestCommand["op"]>("deliver") },
  {
    weight: 5,
    arbitrary: fc.constantFrom<TestCommand["op"]>(
      "ship",
      "ship",
      "settleShipment",
      "settleShipment",
      "recall",
    ),
  },
  { weight: 3, arbitrary: fc.constant<TestCommand["op"]>("startMove") },
  { weight: 1, arbitrary: fc.constant<TestCommand["op"]>("cancelMove") },
  {
    weight: 1,
    arbitrary: fc.constantFrom<TestCommand["op"]>("purge", "set", "delete", "create"),
  },
);

const advanceMs: fc.Arbitrary<number> = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: 0, max: 5 }) },
  { weight: 6, arbitrary: fc.integer({ min: 0, max: 1_500 }) },
  { weight: 3, arbitrary: fc.constantFrom(999, 1_000, 1_023, 1_024, 2_000, 5_000, 9_999) },
  { weight: 1, arbitrary: fc.integer({ min: 0, max: 70_000 }) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(60_000, 300_000, 299_999, 1_048_576, 43_200_000, 70_000_000),
  },
);

/**
 * Leaders' wall clocks differ slightly. Occasionally one is off by the range of a page's time offsets, or by far more.
 */
const wallOffMs: fc.Arbitrary<number> = fc.oneof(
  { weight: 12, arbitrary: fc.constant(0) },
  { weight: 2, arbitrary: fc.integer({ min: -5_000, max: 5_000 }) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(
      -WALL_AHEAD_MS,
      -0x8000_0001,
      -0x8000_0000,
      -0x7fff_ffff,
      0x7fff_ffff,
      0x8000_0000,
      0x1_0000_0000,
      0x8000_0000_0000,
    ),
  },
);

const tokens: fc.Arbitrary<number> = fc.oneof(
  { weight: 40, arbitrary: fc.constant(0) },
  {
    weight: 1,
    arbitrary: fc.constantFrom(
      0x7fff_fffe,
      0x8000_0000,
      0xffff_fffd,
      0x1_0000_0000,
      0x100_0000_0000,
    ),
  },
);

/** Generates histories of up to `entries` entries. */
export function histories(entries: number): fc.Arbitrary<readonly DrawnEntry[]> {
  const draw: fc.Arbitrary<Draw> = fc.record({
    op,
    queue: fc.nat(7),
    a: fc.nat(999),
    b: fc.nat(999),
    request: fc.nat(60),
  });
  const entry = fc.record({
    advanceMs,
    wallOffMs,
    tokens,
    draws: fc.array(draw, { maxLength: 4 }),
  });
  return fc.array(entry, { minLength: 1, maxLength: entries, size: "max" });
}

const QUEUES = 7;

/** Receive counts of delivered messages: mostly small, otherwise near the limits of the compact encoding. */
const COUNTS: readonly number[] = [0, 1, 2, 0, 1, 2, 61, 62, 63, 254, 255, 70_000];

const ATTRIBUTES: readonly QueueAttributeChanges[] = [
  {
    fairness: { inFlightMin: 2, inFlightPercent: 25 },
    deadLetter: { queueId: queueId(2), group: groupId(0), maximumReceives: 2 },
  },
  {
    retentionMs: 5_000,
    visibilityTimeoutMs: 1_500,
    fairness: { inFlightMin: 1, inFlightPercent: 40 },
  },
  {
    deadLetter: { queueId: queueId(99), group: groupId(7), maximumReceives: 1 },
    visibilityTimeoutMs: 700,
  },
  { delayMs: 300, retentionMs: 61_500, visibilityTimeoutMs: 0 },
  {
    fifo: { deduplicationScope: "queue", contentBasedDeduplication: false },
    deadLetter: { queueId: queueId(6), group: groupId(0), maximumReceives: 2 },
    visibilityTimeoutMs: 2_000,
  },
  {
    fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: false },
    retentionMs: 20_000,
  },
  {
    fifo: { deduplicationScope: "queue", contentBasedDeduplication: false },
    deadLetter: { queueId: queueId(97), group: groupId(7), maximumReceives: 1 },
    delayMs: 200,
    visibilityTimeoutMs: 700,
  },
];

/** Message groups for standard queues. One gets many more messages than the others. */
const GROUPS: readonly (string | undefined)[] = [
  ...[undefined, "quiet 1", "quiet 2", "noisy", "noisy", "noisy", "noisy"],
];

const CHANGES: readonly QueueAttributeChanges[] = [
  { retentionMs: 2_000 },
  { retentionMs: 100_000 },
  { visibilityTimeoutMs: 3_000, delayMs: 0 },
  { delayMs: 1_024 },
  { deadLetter: undefined },
  { deadLetter: { queueId: queueId(2), group: groupId(0), maximumReceives: 1 } },
  { deadLetter: { queueId: queueId(1), group: groupId(0), maximumReceives: 3 } },
  { deadLetter: { queueId: queueId(98), group: groupId(7), maximumReceives: 1 } },
  { deadLetter: { queueId: queueId(6), group: groupId(0), maximumReceives: 1 } },
  { delayMs: 2_500 },
  { fairness: { inFlightMin: 1, inFlightPercent: 50 } },
  { fairness: { inFlightMin: 3, inFlightPercent: 20 } },
  { fairness: { inFlightMin: 1, inFlightPercent: 100 } },
];

/** Uses only two attempt ids, so that receives are often retries. */
function attemptOf(draw: Draw): { readonly attempt?: string } {
  return draw.b % 2 === 0 ? { attempt: `try ${draw.a % 2}` } : {};
}

type SettleKind = Extract<TestCommand, { readonly leases: unknown }>["op"];

function isSettleKind(drawn: TestCommand["op"]): drawn is SettleKind {
  return ["tombstone", "undelivered", "extend", "release", "fail"].includes(drawn);
}

/** Turns draws into commands, using the leases from earlier outcomes. */
export class Scenario {
  timeMs = 1_000;
  readonly #leases: { queue: number; lease: TestLease }[] = [];
  readonly #requests: { id: TestRequest; command: TestCommand }[] = [];
  #requestCount = 0;
  #lastTask = 0;
  #shipments = 0;
  #deliveries = 1;
  #commands: readonly TestCommand[] = [];
  #nextQueue = QUEUES + 1;
  #deduplicationIds = 100;
  readonly #known = new Set<number>();
  readonly #fifo = new Set<number>();
  readonly #ids: number[] = Array.from({ length: QUEUES }, (_, i) => i + 1);

  /** Returns the commands of the first entry, which create the queues. */
  begin(): TestCommand[] {
    return this.#ids.map((queue, i) => this.#create(queue, ATTRIBUTES[i] ?? {}));
  }

  read(entry: DrawnEntry): TestCommand[] {
    this.timeMs += entry.advanceMs;
    const commands = entry.draws.map((draw) => this.#withRequest(draw, this.#command(draw)));
    this.#commands = commands;
    return commands;
  }

  /** Returns the wall-clock time of the entry that was just read. */
  wallMs(entry: DrawnEntry): number {
    return this.timeMs + WALL_AHEAD_MS + entry.wallOffMs;
  }

  /** Returns the queue whose token counter is advanced before the entry. */
  queueOf(entry: DrawnEntry): number {
    return this.#ids[(entry.draws[0]?.queue ?? 0) % this.#ids.length] ?? 1;
  }

  /** Records the leases from an entry's outcomes, as a client would. */
  learn(outcomes: readonly PlainOutcome[]): void {
    for (const [at, outcome] of outcomes.entries()) {
      if (this.#commands[at]?.op === "ship" && outcome["changed"] === true) this.#shipments += 1;
      if (outcome["kind"] !== "granted") continue;
      const sequences = outcome["sequences"] as number[];
      const tokens = outcome["tokens"] as number[];
      const queue = Number(outcome["queueId"]);
      sequences.forEach((sequence, i) => {
        this.#leases.push({ queue, lease: [sequence, tokens[i] ?? 1] });
      });
    }
  }

  #create(queue: number, attributes: QueueAttributeChanges): TestCommand {
    if (attributes.fifo !== undefined && !this.#known.has(queue)) this.#fifo.add(queue);
    this.#known.add(queue);
    return { op: "create", queue, attributes };
  }

  #withRequest(draw: Draw, command: TestCommand): TestCommand {
    if (["ship", "deliver", "settleShipment", "recall"].includes(command.op)) return command;
    const { request } = draw;
    const known = this.#requests.at(-1 - (request % 8));
    if (request >= 54 && known !== undefined) return { ...known.command, id: known.id };
    if (request === 53 && known !== undefined) return { ...command, id: known.id };
    if (request < 25) return command;
    this.#requestCount += 1;
    const id = `request ${this.#requestCount}`;
    this.#requests.push({ id, command });
    return { ...command, id };
  }

  #command(draw: Draw): TestCommand {
    const { a, b } = draw;
    const queue = this.#ids[draw.queue % this.#ids.length] ?? 1;
    if (isSettleKind(draw.op)) return this.#settle(draw, draw.op);
    switch (draw.op) {
      case "sendFifo":
      case "send": {
        // Occasionally use the wrong type of send for the queue.
        if (this.#fifo.has(queue) !== (a % 97 === 96)) return this.#sendFifo(draw, queue);
        const count = a % 10 === 0 ? 40 : (a % 5) + 1;
        const delays = [undefined, undefined, undefined, 0, 1, 500, 1_024, 5_000];
        const messages = Array.from({ length: count }, (_, i) => ({
          size: (b * (i + 1)) % 200,
          delayMs: delays[(a + i * b) % delays.length],
          ...(a % 3 === 0 ? {} : { group: GROUPS[(a + b * i) % GROUPS.length] }),
        }));
        return { op: "send", queue, messages };
      }
      case "receive": {
        const visibilities = [undefined, undefined, 0, 1, 1_000, 2_048, 30_000, 43_200_000];
        const visibilityMs = visibilities[a % visibilities.length];
        const limit = b % 7 === 0 ? 100 : (b % 4) + 1;
        return {
          op: "receive",
          queue,
          limit,
          maxBytes: a % 3 === 0 ? 400 : 100_000,
          visibilityMs,
          ...attemptOf(draw),
        };
      }
      case "purge":
        return { op: "purge", queue, intervalMs: a % 2 === 0 ? undefined : 5_000 };
      case "set":
        return { op: "set", queue, attributes: CHANGES[a % CHANGES.length] ?? {} };
      case "delete":
      case "create":
        return this.#replaceQueue(draw, queue);
      case "deliver":
        return this.#deliver(draw, queue);
      case "ship":
        return ship(this.#shipments + (b % 9 === 0 ? 2 : 1), this.#items(draw));
      case "settleShipment":
        return settle(Math.max(1, this.#shipments), ...[a % 4, b % 4].slice(draw.queue % 2));
      case "recall":
        return recall(this.#items(draw), a % 2 === 0 ? "discarded" : "target-gone");
      case "startMove":
        return this.#startMove(draw, queue);
      case "cancelMove":
        return { op: "cancelMove", queue, task: (this.#lastTask + (b % 5 === 0 ? 1 : 0)) % 256 };
      default:
        throw new Error(`no scenario draws ${draw.op}`);
    }
  }

  /** Usually the next shipment of a stream, and otherwise a repeated or an outdated one. */
  #deliver({ a, b }: Draw, queue: number): TestCommand {
    if (b % 5 > 1) this.#deliveries += 1;
    const message = arriving(queue, {
      isFifo: this.#fifo.has(queue) !== (a % 23 === 0),
      originSequence: a + 1,
      sourceQueue: 70 * (a % 2),
      receiveCount: COUNTS[a % COUNTS.length] ?? 0,
      firstReceivedMs: [1_000 + b, WALL_AHEAD_MS + b, 0, 0xffff_ffff_ffff][b % 4] ?? 0,
      ageMs: (a * b) % 9_000,
      size: b % 50,
      group: a % 4 === 0 ? undefined : `group ${a % 3}`,
      failure: failureOf(b),
    });
    const messages = a % 5 === 0 ? [undefined, message, arriving(90)] : [message];
    return deliver(Math.max(1, this.#deliveries - (b % 5 === 0 ? 1 : 0)), ...messages);
  }

  /** Picks up to two received messages of a queue whose dead-letter queue may be in another Raft group. */
  #items({ a, b }: Draw): OutboxItem[] {
    const [queue = 3, target = 99] = b % 2 === 0 ? [] : [7, 97];
    const received = this.#leases
      .filter((each) => each.queue === queue)
      .map(({ lease }) => lease[0]);
    const pick = (at: number): number => received[at % received.length] ?? 1;
    return itemsOf(queue, b % 11 === 0 ? 98 : target, pick(a), pick(a + b));
  }

  /** The source is usually the dead-letter queue. The destination is the origin, another queue, or a missing one. */
  #startMove(draw: Draw, queue: number): TestCommand {
    const { a, b } = draw;
    if (a % 5 > 0) this.#lastTask += 1;
    const destinations = [undefined, undefined, ...this.#ids, 1, 90];
    return {
      op: "startMove",
      queue: b % 3 === 0 ? queue : 2,
      task: this.#lastTask % 256,
      destination: destinations[b % destinations.length],
      perSecond: [undefined, 1, 3, 20, 500, 100_000][a % 6],
    };
  }

  /** Deletes or creates a queue. A deleted queue's id is replaced by a new one; re-creating the old id is rejected. */
  #replaceQueue(draw: Draw, queue: number): TestCommand {
    if (draw.op === "delete" && draw.b % 4 === 0) {
      this.#ids[this.#ids.indexOf(queue)] = this.#nextQueue++;
      return { op: "delete", queue };
    }
    const attributes = ATTRIBUTES[draw.a % ATTRIBUTES.length] ?? {};
    return this.#create(draw.b % 5 === 0 ? 1 : queue, attributes);
  }

  /** Uses few groups and deduplication ids, so that they recur. */
  #sendFifo(draw: Draw, queue: number): TestCommand {
    const { a, b } = draw;
    const messages = Array.from({ length: a % 11 === 0 ? 30 : (a % 5) + 1 }, (_, i) => ({
      size: (b * (i + 1)) % 200,
      group: `group ${(a + i * (b % 3)) % (b % 13 === 0 ? 40 : 4)}`,
      deduplicationId: b % 4 === 0 ? `id ${(a + i) % 7}` : `id ${this.#deduplicationIds++}`,
    }));
    return { op: "sendFifo", queue, messages };
  }

  /** Usually settles recent leases of one queue, and occasionally leases that were never granted. */
  #settle(draw: Draw, op: SettleKind): TestCommand {
    const { a, b } = draw;
    const times = [
      0,
      1,
      1_000,
      1_500,
      30_000,
      43_200_000,
      ...(op === "fail" ? [DEAD_LETTER_NOW] : []),
    ];
    const recent = this.#leases.slice(-40);
    const first = recent[a % Math.max(1, recent.length)];
    if (first === undefined || b % 29 === 0) {
      return { op, queue: 1, leases: [[a + 1, b + 1, times[a % times.length] ?? 0]] };
    }
    const leases = recent
      .filter(({ queue }) => queue === first.queue)
      .slice(-1 - (b % 6))
      .map(({ lease }, i): TestLease => [lease[0], lease[1], times[(a + i) % times.length] ?? 0]);
    return { op, queue: first.queue, leases, usesRanges: a % 2 === 0 };
  }
}
