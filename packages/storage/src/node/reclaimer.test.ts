/** Tests when `Reclaimer` frees a WAL segment, compacts it or leaves it alone. */
import { groupId, logIndex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { SegmentId, SegmentInfo } from "../wal/types.ts";
import { Reclaimer } from "./reclaimer.ts";

const SEGMENT: SegmentId = segmentId(7);
const GROUP = groupId(0);

const IDLE_GROUP = { isCompacting: false, idleBodySegments: () => [] };
const AMPLE = { room: undefined, isExhausted: false, compactionBytes: 4_096 };
const NO_SPARE_SEGMENT = {
  space: () => ({
    segmentBytes: 4_096,
    fileBytes: 4_096,
    unwrittenBytes: 0,
    paddingBytes: 0,
    spareBytes: 0,
  }),
  surrenderSegment: () => undefined,
  detach: () => undefined,
};

function segmentId(value: number): SegmentId {
  return value as SegmentId;
}

/** Creates one sealed segment of 1,024 bytes with `live` live bytes, and counts compactions and reclaims. */
function setUp(observationMs: number) {
  const state = { live: 490, compacted: 0, reclaimed: 0, space: "ample" as "ample" | "full" };
  const info: SegmentInfo = {
    id: SEGMENT,
    state: "sealed",
    bytes: 4_096,
    dataBytes: 1_024,
    pins: 0,
    lastGroup: 1,
    isDetached: false,
    isRetired: false,
    isCorrupt: false,
    lastIndexes: new Map([[GROUP, logIndex(9)]]),
  };
  const group = {
    ...IDLE_GROUP,
    mayRelease: () => true,
    release: () => undefined,
    usesOf: () => ({ bodyEntries: state.live > 0 ? 1 : 0, liveBytes: state.live }),
    compact: () => {
      state.compacted += 1;
      return true;
    },
    forgetSegment: () => undefined,
  };
  const wal = {
    coveredSegments: () => (state.reclaimed > 0 ? [] : [SEGMENT]),
    segments: () => [info],
    ...NO_SPARE_SEGMENT,
    reclaim: () => {
      state.reclaimed += 1;
    },
  };
  const meter = {
    ...AMPLE,
    get room() {
      return state.space === "full" ? { roomBytes: 0, segmentBytes: 4_096 } : undefined;
    },
  };
  return { state, reclaimer: new Reclaimer(wal, new Map([[GROUP, group]]), observationMs, meter) };
}

test("a segment that is less than half live is compacted once its live data is stable for the observation time", () => {
  const { state, reclaimer } = setUp(2_000);
  for (let ms = 0; ms < 2_000; ms += 100) reclaimer.tick(ms);
  expect(state.compacted).toBe(0);
  reclaimer.tick(2_000);
  expect(state.compacted).toBe(1);
  // The request is repeated, because the compactor may have been busy.
  reclaimer.tick(2_100);
  expect(state.compacted).toBe(2);
});

test("a segment that is draining steadily is reclaimed without compaction", () => {
  const { state, reclaimer } = setUp(2_000);
  for (let ms = 0; state.live > 0; ms += 100) {
    reclaimer.tick(ms);
    state.live -= 5;
  }
  state.live = 0;
  reclaimer.tick(60_000);
  expect(state).toMatchObject({ compacted: 0, reclaimed: 1 });
});

test.each([
  ["on a full disk", 2_000, "full" as const],
  ["when the observation time is 0", 0, "ample" as const],
])("a sparse segment is compacted immediately %s", (_, observationMs, space) => {
  const { state, reclaimer } = setUp(observationMs);
  state.space = space;
  reclaimer.tick(0);
  expect(state.compacted).toBe(1);
});

interface Uses {
  readonly live?: number | undefined;
  readonly otherLive?: number | undefined;
  readonly mayOther?: boolean | undefined;
  readonly isBusy?: boolean | undefined;
}

describe("segments shared by several groups", () => {
  const OTHER = groupId(4);

  /** Creates four segments of 1,000 bytes, three of them covered, that two groups use. */
  function shared(uses: Uses) {
    const events: string[] = [];
    const infos = [1, 2, 3, 4].map(
      (id): SegmentInfo => ({
        id: segmentId(id),
        state: "sealed",
        bytes: 1_024,
        dataBytes: 1_000,
        pins: 0,
        lastGroup: 1,
        isDetached: false,
        isRetired: false,
        isCorrupt: false,
        lastIndexes: new Map([
          [GROUP, logIndex(id * 10)],
          [OTHER, logIndex(id * 10 + 1)],
        ]),
      }),
    );
    const fakeGroup = (name: string, live: number, may: boolean) => ({
      ...IDLE_GROUP,
      mayRelease: (last: number, behind: number) => {
        events.push(`${name} may ${last} ${behind}`);
        return may;
      },
      release: (last: number) => events.push(`${name} release ${last}`),
      usesOf: () =>
        uses.isBusy === true ? undefined : { bodyEntries: live > 0 ? 1 : 0, liveBytes: live },
      compact: (ref: number) => {
        events.push(`${name} compact ${ref}`);
        return true;
      },
      forgetSegment: (ref: number) => events.push(`${name} forget ${ref}`),
    });
    const groups = new Map([
      [GROUP, fakeGroup("a", uses.live ?? 0, true)],
      [OTHER, fakeGroup("b", uses.otherLive ?? 0, uses.mayOther ?? true)],
    ]);
    const wal = {
      coveredSegments: () => [1, 2, 3].map(segmentId),
      segments: () => infos,
      ...NO_SPARE_SEGMENT,
      reclaim: (id: number) => events.push(`reclaim ${id}`),
    };
    const reclaimer = new Reclaimer(wal, groups, 0, AMPLE);
    reclaimer.tick(1_000);
    return { events, reclaimer };
  }

  test("a segment is reclaimed once every group has been told the retained bytes and has agreed to release it", () => {
    const { events, reclaimer } = shared({});
    expect(events.slice(0, 7)).toEqual([
      ...["a may 10 3000", "b may 11 3000", "a release 10", "b release 11"],
      ...["reclaim 1", "a forget 1", "b forget 1"],
    ]);
    expect(events.filter((event) => / may /.test(event)).slice(2)).toEqual([
      ...["a may 20 2000", "b may 21 2000", "a may 30 1000", "b may 31 1000"],
    ]);
    const { length } = events;
    reclaimer.tick(1_099);
    expect(events.length).toBe(length);
    reclaimer.tick(1_100);
    expect(events.length).toBe(2 * length);
  });

  test("no group releases a segment while one group still needs it", () => {
    const { events } = shared({ mayOther: false });
    expect(events.filter((event) => !/ may /.test(event))).toEqual([]);
  });

  test.each([
    [
      "is compacted if less than half of its file is live",
      { live: 256, otherLive: 255 },
      ["a", "b"],
    ],
    ["is compacted only by groups with bodies in it", { live: 100 }, ["a"]],
    ["is kept if half is live", { live: 256, otherLive: 256 }, []],
    ["is kept while a group cannot report its usage", { live: 1, isBusy: true }, []],
  ])("a shared segment %s", (_, uses, names) => {
    const { events } = shared(uses);
    const done = events.filter((event) => !/ (may|release) /.test(event));
    expect(done).toEqual([1, 2, 3].flatMap((id) => names.map((name) => `${name} compact ${id}`)));
  });
});

test.each([
  [32, 1],
  [33, 0],
])("a sparse segment that shrank by %i of 1,024 bytes is compacted %i times", (lost, times) => {
  const { state, reclaimer } = setUp(2_000);
  reclaimer.tick(0);
  state.live -= lost;
  reclaimer.tick(2_000);
  expect(state.compacted).toBe(times);
});
