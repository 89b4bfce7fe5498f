/**
 * Corrupts the files of a stopped node: checkpoints, manifests, pages, bodies, identity and WAL. The store must then
 * refuse to open, report the corruption before it returns affected data, or return exactly what was written.
 */
import { assert, Prng } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { DiskImage } from "../../../../packages/sim/src/disk/disk.ts";
import { StoreHarness } from "../../../../packages/sim/test/harness/store-harness.ts";
import { damageNext } from "../damage.ts";
import { Decisions } from "../decisions.ts";
import { promise, type Target } from "../target.ts";

const DAMAGES_MAX = 3;
const STORIES = 2;

/** The `store` fuzz target. */
export const store: Target = {
  name: "store",
  promise:
    "A node with damaged files refuses, or names the damage, or gives out exactly what was written.",
  smokeInputs: 25,
  open: () => {
    const stories = Array.from({ length: STORIES }, (_, i) => lived(i + 1));
    return {
      samples: stories.flatMap((_, i) => [
        Uint8Array.of(i, 0, 0, 0, 0),
        Uint8Array.of(i, 0, 3, 4, 200, 1, 0, 0, 5),
        Uint8Array.of(i, 1, 7, 5, 9, 4, 30),
      ]),
      run(input) {
        const decisions = new Decisions(input);
        const story = decisions.pick(stories);
        if (story !== undefined) runDamaged(story, decisions);
      },
    };
  },
};

/** The disk image of a stopped node, with the state of the reference model at that time. */
interface Story {
  readonly image: DiskImage;
  readonly entries: readonly (readonly [number, Entry])[];
  readonly everAppended: readonly (readonly [string, Entry])[];
  readonly last: number;
  readonly lastTerm: number;
}

/**
 * Builds a store with a checkpoint, bodies in the WAL, bodies compacted out of it, and entries after the checkpoint.
 */
function lived(seed: number): Story {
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

function runDamaged(story: Story, decisions: Decisions): void {
  const harness = new StoreHarness(new Prng(decisions.byte()), { cacheBytesMax: 0 });
  harness.disk.restore(story.image);
  for (const [index, entry] of story.entries) harness.entries.set(index, entry);
  for (const [key, entry] of story.everAppended) harness.everAppended.set(key, entry);
  harness.last = story.last;
  harness.durable = story.last;
  harness.lastTerm = story.lastTerm;
  const count = decisions.below(DAMAGES_MAX + 1);
  let small = true;
  for (let i = 0; i < count; i++) {
    const paths = harness.disk.files().map((file) => file.path);
    const damage = damageNext(harness.disk, paths, decisions);
    if (damage?.small === false) small = false;
  }
  const opened = harness.open();
  if (!opened.ok) {
    promise(count > 0, `an unhurt store is refused: ${JSON.stringify(opened.rejection)}`);
    return;
  }
  if (harness.store.recovered.corruption !== undefined) {
    promise(count > 0, "an unhurt store is called damaged");
    promise(harness.store.recovered.last.index === 0, "a damaged store shows its log");
    return;
  }
  // Large or multiple corruptions may roll the store back to an older valid state, which Raft has to detect.
  if (count <= 1 && small) compare(harness);
}

/** Reads all data and compares it with the model. A read may fail only if the store reports corruption. */
function compare(harness: StoreHarness): void {
  promise(harness.store.recovered.last.index === harness.last, "durable entries are gone");
  try {
    harness.restore();
    harness.checkBodies();
    harness.checkEntries(1);
  } catch (error) {
    harness.run(100);
    const named = harness.failure?.code === "damaged";
    assert(named, `neither right nor named as damaged: ${String(error)}`);
  }
}
