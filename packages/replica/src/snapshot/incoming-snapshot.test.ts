/** Tests the follower's side of a snapshot transfer. */
import { logIndex, monotonic, must, nodeId, term } from "@kqueuey/base";
import type {
  CheckpointMeta,
  GroupStore,
  SnapshotInstaller,
  StoreDone,
  StoreFailure,
} from "@kqueuey/storage";
import { beforeEach, describe, expect, test } from "vitest";
import { incomingSnapshotDefaults } from "../../test/default-deps.ts";
import type { SnapshotMessage } from "../wire/snapshot-message.ts";
import { IncomingSnapshot } from "./incoming-snapshot.ts";

const ID = new Uint8Array(16).fill(3);
const LEADER = nodeId(1);
const META: CheckpointMeta = {
  index: logIndex(73),
  term: term(2),
  membership: new Uint8Array(0),
  hardState: undefined,
};

/** Offers a snapshot of index 73 `times` times to a follower at index `applied`, and returns its messages. */
function offered(
  applied: number,
  past: boolean,
  { chunks = 0, times = 1 }: { readonly chunks?: number; readonly times?: number } = {},
): readonly SnapshotMessage[] {
  const installer: SnapshotInstaller = {
    meta: META,
    id: ID,
    chunkCount: chunks,
    missingCount: chunks,
    nextMissing: (from) => (from < chunks ? from : undefined),
    accept: () => undefined,
    install: () => undefined,
    abort: () => undefined,
  };
  const store: Pick<GroupStore, "beginInstall"> = {
    beginInstall: (_manifest, done) => done({ ok: true, value: installer }),
  };
  const sent: SnapshotMessage[] = [];
  const receiving = new IncomingSnapshot({
    ...incomingSnapshotDefaults(),
    store,
    send: (_to, message) => sent.push(message),
    later: (task) => task(),
    begin: () => false,
    isPast: () => past,
    aborted: () => undefined,
    installed: () => undefined,
    failed: () => undefined,
  });
  const offer = { kind: "offer", term: term(2), manifest: new Uint8Array(1) } as const;
  for (let i = 0; i < times; i++) {
    receiving.onMessage(LEADER, offer, { ms: monotonic(i), term: term(2), applied });
  }
  return sent;
}

/** Creates a follower for a one-chunk snapshot. The test completes its store operations. */
function oneChunkFollower(): {
  readonly receiving: IncomingSnapshot;
  readonly begun: { count: number };
  readonly accepted: (() => void)[];
  readonly installs: (() => void)[];
} {
  const accepted: (() => void)[] = [];
  const installs: (() => void)[] = [];
  const begun = { count: 0 };
  let missing = 1;
  const installer: SnapshotInstaller = {
    meta: META,
    id: ID,
    chunkCount: 1,
    get missingCount() {
      return missing;
    },
    nextMissing: (from) => (from < missing ? from : undefined),
    accept: (_chunk, _bytes, done) =>
      accepted.push(() => {
        missing = 0;
        done({ ok: true, value: { accepted: true } });
      }),
    install: (done) => installs.push(() => done({ ok: true, value: META })),
    abort: () => undefined,
  };
  const receiving = new IncomingSnapshot({
    ...incomingSnapshotDefaults(),
    store: {
      beginInstall: (_manifest, done) => {
        begun.count += 1;
        done({ ok: true, value: installer });
      },
    },
    send: () => undefined,
    later: (task) => task(),
    begin: () => true,
    isPast: () => false,
    aborted: () => undefined,
    installed: () => undefined,
    failed: () => undefined,
  });
  return { receiving, begun, accepted, installs };
}

const NOW = { ms: monotonic(0), term: term(2), applied: 70 };
const CHUNK: SnapshotMessage = { kind: "chunk", id: ID, chunkIndex: 0, bytes: new Uint8Array(1) };

function offerOf(byte: number): SnapshotMessage {
  return { kind: "offer", term: term(2), manifest: Uint8Array.of(byte) };
}

describe("receiving a snapshot", () => {
  test("a complete snapshot is installed even if the leader releases it, and no other transfer starts meanwhile", () => {
    const { receiving, begun, accepted, installs } = oneChunkFollower();
    receiving.onMessage(LEADER, offerOf(1), NOW);
    receiving.onMessage(LEADER, CHUNK, NOW);
    accepted[0]?.();
    expect(installs).toHaveLength(1);
    receiving.onMessage(LEADER, { kind: "gone", id: ID }, NOW);
    receiving.onMessage(LEADER, offerOf(2), NOW);
    expect([receiving.busy, begun.count]).toEqual([true, 1]);
    installs[0]?.();
    expect(receiving.busy).toBe(true);
    receiving.loaded();
    expect(receiving.busy).toBe(false);
  });

  test("a duplicated chunk is stored once", () => {
    const { receiving, accepted, installs } = oneChunkFollower();
    receiving.onMessage(LEADER, offerOf(1), NOW);
    receiving.onMessage(LEADER, CHUNK, NOW);
    receiving.onMessage(LEADER, CHUNK, NOW);
    expect(accepted).toHaveLength(1);
    accepted[0]?.();
    expect(installs).toHaveLength(1);
  });
});

describe("snapshot offers", () => {
  test("a follower that has applied the offered index reports the snapshot as installed", () => {
    expect(must(offered(73, true)[0], "a response")).toMatchObject({
      kind: "done",
      installed: true,
    });
  });

  test("a follower that has committed the offered index reports the snapshot as installed", () => {
    expect(must(offered(70, true)[0], "a response")).toMatchObject({
      kind: "done",
      installed: true,
    });
  });

  test("a repeated offer does not restart a transfer in progress", () => {
    const sent = offered(70, true, { chunks: 2, times: 2 });
    expect(sent.map(({ kind }) => kind)).toEqual(["want", "want"]);
  });

  test("a snapshot that Raft rejects for another reason is reported as not installed", () => {
    expect(must(offered(70, false)[0], "a response")).toMatchObject({ installed: false });
  });
});

const FAILED: StoreFailure = { code: "io", message: "disk error" };

/** A follower that receives six-chunk snapshots. The test completes its store operations. */
class Bench {
  readonly log: string[] = [];
  readonly receiving: IncomingSnapshot;
  readonly accepts: StoreDone<{ readonly accepted: boolean }>[] = [];
  readonly installs: StoreDone<CheckpointMeta>[] = [];
  readonly opens: ((ok: boolean) => void)[] = [];
  /** Whether Raft allows the state to be replaced. */
  mayBegin = true;

  constructor() {
    this.receiving = new IncomingSnapshot({
      ...incomingSnapshotDefaults(),
      store: {
        beginInstall: (manifest, done) =>
          this.opens.push((ok) =>
            done(ok ? { ok, value: this.#installer(manifest) } : { ok, failure: FAILED }),
          ),
      },
      send: (to, message) => {
        const more =
          "chunkIndex" in message
            ? message.chunkIndex
            : "installed" in message && message.installed;
        this.log.push(`${message.kind} ${more} to ${to}`);
      },
      later: (task) => task(),
      begin: () => this.mayBegin,
      isPast: () => false,
      aborted: () => this.log.push("aborted"),
      installed: ({ index }) => this.log.push(`installed ${index}`),
      failed: ({ message }) => this.log.push(message),
    });
  }

  #installer(manifest: Uint8Array): SnapshotInstaller {
    const missing = new Set([0, 1, 2, 3, 4, 5]);
    return {
      meta: META,
      id: ID.with(0, manifest[0] ?? 0),
      chunkCount: missing.size,
      get missingCount() {
        return missing.size;
      },
      nextMissing: (from) => [...missing].find((chunkIndex) => chunkIndex >= from),
      accept: (chunkIndex, _bytes, done) =>
        this.accepts.push((result) => {
          if (result.ok && result.value.accepted) missing.delete(chunkIndex);
          done(result);
        }),
      install: (done) => this.installs.push(done),
      abort: () => this.log.push("discarded"),
    };
  }

  /** Offers the snapshot that is identified by the byte `name`. */
  offer(name: number, { from = LEADER, term: at = 2, applied = 70 } = {}): void {
    const manifest = Uint8Array.of(name);
    this.receiving.onMessage(
      from,
      { kind: "offer", term: term(at), manifest },
      { ...NOW, applied },
    );
  }

  chunkIndex(name: number, chunkIndex: number, ms = 0): void {
    const message = { kind: "chunk", id: ID.with(0, name), chunkIndex, bytes: ID } as const;
    this.receiving.onMessage(LEADER, message, { ...NOW, ms: monotonic(ms) });
  }

  /** Completes the write of the most recent chunk. */
  accepted(accepted = true): void {
    this.accepts.pop()?.({ ok: true, value: { accepted } });
  }

  take(): string[] {
    return this.log.splice(0);
  }
}

function wants(chunks: readonly number[], to = 1): string[] {
  return chunks.map((chunkIndex) => `want ${chunkIndex} to ${to}`);
}

describe("snapshot chunks", () => {
  let bench = new Bench();
  beforeEach(() => {
    bench = new Bench();
    bench.offer(1);
    bench.opens.pop()?.(true);
    expect(bench.take()).toEqual(wants([0, 1, 2, 3]));
  });

  test("chunks are requested four at a time and installed when all have arrived", () => {
    for (const chunkIndex of [0, 1, 2, 3, 4, 5]) {
      expect(bench.installs).toHaveLength(0);
      bench.chunkIndex(1, chunkIndex);
      bench.accepted();
    }
    expect(bench.take()).toEqual(wants([4, 5]));
    bench.receiving.tick(monotonic(60_000));
    bench.installs[0]?.({ ok: true, value: META });
    expect(bench.take()).toEqual(["installed 73", "done true to 1"]);
  });

  test("a snapshot that is being loaded is confirmed rather than fetched again", () => {
    for (const chunkIndex of [0, 1, 2, 3, 4, 5]) {
      bench.chunkIndex(1, chunkIndex);
      bench.accepted();
    }
    bench.take();
    bench.offer(1);
    expect(bench.take(), "the snapshot is not installed yet").toEqual([]);
    bench.installs[0]?.({ ok: true, value: META });
    bench.take();
    bench.offer(1);
    expect(bench.take()).toEqual(["done true to 1"]);
    bench.offer(2);
    expect([bench.take(), bench.opens.length]).toEqual([[], 0]);
    bench.receiving.loaded();
    bench.offer(2);
    expect(bench.opens).toHaveLength(1);
  });

  test("an overdue or invalid chunk is requested again", () => {
    bench.receiving.tick(monotonic(2_000));
    expect(bench.take()).toEqual([]);
    bench.chunkIndex(1, 3, 1_000);
    bench.accepted(false);
    expect(bench.take()).toEqual(wants([3]));
    bench.receiving.tick(monotonic(2_001));
    expect(bench.take()).toEqual(wants([0, 1, 2]));
    bench.receiving.tick(monotonic(3_001));
    expect(bench.take()).toEqual(wants([3]));
  });

  test("unrequested chunks and messages about other snapshots are ignored", () => {
    bench.chunkIndex(1, 5);
    bench.chunkIndex(2, 0);
    bench.receiving.onMessage(LEADER, { kind: "gone", id: ID.with(0, 2) }, NOW);
    expect([bench.accepts.length, bench.receiving.busy]).toEqual([0, true]);
    bench.receiving.onMessage(LEADER, { kind: "gone", id: ID.with(0, 1) }, NOW);
    expect(bench.receiving.busy).toBe(false);
  });

  test("an offer from a new leader replaces the transfer, and one from an earlier term is ignored", () => {
    bench.offer(2, { from: nodeId(3), term: 1 });
    expect(bench.opens).toHaveLength(0);
    bench.chunkIndex(1, 0);
    bench.offer(1, { from: nodeId(3) });
    bench.offer(2, { from: nodeId(3) });
    expect(bench.opens).toHaveLength(1);
    bench.opens.pop()?.(true);
    expect(bench.take()).toEqual(wants([0, 1, 2, 3], 3));
    // This write belongs to the replaced transfer.
    bench.accepted();
    expect(bench.take()).toEqual([]);
  });

  test("a transfer is abandoned on a disk error", () => {
    bench.chunkIndex(1, 0);
    bench.accepts.pop()?.({ ok: false, failure: FAILED });
    expect([bench.take(), bench.receiving.busy]).toEqual([[FAILED.message], false]);
    bench.offer(1);
    bench.opens.pop()?.(false);
    expect([bench.take(), bench.receiving.busy]).toEqual([[FAILED.message], false]);
  });

  test("a snapshot that is no longer needed is discarded", () => {
    bench.offer(2, { applied: 73 });
    bench.opens.pop()?.(true);
    expect([bench.take(), bench.receiving.busy]).toEqual([["discarded", "done true to 1"], false]);
    bench.offer(1);
    bench.opens.pop()?.(true);
    bench.take();
    bench.mayBegin = false;
    for (const chunkIndex of [0, 1, 2, 3, 4, 5]) {
      bench.chunkIndex(1, chunkIndex);
      bench.accepted();
    }
    expect(bench.take()).toEqual([...wants([4, 5]), "discarded", "done false to 1"]);
    expect([bench.installs.length, bench.receiving.busy]).toEqual([0, false]);
  });

  test("a failed installation is aborted and reported", () => {
    for (const chunkIndex of [0, 1, 2, 3, 4, 5]) {
      bench.chunkIndex(1, chunkIndex);
      bench.accepted();
    }
    bench.take();
    bench.installs[0]?.({ ok: false, failure: FAILED });
    expect(bench.take()).toEqual(["aborted", FAILED.message]);
    expect(bench.receiving.busy).toBe(false);
  });
});
