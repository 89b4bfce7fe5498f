/** Tests `BodyRepairer`: fetching corrupt bodies from peers, storing them, and retrying lost ones. */
import { crc32 } from "node:zlib";
import { logIndex, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { bodySegmentRef, IN_MEMORY, isBodySegment } from "../bodies/segment-ledger.ts";
import type { BodyRef } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { BodyMender, type BodyMenderPorts } from "./body-repair.ts";
import type { RepairPeers, RepairResponse, RepairTarget } from "./repair-peers.ts";
import { makeLender } from "./repair-source.ts";

const SEQUENCE = 8;

class Scene {
  readonly shelf = new Shelf(crc32);
  /** Decides which data the peers have. */
  others: (wanted: RepairTarget) => boolean = () => false;
  /** Whether the peers respond at all. */
  isReachable = true;
  /** Disk requests on body segments, in order, and the number of their open files. */
  readonly requests: string[] = [];
  open = 0;
  changes = 0;
  reserveReleases = 0;
  /** Number of scans of the live bodies. */
  scans = 0;
  readonly mender: BodyMender;
  readonly #ports: BodyMenderPorts;

  constructor(hasOthers = true, bodySegmentBytes = 1024 * 1024) {
    const { shelf } = this;
    const { disk, map, source, group, folder, log: wal, machine } = shelf;
    const shared = shelf.peers((wanted) => this.others(wanted));
    const copies: RepairPeers = {
      ...shared,
      fetch: (ask, done) =>
        shared.fetch(ask, (bytes) => (this.isReachable ? done(bytes) : undefined)),
    };
    this.#ports = {
      ...{ disk, map, source, group, folder, wal, crc32, framing: TOY_FRAMING },
      limits: { bodySegmentBytes },
      copies: hasOthers ? copies : undefined,
      cache: undefined,
      covered: () => 0,
      // Visits the bodies in reverse and twice, as the contract allows.
      live: () => ({
        visitLiveBodies: (range, visit) => {
          this.scans += 1;
          const refs: BodyRef[] = [];
          machine.visitLiveBodies(range, (entry, offset) => refs.unshift({ entry, offset }));
          for (const { entry, offset } of [...refs, ...refs]) visit(entry, offset);
        },
      }),
      wantedOf: () => [],
      nextSequence: () => SEQUENCE,
      changed: () => {
        this.changes += 1;
      },
      failed: () => undefined,
      reserve: {
        release: (done: (freed: boolean) => void) => {
          this.reserveReleases += 1;
          done(false);
        },
      },
    };
    this.mender = new BodyMender(this.#ports);
    disk.fault = (request, path) => {
      if (!path.startsWith(folder)) return undefined;
      this.requests.push(request);
      this.open += request === "open" ? 1 : request === "close" ? -1 : 0;
      return undefined;
    };
  }

  /** Creates three entries of three bodies each and corrupts the first body of the middle entry. */
  static withCorruptBody(hasOthers = true): {
    scene: Scene;
    refs: readonly BodyRef[];
    hurt: BodyRef;
  } {
    const scene = new Scene(hasOthers);
    const { shelf } = scene;
    const refs = [0, 1_000, 2_000].map((at) => shelf.add(1, at, [body(at), body(2), body(3)]))[1];
    const [hurt] = refs ?? [];
    if (refs === undefined || hurt === undefined) throw new Error("bodies");
    shelf.corrupt(hurt);
    return { scene, refs, hurt };
  }

  /** Repairs the entries and returns how many of the calls completed. */
  mend(...indexes: readonly number[]): number {
    let completed = 0;
    for (const index of indexes)
      this.mender.mend(logIndex(index), () => {
        completed += 1;
      });
    this.shelf.disk.run();
    return completed;
  }

  /** Returns, for each body, whether it can be served to peers intact. */
  areRight(refs: readonly BodyRef[]): boolean[] {
    return refs.map((ref) => {
      let lent: RepairResponse;
      makeLender(this.#ports)({ kind: "body", ...ref }, (found) => {
        lent = found;
      });
      this.shelf.disk.run();
      if (lent === undefined || lent === "lost") return false;
      expect(lent).toEqual(this.shelf.record(ref));
      return true;
    });
  }

  takeAsked(): string[] {
    return this.shelf.repairRequests
      .splice(0)
      .map(({ target }) => `${target.kind} ${target.entry}`);
  }
}

describe("repair of a corrupt body", () => {
  test("a corrupt body is repaired in place in the WAL when a peer has the whole entry", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    expect(scene.areRight(refs)).toEqual([false, true, true]);
    scene.others = ({ kind }) => kind === "entry";
    const place = shelf.map.locate(hurt.entry);
    expect(scene.mend(2, 2)).toBe(2);
    expect(shelf.repairRequests).toMatchObject([
      {
        where: "WAL segment 1 at offset 1000",
        isRequired: false,
        target: { kind: "entry", entry: 2 },
      },
    ]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
    expect(shelf.map.locate(hurt.entry)).toEqual(place);
    expect([scene.changes, mender.lost(), shelf.source.bodyCount]).toEqual([1, [], 0]);
  });

  test("if no peer has the entry, the body is fetched alone and moved with its live neighbours", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    const [, second, third] = refs;
    if (second === undefined || third === undefined) throw new Error("bodies");
    shelf.kill(second);
    shelf.advance(logIndex(3));
    scene.others = ({ kind }) => kind === "body";
    expect(scene.mend(2)).toBe(1);
    expect(
      shelf.repairRequests.map(({ target, where, isRequired }) => ({
        wanted: target,
        where,
        isVital: isRequired,
      })),
    ).toEqual([
      expect.objectContaining({ where: "WAL segment 1 at offset 1000" }),
      { wanted: { kind: "body", ...hurt }, where: "WAL segment 1 at offset 1000", isVital: false },
    ]);
    expect(shelf.map.locate(2)?.segment).toBe(mender.writing);
    expect(shelf.map.counts(2)).toEqual({ born: 2, live: 2 });
    expect(scene.areRight(refs)).toEqual([true, false, true]);
    const { source } = shelf;
    expect([SEQUENCE - 1, SEQUENCE].map((at) => source.isHeld(1, at))).toEqual([true, false]);
    expect([mender.lost(), mender.kept(hurt)]).toEqual([[], undefined]);
    // The next repair is written to the same file.
    const [first] = shelf.add(1, 5_000);
    if (first === undefined) throw new Error("a body");
    shelf.corrupt(first);
    shelf.advance(logIndex(4));
    scene.mend(4);
    expect(source.bodyCount).toBe(1);
    expect(scene.areRight([first, third])).toEqual([true, true]);
  });

  test("a corrupt body in a body segment is fetched alone, not as part of its entry", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf } = scene;
    shelf.advance(logIndex(3));
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    scene.takeAsked();
    const { position = 0, length = 0 } = shelf.map.locate(2) ?? {};
    const file = shelf.disk.contents(shelf.source.path(1));
    file[position + length - 1] = 77;
    expect(scene.areRight(refs)).toEqual([true, true, false]);
    scene.mend(2);
    expect(shelf.repairRequests).toMatchObject([{ where: `body segment 1 at offset ${position}` }]);
    expect(scene.takeAsked()).toEqual(["body 2"]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
    expect(hurt.entry).toBe(2);
  });

  test("a repaired body is held in memory while its entry is still in the log", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { mender, shelf } = scene;
    shelf.advance(logIndex(1));
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    expect(mender.kept(hurt)).toEqual(shelf.record(hurt));
    expect([shelf.map.locate(2)?.segment, shelf.source.bodyCount]).toEqual([1, 0]);
    expect(mender.lost()).toEqual([]);
    // A held record is not fetched again.
    scene.takeAsked();
    shelf.advance(logIndex(2));
    scene.mend(2);
    expect(scene.takeAsked()).toEqual(["entry 2"]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
    expect(mender.kept(hurt)).toBeUndefined();
  });

  test("a held body is written in the background once its entry has left the log", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { mender, shelf } = scene;
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    expect(mender.kept(hurt)).toEqual(shelf.record(hurt));
    shelf.advance(logIndex(3));
    scene.others = () => false;
    mender.tick(10_000);
    shelf.disk.run();
    expect(mender.kept(hurt)).toBeUndefined();
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("a held body is dropped once compaction has copied it with its entry", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { mender, shelf } = scene;
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    shelf.advance(logIndex(3));
    shelf.write(2, 0, must(shelf.data.get(2), "the entry"));
    const from = must(shelf.map.locate(2), "the entry's location");
    shelf.map.move(2, from.segment, { ...from, segment: 2, position: 0, bodies: refs.length });
    mender.tick(10_000);
    shelf.disk.run();
    expect([mender.kept(hurt), shelf.map.locate(2)?.segment]).toEqual([undefined, 2]);
  });

  test("a held body is dropped once the whole entry has been repaired in place", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { mender, shelf } = scene;
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    expect(mender.kept(hurt)).toEqual(shelf.record(hurt));
    scene.others = ({ kind }) => kind === "entry";
    scene.mend(2);
    expect(mender.kept(hurt)).toBeUndefined();
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("a repaired body is held in memory while the disk is full", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    shelf.advance(logIndex(3));
    scene.others = ({ kind }) => kind === "body";
    shelf.disk.spaceBytes = 10;
    expect(scene.mend(2)).toBe(1);
    expect(scene.reserveReleases).toBe(1);
    expect(mender.kept(hurt)).toEqual(shelf.record(hurt));
    expect([mender.writing, shelf.source.bodyCount]).toEqual([undefined, 0]);
    expect(() => shelf.disk.contents(shelf.source.path(1))).toThrow("no file");
    expect(scene.open).toBe(0);
    shelf.disk.spaceBytes = 100_000;
    scene.mend(2);
    expect(shelf.map.locate(2)?.segment).toBe(bodySegmentRef(2));
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("a repair that hits a full disk leaves earlier repairs readable", () => {
    const { scene, refs } = Scene.withCorruptBody();
    const { shelf } = scene;
    const [second] = shelf.add(1, 9_000);
    if (second === undefined) throw new Error("a body");
    shelf.corrupt(second);
    shelf.advance(logIndex(4));
    scene.others = ({ kind }) => kind === "body";
    scene.mend(2);
    shelf.disk.spaceBytes = 10;
    scene.mend(4);
    expect(scene.mender.kept(second)).toEqual(shelf.record(second));
    expect(scene.open).toBe(0);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("an intact entry and an entry with no recoverable body both stay where they are", () => {
    const scene = new Scene();
    const { shelf } = scene;
    const [whole = [], hurt = []] = [shelf.add(1, 0), shelf.add(1, 1_000)];
    for (const ref of hurt) shelf.corrupt(ref);
    shelf.advance(logIndex(2));
    scene.mend(1, 2);
    expect([1, 2].map((index) => shelf.map.locate(index)?.segment)).toEqual([1, 1]);
    // The intact entry is not requested.
    expect(scene.takeAsked()).toEqual(["entry 2", "body 2"]);
    expect(shelf.source.bodyCount).toBe(0);
    expect(scene.areRight([...whole, ...hurt])).toEqual([true, false]);
  });

  test("a repaired block and its file name are fsynced before the repair completes", () => {
    const { scene, refs } = Scene.withCorruptBody();
    const { shelf } = scene;
    const more = shelf.add(1, 5_000);
    for (const ref of more) shelf.corrupt(ref);
    shelf.advance(logIndex(4));
    scene.others = ({ kind }) => kind === "body";
    // Two concurrent repairs write their blocks one after the other.
    expect(scene.mend(2, 4)).toBe(2);
    const first = ["open", "write", "sync", "syncDirectory"];
    expect(scene.requests).toEqual([...first, "write", "sync"]);
    expect(scene.areRight([...refs, ...more])).toEqual([true, true, true, true]);
  });

  test("repairs roll over to a new body segment when one is full, and close an unused one", () => {
    const scene = new Scene(true, 500);
    const { shelf, mender } = scene;
    const refs = [0, 1, 2, 3, 4].flatMap((at) => shelf.add(1, at * 1_000, [body(at, 200)]));
    for (const ref of refs) shelf.corrupt(ref);
    shelf.advance(logIndex(5));
    scene.others = ({ kind }) => kind === "body";
    expect(scene.mend(1, 2, 3, 4, 5)).toBe(5);
    expect(refs.map(({ entry }) => shelf.map.locate(entry)?.segment)).toEqual(
      [1, 1, 1, 2, 2].map(bodySegmentRef),
    );
    expect([mender.writing, scene.open]).toEqual([bodySegmentRef(2), 1]);
    expect(scene.areRight(refs)).toEqual([true, true, true, true, true]);
    mender.tick(1_000);
    expect(mender.writing).toBe(bodySegmentRef(2));
    for (const ref of refs) shelf.kill(ref);
    shelf.map.beginCheckpoint();
    expect([shelf.map.markGone(9), shelf.map.settle(9)]).toEqual([true, true]);
    mender.tick(2_000);
    expect(mender.writing, "nothing references the last segment").toBe(undefined);
  });

  test("a body is repaired even if its entry is moved while the body is being fetched", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { map, disk } = scene.shelf;
    scene.shelf.advance(logIndex(3));
    const from = must(map.locate(hurt.entry), "the entry's location");
    const copied = disk.contents("wal/1").slice(from.position, from.position + from.length);
    scene.shelf.write(2, 0, copied);
    let isMoved = false;
    scene.others = ({ kind }) => {
      const isBody = kind === "body";
      const to = { ...from, segment: 2, position: 0, bodies: refs.length };
      if (isBody && !isMoved) isMoved = map.move(hurt.entry, from.segment, to);
      return isBody;
    };
    expect(scene.mend(hurt.entry)).toBe(1);
    expect([isMoved, scene.areRight(refs)]).toEqual([true, [true, true, true]]);
  });

  test("a body is repaired even if its entry is moved without it while the entry is fetched", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { map, source } = scene.shelf;
    scene.shelf.advance(logIndex(3));
    const from = must(map.locate(hurt.entry), "the entry's location");
    let isMoved = false;
    scene.others = ({ kind }) => {
      if (kind === "entry" && !isMoved) {
        const block = { segment: bodySegmentRef(9), position: 16, length: 20, kind: 0, crc: 1 };
        source.addBodySegment(9, 36);
        isMoved = map.move(hurt.entry, from.segment, { ...block, bodies: 2 });
      }
      return true;
    };
    expect([scene.mend(hurt.entry), isMoved]).toEqual([1, true]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("lost bodies in neighbouring entries are listed with one scan of the state", () => {
    const scene = new Scene(false);
    const { shelf, mender } = scene;
    const refs = Array.from({ length: 20 }, (_, at) => shelf.add(1, at * 1_000)).flat();
    for (const ref of refs) shelf.corrupt(ref);
    scene.mend(...refs.map(({ entry }) => entry));
    scene.scans = 0;
    expect([mender.lost(), scene.scans]).toEqual([refs, 1]);
  });

  test("without peers a corrupt body is lost, but its neighbours stay readable", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody(false);
    scene.shelf.advance(logIndex(3));
    expect(scene.mend(2)).toBe(1);
    expect(scene.mender.lost()).toEqual([hurt]);
    expect(scene.areRight(refs)).toEqual([false, true, true]);
  });

  test("if an entry cannot be read at all, each of its bodies is fetched separately", () => {
    const { scene, refs } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    shelf.advance(logIndex(3));
    shelf.disk.fault = () => ({ code: "io", message: "cable out" });
    mender.mend(logIndex(2), () => undefined);
    shelf.disk.run();
    const bodies = shelf.repairRequests.flatMap(({ target }) =>
      target.kind === "body" ? [target.offset] : [],
    );
    expect(bodies).toEqual(refs.map(({ offset }) => offset));
    expect(mender.lost()).toEqual(refs);
  });

  test("live bodies are moved away from a corrupt dead body, which is not fetched", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf } = scene;
    shelf.kill(hurt);
    shelf.advance(logIndex(2));
    expect(scene.mend(2)).toBe(1);
    expect(scene.takeAsked()).toEqual(["entry 2"]);
    expect(isBodySegment(shelf.map.locate(2)?.segment ?? 0)).toBe(true);
    expect(scene.areRight(refs)).toEqual([false, true, true]);
  });
});

describe("lost bodies", () => {
  test("a lost body is retried with exponential backoff, and callers do not wait for it again", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    shelf.advance(logIndex(3));
    mender.tick(0);
    scene.mend(2);
    expect(scene.takeAsked()).toEqual(["entry 2", "body 2"]);
    expect(mender.lost()).toEqual([hurt]);
    expect(scene.mend(2, 2)).toBe(2);
    const againAt: number[] = [];
    for (let seconds = 0; seconds <= 200; seconds++) {
      mender.tick(seconds * 1_000);
      shelf.disk.run();
      if (scene.takeAsked().length > 0) againAt.push(seconds);
    }
    expect(againAt).toEqual([5, 15, 35, 75, 135, 195]);
    // A peer that was down comes back with the body.
    scene.others = ({ kind }) => kind === "body";
    mender.tick(300_000);
    shelf.disk.run();
    expect(mender.lost()).toEqual([]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
    // The neighbours have moved to a body segment, so the whole entry is not requested.
    expect(scene.takeAsked()).toEqual(["body 2"]);
    mender.tick(400_000);
    shelf.disk.run();
    expect(scene.takeAsked()).toEqual([]);
  });

  test("a lost body does not prevent the repair of a neighbour that is corrupted later", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    const [, second] = refs;
    if (second === undefined) throw new Error("bodies");
    scene.mend(2);
    expect(mender.lost()).toEqual([hurt]);
    shelf.corrupt(second);
    shelf.advance(logIndex(3));
    scene.others = ({ kind }) => kind === "body";
    scene.takeAsked();
    const mendAt = (...offsets: readonly number[]): string[] => {
      mender.mend(logIndex(2), () => undefined, offsets);
      shelf.disk.run();
      return scene.takeAsked();
    };
    expect(mendAt(hurt.offset)).toEqual([]);
    expect(mendAt(hurt.offset, second.offset)).toEqual(["entry 2", "body 2", "body 2"]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("a lost body is recovered when a retry finds its entry on a peer", () => {
    const { scene, refs } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    scene.mend(2);
    scene.others = ({ kind }) => kind === "entry";
    mender.tick(5_000);
    shelf.disk.run();
    expect(mender.lost()).toEqual([]);
    expect(scene.areRight(refs)).toEqual([true, true, true]);
  });

  test("lost bodies are checked for a due retry every 500 ms", () => {
    const { scene } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    mender.tick(100);
    scene.mend(2);
    const asked = [5_000, 5_100, 5_499, 5_500].map((nowMs) => {
      scene.takeAsked();
      mender.tick(nowMs);
      shelf.disk.run();
      return scene.takeAsked().length > 0;
    });
    expect(asked).toEqual([false, false, false, true]);
  });

  test("lost bodies of removed entries are not retried and do not delay other retries", () => {
    const scene = new Scene();
    const { shelf, mender } = scene;
    const refs = [0, 1, 2, 3, 4].flatMap((at) => shelf.add(1, at * 1_000));
    for (const ref of refs) shelf.corrupt(ref);
    scene.mend(1, 2, 3, 4, 5);
    scene.takeAsked();
    for (const ref of refs.slice(0, 4)) shelf.kill(ref);
    shelf.advance(logIndex(4));
    shelf.map.beginCheckpoint();
    expect([shelf.map.markGone(9), shelf.map.settle(9), shelf.map.entries]).toEqual([
      true,
      true,
      1,
    ]);
    mender.tick(10_000);
    shelf.disk.run();
    expect(scene.takeAsked()).toEqual(["entry 5", "body 5"]);
  });

  test("lost and held records are forgotten when their entry is removed", () => {
    const { scene, refs, hurt } = Scene.withCorruptBody();
    const { shelf, mender } = scene;
    const other = shelf.add(1, 5_000);
    for (const ref of other) shelf.corrupt(ref);
    scene.others = ({ kind, entry }) => kind === "body" && entry === hurt.entry;
    scene.mend(2, 4);
    expect([mender.kept(hurt), mender.lost()]).toEqual([shelf.record(hurt), other]);
    for (const ref of [...refs, ...other]) shelf.kill(ref);
    shelf.advance(logIndex(4));
    shelf.map.beginCheckpoint();
    expect([shelf.map.markGone(9), shelf.map.settle(9)]).toEqual([true, true]);
    scene.changes = 0;
    for (let ms = 10_000; ms < 20_000; ms += 500) mender.tick(ms);
    expect([mender.kept(hurt), scene.changes], "cached reads stay valid").toEqual([undefined, 0]);
  });

  test("a lost body is no longer listed or retried after it dies", () => {
    const { scene, hurt } = Scene.withCorruptBody();
    scene.mend(2);
    expect(scene.mender.lost()).toEqual([hurt]);
    scene.shelf.kill(hurt);
    expect(scene.mender.lost()).toEqual([]);
    scene.takeAsked();
    scene.mender.tick(100_000);
    scene.shelf.disk.run();
    expect(scene.takeAsked()).toEqual([]);
  });

  test("at most four lost entries are retried concurrently", () => {
    const scene = new Scene();
    const { shelf, mender } = scene;
    const refs = Array.from({ length: 9 }, (_, at) => shelf.add(1, at * 1_000)).flat();
    for (const ref of refs) shelf.corrupt(ref);
    mender.tick(0);
    scene.mend(...refs.map(({ entry }) => entry));
    expect(mender.lost()).toEqual(refs);
    scene.takeAsked();
    scene.isReachable = false;
    for (let ms = 5_000; ms < 9_000; ms += 500) {
      mender.tick(ms);
      shelf.disk.run();
    }
    expect(scene.takeAsked()).toEqual(["entry 1", "entry 2", "entry 3", "entry 4"]);
  });
});

test.each([
  ["is still in the log", 0],
  ["has left the log", 3],
])(
  "stop completes pending repairs and ends all fetches and writes when the entry %s",
  (_, base) => {
    for (let steps = 0; steps < 14; steps++) {
      const { scene, refs } = Scene.withCorruptBody();
      const { shelf, mender } = scene;
      for (const ref of refs.slice(1)) shelf.corrupt(ref);
      shelf.advance(logIndex(base));
      scene.others = ({ kind }) => kind === "body";
      let completed = 0;
      mender.mend(logIndex(2), () => {
        completed += 1;
      });
      for (let step = 0; step < steps; step++) shelf.disk.step();
      const state = (): unknown => [shelf.map.locate(2)?.segment, shelf.repairRequests.length];
      const before = state();
      mender.stop();
      expect([completed, mender.isStopped], `after ${steps} steps`).toEqual([1, true]);
      expect(scene.mend(2), `after ${steps} steps`).toBe(1);
      expect(completed, `after ${steps} steps`).toBe(1);
      expect(state(), `after ${steps} steps`).toEqual(before);
      expect(scene.open, `files open after ${steps} steps`).toBe(0);
    }
  },
);

test("repair completes without a fetch for an entry that is not on disk yet", () => {
  const { scene } = Scene.withCorruptBody();
  const { map } = scene.shelf;
  map.setLocation(logIndex(4), { segment: IN_MEMORY, position: 0, length: 9, kind: 0, crc: 0 });
  expect([scene.mend(4, 4, 5), scene.takeAsked()]).toEqual([3, []]);
});

test("an entry counts as partly corrupt only if the corruption is confined to its bodies", () => {
  const { scene } = Scene.withCorruptBody();
  const { shelf, mender } = scene;
  const isPartly = (index: number): boolean | undefined => {
    let answer: boolean | undefined;
    mender.isPartlyDamaged(logIndex(index), (isPartial) => {
      answer = isPartial;
    });
    shelf.disk.run();
    return answer;
  };
  expect([isPartly(2), isPartly(9)]).toEqual([true, false]);
  shelf.disk.contents("wal/1")[1_000] = 3;
  expect(isPartly(2)).toBe(false);
  shelf.map.setLocation(3, { segment: 0, position: 0, length: 9, kind: 1, crc: 0 });
  expect(isPartly(3)).toBe(false);
});
