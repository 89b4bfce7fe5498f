/** Tests `repairLog`, which repairs corrupt Raft log entries at startup. */
import { crc32 } from "node:zlib";
import { type LogIndex, logIndex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { DEFAULT_LIMITS, type GroupDeps } from "../api/group-deps.ts";
import type {
  RepairPeers,
  RepairResponse,
  RepairSource,
  RepairTarget,
} from "../api/repair-peers.ts";
import { bodySegmentRef } from "../bodies/segment-ledger.ts";
import { Pacer } from "../io/pacer.ts";
import type { StoreResult } from "../io/store-result.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { LOG_START } from "../wal/group-log.ts";
import type { Wal } from "../wal/types.ts";
import { repairLog } from "./log-repair.ts";

/** The checkpoint covers the first three of the six entries. */
const STATE_INDEX = logIndex(3);

class Harness {
  readonly fixture = new BodyFixture(crc32);
  /** Decides which data the peers have. */
  peersHave: (target: RepairTarget) => boolean = () => false;
  hasPeers = true;
  repairSource: RepairSource | undefined;
  /** Number of repairs that started concurrently. */
  concurrency = 0;

  constructor() {
    for (let at = 0; at < 6; at++) this.fixture.add(1, at * 1_000, [body(at), body(at + 1)]);
  }

  /** Corrupts each entry outside its body records. */
  injectCorruption(...indexes: readonly number[]): this {
    for (const index of indexes) {
      const { position = 0 } = this.fixture.map.locate(index) ?? {};
      this.fixture.disk.contents("wal/1")[position + 1] = 9;
    }
    return this;
  }

  /** Repairs the given entries above `base` and returns every result that is reported. */
  repair(corruptEntries: readonly number[], base = 0): StoreResult<LogIndex>[] {
    const { map, source, group } = this.fixture;
    const results: StoreResult<LogIndex>[] = [];
    const log = {
      ...{ group, hardState: undefined, snapshotMarker: undefined, compacted: LOG_START },
      ...{
        last: LOG_START,
        termRuns: [],
        placements: [],
        corruptEntries: corruptEntries.map(logIndex),
      },
    };
    const found = { map, source, log, stateIndex: STATE_INDEX, base: logIndex(base) };
    repairLog(this.#deps(), found, (result) => results.push(result));
    this.concurrency = this.fixture.disk.pending;
    this.fixture.disk.run();
    return results;
  }

  requestedEntries(): number[] {
    return this.fixture.repairRequests.map(({ target }) => target.entry);
  }

  #deps(): GroupDeps {
    const { disk, group, log } = this.fixture;
    const peers: RepairPeers = {
      ...this.fixture.peers((target) => this.peersHave(target)),
      serveFrom: (repairSource) => {
        this.repairSource = repairSource;
      },
    };
    return {
      ...{ disk, crc32, group, framing: TOY_FRAMING, limits: DEFAULT_LIMITS },
      digest: (bytes) => bytes,
      wal: { ...UNUSED, ...log },
      reserve: { release: (done) => done(false) },
      pacer: new Pacer(1),
      peers: this.hasPeers ? peers : undefined,
      failed: () => undefined,
    };
  }
}

function unused(): never {
  throw new Error("repair must only read and rewrite WAL bytes");
}

const UNUSED: Wal = {
  ...{ confirmDueMs: Number.POSITIVE_INFINITY, bytesSinceTick: 0, setTime: unused },
  ...{ append: unused, tick: unused, read: unused, repair: unused, pin: unused, unpin: unused },
  ...{ has: unused, segments: unused, cover: unused, coveredSegments: unused, reclaim: unused },
  ...{
    space: unused,
    surrenderSegment: unused,
    detach: unused,
    retire: unused,
    setErasing: unused,
  },
  ...{
    compacted: unused,
    expedite: unused,
    headroomBytes: unused,
    stats: unused,
    close: unused,
    isFull: false,
  },
};

describe("repairLog", () => {
  test("corrupt entries are rewritten in place with the data from peers", () => {
    const harness = new Harness().injectCorruption(1, 3, 5, 6);
    harness.peersHave = ({ kind }) => kind === "entry";
    expect(harness.repair([1, 3, 5, 6])).toEqual([{ ok: true, value: 0 }]);
    expect(harness.requestedEntries()).toEqual([1, 3, 5, 6]);
    for (const index of [1, 3, 5, 6]) {
      const { position = 0, length = 0 } = harness.fixture.map.locate(index) ?? {};
      const there = harness.fixture.disk.contents("wal/1").slice(position, position + length);
      expect(there).toEqual(harness.fixture.data.get(index));
    }
  });

  test("all corrupt entries are repaired, eight at a time", () => {
    const harness = new Harness();
    for (let at = 6; at < 20; at++) harness.fixture.add(1, at * 1_000);
    const all = Array.from({ length: 20 }, (_, at) => at + 1);
    harness.peersHave = () => true;
    expect(harness.injectCorruption(...all).repair(all)).toEqual([{ ok: true, value: 0 }]);
    expect([harness.concurrency, harness.requestedEntries()]).toEqual([8, all]);
  });

  test("the log starts after the last unrepairable entry that the checkpoint covers", () => {
    const harness = new Harness().injectCorruption(1, 2, 3);
    expect(harness.repair([1, 2])).toEqual([{ ok: true, value: 2 }]);
    expect(harness.repair([3, 2, 1])).toEqual([{ ok: true, value: 3 }]);
  });

  test("repair fails and names the first unrepairable entry above the checkpoint", () => {
    const harness = new Harness().injectCorruption(2, 4, 5);
    const message = "WAL segment 1 at offset 3000: entry 4 is corrupt, and no other replica has it";
    expect(harness.repair([2, 4, 5])).toEqual([
      { ok: false, failure: { code: "damaged", message } },
    ]);
  });

  test("entries before the start of the log or in body segments are not repaired", () => {
    const harness = new Harness().injectCorruption(1, 2, 4);
    const { map } = harness.fixture;
    const location = map.locate(4);
    if (location === undefined) throw new Error("expected a location");
    map.setLocation(4, { ...location, segment: bodySegmentRef(1) });
    expect(harness.repair([1, 2, 4, 99], 2)).toEqual([{ ok: true, value: 2 }]);
    expect(harness.requestedEntries()).toEqual([]);
    harness.repair([1, 2, 4, 99], 1);
    expect(harness.requestedEntries()).toEqual([2]);
  });

  test("without peers, repair succeeds only if the checkpoint covers the corrupt entries", () => {
    const harness = new Harness().injectCorruption(2);
    harness.hasPeers = false;
    expect(harness.repair([2])).toEqual([{ ok: true, value: 2 }]);
    expect(harness.injectCorruption(4).repair([4])).toMatchObject([{ ok: false }]);
  });

  test("repair completes exactly once even if all reads complete synchronously", () => {
    const harness = new Harness();
    harness.fixture.log.read = ({ position, length }, done) => {
      const value = harness.fixture.disk.contents("wal/1").slice(position, position + length);
      done({ ok: true, value });
    };
    expect(harness.repair([1, 2, 3])).toEqual([{ ok: true, value: 0 }]);
    expect(harness.repair([])).toEqual([{ ok: true, value: 0 }]);
  });

  test("during startup, intact entries are served to peers, and a corrupt entry above the checkpoint is reported as lost", () => {
    const harness = new Harness().injectCorruption(2, 5);
    harness.repair([]);
    const response = [1, 2, 5].map((index) => {
      const data = harness.fixture.data.get(index) ?? new Uint8Array();
      const { length } = data;
      const target = { kind: "entry", entry: logIndex(index), length, crc: crc32(data) } as const;
      const results: RepairResponse[] = [];
      harness.repairSource?.(target, (response) => results.push(response));
      harness.fixture.disk.run();
      return results;
    });
    expect(response).toEqual([[harness.fixture.data.get(1)], [undefined], ["lost"]]);
  });
});
