/**
 * A simulated cluster for targeted corruption: it sends named messages, locates them on the disks and flips their bits.
 */
import { ByteWriter, decodeUtf8, encodeUtf8, must, type NodeId, wallTime } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodePurgeQueue,
  encodeReceive,
  encodeSend,
  encodeTombstone,
  encodeTombstoneRanges,
  fencingToken,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
  readBodyRecord,
  sequence,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest, Granted } from "@kqueuey/replica";
import { type ClusterOptions, GROUP, SimCluster } from "../../src/cluster/cluster.ts";
import { crc32 } from "../../src/digests.ts";
import { recordsOf } from "../../src/workload/response.ts";
import { encodeAsBatch } from "../../src/workload/stored-batch.ts";

const QUEUE = queueId(5);
/** A second queue, whose traffic only serves to grow the log. */
export const FILLER_QUEUE: QueueId = queueId(6);
const BODY_BYTES = 300;
/** The virtual time after which a call is considered to have failed. */
const TIMEOUT_MS = 60_000;

/** Makes checkpoints and compaction happen soon, and makes every read go to the disk. */
export const SMALL_FILES: Partial<ClusterOptions> = {
  cacheBytesMax: 0,
  checkpointEveryBytes: 16 * 1024,
  walSegmentBytes: 128 * 1024,
  retainedBytesMax: 16 * 1024,
};

/** Starts a cluster with two queues and provides synchronous calls and targeted corruption. */
export class CorruptibleCluster {
  readonly cluster: SimCluster;

  constructor(options: Partial<ClusterOptions> = {}) {
    this.cluster = new SimCluster({ seed: 1, nodes: 3, ...options });
    this.cluster.startAll();
    this.cluster.awaitLeader(30_000);
    for (const id of [QUEUE, FILLER_QUEUE]) {
      const fields = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
      const queue = {
        requestId: NO_REQUEST_ID,
        queueId: id,
        name: `q-${id}`,
        placement: 1,
        ...fields,
      };
      this.submit((writer) => encodeCreateQueue(writer, queue));
    }
  }

  /** Sends each name as a message in its own entry. */
  send(names: readonly string[], queue = QUEUE): void {
    for (const name of names) this.#call({ kind: "command", command: sendOf([name], queue) });
  }

  /** Sends all names as messages in one entry. */
  sendTogether(names: readonly string[]): void {
    this.#call({ kind: "command", command: sendOf(names, QUEUE) });
  }

  /** Sends all names as one stored batch. */
  sendBatch(names: readonly string[]): void {
    this.#call({ kind: "command", command: sendOf(names, QUEUE, encodeAsBatch) });
  }

  /**
   * Fills several WAL segments of `SMALL_FILES` with live messages, and waits until the first ones have left the Raft
   * log. Returns their names, which have the form `backlog-ENTRY-MESSAGE`.
   */
  sendCoveredBacklog(): string[] {
    const entries = Array.from({ length: 20 }, (_, entry) =>
      Array.from({ length: 40 }, (_name, at) => `backlog-${entry}-${at}`),
    );
    for (const names of entries) this.sendTogether(names);
    this.cluster.world.runFor(1_000);
    return entries.flat();
  }

  /** Waits until every running node has completed another pass of the scrub. */
  awaitScrub(): void {
    const { cluster } = this;
    const passes = (id: NodeId): number => cluster.process(id)?.engine.scrub?.passes ?? 0;
    const before = cluster.ids.map((id) => ({ id, count: passes(id) }));
    const isDone = (): boolean =>
      before.every(({ id, count }) => !cluster.isUp(id) || passes(id) > count);
    if (!cluster.world.runUntil(isDone, TIMEOUT_MS)) throw new Error("the scrub did not finish");
  }

  /** Sends messages until one is rejected with STORAGE_FULL. Returns how many were accepted. */
  sendUntilFull(): number {
    for (let accepted = 0; ; accepted++) {
      const command = sendOf([`more-${accepted}`], QUEUE);
      let reply = this.#try({ kind: "command", command });
      if (reply?.kind === "failed" && reply.code === "THROTTLED") {
        // A full leader expects to hand over until the next status of its peers says that they are full too.
        this.cluster.world.runFor(1_000);
        reply = this.#try({ kind: "command", command });
      }
      if (reply?.kind === "failed" && reply.code === "STORAGE_FULL") return accepted;
      if (reply?.kind !== "outcome") throw new Error(`the send failed: ${JSON.stringify(reply)}`);
    }
  }

  purge(): void {
    this.submit((writer) => encodePurgeQueue(writer, { requestId: NO_REQUEST_ID, queueId: QUEUE }));
  }

  /** Receives and tombstones until the queue is empty. Returns the names in delivery order. */
  drain(limit?: number): string[] {
    const names: string[] = [];
    for (;;) {
      const granted = this.receive(QUEUE, limit);
      if (granted.records.length === 0) return names;
      for (const record of recordsOf(granted)) names.push(nameIn(record));
      this.tombstone(granted);
    }
  }

  receive(queue = QUEUE, limit?: number): Granted {
    const reply = this.#call(receiveOf(queue, undefined, limit));
    if (reply.kind !== "granted") throw new Error(`expected a grant, got ${JSON.stringify(reply)}`);
    return reply;
  }

  /** Starts a receive with a lease of `leaseMs` on a node, without waiting for the response. */
  beginReceive(id: NodeId, leaseMs: number): void {
    this.cluster.engine(id)?.call(GROUP, receiveOf(QUEUE, leaseMs), () => undefined);
  }

  tombstone(granted: Granted): void {
    this.submit((writer) => encodeTombstone(writer, leasesOf(granted)));
  }

  /** Acknowledges the messages at the selected positions of a grant with a range tombstone. */
  tombstoneRanges(granted: Granted, isSelected: (at: number) => boolean): void {
    const all = leasesOf(granted);
    const leases = all.leases.filter((_, at) => isSelected(at));
    this.submit((writer) => encodeTombstoneRanges(writer, { ...all, leases }));
  }

  aFollower(): NodeId {
    const leader = this.cluster.leader();
    return must(
      this.cluster.ids.find((id) => id !== leader),
      "a follower",
    );
  }

  /** Transfers the leadership to a node, and throws if that does not succeed. */
  makeLeader(id: NodeId): void {
    const { cluster } = this;
    for (let tries = 0; tries < 100 && cluster.leader() !== id; tries++) {
      cluster.leadingReplica()?.raft.transferLeadership(id);
      cluster.world.runUntil(() => cluster.leader() === id, 500);
    }
    if (cluster.leader() !== id) throw new Error(`node ${id} did not become the leader`);
  }

  /** Returns the number of messages in the queue, including leased and delayed ones. */
  depth(): number {
    const reply = this.#call({ kind: "describe", queueId: QUEUE });
    const view = must(reply.kind === "described" ? reply.view : undefined, "the queue");
    return view.available + view.inFlight + view.delayed;
  }

  /** Flips a bit in the message's body, in every file of the node that holds it and whose path matches `kind`. */
  corruptBody(id: NodeId, name: string, kind = /./): void {
    this.#flipBit(id, { name, kind, at: BODY_BYTES / 2 });
  }

  /** Flips a bit in the framing before the body: the message's length, its command or its entry header. */
  corruptFraming(id: NodeId, name: string, kind = /./): void {
    this.#flipBit(id, { name, kind, at: -60 });
  }

  /** Flips a bit in the rows of the full batch record that starts with this message. */
  corruptRows(id: NodeId, name: string): void {
    this.#flipBit(id, { name, kind: /./, at: -BODY_BYTES });
  }

  /** Generates traffic until the message has been compacted out of the WAL on the given nodes. */
  compact(name: string, ids = this.cluster.ids): void {
    this.#compact([name], [], ids);
  }

  /**
   * Generates traffic until `count` long-lived messages have been compacted out of the WAL on every node. Returns their
   * names.
   */
  compactOutOfWal(count: number): string[] {
    const kept = Array.from({ length: count }, (_, i) => `kept-${i}`);
    this.#compact(kept, kept, this.cluster.ids);
    return kept;
  }

  /** Sends one of `unsent` in each round of traffic. */
  #compact(kept: readonly string[], unsent: readonly string[], ids: readonly NodeId[]): void {
    const isMoved = (): boolean =>
      ids.every((id) => kept.every((name) => this.filesHolding(id, name, /bodies-/) > 0));
    for (let round = 0; round < 400; round++) {
      if (isMoved()) return;
      this.send(unsent.slice(round, round + 1));
      this.growLog(round);
    }
    throw new Error("compaction did not move the messages out of the WAL");
  }

  /** Sends and acknowledges ten messages of another queue. */
  growLog(round: number): void {
    const filler = Array.from({ length: 10 }, (_, i) => `passing-${round}-${i}`);
    this.send(filler, FILLER_QUEUE);
    this.tombstone(this.receive(FILLER_QUEUE));
  }

  /** Counts the files of the node that hold the message and whose paths match `kind`. */
  filesHolding(id: NodeId, name: string, kind: RegExp): number {
    const disk = this.cluster.disk(id);
    const files = disk.files().filter(({ path }) => kind.test(path));
    return files.filter(({ path }) => Buffer.from(disk.contents(path)).includes(`<${name}>`))
      .length;
  }

  stopAll(): void {
    // Let the idle WAL record that its last write completed, so that later corruption cannot be mistaken for a torn
    // write.
    this.cluster.world.runFor(300);
    for (const id of this.cluster.ids) this.cluster.crash(id, "process");
  }

  submit(encode: (writer: ByteWriter) => void): EngineReply {
    const writer = new ByteWriter();
    encode(writer);
    return this.#call({ kind: "command", command: writer.take() });
  }

  #flipBit(
    id: NodeId,
    to: { readonly name: string; readonly kind: RegExp; readonly at: number },
  ): void {
    const disk = this.cluster.disk(id);
    let found = 0;
    for (const { path } of disk.files()) {
      if (!to.kind.test(path)) continue;
      const at = Buffer.from(disk.contents(path)).indexOf(`<${to.name}>`);
      if (at < 0) continue;
      found += 1;
      disk.flipBit(path, at + to.at, 3);
    }
    if (found === 0) throw new Error(`${to.name} is not on the disk of node ${id}`);
  }

  #try(request: EngineRequest): EngineReply | undefined {
    const { cluster } = this;
    let reply: EngineReply | undefined;
    const id = cluster.ids.find((each) => cluster.isUp(each));
    const engine = id === undefined ? undefined : cluster.engine(id);
    engine?.call(GROUP, request, (response) => {
      reply = response;
    });
    cluster.world.runUntil(() => reply !== undefined, 10_000);
    return reply;
  }

  /** Retries until the request succeeds, because these tests cause failovers. */
  #call(request: EngineRequest): EngineReply {
    const { cluster } = this;
    const endMs = cluster.world.nowMs + TIMEOUT_MS;
    while (cluster.world.nowMs < endMs) {
      const reply = this.#try(request);
      if (reply !== undefined && reply.kind !== "failed") return reply;
      cluster.world.runFor(100);
    }
    throw new Error(`no response to ${request.kind}:\n${cluster.trace.slice(-40).join("\n")}`);
  }
}

function leasesOf({ grant }: Granted): Parameters<typeof encodeTombstone>[1] {
  const leases = Array.from(grant.sequences, (at, i) => ({
    sequence: sequence(at),
    token: fencingToken(grant.tokens[i] ?? 0),
  }));
  return { requestId: NO_REQUEST_ID, queueId: grant.queueId, leases };
}

function sendOf(names: readonly string[], queue: typeof QUEUE, encode = encodeSend): Uint8Array {
  const messages = names.map((name) => ({
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "test",
    traceHeader: undefined,
    attributes: [],
    body: encodeUtf8(`<${name}>`.padEnd(BODY_BYTES, ".")),
  }));
  const writer = new ByteWriter();
  const requestId = NO_REQUEST_ID;
  encode(writer, { requestId, queueId: queue, messages }, crc32);
  return writer.take();
}

function receiveOf(queue: typeof QUEUE, visibilityTimeoutMs?: number, limit = 10): EngineRequest {
  const writer = new ByteWriter();
  const fields = { requestId: NO_REQUEST_ID, queueId: queue, limit, maxBytes: 1_000_000 };
  encodeReceive(writer, { ...fields, visibilityTimeoutMs });
  return { kind: "receive", command: writer.take(), waitMs: 0 };
}

function nameIn(record: Uint8Array): string {
  const { body } = must(readBodyRecord(record), "an intact record");
  return (decodeUtf8(body) ?? "").replace(/\.*$/, "").slice(1, -1);
}
