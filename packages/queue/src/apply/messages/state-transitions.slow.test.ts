/**
 * Tests message state transitions in standard, fair and FIFO queues against a list model, and the life cycle of pages.
 */

import { groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { DEFAULT_ATTRIBUTES } from "../../format/queues/attributes.ts";
import { Core } from "../../state/core.ts";
import { FifoState } from "../../state/order/fifo-state.ts";
import { NO_REFERENCE, positionOf } from "../../state/pages/page-pool.ts";
import { type QueuePage, QueueState } from "../../state/queue.ts";
import { MARK } from "../../state/units/units.ts";
import { HeaderUnit } from "../../views/checkpoints/header-unit.ts";
import { findViolation } from "../../views/invariants/invariants.ts";
import { runHousekeeping } from "../entries/housekeeping.ts";
import { joinTenant } from "../order/fair.ts";
import { joinGroup } from "../order/fifo.ts";
import { deleteFromOutbox, putOutbox, type Returned, returnToQueue } from "../outbox/outbox.ts";
import { grant } from "../receives/granting.ts";
import {
  appendMessage,
  deleteMessage,
  detach,
  openPage,
  putDelayed,
  putReady,
} from "./state-transitions.ts";

type Kind = "plain" | "fair" | "fifo";

interface Message {
  readonly sequence: number;
  /** 0 if the message has no group. */
  readonly group: number;
  readonly second: number;
  state: "detached" | "delayed" | "ready" | "leased" | "outbox";
  /** When the delay or lease ends. */
  until: number;
  received: boolean;
}

const RETENTION_SECONDS = 300;

function keyOf(group: number): Key {
  return new Uint32Array([group, 0, 0, 1]);
}

/** The reference model: a plain list of messages that is scanned for every query. */
class Model {
  messages: Message[] = [];
  /** The groups of a FIFO queue whose head is ready, in round-robin order. */
  readonly round: number[] = [];
  /** Whether long polls should have been woken. */
  woken = false;
  readonly #kind: Kind;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  move(message: Message, state: Message["state"]): void {
    message.state = state;
    if (this.#kind === "fifo") this.#updateRound(message.group);
    else if (state === "ready") this.woken = true;
  }

  delete(message: Message): void {
    if (message.state !== "outbox") this.move(message, "detached");
    this.messages.splice(this.messages.indexOf(message), 1);
    if (this.#kind === "fifo") this.#updateRound(message.group);
  }

  #updateRound(group: number): void {
    const index = this.round.indexOf(group);
    if (this.chain(group)[0]?.state !== "ready") {
      if (index >= 0) this.round.splice(index, 1);
    } else if (index < 0) {
      this.round.push(group);
      this.woken = true;
    }
  }

  chain(group: number): Message[] {
    return this.messages.filter((each) => each.group === group && each.state !== "outbox");
  }

  in(state: Message["state"]): Message[] {
    return this.messages.filter((each) => each.state === state);
  }

  /** Returns the ready messages in the order of a standard queue: redelivered before fresh, then by sequence number. */
  ready(without: readonly number[] = []): Message[] {
    const ready = this.in("ready").filter(({ group }) => !without.includes(group));
    return [...ready.filter((each) => each.received), ...ready.filter((each) => !each.received)];
  }

  /** Returns the next messages to be received. For a standard queue, the first ungrouped and the first grouped one. */
  heads(): (number | undefined)[] {
    if (this.#kind === "fifo") return [this.chain(this.round[0] ?? -1)[0]?.sequence];
    const ready = this.ready();
    const heads = [ready.find(({ group }) => group === 0), ready.find(({ group }) => group > 0)];
    return heads.map((message) => message?.sequence);
  }

  /** Expires delays and leases, then enforces retention. */
  runHousekeeping(now: number): void {
    const timed = [...this.in("delayed"), ...this.in("leased")].filter(({ until }) => until <= now);
    for (const message of timed.sort((a, b) => a.until - b.until || a.sequence - b.sequence)) {
      this.move(message, "detached");
      this.move(message, "ready");
    }
    const before = Math.floor(now / 1_000) - RETENTION_SECONDS;
    for (const message of [...this.messages])
      if (message.second < before && message.state !== "outbox") this.delete(message);
  }
}

/** A queue and its model, to which every operation is applied alike. */
class QueueWithModel {
  readonly core = new Core(groupId(0));
  readonly queue = new QueueState(queueId(1));
  readonly model: Model;
  readonly outbox: Message[] = [];

  constructor(kind: Kind) {
    const { core, queue } = this;
    queue.attributes = { ...DEFAULT_ATTRIBUTES, retentionMs: RETENTION_SECONDS * 1_000 };
    if (kind === "fifo") queue.fifo = new FifoState(core, queue.id);
    core.addQueue(queue);
    core.appliedIndex = 1;
    this.model = new Model(kind);
  }

  at({ sequence }: Message): { page: QueuePage; position: number } {
    const page = this.queue.find(sequence);
    if (page === undefined) throw new Error(`message ${sequence} does not exist`);
    return { page, position: sequence - page.firstSequence };
  }

  send(group: number, delayMs: number): void {
    const { core, queue, model } = this;
    const second = Math.floor(core.now / 1_000);
    const sequence = queue.nextSequence;
    const page = openPage(core, queue, 1, second);
    const position = appendMessage(core, page, { entry: 1, offset: 16, sizeClass: 1 });
    expect(page.firstSequence + position).toBe(sequence);
    const until = core.now + delayMs;
    const message: Message = { sequence, group, second, state: "detached", until, received: false };
    model.messages.push(message);
    if (queue.fifo !== undefined) joinGroup(core.pool, page, position, keyOf(group));
    else if (group > 0) joinTenant(core, page, position, keyOf(group));
    if (delayMs > 0) putDelayed(core, page, position, until);
    else putReady(core, page, position);
    model.move(message, delayMs > 0 ? "delayed" : "ready");
  }

  grant(message: Message, leaseMs: number): void {
    const { page, position } = this.at(message);
    grant(this.core, page, position, leaseMs);
    this.model.move(message, "leased");
    message.received = true;
    message.until = this.core.now + leaseMs;
  }

  delete(message: Message): void {
    const { page, position } = this.at(message);
    detach(this.core, page, position);
    deleteMessage(this.core, page, position);
    this.model.delete(message);
  }

  toOutbox(message: Message): void {
    const { page, position } = this.at(message);
    detach(this.core, page, position);
    this.model.move(message, "detached");
    putOutbox(this.core, { page, position }, 9, "dead-letter");
    this.model.move(message, "outbox");
    this.outbox.push(message);
  }

  /** Removes messages from the front of the outbox, and either deletes or requeues them. */
  fromOutbox(count: number, returned: boolean): void {
    const { core, model } = this;
    const returnedLast: Returned = new Map();
    for (const message of this.outbox.splice(0, count)) {
      expect(this.queue.lanes?.get(9)?.at(0)).toBe(message.sequence);
      if (!returned) {
        deleteFromOutbox(core, this.at(message));
        model.delete(message);
        continue;
      }
      returnToQueue(core, this.at(message), returnedLast);
      model.move(message, "detached");
      model.move(message, "ready");
    }
  }

  passTime(ms: number): void {
    this.core.now += ms;
    runHousekeeping(this.core);
    this.model.runHousekeeping(this.core.now);
  }

  sequenceOf(reference: number): number | undefined {
    if (reference === NO_REFERENCE) return undefined;
    return this.core.pool.pageOf(reference).firstSequence + positionOf(reference);
  }

  /** The queue's counterpart of `Model.heads`. */
  heads(): (number | undefined)[] {
    const { fifo, fair, pages } = this.queue;
    if (fifo !== undefined) {
      const { groups } = fifo;
      return [groups.roundFirst > 0 ? this.sequenceOf(groups.first(groups.roundFirst)) : undefined];
    }
    const redeliveredPage = pages.firstReady(true);
    const page = redeliveredPage ?? pages.firstReady(false);
    const plain = page && page.firstSequence + page.nextReady(0, redeliveredPage !== undefined);
    const level = fair?.level("normal");
    return [plain, level && this.sequenceOf(level.firstOfAll())];
  }

  expectSame(): void {
    const { core, queue, model } = this;
    const states = ["ready", "leased", "delayed", "outbox"] as const;
    const counted = states.map((state) => model.in(state).length);
    const expected = [...counted, model.messages.length, model.woken, ...model.heads()];
    const { available, inFlight, delayed, outbox } = queue;
    const found = [available, inFlight, delayed, outbox, core.stored, core.woken.length > 0];
    expect([...found, ...this.heads()].join()).toBe(expected.join());
    core.woken = [];
    queue.woken = false;
    model.woken = false;
  }
}

function step(fixture: QueueWithModel, kind: Kind, random: Prng): void {
  const { model } = fixture;
  const [head = 0, other = head] =
    kind !== "fifo" && random.chance(1, 3)
      ? model
          .in("ready")
          .map(({ sequence }) => sequence)
          .slice(-2)
      : model.heads();
  const wanted = random.chance(1, 2) ? head : other;
  const next = model.messages.find(({ sequence }) => sequence === wanted);
  const leased = model.in("leased");
  const dice = random.between(0, 19);
  if (dice < 7) {
    const group = kind === "plain" ? 0 : random.between(kind === "fifo" ? 1 : 0, 6);
    fixture.send(group, random.chance(1, 5) ? random.between(1, 20_000) : 0);
  } else if (dice < 13 && next !== undefined) {
    // One receive takes several messages from the front of a FIFO group.
    const run = kind === "fifo" ? model.chain(next.group).slice(0, random.between(1, 3)) : [next];
    const end = run.findIndex(({ state }) => state !== "ready");
    for (const message of run.slice(0, end < 0 ? run.length : end))
      fixture.grant(message, random.between(1, 60_000));
  } else if (dice < 16 && leased.length > 0) fixture.delete(random.pick(leased));
  else if (dice === 16 && leased.length > 0) fixture.toOutbox(random.pick(leased));
  else if (dice === 17) fixture.fromOutbox(random.between(1, 5), random.chance(1, 2));
  else if (dice === 18 && next !== undefined) fixture.delete(next);
  else fixture.passTime(random.between(0, 8_000));
}

describe.each<Kind>(["plain", "fair", "fifo"])("state transitions in a %s queue", (kind) => {
  it.each([1, 2, 3, 4])(
    "counts, wake-ups and the next messages match the model (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      const fixture = new QueueWithModel(kind);
      const { core, model } = fixture;
      for (let at = 0; at < 800; at++) {
        step(fixture, kind, random);
        fixture.expectSame();
        if (at % 20 === 0) expect(findViolation(core)).toBeUndefined();
      }
      fixture.fromOutbox(fixture.outbox.length, false);
      for (const message of [...model.messages]) fixture.delete(message);
      fixture.expectSame();
      expect(findViolation(core)).toBeUndefined();
      // At most one small page is kept for the next message.
      expect([...core.pool.all()].filter(({ size }) => size > 16)).toEqual([]);
      expect(core.deadlines.size).toBe(0);
    },
  );
});

describe("the in-flight limit", () => {
  it.each<[Kind, number, boolean]>([
    ["fifo", 120_000, true],
    ["fifo", 119_999, false],
    ["plain", 120_000, false],
  ])(
    "ending a lease in a %s queue with %i messages in flight wakes long polls: %s",
    (kind, inFlight, isWoken) => {
      const fixture = new QueueWithModel(kind);
      const { core, queue, model } = fixture;
      fixture.send(1, 0);
      for (const message of model.messages) fixture.grant(message, 1_000);
      fixture.expectSame();
      const page = openPage(core, queue, 1, 0);
      queue.inFlight = inFlight;
      detach(core, page, 0);
      expect([core.woken.length > 0, queue.inFlight]).toEqual([isWoken, inFlight - 1]);
    },
  );
});

describe("the pages of a queue", () => {
  const body = { entry: 1, offset: 16, sizeClass: 1 };

  it.each([
    [1, 0, 16],
    [16, 0, 16],
    [17, 0, 32],
    [512, 0, 512],
    [5_000, 0, 512],
    [1, 33, 64],
  ])("a new page for %i more messages in a queue of %i has %i positions", (more, held, size) => {
    const { core, queue } = new QueueWithModel("plain");
    queue.available = held;
    expect(openPage(core, queue, more, 5).size).toBe(size);
    expect(queue.pages.last()?.mark).toBe(MARK.changed);
  });

  it.each<[string, number, boolean]>([
    ["in the same second", 0, true],
    ["at the maximum offset", 65_535, true],
    ["one second beyond the maximum offset", 65_536, false],
    ["before the base second", -1, false],
  ])("a message enqueued %s (%i s) goes into the open page: %s", (_, later, isSame) => {
    const { core, queue } = new QueueWithModel("plain");
    core.now = 100_000;
    const page = openPage(core, queue, 1, 100);
    const position = appendMessage(core, page, body);
    putReady(core, page, position);
    expect(openPage(core, queue, 1, 100 + later) === page).toBe(isSame);
    expect(queue.pages.length).toBe(isSame ? 1 : 2);
  });

  it("an empty page is freed when it can no longer accept messages", () => {
    const fixture = new QueueWithModel("plain");
    const { core, queue, model } = fixture;
    fixture.send(0, 0);
    for (const message of [...model.messages]) fixture.delete(message);
    const before = queue.pages.last();
    expect(openPage(core, queue, 1, 70_000) === before).toBe(false);
    expect(queue.pages.length).toBe(1);
    expect(queue.find(1)).toBeUndefined();
  });

  it("a running checkpoint keeps the original contents of a page whose memory is reused", () => {
    const fixture = new QueueWithModel("plain");
    const { core, queue, model } = fixture;
    fixture.send(0, 0);
    for (const message of [...model.messages]) fixture.delete(message);
    const pages = queue.pages.all();
    const before = pages.map((page) => core.units.bytesOf(page));
    core.units.begin(core.allUnits(), new HeaderUnit(core));
    core.now = 70_000_000;
    fixture.send(0, 0);
    expect(queue.pages.last()?.base === pages[0]?.base).toBe(true);
    const { units } = core.units.next(Number.POSITIVE_INFINITY);
    const kept = units.filter(({ key }) => key === pages[0]?.key).map(({ bytes }) => bytes);
    expect(kept).toEqual(before);
  });

  it("deleting a message removes its receive count and failure reason from the queue's tables", () => {
    const { core, queue } = new QueueWithModel("plain");
    const page = openPage(core, queue, 1, 0);
    const [first = 0, position = 0] = [1, 2].map(() => appendMessage(core, page, body));
    putReady(core, page, first);
    core.pool.ensureLeasePlane(page);
    page.setLease(position, { token: 0, leaseMs: 0, firstReceived: 1, count: 70 });
    page.setFailure(position, "a time-out");
    putReady(core, page, position);
    expect([queue.countsInTable.size, queue.failures.size]).toEqual([1, 1]);
    detach(core, page, position);
    deleteMessage(core, page, position);
    expect([queue.countsInTable.size, queue.failures.size]).toEqual([0, 0]);
  });

  it("a page is not freed while one of its messages is between two states", () => {
    const { core, queue } = new QueueWithModel("plain");
    const page = openPage(core, queue, 100, 0);
    const positions = [1, 2].map(() => appendMessage(core, page, body));
    for (const position of positions) putReady(core, page, position);
    for (const position of positions) detach(core, page, position);
    deleteMessage(core, page, 0);
    expect(queue.pages.last() === page).toBe(true);
    putReady(core, page, 1);
    expect(findViolation(core)).toBeUndefined();
    detach(core, page, 1);
    deleteMessage(core, page, 1);
    // An empty queue does not keep a large page.
    expect([queue.pages.length, ...core.pool.all()]).toEqual([0]);
  });

  it("an empty page that is reused resets its lower bound of enqueue times", () => {
    const fixture = new QueueWithModel("plain");
    fixture.send(0, 0);
    for (const message of [...fixture.model.messages]) fixture.delete(message);
    expect(fixture.queue.pages.length).toBe(1);
    fixture.passTime((RETENTION_SECONDS + 10) * 1_000);
    fixture.send(0, 0);
    expect(fixture.queue.pages.last()?.oldestSecond).toBe(RETENTION_SECONDS + 10);
    expect(findViolation(fixture.core)).toBeUndefined();
  });
});
