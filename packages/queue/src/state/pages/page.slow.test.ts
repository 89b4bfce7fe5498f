/** Tests that the bit-packed fields of a page store every value exactly and do not overwrite each other. */

import { ByteWriter, groupId, Prng } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../core.ts";
import { QueueState } from "../queue.ts";
import type { Lease } from "./lease-plane.ts";
import type { Origin } from "./origin.ts";
import { packPage } from "./packing.ts";
import type { Page } from "./page.ts";
import { FLAG_REISSUED, STATE } from "./page-layout.ts";

const POSITIONS = 16;
const HALF = 0x8000_0000;
const WALL = 1_700_000_000_000;

/** Creates a full page whose lease plane contains garbage, as recycled memory would. */
function pageOf(positions: number): Page {
  const core = new Core(groupId(0));
  const queue = new QueueState(queueId(1));
  const start = { number: 1, queue, size: positions, firstSequence: 1, baseSecond: 0 };
  const page = core.pool.allocate(start);
  core.pool.ensureLeasePlane(page);
  page.lease?.fill(0xdead_beef);
  for (let position = 0; position < positions; position++)
    page.append(1, 16, { sizeClass: 1, second: 0 });
  return page;
}

function leaseOf(page: Page, position: number): Lease {
  return {
    token: page.token(position),
    leaseMs: page.leaseMs(position),
    firstReceived: page.firstReceived(position),
    count: page.receiveCount(position),
  };
}

/** Stores each lease in the next position, and verifies all stored leases after each one. */
function expectStored(leases: readonly Partial<Lease>[]): Page {
  const page = pageOf(POSITIONS);
  const stored = new Map<number, Lease>();
  leases.forEach((part, i) => {
    const lease = { token: 1, leaseMs: 30_000, firstReceived: WALL, count: 1, ...part };
    page.setLease(i % POSITIONS, lease);
    stored.set(i % POSITIONS, lease);
    for (const [position, expected] of stored) {
      expect({ position, ...leaseOf(page, position) }).toEqual({ position, ...expected });
    }
  });
  return page;
}

describe("the lease plane", () => {
  const far = 0x100_0000_0000;
  it.each<[string, readonly number[], number]>([
    ["close together", [far, far + 1, far - 1, far - HALF + 1, far + HALF - 1], 0],
    ["mixed with zeroes", [0, 0, far, 0, far + 5, 0], 0],
    ["on both sides of 2^32", [0xffff_fffe, 0xffff_ffff, 0x1_0000_0000, 0x1_0000_0001], 0],
    ["close to zero", [1, 2, 0, HALF, 0xffff_ffff], 0],
    ["that differ by 2^31 downwards", [far, far - HALF], 2],
    ["that differ by 2^31 upwards", [far, far + HALF], 2],
    ["that jump by 2^32", [7, 8, 0x1_0000_0007, 0, 9, 0x2_0000_0007], 2],
    ["up to 2^48 - 1", [1, 0xffff_ffff_ffff, 0, 0xffff_0000_0000], 2],
    ["that come close together again", [far, 1, far, far + 1, 0, far + 2], 2],
  ])("tokens and times are stored exactly for values %s", (_, numbers, extraBytes) => {
    const plane = POSITIONS * 5 * 4;
    const byToken = expectStored(numbers.map((token) => ({ token })));
    expect(byToken.leaseBytes).toBe(plane + POSITIONS * extraBytes);
    const byTime = expectStored(numbers.map((firstReceived) => ({ firstReceived })));
    expect(byTime.leaseBytes).toBe(plane + POSITIONS * extraBytes);
    const byBoth = expectStored(numbers.map((token) => ({ token, firstReceived: token })));
    expect(byBoth.leaseBytes).toBe(plane + POSITIONS * 2 * extraBytes);
  });

  it("receive counts of any size are stored, and only large ones use the queue's table", () => {
    const counts = [1, 62, 63, 64, 254, 255, 256, 0xffff_ffff];
    const page = expectStored(counts.map((count) => ({ count })));
    expect(page.queue.countsInTable.size).toBe(6);
    page.setLease(2, { token: 1, leaseMs: 0, firstReceived: WALL, count: 62 });
    expect(page.receiveCount(2)).toBe(62);
    expect(page.queue.countsInTable.size).toBe(5);
  });

  it("writing one lease field changes neither other fields nor the deadline links", () => {
    const page = pageOf(POSITIONS);
    page.setLease(3, { token: 1, leaseMs: 43_200_000, firstReceived: WALL, count: 62 });
    const links = [page.lease?.[3 * 5 + 3], page.lease?.[3 * 5 + 4]];
    page.setLeaseMs(3, 0x3ff_ffff);
    page.setLease(2, { token: far, leaseMs: 1, firstReceived: 1, count: 70 });
    page.setLease(4, { token: 0, leaseMs: 0, firstReceived: 0, count: 1 });
    const expected = { token: 1, leaseMs: 0x3ff_ffff, firstReceived: WALL, count: 62 };
    expect(leaseOf(page, 3)).toEqual(expected);
    expect([page.lease?.[3 * 5 + 3], page.lease?.[3 * 5 + 4]]).toEqual(links);
    page.setTarget(3, 0xffff, 0xffff_ffff_ffff);
    expect(page.targetQueue(3)).toBe(0xffff_ffff_ffff);
    expect(leaseOf(page, 3)).toEqual({ ...expected, leaseMs: 0xffff });
  });

  it.each([1, 2, 3, 4])("random leases read back as they were last written (seed %i)", (seed) => {
    const random = new Prng(seed);
    const number = (): number => {
      const about = random.pick([0, 1, 0x1_0000_0000, WALL, WALL + HALF, 0xffff_ffff_fff0]);
      return random.chance(1, 10) ? 0 : about + random.between(0, 3);
    };
    const steps = Array.from({ length: 200 }, () => ({
      token: random.chance(1, 20) ? number() : far + random.between(0, 1_000),
      leaseMs: random.between(0, 43_200_000),
      firstReceived: random.chance(1, 20) ? number() : WALL + random.between(-1_000, 1_000),
      count: random.pick([1, 2, 61, 62, 63, 64, 300]),
    }));
    expectStored(steps);
  });
});

/** All fields of a position except its lease. */
interface Position {
  state: number;
  readonly entry: number;
  readonly offset: number;
  readonly sizeClass: number;
  second: number;
  group: number;
  next: number;
  previous: number;
  visibleAt: number;
  reissued: boolean;
  failure: string;
  origin: Origin | undefined;
  /** Whether the position is in the fresh bitmap and in the redelivered bitmap. */
  readonly ready: [boolean, boolean];
}

function positionIn(page: Page, position: number): Position {
  const isMoved = page.originQueue(position) > 0;
  return {
    state: page.state(position),
    entry: page.entry(position),
    offset: page.offset(position),
    sizeClass: page.sizeClass(position),
    second: page.enqueuedSecond(position),
    group: page.group(position),
    next: page.next(position),
    previous: page.previous(position),
    visibleAt: page.visibleAt(position),
    reissued: (page.flags(position) & FLAG_REISSUED) !== 0,
    failure: page.failure(position),
    origin: isMoved
      ? {
          queue: page.originQueue(position),
          sequence: page.originSequence(position),
          source: page.sourceQueue(position),
          enqueuedSecond: page.enqueuedSecond(position),
          countOnArrival: page.countOnArrival(position),
        }
      : undefined,
    ready: [page.isReady(position, false), page.isReady(position, true)],
  };
}

const ID_MAX = 0xffff_ffff_ffff;

/** A page of 64 positions in recycled memory, together with the expected contents of its positions. */
class PageWithModel {
  readonly random: Prng;
  readonly page: Page;
  readonly positions: Position[] = [];

  constructor(random: Prng) {
    const { pool } = new Core(groupId(0));
    const queue = new QueueState(queueId(1));
    const start = { number: 1, queue, size: 64, firstSequence: 1, baseSecond: 1_000_000 };
    const before = pool.allocate(start);
    before.base.fill(0xdead_beef);
    pool.free(before);
    this.random = random;
    this.page = pool.allocate(start);
    this.page.chain = new Uint32Array(64);
  }

  /** Returns a boundary value or a random value from 0 to `max`. */
  number(max: number): number {
    return this.random.pick([0, 1, max, this.random.between(0, Math.min(max, 2 ** 31))]);
  }

  append(): void {
    const [entry, offset] = [this.number(0xff_ffff_ffff), this.number(0xff_ffff)];
    const [sizeClass, second] = [this.number(0xff), 1_000_000 + this.number(0xffff)];
    expect(this.page.append(entry, offset, { sizeClass, second })).toBe(this.positions.length);
    const words = {
      entry,
      offset,
      sizeClass,
      second,
      group: 0,
      next: 0,
      previous: 0,
      visibleAt: 0,
    };
    const rest = { state: STATE.dead, reissued: false, failure: "", origin: undefined };
    this.positions.push({ ...words, ...rest, ready: [false, false] });
  }

  /** Changes one random field of a position. */
  change(position: number, expected: Position): void {
    const { page, random } = this;
    switch (random.between(0, 7)) {
      case 0:
        expected.state = random.pick(Object.values(STATE));
        page.setState(position, expected.state);
        break;
      case 1:
        expected.group = this.number(0xff_ffff);
        page.setGroup(position, expected.group);
        break;
      case 2:
        expected.next = this.number(0xffff_ffff);
        expected.previous = this.number(0xffff_ffff);
        page.setLinks(position, expected.previous, expected.next);
        break;
      case 3:
        expected.visibleAt = this.number(0xff_ffff_ffff);
        page.setVisibleAt(position, expected.visibleAt);
        break;
      case 4:
        expected.reissued = !expected.reissued;
        if (expected.reissued) page.setFlag(position, FLAG_REISSUED);
        else page.clearFlag(position, FLAG_REISSUED);
        break;
      case 5:
        expected.failure = random.pick(["", "a time-out"]);
        page.setFailure(position, expected.failure);
        break;
      case 6:
        this.move(position, expected);
        break;
      default:
        this.toggleReady(position, expected, random.pick([0, 1] as const));
    }
  }

  move(position: number, expected: Position): void {
    expected.origin = {
      queue: 1 + this.number(ID_MAX - 1),
      sequence: 1 + this.number(ID_MAX - 1),
      source: this.number(ID_MAX),
      // The message may have been sent before this Raft group's time 0.
      enqueuedSecond: this.random.pick([-(2 ** 39), -1, 0, 1, 2 ** 33]),
      countOnArrival: this.number(0xffff_ffff),
    };
    expected.second = expected.origin.enqueuedSecond;
    this.page.setOrigin(position, expected.origin);
  }

  /** Toggles a ready bit, and checks that the page reports when the bitmap becomes empty or non-empty. */
  toggleReady(position: number, expected: Position, kind: 0 | 1): void {
    expected.ready[kind] = !expected.ready[kind];
    const method = expected.ready[kind] ? "setReady" : "clearReady";
    const others = this.positions.filter((other) => other !== expected && other.ready[kind]);
    expect(this.page[method](position, kind === 1)).toBe(others.length === 0);
  }

  /** Checks `nextReady` for both bitmaps from a random position. */
  expectNext(): void {
    const from = this.random.between(0, 64);
    const found = [false, true].map((redelivered) => this.page.nextReady(from, redelivered));
    const expected = ([0, 1] as const).map((kind) => {
      return this.positions.findIndex(({ ready }, position) => position >= from && ready[kind]);
    });
    expect(found).toEqual(expected);
  }
}

describe("the positions of a page", () => {
  it("a page is encoded in the older version again once it has no failure reasons", () => {
    const page = pageOf(POSITIONS);
    for (let position = 0; position < POSITIONS; position++) page.setState(position, STATE.fresh);
    const bytesOf = (): number[] => {
      const writer = new ByteWriter();
      page.encode(writer);
      return [...writer.take()];
    };
    const before = bytesOf();
    page.setFailure(3, "a time-out");
    expect([before[0], bytesOf()[0]]).toEqual([2, 3]);
    page.setFailure(3, "");
    expect(bytesOf()).toEqual(before);
  });

  it.each([1, 2, 3])(
    "random writes to a position read back exactly and leave other positions unchanged (seed %i)",
    (seed) => {
      const fixture = new PageWithModel(new Prng(seed));
      const { page, positions, random } = fixture;
      let oldest = Number.POSITIVE_INFINITY;
      fixture.append();
      for (let step = 0; step < 600; step++) {
        if (positions.length < 64 && random.chance(1, 5)) fixture.append();
        const position = random.between(0, positions.length - 1);
        fixture.change(position, random.pick(positions.slice(position, position + 1)));
        fixture.expectNext();
        oldest = Math.min(oldest, ...positions.map(({ second }) => second));
        if (step % 20 === 0)
          expect(positions.map((_, each) => positionIn(page, each))).toEqual(positions);
      }
      expect([page.used, page.live, page.full]).toEqual([64, 64, true]);
      expect(page.oldestSecond).toBe(oldest);
      expect(page.queue.failures.size).toBe(
        positions.filter(({ failure }) => failure !== "").length,
      );
    },
  );
});

describe("Page.append", () => {
  const append = (page: Page): number => page.append(1, 16, { sizeClass: 1, second: 0 });

  it("appending to a full page throws instead of losing the message", () => {
    const page = pageOf(POSITIONS);
    expect(() => append(page)).toThrow("cannot append to a full page");
    expect([page.used, page.live]).toEqual([POSITIONS, POSITIONS]);
  });

  it("appending to a packed page throws instead of losing the message", () => {
    const page = pageOf(POSITIONS);
    page.used = POSITIONS - 1;
    packPage(page);
    expect(() => append(page)).toThrow("cannot append to a packed page");
    expect(page.used).toBe(POSITIONS - 1);
  });
});
