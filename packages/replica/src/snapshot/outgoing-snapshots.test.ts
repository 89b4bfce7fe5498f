/** Tests the leader's side of a snapshot transfer. */
import { logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import type { GroupStore, SnapshotSender, StoreFailure } from "@kqueuey/storage";
import { describe, expect, test } from "vitest";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import { OutgoingSnapshots } from "./outgoing-snapshots.ts";

const ID = new Uint8Array(16).fill(3);
const FOLLOWER = nodeId(2);

/** Creates a leader that has just offered a three-chunk snapshot of this size. */
function offering(bytes = 3) {
  const snapshot: SnapshotSender = {
    meta: {
      index: logIndex(73),
      term: term(2),
      membership: new Uint8Array(0),
      hardState: undefined,
    },
    id: ID,
    manifest: new Uint8Array(1),
    chunkCount: 3,
    bytes,
    readChunk: (chunkIndex) => read.push(chunkIndex),
    release: () => undefined,
  };
  const read: number[] = [];
  const store: Pick<GroupStore, "createSnapshot"> = {
    createSnapshot: (done) => done({ ok: true, value: snapshot }),
  };
  const sent: SnapshotMessage[] = [];
  const ended: boolean[] = [];
  const sending = new OutgoingSnapshots({
    progressed: () => undefined,
    log: () => undefined,
    store,
    send: (_to, message) => sent.push(message),
    ended: (_to, ok) => ended.push(ok),
    later: (task) => task(),
    failed: () => undefined,
  });
  sending.start(FOLLOWER, term(2), monotonic(0));
  return { sending, sent, ended, read };
}

describe("an offered snapshot", () => {
  test("an offer is repeated to a silent follower and eventually abandoned", () => {
    const { sending, sent, ended } = offering();
    sending.tick(monotonic(1_000));
    expect(sent).toHaveLength(1);
    sending.tick(monotonic(1_001));
    sending.tick(monotonic(1_500));
    expect(sent.map(({ kind }) => kind)).toEqual(["offer", "offer"]);
    sending.tick(monotonic(10_001));
    expect(ended).toEqual([false]);
  });

  test("chunks are sent at no more than 32 MiB/s", () => {
    const { sending, read } = offering(3 * 1_048_576);
    for (const chunkIndex of [0, 1, 2]) {
      sending.onMessage(FOLLOWER, { kind: "want", id: ID, chunkIndex }, monotonic(0));
    }
    expect(read).toEqual([0]);
    sending.tick(monotonic(31));
    expect(read).toEqual([0]);
    sending.tick(monotonic(32));
    expect(read).toEqual([0, 1]);
    sending.tick(monotonic(1_000));
    expect(read).toEqual([0, 1, 2]);
  });

  test("a chunk that is requested again while queued is sent once", () => {
    const { sending, read } = offering(3 * 1_048_576);
    for (const chunkIndex of [0, 1, 1, 2, 1]) {
      sending.onMessage(FOLLOWER, { kind: "want", id: ID, chunkIndex }, monotonic(0));
    }
    for (let ms = 0; ms <= 1_000; ms += 32) sending.tick(monotonic(ms));
    expect(read).toEqual([0, 1, 2]);
  });

  test("a request for an unknown snapshot gets a 'gone' response", () => {
    const { sending, sent, read } = offering();
    const id = new Uint8Array(16).fill(4);
    sending.onMessage(FOLLOWER, { kind: "want", id, chunkIndex: 0 }, monotonic(0));
    sending.onMessage(nodeId(3), { kind: "want", id: ID, chunkIndex: 0 }, monotonic(0));
    expect(sent.slice(1)).toEqual([
      { kind: "gone", id },
      { kind: "gone", id: ID },
    ]);
    expect(read).toEqual([]);
  });

  test("an offer is not repeated to a follower that requests chunks", () => {
    const { sending, sent } = offering();
    sending.onMessage(FOLLOWER, { kind: "want", id: ID, chunkIndex: 0 }, monotonic(900));
    sending.tick(monotonic(1_800));
    expect(sent).toHaveLength(1);
  });
});

const FAILED: StoreFailure = { code: "io", message: "disk error" };

/** A leader whose store operations are completed by the test. */
class Bench {
  readonly log: string[] = [];
  readonly sending: OutgoingSnapshots;
  readonly made: ((ok: boolean) => void)[] = [];
  readonly chunks: ((ok: boolean) => void)[] = [];

  constructor() {
    const sender: SnapshotSender = {
      meta: { index: logIndex(73), term: term(2), membership: ID, hardState: undefined },
      id: ID,
      manifest: new Uint8Array(1),
      chunkCount: 3,
      bytes: 3,
      readChunk: (chunkIndex, done) =>
        this.chunks.push((ok) =>
          done(ok ? { ok, value: Uint8Array.of(chunkIndex) } : { ok, failure: FAILED }),
        ),
      release: () => this.log.push("released"),
    };
    this.sending = new OutgoingSnapshots({
      progressed: () => undefined,
      log: () => undefined,
      store: {
        createSnapshot: (done) =>
          this.made.push((ok) => done(ok ? { ok, value: sender } : { ok, failure: FAILED })),
      },
      send: (to, message) => {
        const chunkIndex = "chunkIndex" in message ? ` ${message.chunkIndex}` : "";
        this.log.push(`${message.kind}${chunkIndex} to ${to}`);
      },
      ended: (to, ok, index) => this.log.push(`${to} ${ok ? "has" : "lacks"} ${index}`),
      later: (task) => task(),
      failed: ({ message }) => this.log.push(message),
    });
  }

  start(to = FOLLOWER): void {
    this.sending.start(to, term(2), monotonic(0));
  }

  want(chunkIndex: number, from = FOLLOWER): void {
    this.sending.onMessage(from, { kind: "want", id: ID, chunkIndex }, monotonic(5));
  }

  done(id: Uint8Array, installed = true): void {
    this.sending.onMessage(FOLLOWER, { kind: "done", id, installed }, monotonic(5));
  }

  /** Returns the events since the last call. */
  take(): string[] {
    return this.log.splice(0);
  }
}

describe("the life cycle of a transfer", () => {
  test("a snapshot is offered once, served by chunk, and released when it is installed", () => {
    const bench = new Bench();
    bench.start();
    bench.start();
    for (const made of bench.made) made(true);
    expect(bench.take()).toEqual(["offer to 2"]);
    bench.want(3);
    expect(bench.chunks).toHaveLength(0);
    bench.want(2);
    bench.chunks[0]?.(true);
    expect(bench.take()).toEqual(["chunk 2 to 2"]);
    bench.done(new Uint8Array(16));
    expect(bench.take()).toEqual([]);
    bench.done(ID);
    expect(bench.take()).toEqual(["released", "2 has 73"]);
    bench.done(ID);
    bench.want(0);
    expect(bench.take()).toEqual(["gone to 2"]);
  });

  test("a transfer is not abandoned while its snapshot is being prepared", () => {
    const bench = new Bench();
    bench.start();
    bench.sending.tick(monotonic(600_000));
    bench.made[0]?.(true);
    bench.sending.tick(monotonic(600_010));
    expect(bench.take()).toEqual(["offer to 2"]);
  });

  test("a transfer fails if the snapshot cannot be created or read", () => {
    const bench = new Bench();
    bench.start();
    bench.made[0]?.(false);
    expect(bench.take()).toEqual([FAILED.message, "2 lacks 0"]);
    bench.start();
    bench.made[1]?.(true);
    bench.want(0);
    bench.chunks[0]?.(false);
    expect(bench.take()).toEqual(["offer to 2", FAILED.message, "released", "2 lacks 73"]);
  });

  test("a step-down releases all snapshots, including those still being created or read", () => {
    const bench = new Bench();
    bench.start();
    bench.start(nodeId(3));
    bench.made[0]?.(true);
    bench.want(0);
    expect(bench.take()).toEqual(["offer to 2"]);
    bench.sending.stopAll();
    expect(bench.take()).toEqual(["released", "2 lacks 73", "3 lacks 0"]);
    bench.made[1]?.(true);
    bench.chunks[0]?.(true);
    expect(bench.take()).toEqual(["released"]);
  });

  test("the queued chunks of a finished transfer do not delay other followers", () => {
    const bench = new Bench();
    bench.start();
    bench.start(nodeId(3));
    for (const made of bench.made) made(true);
    for (const chunkIndex of [0, 1]) bench.want(chunkIndex);
    bench.want(1, nodeId(3));
    bench.done(ID);
    bench.take();
    bench.sending.tick(monotonic(1_000));
    for (const read of bench.chunks) read(true);
    expect(bench.take()).toEqual(["chunk 1 to 3"]);
  });

  test("a transfer is abandoned ten seconds after the last chunk request", () => {
    const bench = new Bench();
    bench.start();
    bench.made[0]?.(true);
    bench.want(0);
    bench.sending.tick(monotonic(10_005));
    expect(bench.take()).toEqual(["offer to 2", "offer to 2"]);
    bench.sending.tick(monotonic(10_006));
    expect(bench.take()).toEqual(["released", "2 lacks 73"]);
  });
});
