/** Tests `repairLog`, which repairs corrupt Raft log entries at startup. */
import { crc32 } from "node:zlib";
import { type LogIndex, logIndex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { bodySegmentRef } from "../bodies/segment-ledger.ts";
import { DEFAULT_LIMITS, type GroupPorts, Pacer } from "../group/group-deps.ts";
import type { StoreResult } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { LOG_START } from "../wal/group-log.ts";
import type { Wal } from "../wal/types.ts";
import { mendLog } from "./log-repair.ts";
import type { RepairPeers, RepairResponse, RepairSource, RepairTarget } from "./repair-peers.ts";

/** The checkpoint covers the first three of the six entries. */
const STATE_INDEX = logIndex(3);

class Scene {
  readonly shelf = new Shelf(crc32);
  /** Decides which data the peers have. */
  others: (wanted: RepairTarget) => boolean = () => false;
  hasOthers = true;
  lender: RepairSource | undefined;
  /** Number of repairs that started concurrently. */
  concurrency = 0;

  constructor() {
    for (let at = 0; at < 6; at++) this.shelf.add(1, at * 1_000, [body(at), body(at + 1)]);
  }

  /** Corrupts each entry outside its body records. */
  harm(...indexes: readonly number[]): this {
    for (const index of indexes) {
      const { position = 0 } = this.shelf.map.locate(index) ?? {};
      this.shelf.disk.contents("wal/1")[position + 1] = 9;
    }
    return this;
  }

  /** Repairs the given entries above `base` and returns every result that is reported. */
  mend(lacking: readonly number[], base = 0): StoreResult<LogIndex>[] {
    const { map, source, group } = this.shelf;
    const answers: StoreResult<LogIndex>[] = [];
    const log = {
      ...{ group, hardState: undefined, snapshotMarker: undefined, compacted: LOG_START },
      ...{ last: LOG_START, termRuns: [], placements: [], lacking: lacking.map(logIndex) },
    };
    const found = { map, source, log, stateIndex: STATE_INDEX, base: logIndex(base) };
    mendLog(this.#ports(), found, (result) => answers.push(result));
    this.concurrency = this.shelf.disk.pending;
    this.shelf.disk.run();
    return answers;
  }

  asked(): number[] {
    return this.shelf.repairRequests.map(({ target }) => target.entry);
  }

  #ports(): GroupPorts {
    const { disk, group, log } = this.shelf;
    const copies: RepairPeers = {
      ...this.shelf.peers((wanted) => this.others(wanted)),
      serveFrom: (lender) => {
        this.lender = lender;
      },
    };
    return {
      ...{ disk, crc32, group, framing: TOY_FRAMING, limits: DEFAULT_LIMITS },
      digest: (bytes) => bytes,
      wal: { ...UNUSED, ...log },
      reserve: { release: (done) => done(false) },
      pacer: new Pacer(1),
      copies: this.hasOthers ? copies : undefined,
      failed: () => undefined,
    };
  }
}

function unused(): never {
  throw new Error("repair must only read and rewrite WAL bytes");
}

const UNUSED: Wal = {
  ...{ append: unused, tick: unused, read: unused, repair: unused, pin: unused, unpin: unused },
  ...{ has: unused, segments: unused, cover: unused, coveredSegments: unused, reclaim: unused },
  ...{ compacted: unused, headroomBytes: unused, stats: unused, close: unused, isFull: false },
};

describe("repairLog", () => {
  test("corrupt entries are rewritten in place with the data from peers", () => {
    const scene = new Scene().harm(1, 3, 5, 6);
    scene.others = ({ kind }) => kind === "entry";
    expect(scene.mend([1, 3, 5, 6])).toEqual([{ ok: true, value: 0 }]);
    expect(scene.asked()).toEqual([1, 3, 5, 6]);
    for (const index of [1, 3, 5, 6]) {
      const { position = 0, length = 0 } = scene.shelf.map.locate(index) ?? {};
      const there = scene.shelf.disk.contents("wal/1").slice(position, position + length);
      expect(there).toEqual(scene.shelf.data.get(index));
    }
  });

  test("all corrupt entries are repaired, eight at a time", () => {
    const scene = new Scene();
    for (let at = 6; at < 20; at++) scene.shelf.add(1, at * 1_000);
    const all = Array.from({ length: 20 }, (_, at) => at + 1);
    scene.others = () => true;
    expect(scene.harm(...all).mend(all)).toEqual([{ ok: true, value: 0 }]);
    expect([scene.concurrency, scene.asked()]).toEqual([8, all]);
  });

  test("the log starts after the last unrepairable entry that the checkpoint covers", () => {
    const scene = new Scene().harm(1, 2, 3);
    expect(scene.mend([1, 2])).toEqual([{ ok: true, value: 2 }]);
    expect(scene.mend([3, 2, 1])).toEqual([{ ok: true, value: 3 }]);
  });

  test("repair fails and names the first unrepairable entry above the checkpoint", () => {
    const scene = new Scene().harm(2, 4, 5);
    const message = "WAL segment 1 at offset 3000: entry 4 is corrupt, and no other replica has it";
    expect(scene.mend([2, 4, 5])).toEqual([{ ok: false, failure: { code: "damaged", message } }]);
  });

  test("entries before the start of the log or in body segments are not repaired", () => {
    const scene = new Scene().harm(1, 2, 4);
    const { map } = scene.shelf;
    const place = map.locate(4);
    if (place === undefined) throw new Error("expected a location");
    map.setLocation(4, { ...place, segment: bodySegmentRef(1) });
    expect(scene.mend([1, 2, 4, 99], 2)).toEqual([{ ok: true, value: 2 }]);
    expect(scene.asked()).toEqual([]);
    scene.mend([1, 2, 4, 99], 1);
    expect(scene.asked()).toEqual([2]);
  });

  test("without peers, repair succeeds only if the checkpoint covers the corrupt entries", () => {
    const scene = new Scene().harm(2);
    scene.hasOthers = false;
    expect(scene.mend([2])).toEqual([{ ok: true, value: 2 }]);
    expect(scene.harm(4).mend([4])).toMatchObject([{ ok: false }]);
  });

  test("repair completes exactly once even if all reads complete synchronously", () => {
    const scene = new Scene();
    scene.shelf.log.read = ({ position, length }, done) => {
      const value = scene.shelf.disk.contents("wal/1").slice(position, position + length);
      done({ ok: true, value });
    };
    expect(scene.mend([1, 2, 3])).toEqual([{ ok: true, value: 0 }]);
    expect(scene.mend([])).toEqual([{ ok: true, value: 0 }]);
  });

  test("during startup, intact entries are served to peers and uncovered corrupt ones are lost", () => {
    const scene = new Scene().harm(2, 5);
    scene.mend([]);
    const lent = [1, 2, 5].map((index) => {
      const data = scene.shelf.data.get(index) ?? new Uint8Array();
      const { length } = data;
      const wanted = { kind: "entry", entry: logIndex(index), length, crc: crc32(data) } as const;
      const answers: RepairResponse[] = [];
      scene.lender?.(wanted, (answer) => answers.push(answer));
      scene.shelf.disk.run();
      return answers;
    });
    expect(lent).toEqual([[scene.shelf.data.get(1)], [undefined], ["lost"]]);
  });
});
