/**
 * Corrupts the files of a stopped node: checkpoints, manifests, pages, bodies, identity and WAL. The store must then
 * refuse to open, report the corruption before it returns affected data, or return exactly what was written.
 */
import { crc32 } from "node:zlib";
import { assert, equalBytes, Prng } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import { type BodyRef, LOST_BODY } from "@kqueuey/storage";
import { TOY_FRAMING } from "@kqueuey/storage/testing";
import type { DiskImage } from "../../../../packages/sim/src/disk/disk.ts";
import { StoreHarness } from "../../../../packages/sim/test/harness/store-harness.ts";
import { corruptNext } from "../corruption.ts";
import { Decisions } from "../decisions.ts";
import { ensure, type Target } from "../target.ts";

const CORRUPTIONS_MAX = 3;
const SCENARIOS = 2;
/** A small corruption can cover one short entry and the adjacent parts of its neighbours. */
const LOST_ENTRIES_MAX = 3;

/** The `store` fuzz target. */
export const store: Target = {
  name: "store",
  property:
    "A store with corrupt files refuses to open, reports corruption, or returns exactly what was written.",
  smokeInputs: 25,
  open: () => {
    const scenarios = Array.from({ length: SCENARIOS }, (_, i) => buildScenario(i + 1));
    return {
      samples: scenarios.flatMap((_, i) => [
        Uint8Array.of(i, 0, 0, 0, 0),
        Uint8Array.of(i, 0, 3, 4, 200, 1, 0, 0, 5),
        Uint8Array.of(i, 1, 7, 5, 9, 4, 30),
        // In the first scenario, this flips a bit in a live body.
        Uint8Array.of(i, 0, 181, 1, 0, 251),
        // This one does so in an entry after the checkpoint, which is replayed.
        Uint8Array.of(i, 0, 233, 7, 0, 0, 5),
      ]),
      run(input) {
        const decisions = new Decisions(input);
        const scenario = decisions.pick(scenarios);
        if (scenario !== undefined) runCorrupted(scenario, decisions);
      },
    };
  },
};

/** The disk image of a stopped node, with the state of the reference model at that time. */
interface Scenario {
  readonly image: DiskImage;
  readonly entries: readonly (readonly [number, Entry])[];
  readonly everAppended: readonly (readonly [string, Entry])[];
  readonly last: number;
  readonly lastTerm: number;
}

/**
 * Builds a store with a checkpoint, bodies in the WAL, bodies compacted out of it, and entries after the checkpoint.
 */
function buildScenario(seed: number): Scenario {
  const harness = new StoreHarness(new Prng(seed), { cacheBytesMax: 0 });
  harness.start();
  for (let round = 0; round < 30; round++) {
    harness.append(5, { bodyBytesMax: 1_500, kills: 0 });
    harness.settle();
  }
  harness.finishCheckpoint();
  const goal = harness.machine.refs().length / 3;
  while (harness.machine.refs().length > goal) {
    harness.append(1, { bodyBytesMax: 20, kills: 10 });
    harness.settle();
  }
  harness.finishCheckpoint();
  harness.run(8_000);
  harness.finishCheckpoint();
  harness.append(4, { bodyBytesMax: 1_500, kills: 0 });
  harness.settle();
  harness.run(500);
  harness.crash("process");
  return {
    image: harness.disk.image(),
    entries: [...harness.entries],
    everAppended: [...harness.everAppended],
    last: harness.last,
    lastTerm: harness.lastTerm,
  };
}

function runCorrupted(scenario: Scenario, decisions: Decisions): void {
  const random = new Prng(decisions.byte());
  const count = decisions.below(CORRUPTIONS_MAX + 1);
  const matchesEntry = count === 0 ? equalBytes : differsOnlyInInvalidBodies;
  const harness = new StoreHarness(random, { cacheBytesMax: 0, matchesEntry });
  harness.disk.restore(scenario.image);
  for (const [index, entry] of scenario.entries) harness.entries.set(index, entry);
  for (const [key, entry] of scenario.everAppended) harness.everAppended.set(key, entry);
  harness.last = scenario.last;
  harness.durable = scenario.last;
  harness.lastTerm = scenario.lastTerm;
  let small = true;
  for (let i = 0; i < count; i++) {
    const paths = harness.disk.files().map((file) => file.path);
    const corruption = corruptNext(harness.disk, paths, decisions);
    if (corruption?.small === false) small = false;
  }
  const opened = harness.open();
  if (!opened.ok) {
    ensure(count > 0, `an intact store refused to open: ${JSON.stringify(opened.rejection)}`);
    return;
  }
  if (harness.store.recovered.corruption !== undefined) {
    ensure(count > 0, "an intact store was reported as corrupt");
    ensure(harness.store.recovered.last.index === 0, "a corrupt store exposes its log");
    return;
  }
  // Large or multiple corruptions may roll the store back to an older valid state, which Raft has to detect.
  if (count <= 1 && small) compare(harness, count * LOST_ENTRIES_MAX);
}

/**
 * Without peers, the store replays an entry in which only bodies are corrupt. Each of them must fail its own checksum,
 * and `compare` requires that a read reports it as lost.
 */
function differsOnlyInInvalidBodies(actual: Uint8Array, expected: Uint8Array): boolean {
  if (actual.length !== expected.length) return false;
  const repaired = Uint8Array.from(actual);
  for (const start of TOY_FRAMING.records(expected) ?? []) {
    const contents = start + TOY_FRAMING.prefixBytes;
    const end = start + TOY_FRAMING.recordLength(expected, start);
    if (!TOY_FRAMING.verify(actual.subarray(start, end), crc32))
      repaired.set(expected.subarray(contents, end), contents);
  }
  return equalBytes(repaired, expected);
}

/** Reads all data and compares it with the model. A read may fail only if the store reports corruption. */
function compare(harness: StoreHarness, lostEntriesMax: number): void {
  ensure(harness.store.recovered.last.index === harness.last, "durable entries were lost");
  try {
    harness.restore();
    harness.compareBodies(readableBodies(harness, lostEntriesMax));
    harness.checkEntries(1);
  } catch (error) {
    harness.run(100);
    const reported = harness.failure?.code === "damaged";
    assert(
      reported,
      `the store neither returned correct data nor reported corruption: ${String(error)}`,
    );
  }
}

/** Returns the live bodies that are not lost. The store must report a lost body both in the read and in its list. */
function readableBodies(harness: StoreHarness, lostEntriesMax: number): readonly BodyRef[] {
  const refs = harness.machine.refs();
  const read = harness.call<readonly Uint8Array[]>((done) => harness.store.readBodies(refs, done));
  assert(read.ok, "reading the bodies must succeed");
  const lost = refs.filter((_, at) => read.value[at] === LOST_BODY);
  const listed = harness.store.lostBodies();
  for (const { entry, offset } of lost) {
    const isListed = listed.some((ref) => ref.entry === entry && ref.offset === offset);
    assert(isListed, `the lost body ${entry}:${offset} must be listed`);
  }
  const entries = new Set(lost.map(({ entry }) => entry));
  assert(entries.size <= lostEntriesMax, "only the bodies of corrupt entries may be lost");
  return refs.filter((ref) => !lost.includes(ref));
}
