/** Tests the offline verification of a stopped node's data directory. */
import { crc32 } from "node:zlib";
import {
  ByteWriter,
  groupId,
  incarnation,
  logIndex,
  type MonotonicMs,
  monotonic,
  must,
  nodeId,
  Prng,
  term,
  wallTime,
} from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeReceive,
  encodeSendBatch,
  NO_REQUEST_ID,
  QueueMachine,
  queueId,
  SETTING_PREFIX,
} from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import { type NodeStorage, openNodeStorage, type StoragePorts } from "@kqueuey/storage";
import { MemoryDisk } from "@kqueuey/storage/testing";
import { beforeEach, describe, expect, test } from "vitest";
import { initialMembership } from "../membership/bootstrap.ts";
import { BODY_FRAMING } from "../startup/body-framing.ts";
import { loadMachine } from "../startup/open-replica.ts";
import { creationOf, encoded, entryOf, sendOf } from "../testing/manual-log.ts";
import { encodeGroupMeta } from "../wire/group-meta.ts";
import { DirectoryVerifier, type VerifyResult } from "./verify.ts";

const GROUP = groupId(0);
const ORDERS = queueId(1);
const MIB = 1_048_576;

/** An entry's contents. "later" stands for an entry in a newer format. */
type Command = Uint8Array | "noop" | "later";

/** The data directory of a stopped node, written the way the engine writes it. */
class StoppedNode {
  readonly disk = new MemoryDisk();
  readonly ports: StoragePorts = {
    disk: this.disk,
    crc32,
    digest: (bytes) => bytes.slice(0, 16),
    random: new Prng(1),
  };
  readonly #log: Entry[] = [];
  #nowMs = 0;
  /** How long a run idles before it ends, in rounds of 100 ms. */
  idleRounds = 0;

  /** Simulates one run of the node that appends these entries and optionally takes a checkpoint. */
  run(entries: readonly Command[], hasCheckpoint = false): void {
    const storage = this.#open();
    const store = storage.group(GROUP);
    let machine = new QueueMachine({ group: GROUP });
    loadMachine(store, (loaded) => {
      if ("machine" in loaded) machine = loaded.machine;
    });
    this.disk.run();
    const made = entries.map((command) => this.#entryOf(command));
    const [one, none] = [term(1), logIndex(0)];
    const hardState = { term: one, vote: nodeId(1), incarnation: incarnation(1), commit: none };
    store.append({ hardState, entries: made }, () => undefined);
    this.disk.run();
    if (hasCheckpoint) {
      for (const { index, kind, data } of this.#log.slice(machine.appliedIndex)) {
        if (kind === "commands") machine.apply(index, data, undefined);
        else machine.skip(index);
      }
      machine.drainAddedBodies((entry, count) => store.bodiesAdded(entry, count));
      const membership = { index: none, membership: initialMembership([nodeId(1)]) };
      const meta = { index: machine.appliedIndex, term: one };
      const bytes = encodeGroupMeta({ membership, recorded: [] });
      let isDone = false;
      store.checkpoint(machine, { ...meta, membership: bytes }, ({ ok }) => {
        isDone = ok;
      });
      for (let round = 0; round < 100 && !isDone; round++) {
        store.pump(MIB);
        this.#tick((nowMs) => storage.tick(nowMs));
      }
    }
    for (let round = 0; round < this.idleRounds; round++) this.pass((nowMs) => storage.tick(nowMs));
    storage.close(() => undefined);
    this.disk.run();
  }

  /** Corrupts the only occurrence of this text in the WAL. */
  corrupt(text: string): void {
    for (const path of this.#filesIn("wal")) {
      const bytes = this.disk.contents(path);
      const at = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(text);
      if (at >= 0) bytes[at] = 0;
    }
  }

  /** Corrupts the start of each checkpoint file. */
  corruptCheckpoint(): void {
    for (const path of this.#filesIn("groups")) this.disk.contents(path).fill(0, 0, 8);
  }

  #filesIn(folder: string): string[] {
    const files: string[] = [];
    this.disk.list(folder, (listed) => {
      if (!listed.ok) return;
      for (const { name, kind } of listed.value) {
        const path = `${folder}/${name}`;
        files.push(...(kind === "file" ? [path] : this.#filesIn(path)));
      }
    });
    this.disk.run();
    return files;
  }

  verify(purpose?: "salvage"): {
    readonly found: VerifyResult;
    readonly progress: readonly number[];
  } {
    const results: VerifyResult[] = [];
    const progress: number[] = [];
    const verifier = new DirectoryVerifier(
      this.ports,
      (part) => progress.push(part),
      (found) => results.push(found),
    );
    verifier.begin(purpose);
    this.pass((nowMs) => verifier.tick(nowMs));
    expect(results).toHaveLength(1);
    return { found: must(results[0], "a result"), progress };
  }

  /** Advances the clock by 100 ms. */
  pass(tick: (nowMs: MonotonicMs) => void): void {
    for (let round = 0; round < 10; round++) this.#tick(tick);
  }

  #tick(tick: (nowMs: MonotonicMs) => void): void {
    this.#nowMs += 10;
    tick(monotonic(this.#nowMs));
    for (let step = 0; step < 10_000 && this.disk.step(); step++);
  }

  #entryOf(command: Command): Entry {
    const about = { term: term(1), index: logIndex(this.#log.length + 1) };
    const data = command instanceof Uint8Array ? entryOf([command], 1_000) : new Uint8Array(1);
    if (command === "later") data[0] = 99;
    const entry: Entry = { ...about, kind: command === "noop" ? "noop" : "commands", data };
    this.#log.push(entry);
    return entry;
  }

  #open(): NodeStorage {
    let storage: NodeStorage | undefined;
    const config = {
      clusterId: new Uint8Array(16),
      nodeId: nodeId(3),
      groups: [GROUP],
      framing: BODY_FRAMING,
      wal: { segmentBytes: 4 * MIB },
      limits: { reserveBytes: 0 },
      onFailure: () => undefined,
    };
    openNodeStorage(config, this.ports, (opened) => {
      if (opened.ok) ({ storage } = opened);
    });
    this.disk.run();
    return must(storage, "the directory can be opened");
  }
}

const send = (...texts: readonly string[]): Uint8Array => sendOf(ORDERS, texts, { crc32 });

/** Returns the contents of the snapshot that is salvaged from a verified directory. */
function salvagedText(node: StoppedNode, found: VerifyResult): string {
  if (found.kind !== "read") throw new Error("expected a readable directory");
  const { salvage } = found;
  const chunks: Uint8Array[] = [];
  salvage.createSnapshot((copied) => {
    if (!copied.ok) return;
    const { value } = copied;
    for (let chunk = 0; chunk < value.chunkCount; chunk++)
      value.readChunk(chunk, (read) => read.ok && chunks.push(read.value));
  });
  node.pass((nowMs) => salvage.tick(nowMs));
  return Buffer.concat(chunks).toString("latin1");
}

describe("DirectoryVerifier", () => {
  let node = new StoppedNode();
  beforeEach(() => {
    node = new StoppedNode();
  });

  test("verification loads the checkpoint and applies the log after it", () => {
    const read = { kind: "read", node: 3 };
    const orders = { name: "orders", messages: 2, damaged: 0 };
    const empty = { name: "empty", messages: 0, damaged: 0 };
    node.run(["noop", creationOf(ORDERS, "orders"), send("a", "b")], true);
    node.run([creationOf(queueId(3), "empty")]);
    const { found, progress } = node.verify();
    expect(found).toMatchObject({ ...read, queues: [orders, empty] });
    expect(progress).toEqual([1]);
    node.run([creationOf(queueId(2), `${SETTING_PREFIX}x`), send("c"), "noop"]);
    const queues = [{ ...orders, messages: 3 }, empty];
    expect(node.verify().found).toMatchObject({ ...read, queues });
  });

  test("the message count includes available, delayed and leased messages, and those being moved to a dead-letter queue", () => {
    const deadLetter = { queueId: queueId(9), group: groupId(1), maximumReceives: 1 };
    const receive = (visibilityTimeoutMs: number): Uint8Array =>
      encoded(encodeReceive, {
        requestId: NO_REQUEST_ID,
        queueId: ORDERS,
        limit: 1,
        maxBytes: 1_000,
        visibilityTimeoutMs,
      });
    const attributes = { ...DEFAULT_ATTRIBUTES, deadLetter };
    node.run([creationOf(ORDERS, "orders", { attributes }), send("outbound", "leased", "waits")]);
    node.run([receive(0), receive(60_000), sendOf(ORDERS, ["delayed"], { crc32, delayMs: 9_000 })]);
    expect(node.verify().found).toMatchObject({ queues: [{ name: "orders", messages: 4 }] });
  });

  test("a snapshot salvaged from a verified directory contains every message body", () => {
    node.run([creationOf(ORDERS, "orders"), send("old body")], true);
    node.run([send("new body")]);
    const { found } = node.verify();
    const text = salvagedText(node, found);
    expect(text).toContain("old body");
    expect(text).toContain("new body");
  });

  test("a corrupt header in a detached segment fails verification but does not prevent a salvage", () => {
    const large = Array.from({ length: 20 }, (_, at) => send(`message ${at}.`.padEnd(MIB / 4)));
    node.idleRounds = 3;
    node.run([creationOf(ORDERS, "orders"), ...large], true);
    node.corrupt("message 1.");
    node.disk.contents("wal/0000000001.seg").fill(0, 0, 8);
    expect(node.verify("salvage").found).toMatchObject({ queues: [{ messages: 20, damaged: 1 }] });
    expect(node.verify().found).toMatchObject({ kind: "failed", failure: { code: "damaged" } });
  });

  test("verification counts the corrupt messages of each queue across batches", () => {
    const texts = Array.from({ length: 600 }, (_, at) => `message ${at}.`);
    node.run([creationOf(ORDERS, "orders"), creationOf(queueId(2), "mails")]);
    const other = sendOf(queueId(2), ["a mail"], { crc32 });
    node.run([send(...texts.slice(0, 300)), other, send(...texts.slice(300))], true);
    for (const at of [0, 255, 256, 599]) node.corrupt(`message ${at}.`);
    node.corrupt("a mail");
    expect(node.verify().found).toMatchObject({
      queues: [
        { name: "orders", messages: 600, damaged: 4 },
        { name: "mails", messages: 1, damaged: 1 },
      ],
    });
  });

  test.each([false, true])(
    "a corrupt batch record counts all of its messages and does not prevent a salvage (checkpoint: %s)",
    (hasCheckpoint) => {
      const texts = Array.from({ length: 600 }, (_, at) => `message ${at}.`);
      const writer = new ByteWriter();
      const bodies = Buffer.from(texts.join(""));
      const lengths = Uint32Array.from(texts, ({ length }) => length);
      const about = {
        requestId: NO_REQUEST_ID,
        queueId: ORDERS,
        sentAtMs: wallTime(1),
        sender: "",
      };
      encodeSendBatch(writer, { bodies, lengths, ...about }, crc32);
      node.run([creationOf(ORDERS, "orders"), writer.take()], hasCheckpoint);
      node.run(["noop"]);
      node.corrupt("message 300.");
      const { found } = node.verify();
      expect(found).toMatchObject({ queues: [{ messages: 600, damaged: 255 }] });
      expect(salvagedText(node, found)).toContain("message 599.");
    },
  );

  test("a directory with a missing, corrupt or newer node.meta is rejected", () => {
    const unnamed = { kind: "refused", rejection: { kind: "damaged-identity" } };
    expect(node.verify().found).toMatchObject(unnamed);
    node.run([]);
    const meta = node.disk.contents("node.meta");
    meta.fill(0, 44)[4] = 99;
    expect(node.verify().found).toMatchObject({
      kind: "refused",
      rejection: { kind: "newer-format", found: 99 },
    });
    meta[0] = 0;
    expect(node.verify().found).toMatchObject(unnamed);
  });

  test("verification fails at a log entry in a newer format", () => {
    node.run([creationOf(ORDERS, "orders"), "later"]);
    const failure = { code: "newer-format", newer: { what: "entry 2", found: 99 } };
    expect(node.verify().found).toMatchObject({ kind: "failed", node: 3, failure });
  });

  test("verification fails if the WAL is missing or the checkpoint is corrupt", () => {
    const damaged = { kind: "failed", failure: { code: "damaged" } };
    node.run([creationOf(ORDERS, "orders")], true);
    node.disk.remove("wal", () => undefined);
    expect(node.verify().found).toMatchObject(damaged);
    node = new StoppedNode();
    node.run([creationOf(ORDERS, "orders")], true);
    node.corruptCheckpoint();
    expect(node.verify().found).toMatchObject(damaged);
  });

  test("verification fails, and reports it once, whichever disk read fails", () => {
    let hasFailed = true;
    for (let failing = 0; hasFailed; failing++) {
      node = new StoppedNode();
      node.run([creationOf(ORDERS, "orders"), send("a")], true);
      node.run(["noop", send("b")]);
      let reads = 0;
      node.disk.fault = (request) =>
        request === "read" && reads++ === failing ? { code: "io", message: "" } : undefined;
      const { kind } = node.verify().found;
      hasFailed = reads > failing;
      expect(kind === "read", `read ${failing}`).toBe(!hasFailed);
    }
  });
});
