/** Violates each invariant in turn and expects the checker to report it, which proves that no check is vacuous. */

import { ByteWriter, groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { checkpoint, Driver, type UnitStore } from "../../../test/driver.ts";
import {
  FAIR,
  FIFO,
  FULL,
  HOUR,
  leasesOf,
  MOVED,
  OUTBOX,
  PLAIN,
  populatedDriver,
  send,
} from "../../../test/fixtures.ts";
import type { Key } from "../../format/keys.ts";
import { Core } from "../../state/core.ts";
import type { MoveTask, MoveTasks } from "../../state/moves/move-tasks.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import { IN_FLIGHT, READY, TOP } from "../../state/order/fair-state.ts";
import type { FifoState } from "../../state/order/fifo-state.ts";
import { setShipped } from "../../state/outbox-messages.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { CheckpointLoader } from "../checkpoints/checkpoint-loader.ts";
import { findViolation } from "./invariants.ts";

let store: UnitStore | undefined;

function load(): Core {
  if (store === undefined) {
    store = new Map();
    checkpoint(populatedDriver().machine, store, { mode: "full" });
  }
  const core = new Core(groupId(0));
  const loader = new CheckpointLoader(core);
  for (const [key, bytes] of store) expect(loader.unit(key, bytes)).toBeUndefined();
  expect(loader.finish()).toBeUndefined();
  return core;
}

interface Found {
  readonly page: QueuePage;
  readonly position: number;
  readonly reference: number;
}

function queueOf(core: Core, id: number): QueueState {
  const queue = core.queues.get(id);
  if (queue === undefined) throw new Error(`no queue ${id}`);
  return queue;
}

/** Returns the queue's messages that are in the given state, in sequence order. */
function all(core: Core, id: number, state: keyof typeof STATE): Found[] {
  return queueOf(core, id)
    .pages.all()
    .flatMap((page) =>
      Array.from({ length: page.used }, (_, position) => ({
        page,
        position,
        reference: referenceTo(page, position),
      })),
    )
    .filter(({ page, position }) => page.state(position) === STATE[state]);
}

function first(core: Core, id: number, state: keyof typeof STATE): Found {
  const [found] = all(core, id, state);
  if (found === undefined) throw new Error(`no ${state} message in queue ${id}`);
  return found;
}

function tail(core: Core, id: number): QueuePage {
  const page = queueOf(core, id).pages.last();
  if (page === undefined) throw new Error(`no page in queue ${id}`);
  return page;
}

/** The expected suffix of the report, and a function that violates one invariant. */
type Violation<Of> = readonly [suffix: string, corrupt: (of: Of, core: Core) => void];

function expectReported<Of>(of: (core: Core) => Of, [suffix, corrupt]: Violation<Of>): void {
  const core = load();
  corrupt(of(core), core);
  const found = findViolation(core) ?? "";
  expect(found.slice(-suffix.length)).toBe(suffix);
}

describe("machine invariants", () => {
  it("no violation is reported for valid states", () => {
    const core = load();
    expect(findViolation(core)).toBeUndefined();
    // Returned messages re-enter the outbox without a new lease, so outbox numbers may exceed the token counter.
    const queue = queueOf(core, OUTBOX);
    queue.nextOutboxNumber += 100;
    for (const { page, position } of all(core, OUTBOX, "outbox"))
      page.setLease(position, {
        token: page.token(position) + 100,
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

  it("no violation is reported while purged pages wait to be swept", () => {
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

  it.each<Violation<Core>>([
    ["queue 1 is in the id list but not in the queue map", (core) => core.queues.delete(PLAIN)],
    ["the id list does not contain every queue", (core) => core.queueOrder.pop()],
    ["messages in total, counted 64", (core) => (core.stored += 1)],
    [
      "but 5 are leased or delayed",
      (core) => {
        const { page, position } = first(core, PLAIN, "leased");
        core.deadlines.remove(page, position);
      },
    ],
  ])("the machine check reports: %s", (...violation) => expectReported((core) => core, violation));

  it("the machine check reports an empty deadline index that has a deadline", () => {
    const core = new Core(groupId(0));
    expect(findViolation(core)).toBeUndefined();
    Object.defineProperty(core.deadlines, "dueAt", { value: 5 });
    expect(findViolation(core)).toBe("the empty deadline index has a deadline");
  });

  interface Moves {
    readonly tasks: MoveTasks;
    readonly running: MoveTask;
  }

  it.each<Violation<Moves>>([
    ["move tasks exist for missing queue 77", ({ running }, core) => core.moves.start(77, running)],
    [
      "a move task other than the newest is running",
      ({ tasks, running }) => tasks.tasks.unshift(running),
    ],
    [
      "a move task includes unassigned sequence numbers",
      ({ tasks, running }) => {
        tasks.tasks = [{ ...running, horizon: running.horizon + 1 }];
      },
    ],
    ["a move task's last step is in the future", ({ running }) => (running.steppedAt = 3_001)],
    ["the number of running move tasks is wrong", ({ running }) => (running.status = "completed")],
  ])("the move task check reports: %s", (...violation) => {
    expectReported((core) => {
      const tasks = core.moves.of(MOVED);
      if (tasks?.running === undefined) throw new Error("no move task is running");
      return { tasks, running: tasks.running };
    }, violation);
  });
});

describe("queue invariants", () => {
  it.each<Violation<Core>>([
    [
      "a page belongs to another queue",
      (core) => {
        const queue = queueOf(core, FAIR);
        const start = { number: 99, queue, size: 16, firstSequence: 1_000, baseSecond: 0 };
        queueOf(core, PLAIN).pages.push(core.pool.allocate(start));
      },
    ],
    [
      "pages are out of order",
      (core) => {
        Object.defineProperty(tail(core, PLAIN), "firstSequence", { value: 16 });
      },
    ],
    [
      "queue 1: an empty page was not freed",
      (core) => (first(core, PLAIN, "leased").page.live = 0),
    ],
    ["queue 7: an empty page was not freed", (core) => (tail(core, FULL).live = 0)],
    [
      "the open page does not end at the next sequence number",
      (core) => (queueOf(core, PLAIN).nextSequence += 1),
    ],
    [
      "a page includes unassigned sequence numbers",
      (core) => (queueOf(core, FULL).nextSequence -= 1),
    ],
    [
      "2 receive counts in the table, counted 1",
      (core) => queueOf(core, PLAIN).countsInTable.set(99, 64),
    ],
    [
      "2 failure reasons in the table, counted 1",
      (core) => queueOf(core, PLAIN).failures.set(99, "no"),
    ],
    ["available is 27, counted 26", (core) => (queueOf(core, PLAIN).available += 1)],
    ["inFlight is 2, counted 1", (core) => (queueOf(core, PLAIN).inFlight += 1)],
    ["delayed is 2, counted 1", (core) => (queueOf(core, PLAIN).delayed += 1)],
    ["outbox is 3, counted 2", (core) => (queueOf(core, OUTBOX).outbox += 1)],
    [
      "the outbox lanes do not match the outbox count",
      (core) => queueOf(core, OUTBOX).lanes?.get(9)?.remove(1),
    ],
    ["message 77 is not in the outbox", (core) => queueOf(core, OUTBOX).lanes?.get(9)?.push(77)],
    [
      "message 1 has the wrong outbox number",
      (core) => queueOf(core, OUTBOX).lanes?.get(9)?.push(1),
    ],
    ["message 2 is not in the outbox", (core) => queueOf(core, FIFO).lanes?.get(9)?.push(2)],
    [
      "the count of moves in the outbox is wrong",
      (core) => (queueOf(core, OUTBOX).outboxMoves += 1),
    ],
    [
      "disagrees with the shipments in flight",
      (core) => setShipped(core, first(core, OUTBOX, "outbox"), true),
    ],
  ])("the queue check reports: %s", (...violation) => expectReported((core) => core, violation));

  it.each<[keyof typeof STATE, number]>([
    ["delayed", PLAIN],
    ["fresh", PLAIN],
    ["redelivered", PLAIN],
    ["leased", PLAIN],
    ["outbox", OUTBOX],
    ["dead", FIFO],
    ["fresh", FAIR],
  ])("the page check reports a wrong ready bit for a %s message", (state, id) => {
    for (const [redelivered, bitmap] of [
      [false, "fresh"],
      [true, "redelivered"],
    ] as const) {
      const core = load();
      const { page, position } = first(core, id, state);
      const isIn = page.isReady(position, redelivered);
      expect(isIn).toBe(state === bitmap && id !== FAIR);
      if (isIn) page.clearReady(position, redelivered);
      else page.setReady(position, redelivered);
      const name = `message ${page.firstSequence + position} (${state})`;
      expect(findViolation(core)).toBe(`queue ${id}: ${name} disagrees with the ${bitmap} bitmap`);
    }
  });

  const lease = { token: 1, leaseMs: 0, firstReceived: 1, count: 1 };

  it.each<Violation<Found>>([
    ["a page has 17 live messages, counted 16", ({ page }) => (page.live += 1)],
    ["a page has the wrong count of fresh messages", ({ page }) => (page.freshCount += 1)],
    [
      "a page has the wrong count of redelivered messages",
      ({ page }) => (page.redeliveredCount += 1),
    ],
    ["refers to a log entry that has not been applied", (_, core) => (core.appliedIndex -= 1)],
    ["was enqueued in the future", (_, core) => (core.now -= 1)],
    ["is older than its page's lower bound", ({ page }) => (page.oldestSecond += 1)],
    [
      "is older than its queue's lower bound",
      ({ page }) => (page.queue.oldestSecond = page.oldestSecond + 1),
    ],
    [
      "has a lease but a receive count of 0",
      ({ page, position }) => page.setLease(position, { ...lease, count: 0 }),
    ],
    [
      "has a lower receive count than on arrival",
      ({ page, position }) => {
        const origin = { queue: 1, sequence: 1, source: 1, enqueuedSecond: 1, countOnArrival: 2 };
        page.setOrigin(position, origin);
        page.setLease(position, lease);
      },
    ],
    [
      "has a fencing token that has not been issued",
      ({ page, position }) => {
        page.setLease(position, { ...lease, token: page.queue.nextToken });
      },
    ],
  ])("the page and message checks report: %s", (...violation) => {
    expectReported((core) => first(core, PLAIN, "fresh"), violation);
  });
});

const NEW_KEY: Key = new Uint32Array([1, 2, 3, 4]);

describe("fair queue invariants", () => {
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
    const busy = leased.page.group(leased.position);
    const idle = [...fair.tenants.all()].find((tenant) => tenant !== busy) ?? 0;
    return { fair, ready: first(core, FAIR, "fresh"), busy, idle };
  }

  it.each<Violation<Of>>([
    ["a message group has no messages", ({ fair }) => fair.tenants.open(NEW_KEY)],
    ["a message belongs to a missing group", ({ ready }) => ready.page.setGroup(ready.position, 9)],
    ["group 1 has 4 messages, counted 3", ({ fair, busy }) => fair.tenants.retain(busy)],
    [
      "group 2 has 3 ready messages, counted 2",
      ({ fair, idle }) => fair.tenants.setWord(idle, READY, 3),
    ],
    ["group 2 has the wrong in-flight count", ({ fair, idle }) => fair.changeInFlight(idle, 1)],
    [
      "group 2 has the wrong first ready message",
      ({ fair, idle, ready }) => {
        fair.tenants.setWord(idle, TOP, ready.reference);
      },
    ],
    [
      "the first ready message across all groups is wrong",
      ({ fair, busy }) => fair.exclude([busy]),
    ],
    [
      "a page has the wrong count of grouped ready messages",
      ({ ready }) => (ready.page.groupedReady += 1),
    ],
    ["a group has a turn that has not been assigned", ({ fair, idle }) => fair.setTurn(idle, 99)],
    [
      "a group with ready messages is missing from the heap of turns",
      ({ fair, idle }) => fair.level("normal")?.byTurn.remove(idle),
    ],
    [
      "the heap of turns is out of order",
      ({ fair, idle }, core) => fair.tenants.setTicket(idle, queueOf(core, FAIR).nextToken),
    ],
    [
      "the count of the groups' leases is wrong",
      ({ fair }) => {
        fair.groupedInFlight += 1;
      },
    ],
    [
      "the noisy groups are 1, but the heap reports ",
      ({ fair, idle }, core) => {
        const queue = queueOf(core, FAIR);
        queue.attributes = {
          ...queue.attributes,
          fairness: { inFlightMin: 1, inFlightPercent: 10 },
        };
        // Move the idle group to the top of the in-flight heap, then reset its count to 0.
        for (let i = 0; i < 5; i++) fair.changeInFlight(idle, 1);
        fair.tenants.setWord(idle, IN_FLIGHT, 0);
      },
    ],
  ])("the fair queue check reports: %s", (...violation) => expectReported(fairOf, violation));
});

describe("FIFO queue invariants", () => {
  interface Of {
    readonly fifo: FifoState;
    /** The first two messages of the group that is served next. */
    readonly one: Found;
    readonly two: Found;
    readonly group: number;
    /** The group that is served second, and a group that is locked because its first message is leased. */
    readonly next: number;
    readonly locked: number;
  }

  function fifoOf(core: Core): Of {
    const { fifo } = queueOf(core, FIFO);
    const leased = first(core, FIFO, "leased");
    const group = fifo?.groups.roundFirst ?? 0;
    const [one, two] = all(core, FIFO, "fresh").filter(
      ({ page, position }) => page.group(position) === group,
    );
    if (fifo === undefined || one === undefined || two === undefined) throw new Error("no groups");
    const locked = leased.page.group(leased.position);
    return { fifo, one, two, group, next: fifo.groups.nextInRound(group), locked };
  }

  function addRecord(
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

  it.each<Violation<Of>>([
    ["its groups hold 8 messages, but it stores 7", ({ fifo, group }) => fifo.groups.retain(group)],
    [
      "not every message is linked into its group's message list",
      ({ fifo, one, group }) => {
        one.page.setNext(one.position, NO_REFERENCE);
        fifo.groups.setLast(group, one.reference);
      },
    ],
    [
      "links to a deleted or outbox message",
      ({ two }, core) => {
        two.page.setNext(two.position, first(core, FIFO, "outbox").reference);
      },
    ],
    [
      "links to a deleted or outbox message",
      ({ two }, core) => {
        two.page.setNext(two.position, first(core, FIFO, "dead").reference);
      },
    ],
    [
      "links to a message of another group",
      ({ two, next }) => two.page.setGroup(two.position, next),
    ],
    ["has a broken backward link", ({ two }) => two.page.setPrevious(two.position, NO_REFERENCE)],
    [
      "is out of order",
      ({ fifo, one, two, group }) => {
        fifo.groups.setFirst(group, two.reference);
        two.page.setLinks(two.position, NO_REFERENCE, one.reference);
        one.page.setLinks(one.position, two.reference, NO_REFERENCE);
        fifo.groups.setLast(group, one.reference);
      },
    ],
    [
      "has the wrong last message",
      ({ fifo, one, group }) => fifo.groups.setLast(group, one.reference),
    ],
    ["has no messages", ({ fifo }) => fifo.groups.open(NEW_KEY)],
    [
      "has a message count below the length of its message list",
      ({ fifo, group }) => fifo.groups.release(group),
    ],
    [
      "has a ready first message but no round-robin position",
      ({ fifo, group }) => fifo.groups.leaveRound(group),
    ],
    [
      "has a round-robin position but no ready first message",
      ({ fifo, locked }) => fifo.groups.joinRound(locked, fifo.nextTicket),
    ],
    [
      "has a round-robin position that has not been assigned",
      ({ fifo, next }) => (fifo.nextTicket = fifo.groups.ticket(next)),
    ],
    [
      "the round-robin list is out of order",
      ({ fifo, group, next }) => {
        fifo.groups.leaveRound(group);
        fifo.groups.joinRound(group, fifo.groups.ticket(next));
      },
    ],
    [
      "2 groups in the round-robin list, counted 1",
      ({ fifo, group }) => fifo.groups.setWord(group, 9, 0),
    ],
    [
      "a group with a position is missing from the round-robin list",
      ({ fifo, group }) => {
        fifo.groups.leaveRound(group);
        fifo.groups.setWord(group, 4, 1);
      },
    ],
    ["a deduplication or attempt record is from the future", addRecord(3_001, [1])],
    ["a deduplication record has an invalid sequence number", addRecord(3_000, [9])],
    ["a deduplication record has an invalid sequence number", addRecord(3_000, [0])],
    ["a deduplication record has an invalid sequence number", addRecord(3_000, [])],
    ["a deduplication record has an invalid sequence number", addRecord(3_000, [1, 1])],
    ["a receive attempt record is malformed", addRecord(3_000, [1], "attempts")],
  ])("the FIFO queue check reports: %s", (...violation) => expectReported(fifoOf, violation));
});
