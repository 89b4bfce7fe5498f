/** Tests `BodyRepairer`: fetching corrupt bodies from peers, storing them, and retrying lost ones. */
import { logIndex, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { BodyRepairHarness, SEQUENCE } from "../../test/body-repair-fixture.ts";
import { bodySegmentRef, IN_MEMORY, isBodySegment } from "../bodies/segment-ledger.ts";
import { body } from "../testing/body-fixture.ts";

describe("repair of a corrupt body", () => {
  test("a corrupt body is repaired in place in the WAL when a peer has the whole entry", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    expect(harness.areIntact(refs)).toEqual([false, true, true]);
    harness.peersHave = ({ kind }) => kind === "entry";
    const location = fixture.map.locate(corrupted.entry);
    expect(harness.repair(2, 2)).toBe(2);
    expect(fixture.repairRequests).toMatchObject([
      {
        where: "WAL segment 1 at offset 1000",
        isRequired: false,
        target: { kind: "entry", entry: 2 },
      },
    ]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
    expect(fixture.map.locate(corrupted.entry)).toEqual(location);
    expect([harness.changes, repairer.lost(), fixture.source.bodyCount]).toEqual([1, [], 0]);
  });

  test("if no peer has the entry, the body is fetched alone and moved with its live neighbours", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    const [, second, third] = refs;
    if (second === undefined || third === undefined) throw new Error("bodies");
    fixture.kill(second);
    fixture.advance(logIndex(3));
    harness.peersHave = ({ kind }) => kind === "body";
    expect(harness.repair(2)).toBe(1);
    expect(
      fixture.repairRequests.map(({ target, where, isRequired }) => ({
        target,
        where,
        isRequired,
      })),
    ).toEqual([
      expect.objectContaining({ where: "WAL segment 1 at offset 1000" }),
      {
        target: { kind: "body", ...corrupted },
        where: "WAL segment 1 at offset 1000",
        isRequired: false,
      },
    ]);
    expect(fixture.map.locate(2)?.segment).toBe(repairer.writing);
    expect(fixture.map.counts(2)).toEqual({ total: 2, live: 2 });
    expect(harness.areIntact(refs)).toEqual([true, false, true]);
    const { source } = fixture;
    expect([SEQUENCE - 1, SEQUENCE].map((at) => source.isHeld(1, at))).toEqual([true, false]);
    expect([repairer.lost(), repairer.heldRecord(corrupted)]).toEqual([[], undefined]);
    // The next repair is written to the same file.
    const [first] = fixture.add(1, 5_000);
    if (first === undefined) throw new Error("expected a body");
    fixture.corrupt(first);
    fixture.advance(logIndex(4));
    harness.repair(4);
    expect(source.bodyCount).toBe(1);
    expect(harness.areIntact([first, third])).toEqual([true, true]);
  });

  test("a corrupt body in a body segment is fetched alone, not as part of its entry", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture } = harness;
    fixture.advance(logIndex(3));
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    harness.takeRequests();
    const { position = 0, length = 0 } = fixture.map.locate(2) ?? {};
    const file = fixture.disk.contents(fixture.source.path(1));
    file[position + length - 1] = 77;
    expect(harness.areIntact(refs)).toEqual([true, true, false]);
    harness.repair(2);
    expect(fixture.repairRequests).toMatchObject([
      { where: `body segment 1 at offset ${position}` },
    ]);
    expect(harness.takeRequests()).toEqual(["body 2"]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
    expect(corrupted.entry).toBe(2);
  });

  test("a repaired body is held in memory while its entry is still in the log", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { repairer, fixture } = harness;
    fixture.advance(logIndex(1));
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    expect(repairer.heldRecord(corrupted)).toEqual(fixture.record(corrupted));
    expect([fixture.map.locate(2)?.segment, fixture.source.bodyCount]).toEqual([1, 0]);
    expect(repairer.lost()).toEqual([]);
    // A held record is not fetched again.
    harness.takeRequests();
    fixture.advance(logIndex(2));
    harness.repair(2);
    expect(harness.takeRequests()).toEqual(["entry 2"]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
    expect(repairer.heldRecord(corrupted)).toBeUndefined();
  });

  test("a repaired body held in memory is written in the background once its entry has left the log", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { repairer, fixture } = harness;
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    expect(repairer.heldRecord(corrupted)).toEqual(fixture.record(corrupted));
    fixture.advance(logIndex(3));
    harness.peersHave = () => false;
    repairer.tick(10_000);
    fixture.disk.run();
    expect(repairer.heldRecord(corrupted)).toBeUndefined();
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("a repaired body held in memory is dropped once compaction has copied it with its entry", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { repairer, fixture } = harness;
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    fixture.advance(logIndex(3));
    fixture.write(2, 0, must(fixture.data.get(2), "the entry"));
    const from = must(fixture.map.locate(2), "the entry's location");
    fixture.map.move(2, from.segment, { ...from, segment: 2, position: 0, bodies: refs.length });
    repairer.tick(10_000);
    fixture.disk.run();
    expect([repairer.heldRecord(corrupted), fixture.map.locate(2)?.segment]).toEqual([
      undefined,
      2,
    ]);
  });

  test("a repaired body held in memory is dropped once the whole entry has been repaired in place", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { repairer, fixture } = harness;
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    expect(repairer.heldRecord(corrupted)).toEqual(fixture.record(corrupted));
    harness.peersHave = ({ kind }) => kind === "entry";
    harness.repair(2);
    expect(repairer.heldRecord(corrupted)).toBeUndefined();
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("a repaired body is held in memory while the disk is full", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    fixture.advance(logIndex(3));
    harness.peersHave = ({ kind }) => kind === "body";
    fixture.disk.spaceBytes = 10;
    expect(harness.repair(2)).toBe(1);
    expect(harness.reserveReleases).toBe(1);
    expect(repairer.heldRecord(corrupted)).toEqual(fixture.record(corrupted));
    expect([repairer.writing, fixture.source.bodyCount]).toEqual([undefined, 0]);
    expect(() => fixture.disk.contents(fixture.source.path(1))).toThrow("no file");
    expect(harness.open).toBe(0);
    fixture.disk.spaceBytes = 100_000;
    harness.repair(2);
    expect(fixture.map.locate(2)?.segment).toBe(bodySegmentRef(2));
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("a repair that hits a full disk leaves earlier repairs readable", () => {
    const { harness, refs } = BodyRepairHarness.withCorruptBody();
    const { fixture } = harness;
    const [second] = fixture.add(1, 9_000);
    if (second === undefined) throw new Error("expected a body");
    fixture.corrupt(second);
    fixture.advance(logIndex(4));
    harness.peersHave = ({ kind }) => kind === "body";
    harness.repair(2);
    fixture.disk.spaceBytes = 10;
    harness.repair(4);
    expect(harness.repairer.heldRecord(second)).toEqual(fixture.record(second));
    expect(harness.open).toBe(0);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("repair moves neither an intact entry nor an entry with no recoverable body", () => {
    const harness = new BodyRepairHarness();
    const { fixture } = harness;
    const [whole = [], corrupted = []] = [fixture.add(1, 0), fixture.add(1, 1_000)];
    for (const ref of corrupted) fixture.corrupt(ref);
    fixture.advance(logIndex(2));
    harness.repair(1, 2);
    expect([1, 2].map((index) => fixture.map.locate(index)?.segment)).toEqual([1, 1]);
    // The intact entry is not requested.
    expect(harness.takeRequests()).toEqual(["entry 2", "body 2"]);
    expect(fixture.source.bodyCount).toBe(0);
    expect(harness.areIntact([...whole, ...corrupted])).toEqual([true, false]);
  });

  test("a repaired block and its file name are fsynced before the repair completes", () => {
    const { harness, refs } = BodyRepairHarness.withCorruptBody();
    const { fixture } = harness;
    const more = fixture.add(1, 5_000);
    for (const ref of more) fixture.corrupt(ref);
    fixture.advance(logIndex(4));
    harness.peersHave = ({ kind }) => kind === "body";
    // Two concurrent repairs write their blocks one after the other.
    expect(harness.repair(2, 4)).toBe(2);
    const first = ["open", "write", "sync", "syncDirectory"];
    expect(harness.requests).toEqual([...first, "write", "sync"]);
    expect(harness.areIntact([...refs, ...more])).toEqual([true, true, true, true]);
  });

  test("repair starts a new body segment when the current segment is full, and closes a segment that is no longer used", () => {
    const harness = new BodyRepairHarness(true, 500);
    const { fixture, repairer } = harness;
    const refs = [0, 1, 2, 3, 4].flatMap((at) => fixture.add(1, at * 1_000, [body(at, 200)]));
    for (const ref of refs) fixture.corrupt(ref);
    fixture.advance(logIndex(5));
    harness.peersHave = ({ kind }) => kind === "body";
    expect(harness.repair(1, 2, 3, 4, 5)).toBe(5);
    expect(refs.map(({ entry }) => fixture.map.locate(entry)?.segment)).toEqual(
      [1, 1, 1, 2, 2].map(bodySegmentRef),
    );
    expect([repairer.writing, harness.open]).toEqual([bodySegmentRef(2), 1]);
    expect(harness.areIntact(refs)).toEqual([true, true, true, true, true]);
    repairer.tick(1_000);
    expect(repairer.writing).toBe(bodySegmentRef(2));
    for (const ref of refs) fixture.kill(ref);
    fixture.map.beginCheckpoint();
    expect([fixture.map.markOmitted(9), fixture.map.releaseOmitted(9)]).toEqual([true, true]);
    repairer.tick(2_000);
    expect(repairer.writing, "nothing references the last segment").toBe(undefined);
  });

  test("a body is repaired even if its entry is moved while the body is being fetched", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { map, disk } = harness.fixture;
    harness.fixture.advance(logIndex(3));
    const from = must(map.locate(corrupted.entry), "the entry's location");
    const copied = disk.contents("wal/1").slice(from.position, from.position + from.length);
    harness.fixture.write(2, 0, copied);
    let isMoved = false;
    harness.peersHave = ({ kind }) => {
      const isBody = kind === "body";
      const to = { ...from, segment: 2, position: 0, bodies: refs.length };
      if (isBody && !isMoved) isMoved = map.move(corrupted.entry, from.segment, to);
      return isBody;
    };
    expect(harness.repair(corrupted.entry)).toBe(1);
    expect([isMoved, harness.areIntact(refs)]).toEqual([true, [true, true, true]]);
  });

  test("a body is repaired even if compaction moves its entry, without that body, while the entry is being fetched", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { map, source } = harness.fixture;
    harness.fixture.advance(logIndex(3));
    const from = must(map.locate(corrupted.entry), "the entry's location");
    let isMoved = false;
    harness.peersHave = ({ kind }) => {
      if (kind === "entry" && !isMoved) {
        const block = { segment: bodySegmentRef(9), position: 16, length: 20, kind: 0, crc: 1 };
        source.addBodySegment(9, 36);
        isMoved = map.move(corrupted.entry, from.segment, { ...block, bodies: 2 });
      }
      return true;
    };
    expect([harness.repair(corrupted.entry), isMoved]).toEqual([1, true]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("lost bodies in neighbouring entries are listed with one scan of the state", () => {
    const harness = new BodyRepairHarness(false);
    const { fixture, repairer } = harness;
    const refs = Array.from({ length: 20 }, (_, at) => fixture.add(1, at * 1_000)).flat();
    for (const ref of refs) fixture.corrupt(ref);
    harness.repair(...refs.map(({ entry }) => entry));
    harness.scans = 0;
    expect([repairer.lost(), harness.scans]).toEqual([refs, 1]);
  });

  test("without peers a corrupt body is lost, but its neighbours stay readable", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody(false);
    harness.fixture.advance(logIndex(3));
    expect(harness.repair(2)).toBe(1);
    expect(harness.repairer.lost()).toEqual([corrupted]);
    expect(harness.areIntact(refs)).toEqual([false, true, true]);
  });

  test("if an entry cannot be read at all, each of its bodies is fetched separately", () => {
    const { harness, refs } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    fixture.advance(logIndex(3));
    fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
    repairer.repair(logIndex(2), () => undefined);
    fixture.disk.run();
    const bodies = fixture.repairRequests.flatMap(({ target }) =>
      target.kind === "body" ? [target.offset] : [],
    );
    expect(bodies).toEqual(refs.map(({ offset }) => offset));
    expect(repairer.lost()).toEqual(refs);
  });

  test("live bodies are moved away from a corrupt body that was already released, and that body is not fetched", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture } = harness;
    fixture.kill(corrupted);
    fixture.advance(logIndex(2));
    expect(harness.repair(2)).toBe(1);
    expect(harness.takeRequests()).toEqual(["entry 2"]);
    expect(isBodySegment(fixture.map.locate(2)?.segment ?? 0)).toBe(true);
    expect(harness.areIntact(refs)).toEqual([false, true, true]);
  });
});

describe("lost bodies", () => {
  test("a lost body is retried with exponential backoff, and callers do not wait for it again", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    fixture.advance(logIndex(3));
    repairer.tick(0);
    harness.repair(2);
    expect(harness.takeRequests()).toEqual(["entry 2", "body 2"]);
    expect(repairer.lost()).toEqual([corrupted]);
    expect(harness.repair(2, 2)).toBe(2);
    const retriedAt: number[] = [];
    for (let seconds = 0; seconds <= 200; seconds++) {
      repairer.tick(seconds * 1_000);
      fixture.disk.run();
      if (harness.takeRequests().length > 0) retriedAt.push(seconds);
    }
    expect(retriedAt).toEqual([5, 15, 35, 75, 135, 195]);
    // A peer that was down comes back with the body.
    harness.peersHave = ({ kind }) => kind === "body";
    repairer.tick(300_000);
    fixture.disk.run();
    expect(repairer.lost()).toEqual([]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
    // The neighbours have moved to a body segment, so the whole entry is not requested.
    expect(harness.takeRequests()).toEqual(["body 2"]);
    repairer.tick(400_000);
    fixture.disk.run();
    expect(harness.takeRequests()).toEqual([]);
  });

  test("a lost body does not prevent the repair of a neighbour that is corrupted later", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    const [, second] = refs;
    if (second === undefined) throw new Error("bodies");
    harness.repair(2);
    expect(repairer.lost()).toEqual([corrupted]);
    fixture.corrupt(second);
    fixture.advance(logIndex(3));
    harness.peersHave = ({ kind }) => kind === "body";
    harness.takeRequests();
    const repairAt = (...offsets: readonly number[]): string[] => {
      repairer.repair(logIndex(2), () => undefined, offsets);
      fixture.disk.run();
      return harness.takeRequests();
    };
    expect(repairAt(corrupted.offset)).toEqual([]);
    expect(repairAt(corrupted.offset, second.offset)).toEqual(["entry 2", "body 2", "body 2"]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("a lost body is recovered when a retry finds its entry on a peer", () => {
    const { harness, refs } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    harness.repair(2);
    harness.peersHave = ({ kind }) => kind === "entry";
    repairer.tick(5_000);
    fixture.disk.run();
    expect(repairer.lost()).toEqual([]);
    expect(harness.areIntact(refs)).toEqual([true, true, true]);
  });

  test("lost bodies are checked for a due retry every 500 ms", () => {
    const { harness } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    repairer.tick(100);
    harness.repair(2);
    const requested = [5_000, 5_100, 5_499, 5_500].map((nowMs) => {
      harness.takeRequests();
      repairer.tick(nowMs);
      fixture.disk.run();
      return harness.takeRequests().length > 0;
    });
    expect(requested).toEqual([false, false, false, true]);
  });

  test("lost bodies of removed entries are not retried and do not delay other retries", () => {
    const harness = new BodyRepairHarness();
    const { fixture, repairer } = harness;
    const refs = [0, 1, 2, 3, 4].flatMap((at) => fixture.add(1, at * 1_000));
    for (const ref of refs) fixture.corrupt(ref);
    harness.repair(1, 2, 3, 4, 5);
    harness.takeRequests();
    for (const ref of refs.slice(0, 4)) fixture.kill(ref);
    fixture.advance(logIndex(4));
    fixture.map.beginCheckpoint();
    expect([
      fixture.map.markOmitted(9),
      fixture.map.releaseOmitted(9),
      fixture.map.entries,
    ]).toEqual([true, true, 1]);
    repairer.tick(10_000);
    fixture.disk.run();
    expect(harness.takeRequests()).toEqual(["entry 5", "body 5"]);
  });

  test("lost bodies and repaired bodies held in memory are forgotten when their entry is removed", () => {
    const { harness, refs, corrupted } = BodyRepairHarness.withCorruptBody();
    const { fixture, repairer } = harness;
    const other = fixture.add(1, 5_000);
    for (const ref of other) fixture.corrupt(ref);
    harness.peersHave = ({ kind, entry }) => kind === "body" && entry === corrupted.entry;
    harness.repair(2, 4);
    expect([repairer.heldRecord(corrupted), repairer.lost()]).toEqual([
      fixture.record(corrupted),
      other,
    ]);
    for (const ref of [...refs, ...other]) fixture.kill(ref);
    fixture.advance(logIndex(4));
    fixture.map.beginCheckpoint();
    expect([fixture.map.markOmitted(9), fixture.map.releaseOmitted(9)]).toEqual([true, true]);
    harness.changes = 0;
    for (let ms = 10_000; ms < 20_000; ms += 500) repairer.tick(ms);
    expect([repairer.heldRecord(corrupted), harness.changes], "cached reads stay valid").toEqual([
      undefined,
      0,
    ]);
  });

  test("once its message is deleted, an unrepairable body is no longer listed as lost or requested from peers", () => {
    const { harness, corrupted } = BodyRepairHarness.withCorruptBody();
    harness.repair(2);
    expect(harness.repairer.lost()).toEqual([corrupted]);
    harness.fixture.kill(corrupted);
    expect(harness.repairer.lost()).toEqual([]);
    harness.takeRequests();
    harness.repairer.tick(100_000);
    harness.fixture.disk.run();
    expect(harness.takeRequests()).toEqual([]);
  });

  test("at most four lost entries are retried concurrently", () => {
    const harness = new BodyRepairHarness();
    const { fixture, repairer } = harness;
    const refs = Array.from({ length: 9 }, (_, at) => fixture.add(1, at * 1_000)).flat();
    for (const ref of refs) fixture.corrupt(ref);
    repairer.tick(0);
    harness.repair(...refs.map(({ entry }) => entry));
    expect(repairer.lost()).toEqual(refs);
    harness.takeRequests();
    harness.isReachable = false;
    for (let ms = 5_000; ms < 9_000; ms += 500) {
      repairer.tick(ms);
      fixture.disk.run();
    }
    expect(harness.takeRequests()).toEqual(["entry 1", "entry 2", "entry 3", "entry 4"]);
  });
});

test.each([
  ["is still in the log", 0],
  ["has left the log", 3],
])(
  "stop completes pending repairs and ends all fetches and writes when the entry %s",
  (_, base) => {
    for (let steps = 0; steps < 14; steps++) {
      const { harness, refs } = BodyRepairHarness.withCorruptBody();
      const { fixture, repairer } = harness;
      for (const ref of refs.slice(1)) fixture.corrupt(ref);
      fixture.advance(logIndex(base));
      harness.peersHave = ({ kind }) => kind === "body";
      let completed = 0;
      repairer.repair(logIndex(2), () => {
        completed += 1;
      });
      for (let step = 0; step < steps; step++) fixture.disk.step();
      const state = (): unknown => [fixture.map.locate(2)?.segment, fixture.repairRequests.length];
      const before = state();
      repairer.stop();
      expect([completed, repairer.isStopped], `after ${steps} steps`).toEqual([1, true]);
      expect(harness.repair(2), `after ${steps} steps`).toBe(1);
      expect(completed, `after ${steps} steps`).toBe(1);
      expect(state(), `after ${steps} steps`).toEqual(before);
      expect(harness.open, `files open after ${steps} steps`).toBe(0);
    }
  },
);

test("repair completes without a fetch for an entry that is not on disk yet", () => {
  const { harness } = BodyRepairHarness.withCorruptBody();
  const { map } = harness.fixture;
  map.setLocation(logIndex(4), { segment: IN_MEMORY, position: 0, length: 9, kind: 0, crc: 0 });
  expect([harness.repair(4, 4, 5), harness.takeRequests()]).toEqual([3, []]);
});

test("an entry counts as partly corrupt only if the corruption is confined to its bodies", () => {
  const { harness } = BodyRepairHarness.withCorruptBody();
  const { fixture, repairer } = harness;
  const isPartly = (index: number): boolean | undefined => {
    let result: boolean | undefined;
    repairer.isPartlyCorrupt(logIndex(index), (isPartial) => {
      result = isPartial;
    });
    fixture.disk.run();
    return result;
  };
  expect([isPartly(2), isPartly(9)]).toEqual([true, false]);
  fixture.disk.contents("wal/1")[1_000] = 3;
  expect(isPartly(2)).toBe(false);
  fixture.map.setLocation(3, { segment: 0, position: 0, length: 9, kind: 1, crc: 0 });
  expect(isPartly(3)).toBe(false);
});
