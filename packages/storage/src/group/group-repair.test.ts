/**
 * Tests the repair of corrupt message bodies in a complete store: durability of repairs, snapshots, and reads that race
 * with repair.
 */
import { crc32 } from "node:zlib";
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { RepairPeers } from "../api/repair-peers.ts";
import type { SnapshotSender } from "../api/snapshot-transfer.ts";
import type { BodyRef } from "../api/store-types.ts";
import type { StoreResult } from "../io/store-result.ts";
import { body } from "../testing/body-fixture.ts";
import { ToyNode } from "../testing/toy-node.ts";

const KIB = 1024;
const BODIES = "groups/00000/gen-00000001/bodies-00000001";

/** Starts a node whose peers respond to every body request with `peers.body`. */
function setUp() {
  const peers: { body: Uint8Array | undefined } = { body: undefined };
  const fetch: RepairPeers["fetch"] = ({ target }, done) =>
    done(target.kind === "body" ? peers.body : undefined);
  const repairPeers = (): RepairPeers => ({ serveFrom: () => undefined, fetch });
  const node = new ToyNode(crc32, { repairPeers, limits: { cacheBytesMax: 0 } });
  node.start();
  return { node, peers };
}

function read(node: ToyNode, ref: BodyRef): Uint8Array {
  const result = node.call<readonly Uint8Array[]>((done) => node.store.readBodies([ref], done));
  return must(result.ok ? result.value[0] : undefined, "a record or LOST_BODY");
}

/** Corrupts a body that compaction has moved to a body segment. */
function corruptMovedBody(node: ToyNode): { readonly target: BodyRef; readonly sent: Uint8Array } {
  const refs = Array.from({ length: 30 }, (_, at) => node.add([body(at, 6 * KIB)])).flat();
  const [ref, ...rest] = refs;
  node.add([], rest.slice(0, -1));
  node.checkpoint();
  node.run(20_000);
  const target = must(ref, "a body");
  const sent = read(node, target).slice();
  node.start();
  const file = node.disk.contents(BODIES);
  file[Buffer.from(file).indexOf(sent) + 20] = 0;
  return { target, sent };
}

describe("a repaired body", () => {
  test("a repaired body survives a restart without further writes or peers", () => {
    const { node, peers } = setUp();
    const { target, sent } = corruptMovedBody(node);
    peers.body = sent;
    expect(read(node, target)).toEqual(sent);
    peers.body = undefined;
    node.run(20_000);
    node.start();
    expect(read(node, target)).toEqual(sent);
  });
});

describe("a snapshot of a state with a corrupt body", () => {
  /** Creates a snapshot and returns all of its chunks, concatenated. */
  function snapshotBytes(node: ToyNode): Buffer {
    const results: StoreResult<SnapshotSender>[] = [];
    node.store.createSnapshot((result) => results.push(result));
    node.run(2_000);
    const snapshot = must(results[0]?.ok === true ? results[0].value : undefined, "a snapshot");
    const chunks = Array.from({ length: snapshot.chunkCount }, (_, number) => {
      const chunk = node.call<Uint8Array>((done) => snapshot.readChunk(number, done));
      return must(chunk.ok ? chunk.value : undefined, "a chunk");
    });
    snapshot.release();
    return Buffer.concat(chunks);
  }

  test("every snapshot includes a repaired body whose entry is still in the log", () => {
    const { node, peers } = setUp();
    const refs = node.add([body(1, KIB), body(2, KIB), body(3, KIB)]);
    node.checkpoint();
    const [first, corrupted, dead] = refs.map((ref) => read(node, ref).slice());
    const sent = must(corrupted, "a body");
    const file = node.disk.contents("wal/0000000001.seg");
    file[Buffer.from(file).indexOf(sent) + 20] = 0;
    peers.body = sent;
    node.add([], refs.slice(2));
    for (const body of [first, sent, dead])
      expect(snapshotBytes(node).indexOf(must(body, "a body"))).toBeGreaterThan(0);
    peers.body = undefined;
    node.run(70_000);
    node.checkpoint();
    node.run(20_000);
    for (const body of [first, sent])
      expect(snapshotBytes(node).indexOf(must(body, "a body"))).toBeGreaterThan(0);
    expect(node.failures).toEqual([]);
  });
});

test("an fsync error on a repaired body fails the store and the waiting read", () => {
  const { node, peers } = setUp();
  const { target, sent } = corruptMovedBody(node);
  peers.body = sent;
  node.disk.fault = (request) =>
    request === "sync" ? { code: "io", message: "I/O error" } : undefined;
  const result = node.call<readonly Uint8Array[]>((done) => node.store.readBodies([target], done));
  expect(result).toMatchObject({ ok: false, failure: { code: "closed" } });
  expect(node.failures).toMatchObject([{ code: "io" }]);
});

describe("a body that is released while it is being read", () => {
  test("a body that is released during a read is still returned, even if the repair of a neighbour moves its entry", () => {
    const { node, peers } = setUp();
    const refs = Array.from({ length: 30 }, (_, at) => {
      return node.add([body(at, 3 * KIB), body(at + 1, 3 * KIB)]);
    }).flat();
    const [dying, corrupted, other] = [0, 1, 10].map((at) => must(refs[at], "a body"));
    if (dying === undefined || corrupted === undefined || other === undefined)
      throw new Error("bodies");
    const dead = refs.filter((ref) => ![dying, corrupted, other].includes(ref));
    node.add([], dead);
    node.checkpoint();
    node.run(20_000);
    const results: (Uint8Array | undefined)[] = [];
    const read = (ref: BodyRef): void => {
      node.store.readBodies([ref], (result) =>
        results.push(result.ok ? result.value[0]?.slice() : undefined),
      );
      node.disk.run();
    };
    for (const ref of [dying, corrupted]) read(ref);
    const sent = results.splice(0);
    peers.body = must(sent[1], "the neighbour");
    node.start();
    // This read opens the file, and it stays open.
    read(other);
    const file = node.disk.contents(BODIES);
    file[Buffer.from(file).indexOf(peers.body) + 20] = 0;
    const readFile = node.disk.read.bind(node.disk);
    const late: (() => void)[] = [];
    node.disk.read = (...request) => late.push(() => readFile(...request));
    read(dying);
    node.disk.read = readFile;
    node.add([], [dying]);
    // Another read would wait for the stalled one, so the scrub has to find the corrupt neighbour.
    node.run(20_000);
    read(corrupted);
    expect([late.length, results.length]).toEqual([1, 2]);
    for (const go of late) go();
    node.disk.run();
    expect(results.slice(1)).toEqual([sent[1], sent[0]]);
  });
});
