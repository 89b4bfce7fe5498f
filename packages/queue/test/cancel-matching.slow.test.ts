/** Tests `cancelMatching`. The driver checks the invariants after every entry. */

import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import {
  NO_SOURCE,
  type ParentAddress,
  queueId,
  SCAN_PARENTS_MAX,
  type ScanStep,
  sequence,
  validateCommand,
} from "../src/index.ts";
import { FIFO_UNIT } from "../src/state/dedup/window-log.ts";
import { UNIT_KIND } from "../src/state/units/units.ts";
import { keyOf } from "./commands.ts";
import { checkpoint, entryOf, type PlainOutcome, type UnitStore } from "./driver.ts";
import { HOUR } from "./fixtures.ts";
import { encodeJobCommand, FIFO_QUEUE, JobDriver, type TestJob } from "./job-driver.ts";

type Step = Partial<ScanStep> & { readonly group?: string; readonly id?: string };

const END = 1_000_000;
const REMOTE = 99;

function encode({ group = "acme", ...step }: Step): Uint8Array {
  const filter = [{ kind: "group", key: keyOf(group) }] as const;
  return encodeJobCommand({
    op: "cancelMatching",
    queue: 1,
    action: "cancel",
    from: 1,
    end: END,
    filter,
    ...step,
  });
}

class ScanDriver extends JobDriver {
  /** The size of the checkpoint units that hold the FIFO queue's deduplication records. */
  get deduplicationBytes(): number {
    const store: UnitStore = new Map();
    checkpoint(this.machine, store, { mode: "full" });
    return [...store]
      .filter(([key, bytes]) => key % 8 === UNIT_KIND.fifo && bytes[1] === FIFO_UNIT.deduplications)
      .reduce((sum, [, bytes]) => sum + bytes.length, 0);
  }

  scan(step: Step = {}): PlainOutcome | undefined {
    return this.apply(entryOf(encode(step), this.timeMs))[0];
  }

  sendMany(
    count: number,
    job: (at: number) => TestJob,
    op: "sendJobs" | "sendFifoJobs" = "sendJobs",
  ): void {
    for (let first = 0; first < count; first += 1_000) {
      const length = Math.min(1_000, count - first);
      this.job({ op, queue: 1, messages: Array.from({ length }, (_, at) => job(first + at)) });
    }
  }
}

test("an absent group matches nothing, also after a step has cancelled its last message", () => {
  const driver = new ScanDriver({});
  driver.send({}, { group: "acme" }, {}, { group: "other" });
  expect(driver.scan({ group: "absent" })).toMatchObject({ next: END, cancelled: 0 });
  expect(driver.scan()).toMatchObject({ next: END, cancelled: 1 });
  driver.send({ group: "newcomer" });
  expect(driver.scan()).toMatchObject({ cancelled: 0 });
  expect(driver.take().sort()).toEqual([1, 3, 4, 5]);
});

test("a command without a term, or with the start 0, is malformed", () => {
  const steps = [{ filter: [] }, { from: 0 }, {}];
  expect(steps.map((step) => validateCommand(encode(step)).ok)).toEqual([false, false, true]);
});

test("a message must match all terms, and be inside the range", () => {
  const driver = new ScanDriver({});
  driver.sendMany(5, () => ({ group: "acme" }));
  const group = { kind: "group", key: keyOf("acme") } as const;
  for (const sources of [[], [{ kind: "queue", id: 2 } as const]])
    expect(driver.scan({ filter: [group, { kind: "source", sources }] })).toMatchObject({
      cancelled: 0,
    });
  const filter = [group, { kind: "source", sources: [NO_SOURCE] } as const];
  expect(driver.scan({ filter, from: 2, end: 5 })).toMatchObject({ next: 5, cancelled: 3 });
  expect(driver.take()).toEqual([1, 5]);
});

test.each([
  ["sendJobs", {}],
  ["sendFifoJobs", FIFO_QUEUE],
] as const)(
  "a step frees the pages of %s and stops after 1,000 messages, which a retry reports again",
  (op, attributes) => {
    const driver = new ScanDriver(attributes);
    driver.sendMany(
      1_700,
      (at) => ({ group: "acme", ...(op === "sendFifoJobs" && { deduplicationId: `${at}` }) }),
      op,
    );
    const first = { next: 1_001, cancelled: 1_000 };
    expect(driver.scan({ id: "a" })).toMatchObject({ ...first, replayed: false });
    expect(driver.scan({ id: "a" })).toMatchObject({ ...first, replayed: true });
    expect(driver.scan({ from: 1_001 })).toMatchObject({ next: END, cancelled: 700 });
    expect(driver.depth()).toEqual([0, 0, 0]);
  },
);

test("a step examines 32,768 messages", () => {
  const driver = new ScanDriver({});
  driver.sendMany(32_770, (at) => (at < 32_767 ? {} : { group: "acme" }));
  expect(driver.scan()).toMatchObject({ next: 32_769, cancelled: 1 });
  expect(driver.scan({ from: 32_769 })).toMatchObject({ next: END, cancelled: 2 });
});

test("delayed messages, waiting parents and successors in slots are cancelled, and a lease only on request", () => {
  const driver = new ScanDriver({});
  const job = { group: "acme", keepResultMs: HOUR };
  driver.send({ ...job, slot: "s" });
  driver.leaseOne();
  driver.send({ ...job, slot: "s" }, { ...job, delayMs: HOUR }, { ...job, children: 2 });
  expect(driver.scan()).toMatchObject({ cancelled: 3, running: 1 });
  expect(driver.scan({ action: "cancel-running" })).toMatchObject({ cancelled: 1, running: 0 });
  expect(driver.scan({ action: "cancel-running" })).toMatchObject({ cancelled: 0, running: 0 });
  driver.advance(31_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
  for (const number of [1, 2, 3, 4]) expect(driver.result(number)?.status).toBe("cancelled");
});

test.each([
  ["sendJobs", {}],
  ["sendFifoJobs", FIFO_QUEUE],
] as const)(
  "a follow-up message in the outbox counts for its own group after %s",
  (op, attributes) => {
    const driver = new ScanDriver(attributes);
    driver.job({ op, queue: 1, messages: [{ group: "other", deduplicationId: "d" }] });
    const messages = [{ target: REMOTE, group: "acme" }, { target: REMOTE }];
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    expect(driver.scan({ action: "cancel-running" })).toMatchObject({ cancelled: 0, moving: 1 });
    expect(driver.scan({ group: "other" })).toMatchObject({ cancelled: 0, moving: 0 });
  },
);

test("cancelling a FIFO backlog whose keys have expired adds no marks to the deduplication records", () => {
  const driver = new ScanDriver(FIFO_QUEUE);
  const send = (group: string): void =>
    driver.sendMany(1_000, (at) => ({ group, deduplicationId: `${group}${at}` }), "sendFifoJobs");
  send("old");
  driver.advance(25 * HOUR);
  send("new");
  const before = driver.deduplicationBytes;
  driver.scan({ group: "old" });
  const between = driver.deduplicationBytes;
  driver.scan({ group: "new" });
  expect([between - before, driver.deduplicationBytes - between]).toEqual([0, 30_000]);
});

function addressOf(number: number, { queue = REMOTE, group = 1 } = {}): ParentAddress {
  return { group: groupId(group), queueId: queueId(queue), sequence: sequence(number) };
}

test("a place term selects the children of exactly its parents, and another term leaves the nested parents", () => {
  const driver = new ScanDriver({});
  const place = { ...addressOf(1), index: 0 };
  const others = [addressOf(2), addressOf(1, { queue: 98 }), addressOf(1, { group: 2 })];
  driver.send({ place }, { place, children: 0 }, { place, children: 1 }, {});
  driver.send(...others.map((parent) => ({ place: { ...parent, index: 0 } })));
  const term = { kind: "place", parents: [addressOf(1), addressOf(1, { queue: 97 })] } as const;
  expect(driver.scan({ filter: [{ kind: "place", parents: [] }] })).toMatchObject({ cancelled: 0 });
  expect(driver.scan({ filter: [term, { kind: "not-parent" }] })).toMatchObject({ cancelled: 1 });
  expect(driver.scan({ filter: [term] })).toMatchObject({ cancelled: 2 });
  expect(driver.take()).toEqual([4, 5, 6, 7]);
});

test("a place term spares the message that has replaced a child in its slot, and counts an heir in the outbox", () => {
  const driver = new ScanDriver({});
  const place = { ...addressOf(1), index: 0 };
  driver.send({ place }, { place: { ...place, index: 1 }, slot: "s" });
  const messages = [{ target: REMOTE, inheritsParent: true as const }];
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
  driver.send({ slot: "s" });
  const filter = [{ kind: "place", parents: [addressOf(1)] }] as const;
  expect(driver.scan({ filter })).toMatchObject({ cancelled: 0, moving: 1 });
  expect(driver.take()).toHaveLength(1);
});

test("a place term with more than 1,000 parents is malformed", () => {
  const results = [SCAN_PARENTS_MAX, SCAN_PARENTS_MAX + 1].map((length) => {
    const parents = Array.from({ length }, (_, at) => addressOf(at + 1));
    return validateCommand(encode({ filter: [{ kind: "place", parents }] })).ok;
  });
  expect(results).toEqual([true, false]);
});
