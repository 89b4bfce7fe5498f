/** Violates each invariant in turn and expects the checker to report it, which proves that no check is vacuous. */
import { ByteWriter, groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { checkpoint, Driver, type UnitStore } from "../test/driver.ts";
import {
  FAIR,
  FIFO,
  FULL,
  HOUR,
  LETTERS,
  leasesOf,
  lived,
  MOVED,
  PLAIN,
  send,
} from "../test/lived.ts";
import { Core } from "./core.ts";
import { findViolation } from "./invariants.ts";
import type { FairState } from "./order/fair-state.ts";
import { TOP } from "./order/fair-state.ts";
import type { FifoState } from "./order/fifo-state.ts";
import { PLACE } from "./pages/page.ts";
import { NO_REFERENCE, referenceTo } from "./pages/page-pool.ts";
import type { QueuePage, QueueState } from "./queue.ts";
import type { Key } from "./remembered/key-index.ts";
import type { MoveTask, MoveTasks } from "./remembered/move-tasks.ts";
import { Loader } from "./remembered/snapshot.ts";

let store: UnitStore | undefined;

function load(): Core {
  if (store === undefined) {
    store = new Map();
    checkpoint(lived().machine, store, { mode: "full" });
  }
  const core = new Core(groupId(0));
  const loader = new Loader(core);
  for (const [key, bytes] of store) expect(loader.unit(key, bytes)).toBeUndefined();
  expect(loader.finish()).toBeUndefined();
  return core;
}

interface Found {
  readonly page: QueuePage;
  readonly slot: number;
  readonly reference: number;
}

function queueOf(core: Core, id: number): QueueState {
  const queue = core.queues.get(id);
  if (queue === undefined) throw new Error(`no queue ${id}`);
  return queue;
}

/** Returns the queue's messages that are in the given state, in sequence order. */
function all(core: Core, id: number, place: keyof typeof PLACE): Found[] {
  return queueOf(core, id)
    .pages.all()
    .flatMap((page) =>
      Array.from({ length: page.used }, (_, slot) => ({
        page,
        slot,
        reference: referenceTo(page, slot),
      })),
    )
    .filter(({ page, slot }) => page.place(slot) === PLACE[place]);
}

function first(core: Core, id: number, place: keyof typeof PLACE): Found {
  const [found] = all(core, id, place);
  if (found === undefined) throw new Error(`no message ${place} in queue ${id}`);
  return found;
}

function tail(core: Core, id: number): QueuePage {
  const page = queueOf(core, id).pages.last();
  if (page === undefined) throw new Error(`no page in queue ${id}`);
  return page;
}

/** The expected suffix of the report, and a function that violates one invariant. */
type Break<Of> = readonly [told: string, damage: (of: Of, core: Core) => void];

function expectTold<Of>(of: (core: Core) => Of, [told, damage]: Break<Of>): void {
  const core = load();
  damage(of(core), core);
  const found = findViolation(core) ?? "";
  expect(found.slice(-told.length)).toBe(told);
}

describe("the check of a machine", () => {
  it("finds nothing wrong with what is right", () => {
    const core = load();
    expect(findViolation(core)).toBeUndefined();
    // Returned messages re-enter the outbox without a new lease, so outbox numbers may exceed the token counter.
    const queue = queueOf(core, LETTERS);
    queue.outboxFirst += 100;
    for (const { page, slot } of all(core, LETTERS, "outbox"))
      page.setLease(slot, {
        token: page.token(slot) + 100,
        leaseMs: 0,
        firstReceived: 1,
        count: 1,
      });
    expect(findViolation(core)).toBeUndefined();
    // With a threshold of 100 %, a group is not noisy even if it holds every in-flight message.
    const fair = queueOf(core, FAIR);
    fair.attributes = { ...fair.attributes, fairness: { inFlightMin: 2, inFlightPercent: 100 } };
    expect(findViolation(core)).toBeUndefined();
  });

  it("waits for the sweep of purged messages", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    for (let i = 0; i < 6; i++) driver.run([send(1, 1_000)]);
    for (let i = 0; i < 70; i++) leasesOf(driver, 1, 1, 0);
    const leases = leasesOf(driver, 1, 1_000, HOUR).slice(0, 5);
    driver.run([{ op: "fail", queue: 1, leases }]);
    driver.run([{ op: "purge", queue: 1 }]);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    expect(driver.machine.sweep(100)).toBe(false);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });

  it.each<Break<Core>>([
    ["queue 1 is in the order and not in the table", (core) => core.queues.delete(PLAIN)],
    ["the order of queues is not complete", (core) => core.queueOrder.pop()],
    ["messages in all, counted 64", (core) => (core.stored += 1)],
    [
      "and 5 are leased or delayed",
      (core) => {
        const { page, slot, reference } = first(core, PLAIN, "leased");
        core.wheel.remove(reference, page.visibleAt(slot));
      },
    ],
  ])("tells that %s", (...broken) => expectTold((core) => core, broken));

  it("tells of an empty wheel that has a deadline", () => {
    const core = new Core(groupId(0));
    expect(findViolation(core)).toBeUndefined();
    Object.defineProperty(core.wheel, "nextDeadline", { value: () => 5 });
    expect(findViolation(core)).toBe("an empty wheel has a deadline");
  });

  interface Moves {
    readonly tasks: MoveTasks;
    readonly running: MoveTask;
  }

  it.each<Break<Moves>>([
    [
      "move tasks of queue 77, which is not there",
      ({ running }, core) => core.moves.start(77, running),
    ],
    ["an older move task runs", ({ tasks, running }) => tasks.tasks.unshift(running)],
    [
      "a move task of messages from the future",
      ({ tasks, running }) => {
        tasks.tasks = [{ ...running, horizon: running.horizon + 1 }];
      },
    ],
    ["a move task from the future", ({ running }) => (running.steppedAt = 3_001)],
    ["the running move tasks are miscounted", ({ running }) => (running.status = "completed")],
  ])("tells of %s", (...broken) => {
    expectTold((core) => {
      const tasks = core.moves.of(MOVED);
      if (tasks?.running === undefined) throw new Error("no move runs");
      return { tasks, running: tasks.running };
    }, broken);
  });
});

describe("the check of a queue", () => {
  it.each<Break<Core>>([
    [
      "a page of another queue",
      (core) => {
        const queue = queueOf(core, FAIR);
        const start = { number: 99, queue, size: 16, firstSequence: 1_000, baseSecond: 0 };
        queueOf(core, PLAIN).pages.push(core.pool.allocate(start));
      },
    ],
    [
      "pages out of order",
      (core) => {
        Object.defineProperty(tail(core, PLAIN), "firstSequence", { value: 16 });
      },
    ],
    [
      "queue 1: an empty page was not freed",
      (core) => (first(core, PLAIN, "leased").page.live = 0),
    ],
    ["queue 7: an empty page was not freed", (core) => (tail(core, FULL).live = 0)],
    ["the tail is not where it ends", (core) => (queueOf(core, PLAIN).nextSequence += 1)],
    ["a message from the future", (core) => (queueOf(core, FULL).nextSequence -= 1)],
    [
      "2 receive counts in the table, counted 1",
      (core) => queueOf(core, PLAIN).countsInTable.set(99, 64),
    ],
    ["2 reasons in the table, counted 1", (core) => queueOf(core, PLAIN).failures.set(99, "no")],
    ["available is 27, counted 26", (core) => (queueOf(core, PLAIN).available += 1)],
    ["inFlight is 2, counted 1", (core) => (queueOf(core, PLAIN).inFlight += 1)],
    ["delayed is 2, counted 1", (core) => (queueOf(core, PLAIN).delayed += 1)],
    ["outbox is 3, counted 2", (core) => (queueOf(core, LETTERS).outbox += 1)],
    [
      "the outbox's order is not complete",
      (core) => queueOf(core, LETTERS).outboxSequences.push(1),
    ],
    ["message 77 is not in the outbox", (core) => (queueOf(core, LETTERS).outboxSequences[0] = 77)],
    [
      "message 2 has another outbox number",
      (core) => queueOf(core, LETTERS).outboxSequences.reverse(),
    ],
    ["message 2 is not in the outbox", (core) => (queueOf(core, FIFO).outboxSequences[0] = 2)],
  ])("tells of %s", (...broken) => expectTold((core) => core, broken));

  it.each<[keyof typeof PLACE, number]>([
    ["delayed", PLAIN],
    ["fresh", PLAIN],
    ["redelivered", PLAIN],
    ["leased", PLAIN],
    ["outbox", LETTERS],
    ["dead", FIFO],
    ["fresh", FAIR],
  ])("tells of a message %s that its page has among others", (place, id) => {
    for (const [redelivered, others] of [
      [false, "fresh"],
      [true, "redelivered"],
    ] as const) {
      const core = load();
      const { page, slot } = first(core, id, place);
      const isIn = page.isReady(slot, redelivered);
      expect(isIn).toBe(place === others && id !== FAIR);
      if (isIn) page.clearReady(slot, redelivered);
      else page.setReady(slot, redelivered);
      const name = `message ${page.firstSequence + slot} (${place})`;
      expect(findViolation(core)).toBe(`queue ${id}: ${name} disagrees with the ${others}`);
    }
  });

  const lease = { token: 1, leaseMs: 0, firstReceived: 1, count: 1 };

  it.each<Break<Found>>([
    ["a page has 17 live messages, counted 16", ({ page }) => (page.live += 1)],
    ["a page miscounts its fresh", ({ page }) => (page.freshCount += 1)],
    ["a page miscounts its redelivered", ({ page }) => (page.redeliveredCount += 1)],
    ["has a body from the future", (_, core) => (core.appliedIndex -= 1)],
    ["was enqueued in the future", (_, core) => (core.now -= 1)],
    ["is older than its page", ({ page }) => (page.oldestSecond += 1)],
    ["is older than its queue", ({ page }) => (page.queue.oldestSecond = page.oldestSecond + 1)],
    ["has a lease and no receive", ({ page, slot }) => page.setLease(slot, { ...lease, count: 0 })],
    [
      "was received less often than on its arrival",
      ({ page, slot }) => {
        const origin = { queue: 1, sequence: 1, source: 1, enqueuedSecond: 1, countOnArrival: 2 };
        page.setOrigin(slot, origin);
        page.setLease(slot, lease);
      },
    ],
    [
      "has a token from the future",
      ({ page, slot }) => {
        page.setLease(slot, { ...lease, token: page.queue.nextToken });
      },
    ],
  ])("tells of a message or page that %s", (...broken) => {
    expectTold((core) => first(core, PLAIN, "fresh"), broken);
  });
});

const NEW_KEY: Key = new Uint32Array([1, 2, 3, 4]);

describe("the check of a fair queue", () => {
  interface Of {
    readonly fair: FairState;
    readonly ready: Found;
    /** The group that has messages in flight, and the group that has none. */
    readonly busy: number;
    readonly idle: number;
  }

  function fairOf(core: Core): Of {
    const { fair } = queueOf(core, FAIR);
    if (fair === undefined) throw new Error("no groups");
    const leased = first(core, FAIR, "leased");
    const busy = leased.page.group(leased.slot);
    const idle = [...fair.tenants.all()].find((tenant) => tenant !== busy) ?? 0;
    return { fair, ready: first(core, FAIR, "fresh"), busy, idle };
  }

  it.each<Break<Of>>([
    ["a group without messages", ({ fair }) => fair.tenants.open(NEW_KEY)],
    ["a message of a group that is not there", ({ ready }) => ready.page.setGroup(ready.slot, 9)],
    ["group 1 holds 4, not 3", ({ fair, busy }) => fair.tenants.hold(busy)],
    ["group 2 has ready 3, not 2", ({ fair, idle }) => fair.tenants.setWord(idle, TOP + 1, 3)],
    ["group 2 miscounts what is in flight", ({ fair, idle }) => fair.changeInFlight(idle, 1)],
    [
      "group 2 has another first message",
      ({ fair, idle, ready }) => {
        fair.tenants.setWord(idle, TOP, ready.reference);
      },
    ],
    ["another message is first of all groups'", ({ fair, busy }) => fair.putAside([busy])],
    ["a page miscounts its grouped", ({ ready }) => (ready.page.groupedReady += 1)],
    [
      "the noisy groups are 1, not ",
      ({ fair, idle }) => {
        // Move the idle group to the top of the in-flight heap, then reset its count to 0.
        for (let i = 0; i < 5; i++) fair.changeInFlight(idle, 1);
        fair.tenants.setWord(idle, TOP + 2, 0);
      },
    ],
  ])("tells of %s", (...broken) => expectTold(fairOf, broken));
});

describe("the check of a FIFO queue", () => {
  interface Of {
    readonly fifo: FifoState;
    /** The first two messages of the group at the front of the round. */
    readonly one: Found;
    readonly two: Found;
    readonly group: number;
    /** The second group in the round, and a group that is locked by its leased first message. */
    readonly next: number;
    readonly locked: number;
  }

  function fifoOf(core: Core): Of {
    const { fifo } = queueOf(core, FIFO);
    const leased = first(core, FIFO, "leased");
    const group = fifo?.groups.roundFirst ?? 0;
    const [one, two] = all(core, FIFO, "fresh").filter(
      ({ page, slot }) => page.group(slot) === group,
    );
    if (fifo === undefined || one === undefined || two === undefined) throw new Error("no groups");
    const locked = leased.page.group(leased.slot);
    return { fifo, one, two, group, next: fifo.groups.nextInRound(group), locked };
  }

  function remember(
    now: number,
    words: readonly number[],
    log: "deduplications" | "attempts" = "deduplications",
  ) {
    return ({ fifo }: Of): void => {
      const writer = new ByteWriter();
      for (const word of words) writer.u48(word);
      fifo[log].record(NEW_KEY, now, writer.take());
    };
  }

  it.each<Break<Of>>([
    ["its groups hold 8 messages of 7", ({ fifo, group }) => fifo.groups.hold(group)],
    [
      "not every message is in its group's chain",
      ({ fifo, one, group }) => {
        one.page.setNext(one.slot, NO_REFERENCE);
        fifo.groups.setLast(group, one.reference);
      },
    ],
    [
      "has one that is not there",
      ({ two }, core) => {
        two.page.setNext(two.slot, first(core, FIFO, "outbox").reference);
      },
    ],
    [
      "has one that is not there",
      ({ two }, core) => {
        two.page.setNext(two.slot, first(core, FIFO, "dead").reference);
      },
    ],
    ["has a message of another", ({ two, next }) => two.page.setGroup(two.slot, next)],
    ["has a torn chain", ({ two }) => two.page.setPrevious(two.slot, NO_REFERENCE)],
    [
      "is out of order",
      ({ fifo, one, two, group }) => {
        fifo.groups.setFirst(group, two.reference);
        two.page.setLinks(two.slot, NO_REFERENCE, one.reference);
        one.page.setLinks(one.slot, two.reference, NO_REFERENCE);
        fifo.groups.setLast(group, one.reference);
      },
    ],
    [
      "has another last message",
      ({ fifo, one, group }) => fifo.groups.setLast(group, one.reference),
    ],
    ["has no messages", ({ fifo }) => fifo.groups.open(NEW_KEY)],
    ["holds fewer messages than its chain", ({ fifo, group }) => fifo.groups.letGo(group)],
    ["has no turn", ({ fifo, group }) => fifo.groups.leaveRound(group)],
    ["has a turn", ({ fifo, locked }) => fifo.groups.joinRound(locked, fifo.nextTurn)],
    ["has a turn of the future", ({ fifo, next }) => (fifo.nextTurn = fifo.groups.turn(next))],
    [
      "the round is out of order",
      ({ fifo, group, next }) => {
        fifo.groups.leaveRound(group);
        fifo.groups.joinRound(group, fifo.groups.turn(next));
      },
    ],
    ["2 groups in the round, counted 1", ({ fifo, group }) => fifo.groups.setWord(group, 9, 0)],
    [
      "a group with a turn is not in the round",
      ({ fifo, group }) => {
        fifo.groups.leaveRound(group);
        fifo.groups.setWord(group, 4, 1);
      },
    ],
    ["remembers something of the future", remember(3_001, [1])],
    ["remembers a message of the future", remember(3_000, [9])],
    ["remembers a message of the future", remember(3_000, [0])],
    ["remembers a message of the future", remember(3_000, [])],
    ["remembers a message of the future", remember(3_000, [1, 1])],
    ["remembers a malformed grant", remember(3_000, [1], "attempts")],
  ])("tells of a group, or a round, that %s", (...broken) => expectTold(fifoOf, broken));
});
