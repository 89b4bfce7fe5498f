/** Tests snapshots that are prepared while a checkpoint runs, starting at each stage of the checkpoint. */
import { crc32 } from "node:zlib";
import { assert, logIndex, monotonic, must, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { SnapshotInstaller, SnapshotSender } from "../api/snapshot-transfer.ts";
import type { BodyRef } from "../api/store-types.ts";
import { CHUNK_ENTRIES } from "../bodies/map-chunk.ts";
import type { StoreResult } from "../io/store-result.ts";
import { ToyNode } from "../testing/toy-node.ts";

/** A snapshot plans 16 chunks of the entry map per tick, so planning this many takes three ticks. */
const MAP_CHUNKS = 33;
const TICK_MS = 50;

function startNode(): ToyNode {
  const node = new ToyNode(crc32, { limits: { cacheBytesMax: 0, retainedBytesMax: 0 } });
  node.start();
  return node;
}

/** Starts a node that has one live body in each chunk of its entry map. */
function startSender(): ToyNode {
  const node = startNode();
  const empty = { term: term(1), kind: "commands", data: new Uint8Array(0) } as const;
  for (let chunk = 0; chunk < MAP_CHUNKS; chunk++) {
    node.add([Uint8Array.of(1)]);
    const next = node.machine.appliedIndex + 1;
    const entries = Array.from({ length: CHUNK_ENTRIES - 1 }, (_, at) => ({
      index: logIndex(next + at),
      ...empty,
    }));
    node.call((done) => node.store.append({ hardState: undefined, entries }, done));
    for (const { index, data } of entries) node.machine.apply(index, data, node.store);
  }
  return node;
}

/** Begins a checkpoint and runs `steps` disk requests or ticks of it. Returns whether it has been published. */
function checkpointFor(node: ToyNode, steps: number): boolean {
  const index = logIndex(node.machine.appliedIndex);
  const meta = { index, term: term(1), membership: new Uint8Array(0) };
  const isBegun = node.store.checkpoint(node.machine, meta, () => undefined);
  assert(isBegun, "a checkpoint begins");
  for (let step = 0; step < steps; step++) {
    if (node.disk.step()) continue;
    // Unlike `node.run`, this leaves the tick's disk requests pending, so that each of them is a stage of its own.
    node.nowMs += TICK_MS;
    node.storage?.tick(monotonic(node.nowMs));
  }
  return node.store.latestCheckpoint()?.index === index;
}

/** Prepares a snapshot. All pending disk requests complete before its second planning step. */
function prepareSnapshot(node: ToyNode): SnapshotSender {
  const results: StoreResult<SnapshotSender>[] = [];
  node.store.createSnapshot((result) => results.push(result), node.store.latestCheckpoint()?.index);
  node.disk.run();
  while (results.length === 0 || node.store.stats().checkpointRunning) node.run(TICK_MS);
  const result = must(results[0], "a result");
  assert(result.ok, "a snapshot is created");
  return result.value;
}

/** Installs the snapshot on a new node, and returns the last byte of each body that is live in it. */
function installedBodies(from: ToyNode, snapshot: SnapshotSender): (number | undefined)[] {
  const to = startNode();
  const begun = to.call<SnapshotInstaller>((done) =>
    to.store.beginInstall(snapshot.manifest, done),
  );
  assert(begun.ok, "an installation begins");
  for (let number = 0; number < snapshot.chunkCount; number++) {
    const chunk = from.call<Uint8Array>((done) => snapshot.readChunk(number, done));
    assert(chunk.ok, "a chunk is read");
    to.call((done) => begun.value.accept(number, chunk.value, done));
  }
  snapshot.release();
  assert(to.call((done) => begun.value.install(done)).ok, "the snapshot is installed");
  to.restore();
  const refs = to.machine.refs();
  const read = to.call<readonly Uint8Array[]>((done) => to.store.readBodies(refs, done));
  assert(read.ok, "bodies are read");
  return read.value.map((record) => record.at(-1));
}

test("a snapshot that begins at any stage of a checkpoint has every body of its own checkpoint", () => {
  const node = startSender();
  const oldBodies = Array<number>(MAP_CHUNKS).fill(1);
  let isPublished = false;
  let steps = 0;
  for (; !isPublished; steps++) {
    const refs: BodyRef[] = [];
    for (let entry = 0; entry < 20; entry++)
      refs.push(...node.add([new Uint8Array(4_000).fill(2)]));
    node.checkpoint();
    // These bodies are live in the checkpoint above, and the next checkpoint releases their entries.
    node.add([], refs);
    isPublished = checkpointFor(node, steps);
    const expected = isPublished ? oldBodies : [...oldBodies, ...refs.map(() => 2)];
    const bodies = installedBodies(node, prepareSnapshot(node));
    expect(bodies, `after ${steps} steps`).toEqual(expected);
  }
  expect(steps).toBeGreaterThan(3);
  expect(node.failures).toEqual([]);
});
