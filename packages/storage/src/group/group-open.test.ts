/**
 * Tests the recovery of a Raft group's store at startup. After corruption, the group must restart empty and in
 * probation (not voting until it is readmitted).
 */
import { crc32 } from "node:zlib";
import { incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import type { HardState } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { RepairPeers, RepairRequest } from "../api/repair-peers.ts";
import { type BodyRef, LOST_BODY } from "../api/store-types.ts";
import { body } from "../testing/body-fixture.ts";
import type { FaultPlan } from "../testing/memory-disk.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { ToyNode } from "../testing/toy-node.ts";

const FOLDER = "groups/00000";
const LOG = "wal/0000000001.seg";
const IO = { code: "io", message: "I/O error" } as const;
const VOTED: HardState = {
  term: term(2),
  vote: nodeId(3),
  incarnation: incarnation(4),
  commit: logIndex(0),
};

function vote(node: ToyNode): void {
  node.call((done) => node.store.append({ hardState: VOTED, entries: [] }, done));
}

/** Creates a node with four entries, a vote and a checkpoint. */
function prepared(): ToyNode {
  const node = new ToyNode(crc32);
  node.start();
  for (let at = 0; at < 4; at++) node.add([body(at)]);
  vote(node);
  node.checkpoint();
  return node;
}

function flip(node: ToyNode, path: string, at: number): void {
  const bytes = node.disk.contents(path);
  bytes[at] = (bytes[at] ?? 0) ^ 4;
}

function write(node: ToyNode, path: string, text: string): void {
  node.disk.open(path, { mode: "create" }, (opened) => {
    if (opened.ok) node.disk.write(opened.value, 0, [Buffer.from(text)], () => undefined);
  });
  node.disk.run();
}

/** Creates a node with 42 entries, whose early segments are reclaimed and whose last entry has the only live body. */
function drained(): { node: ToyNode; alive: readonly BodyRef[] } {
  const node = new ToyNode(crc32);
  node.start();
  let alive: readonly BodyRef[] = [];
  for (let at = 0; at < 42; at++) {
    node.term = 1 + Math.floor(at / 3);
    alive = node.add([body(at, 9_000)], alive);
  }
  node.checkpoint();
  node.run(1_000);
  return { node, alive };
}

/** Applies `fault` to disk requests from the moment that startup has read the WAL and turns to the group's files. */
function faultAfterWalRecovery(node: ToyNode, fault: FaultPlan): void {
  let isRead = false;
  node.disk.fault = (request, path) => {
    isRead ||= request === "list" && path === FOLDER;
    return isRead ? fault(request, path) : undefined;
  };
}

/**
 * Opens the node while request number `faulty` on the group's files fails, then reopens it. Returns false if opening
 * made fewer requests than that.
 */
function openWithOneFault(node: ToyNode, faulty: number): boolean {
  let asked = 0;
  faultAfterWalRecovery(node, (_, path) =>
    path.startsWith("groups") && asked++ === faulty ? IO : undefined,
  );
  const opened = node.open();
  if (opened?.ok !== true)
    expect(opened, `request ${faulty}`).toMatchObject({ rejection: { failure: { code: "io" } } });
  node.disk.fault = undefined;
  node.open();
  return asked > faulty;
}

describe("opening a group", () => {
  test("opening recovers the vote, the checkpoint, the term runs and later membership entries", () => {
    const node = new ToyNode(crc32);
    node.start();
    for (const at of [1, 1, 2, 2, 4]) {
      node.term = at;
      node.add([body(at)]);
      node.append("membership", Uint8Array.of(at));
    }
    vote(node);
    node.checkpoint();
    node.append("membership", Uint8Array.of(11));
    node.term = 5;
    node.append("noop", new Uint8Array(0));
    node.append("membership", Uint8Array.of(13));
    node.add([body(1)]);
    node.open();
    node.restore();
    expect(node.store.recovered).toEqual({
      group: 0,
      hardState: VOTED,
      checkpoint: { index: 10, term: 4, membership: Uint8Array.of(7), hardState: VOTED },
      base: { index: 0, term: 0 },
      last: { index: 14, term: 5 },
      termRuns: [
        { from: 1, term: 1 },
        { from: 5, term: 2 },
        { from: 9, term: 4 },
        { from: 12, term: 5 },
      ],
      membershipEntries: [
        { index: 11, term: 4, kind: "membership", data: Uint8Array.of(11) },
        { index: 13, term: 5, kind: "membership", data: Uint8Array.of(13) },
      ],
      corruption: undefined,
    });
    node.checkpoint();
    expect(node.store.latestCheckpoint()).toMatchObject({ index: 14, hardState: VOTED });
  });

  test("opening finds the start of the log after segments were reclaimed", () => {
    const { node, alive } = drained();
    const first = node.store.firstIndex();
    expect(first).toBeGreaterThan(10);
    node.start();
    const { base, termRuns, last } = node.store.recovered;
    const termAt = (index: number): number => 1 + Math.floor((index - 1) / 3);
    expect(base).toEqual({ index: first - 1, term: termAt(first - 1) });
    expect([node.store.firstIndex(), last]).toEqual([first, { index: 42, term: 14 }]);
    expect(termRuns[0]).toEqual({ from: first, term: termAt(first) });
    expect(node.entries(first, 42)[0]).toMatchObject({ index: first, term: termAt(first) });
    expect(node.machine.refs()).toEqual(alive);
  });

  test("opening recovers a log that starts right after the checkpoint", () => {
    const node = new ToyNode(crc32);
    node.start();
    const stats = () => node.store.stats();
    do {
      node.append("noop", new Uint8Array(9_000));
      node.checkpoint();
      node.append("membership", new Uint8Array(9_000));
      node.run(200);
    } while (stats().firstIndex <= stats().checkpointIndex && stats().lastIndex < 30);
    const { checkpointIndex, lastIndex } = stats();
    node.start();
    expect(node.store.recovered).toMatchObject({
      base: { index: checkpointIndex, term: 1 },
      termRuns: [{ from: lastIndex, term: 1 }],
      membershipEntries: [{ index: lastIndex }],
      corruption: undefined,
    });
  });

  test("opening fails while membership entries cannot be read, and succeeds afterwards", () => {
    const node = prepared();
    const index = node.append("membership", Uint8Array.of(1));
    faultAfterWalRecovery(node, (request, path) =>
      request === "read" && path === LOG ? IO : undefined,
    );
    expect(node.open()).toMatchObject({ rejection: { kind: "disk", failure: { code: "io" } } });
    node.disk.fault = undefined;
    node.open();
    expect(node.store.recovered).toMatchObject({ membershipEntries: [{ index }] });
  });

  test("no state is lost when an earlier open failed on any disk request", () => {
    for (let faulty = 0, didFail = true; didFail; faulty++) {
      // Use a generation other than the first.
      const node = prepared();
      flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
      node.open();
      node.restore();
      node.add([body(1)]);
      vote(node);
      node.checkpoint();
      didFail = openWithOneFault(node, faulty);
      expect(node.store.recovered, `request ${faulty}`).toMatchObject({
        hardState: VOTED,
        checkpoint: { index: 1 },
        last: { index: 1 },
        corruption: undefined,
      });
    }
  });

  test("opening deletes obsolete state directories but keeps the newest, which may be a partial snapshot", () => {
    const node = prepared();
    for (const number of [2, 3, 7, 9])
      node.disk.makeDirectory(`${FOLDER}/gen-0000000${number}`, () => undefined);
    node.disk.run();
    node.start();
    expect(node.names(FOLDER)).toEqual(["current", "gen-00000001", "gen-00000009"]);
    expect(node.machine.refs().length).toBe(4);
  });
});

describe("opening a group with corrupt state", () => {
  /** Returns a function that replaces the node's WAL with a shorter or diverging one. */
  function otherLog(entries: number, at: number): (node: ToyNode) => void {
    return (node) => {
      const other = new ToyNode(crc32);
      other.start();
      other.term = at;
      vote(other);
      for (let entry = 0; entry < entries; entry++) other.add([body(entry)]);
      node.disk.contents(LOG).set(other.disk.contents(LOG));
    };
  }

  test.each([
    ["current", (node: ToyNode) => flip(node, `${FOLDER}/current`, 9), "current"],
    ["manifest", (node: ToyNode) => flip(node, `${FOLDER}/gen-00000001/manifest`, 30), "manifest"],
    [
      "marker",
      (node: ToyNode) => write(node, `${FOLDER}/damaged`, "a page was corrupt"),
      "a page was",
    ],
    [
      "empty marker",
      (node: ToyNode) => write(node, `${FOLDER}/damaged`, ""),
      "when the node last ran",
    ],
    ["short log", otherLog(2, 1), "the Raft log ends at index 2, before the checkpoint at 4"],
    [
      "diverging log",
      otherLog(4, 2),
      "entry 4 has term 2 in the Raft log but term 1 in the checkpoint",
    ],
  ])(
    "corrupt state is quarantined, and the node enters probation without forgetting its vote: %s",
    (_, injectCorruption, reason) => {
      const node = prepared();
      injectCorruption(node);
      node.open();
      const probation = { ...VOTED, incarnation: 0 };
      expect(node.store.recovered).toMatchObject({
        hardState: probation,
        checkpoint: undefined,
        base: { index: 0 },
        last: { index: 0 },
        corruption: { code: "damaged", message: expect.stringContaining(reason) },
      });
      expect(node.names(FOLDER)).toEqual(["current", "damaged-gen-00000001", "gen-00000002"]);
      // The group continues from an empty state, and the next start finds no corruption.
      node.restore();
      const refs = node.add([body(1)]);
      node.checkpoint();
      node.start();
      expect(node.store.recovered).toMatchObject({ hardState: probation, corruption: undefined });
      expect(node.machine.refs()).toEqual(refs);
      // A second corruption replaces the previously quarantined generation.
      flip(node, `${FOLDER}/gen-00000002/manifest`, 30);
      node.open();
      expect(node.names(FOLDER)).toEqual(["current", "damaged-gen-00000002", "gen-00000003"]);
    },
  );

  test("opening reports corruption when the checkpoint of a compacted log is missing", () => {
    const { node } = drained();
    const compacted = node.store.firstIndex() - 1;
    node.disk.remove(FOLDER, () => undefined);
    node.disk.run();
    node.open();
    const reason = `the Raft log starts after index ${compacted}, but the checkpoint ends at 0`;
    expect(node.store.recovered.corruption?.message).toContain(reason);
  });

  test("opening reports corruption when a membership entry changes between two reads", () => {
    const node = prepared();
    const index = node.append("membership", Uint8Array.of(91, 92, 93));
    const at = Buffer.from(node.disk.contents(LOG)).indexOf(Uint8Array.of(91, 92, 93));
    faultAfterWalRecovery(node, (request, path) => {
      if (request === "read" && path === LOG) node.disk.contents(LOG)[at] = 7;
      return undefined;
    });
    node.open();
    const message = `WAL segment 1: entry ${index} is corrupt`;
    expect(node.store.recovered).toMatchObject({ last: { index: 0 }, corruption: { message } });
  });

  test.each([
    ["fails to write the reset", LOG, "I/O error"],
    ["has already failed", "wal/draft", "the WAL rejected the reset of the Raft log"],
  ])(
    "opening fails and the corruption is still reported later if the WAL %s",
    (_, faulty, reason) => {
      const node = prepared();
      flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
      // Make the WAL allocate a segment during startup.
      node.disk.remove("wal/0000000002.seg", () => undefined);
      node.disk.run();
      faultAfterWalRecovery(node, (request, path) =>
        request !== "read" && path === faulty ? IO : undefined,
      );
      const message = expect.stringContaining(reason);
      expect(node.open()).toMatchObject({ rejection: { kind: "disk", failure: { message } } });
      node.disk.fault = undefined;
      node.open();
      expect(node.store.recovered.corruption?.code).toBe("damaged");
    },
  );

  test("opening fails while the WAL has no space for the reset, and succeeds once it has", () => {
    const node = prepared();
    node.disk.spaceBytes = 0;
    for (let isTaken = true; isTaken;) {
      isTaken = false;
      const entry = { index: logIndex(node.store.stats().lastIndex + 1), term: term(1) };
      const entries = [{ ...entry, kind: "noop", data: new Uint8Array(3_000) }] as const;
      node.store.append({ hardState: undefined, entries }, () => {
        isTaken = true;
      });
      node.disk.run();
    }
    flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
    node.disk.spaceBytes = 20_000;
    expect(node.open()).toMatchObject({
      rejection: { kind: "disk", failure: { code: "no-space" } },
    });
    node.disk.spaceBytes = 1_000_000;
    expect(node.open()?.ok).toBe(true);
    const hardState = { ...VOTED, incarnation: 0 };
    const corruption = { code: "damaged" };
    expect(node.store.recovered).toMatchObject({ hardState, last: { index: 0 }, corruption });
  });

  test("the reset after corruption completes despite a crash at any step", () => {
    let isFinished = false;
    for (let steps = 0; !isFinished; steps += 7) {
      const node = prepared();
      flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
      isFinished = node.open(steps)?.ok === true;
      node.open();
      const { hardState, last } = node.store.recovered;
      expect([hardState?.incarnation, hardState?.vote, last.index], `${steps} steps`).toEqual([
        0, 3, 0,
      ]);
    }
  });

  test("the reset after corruption completes despite an I/O error in any request", () => {
    for (let faulty = 0, didFail = true; didFail; faulty++) {
      const node = prepared();
      flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
      didFail = openWithOneFault(node, faulty);
      const { hardState, last } = node.store.recovered;
      expect([hardState?.incarnation, last.index], `request ${faulty}`).toEqual([0, 0]);
    }
  });

  test("an I/O error during the reset fails the open, and the corruption is reported later", () => {
    for (const failing of ["list", "makeDirectory", "rename"]) {
      const node = prepared();
      flip(node, `${FOLDER}/gen-00000001/manifest`, 30);
      node.disk.fault = (request, path) =>
        request === failing && path.startsWith(FOLDER)
          ? { code: "io", message: "I/O error" }
          : undefined;
      expect(node.open()).toMatchObject({ rejection: { kind: "disk", failure: { code: "io" } } });
      node.disk.fault = undefined;
      node.open();
      expect(node.store.recovered.corruption?.code).toBe("damaged");
    }
  });
});

describe("opening a group with corrupt log entries", () => {
  /** Creates twenty entries and a checkpoint of the first ten. The peers have either all entries or none. */
  function setUp(peersHaveData: boolean) {
    let isAvailable = peersHaveData;
    const data = new Map<number, Uint8Array>();
    const asked: RepairRequest[] = [];
    let open = 0;
    let peak = 0;
    const repairPeers = (): RepairPeers => ({
      serveFrom: () => undefined,
      fetch: (request, done) => {
        asked.push(request);
        open += 1;
        peak = Math.max(peak, open);
        const bytes = data.get(request.target.entry);
        node.disk.freeBytes(() => {
          open -= 1;
          done(isAvailable && bytes !== undefined && request.isValid(bytes) ? bytes : undefined);
        });
      },
    });
    const node = new ToyNode(crc32, { repairPeers, limits: { cacheBytesMax: 0 } });
    node.start();
    const refs = Array.from({ length: 20 }, (_, at) => {
      node.term = 1 + Math.floor(at / 4);
      const added = node.add([body(at), body(at + 1)]);
      for (const { index, data: bytes } of node.entries(at + 1, at + 1)) data.set(index, bytes);
      if (at === 9) node.checkpoint();
      return added;
    });
    // Let the WAL confirm its last write, so that corruption cannot be mistaken for a torn write.
    node.run(500);
    const segments = node.names("wal").map((name) => `wal/${name}`);
    /** Corrupts byte `inside` of the entry's data. */
    const injectCorruption = (index: number, inside: number): void => {
      for (const path of segments) {
        const at = Buffer.from(node.disk.contents(path)).indexOf(data.get(index) ?? "");
        if (at >= 0) flip(node, path, at + inside);
      }
    };
    const peersAppear = (): void => {
      isAvailable = true;
    };
    return { node, refs: refs.flat(), injectCorruption, asked, most: () => peak, peersAppear };
  }
  const HEAD = 1;
  const BODY = 50;

  test("corrupt entries are repaired from peers during startup, eight at a time", () => {
    const { node, refs, injectCorruption, asked, most: peak } = setUp(true);
    for (let index = 1; index <= 20; index++)
      injectCorruption(index, index % 2 === 0 ? HEAD : BODY);
    node.start();
    expect(node.store.recovered).toMatchObject({ base: { index: 0 }, corruption: undefined });
    expect([asked.length, peak()]).toEqual([20, 8]);
    const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(refs, done));
    expect(read.ok && read.value.every((record) => TOY_FRAMING.verify(record, crc32))).toBe(true);
    node.start();
    expect(asked.length).toBe(20);
  });

  test("unrepairable bodies are listed as lost until a peer with a copy appears", () => {
    const { node, refs, injectCorruption, peersAppear } = setUp(false);
    injectCorruption(4, BODY);
    injectCorruption(15, BODY);
    node.start();
    expect(node.store.recovered).toMatchObject({ base: { index: 0 }, corruption: undefined });
    const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(refs, done));
    if (!read.ok) throw new Error("expected the bodies to be read");
    const lost = refs.filter((_, at) => read.value[at] === LOST_BODY);
    expect(lost.map(({ entry }) => entry)).toEqual([4, 15]);
    expect(node.store.lostBodies()).toEqual(lost);
    peersAppear();
    node.run(6_000);
    expect(node.store.lostBodies()).toEqual([]);
  });

  test("the log starts after unrepairable entries that the checkpoint covers", () => {
    const { node, injectCorruption } = setUp(false);
    for (const index of [3, 8]) injectCorruption(index, HEAD);
    node.start();
    expect(node.store.recovered).toMatchObject({
      base: { index: 8, term: 2 },
      termRuns: [9, 13, 17].map((from) => ({ from, term: (from + 3) / 4 })),
      corruption: undefined,
    });
    expect([node.store.firstIndex(), node.machine.refs().length]).toEqual([9, 40]);
  });

  test("an unrepairable entry above the checkpoint resets the group to an empty state", () => {
    const { node, injectCorruption, asked } = setUp(false);
    injectCorruption(12, HEAD);
    injectCorruption(14, HEAD);
    node.open();
    expect(asked.map(({ isRequired }) => isRequired)).toEqual([true, true]);
    const reason = "entry 12 is corrupt, and no other replica has it";
    expect(node.store.recovered.corruption?.message).toContain(reason);
    expect(node.store.recovered.last.index).toBe(0);
  });
});
