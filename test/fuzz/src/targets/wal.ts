/**
 * Corrupts the files of a closed write-ahead log. The WAL must either report corruption or open with data that was
 * actually written. A small corruption must be detected or lose nothing that was reported as durable.
 */
import { assert } from "@kqueuey/base";
import { crc32 } from "../../../../packages/sim/src/digests.ts";
import { WalHarness } from "../../../../packages/sim/test/harness/wal-harness.ts";
import { decodeHeader, HEADER_BYTES } from "../../../../packages/storage/src/wal/format.ts";
import { corruptNext } from "../corruption.ts";
import { Decisions } from "../decisions.ts";
import { numberBytes } from "../mutate.ts";
import { ensure, type Target } from "../target.ts";

const SCENARIOS = 6;
const APPENDS = 24;
const CORRUPTIONS_MAX = 4;
const BLOCK_BYTES = 4_096;
const CRC_AT = HEADER_BYTES - 4;
const DIRECTORY_CRC_AT = 52;

/** The `wal` fuzz target. */
export const wal: Target = {
  name: "wal",
  property:
    "A corrupt WAL opens with data that was written or reports corruption. It never returns wrong data.",
  smokeInputs: 50,
  open: () => ({
    // The first byte selects a scenario, and the remaining bytes select the corruptions.
    samples: Array.from({ length: SCENARIOS }, (_, i) =>
      Uint8Array.of(i, 0, i * 3, 0, 9, 1, 0, 0, 3),
    ),
    run,
  }),
};

function run(input: Uint8Array): void {
  const decisions = new Decisions(input);
  const harness = buildWal(decisions.below(SCENARIOS));
  if (decisions.below(4) === 3) runForged(harness, decisions);
  else runCorrupted(harness, decisions);
}

/** Builds a WAL of several segments in which every write is durable and confirmed. */
function buildWal(scenario: number): WalHarness {
  const harness = new WalHarness({ seed: 100 + scenario, actions: 0 });
  const opened = harness.open();
  assert(opened.kind === "open", "a new WAL opens");
  for (let i = 0; i < APPENDS; i++) {
    harness.appendSomething();
    if (i % 5 === 0) harness.world.runFor(20);
  }
  for (let i = 0; i < 20; i++) {
    harness.world.runFor(100);
    harness.tick();
  }
  harness.world.runFor(100);
  return harness;
}

function runCorrupted(harness: WalHarness, decisions: Decisions): void {
  const corruptions: { readonly small: boolean }[] = [];
  const count = 1 + decisions.below(CORRUPTIONS_MAX);
  for (let i = 0; i < count; i++) {
    const corruption = corruptNext(harness.medium, pathsOf(harness), decisions);
    if (corruption !== undefined) corruptions.push(corruption);
  }
  // One small corruption must lose no durable data. Larger or multiple ones may look like an older valid WAL.
  const [only] = corruptions;
  if (corruptions.length <= 1 && only?.small !== false) harness.replayDurable();
  harness.crash("process");
  const result = harness.open();
  if (result.kind !== "open") {
    ensure(
      result.kind !== "failed",
      `the WAL neither opened nor reported corruption: ${result.kind}`,
    );
    return;
  }
  const violation = harness.check(result.recovered.groups);
  ensure(violation === undefined, `the WAL returned data that was never written: ${violation}`);
  checkFurtherWrites(harness);
}

/** Checks that the recovered WAL accepts new writes and keeps them across a power failure. */
function checkFurtherWrites(harness: WalHarness): void {
  for (let i = 0; i < 3; i++) harness.appendSomething();
  harness.settle();
  harness.crash("power");
  const violation = harness.reopen();
  ensure(violation === undefined, `the reopened WAL lost data: ${violation}`);
}

/** Modifies a write group and recomputes its checksums. Opening the WAL must terminate, with any result. */
function runForged(harness: WalHarness, decisions: Decisions): void {
  harness.crash("process");
  const path = decisions.pick(pathsOf(harness));
  if (path === undefined) return;
  const bytes = harness.medium.contents(path);
  const starts = groupStarts(bytes);
  const at = decisions.pick(starts);
  if (at === undefined) return;
  forge(bytes.subarray(at), decisions);
  harness.medium.overwrite(path, at, bytes.subarray(at));
  harness.open();
}

/** Changes bytes of the group's header or directory and recomputes both checksums. */
function forge(group: Uint8Array, decisions: Decisions): void {
  const view = new DataView(group.buffer, group.byteOffset, group.length);
  const directory = group.subarray(HEADER_BYTES, HEADER_BYTES + view.getUint32(40, true));
  const inHeader = decisions.below(2) === 0;
  const target = inHeader ? group.subarray(4, DIRECTORY_CRC_AT) : directory;
  for (let i = 0; i < 3; i++) {
    const at = decisions.below(target.length);
    target.set(decisions.take(Math.min(1 + decisions.below(8), target.length - at)), at);
  }
  group.set(numberBytes(crc32(directory), 4, "little"), DIRECTORY_CRC_AT);
  group.set(numberBytes(crc32(group.subarray(0, CRC_AT)), 4, "little"), CRC_AT);
}

function groupStarts(bytes: Uint8Array): readonly number[] {
  const starts: number[] = [];
  for (let at = 0; at + HEADER_BYTES <= bytes.length; at += BLOCK_BYTES) {
    if (decodeHeader(bytes.subarray(at, at + HEADER_BYTES), crc32).kind === "valid")
      starts.push(at);
  }
  return starts;
}

function pathsOf(harness: WalHarness): readonly string[] {
  return harness.medium.files().map((file) => file.path);
}
