/** A single node in virtual time, whose memory and disk space can be measured. Each call is one log entry. */
import { must } from "@kqueuey/base";
import type { DirectoryEntry } from "@kqueuey/storage";
import type { CallContext, NewMessage, QueueAttributeChanges } from "../../src/broker/broker.ts";
import { CallAborter } from "../../src/broker/call-signal.ts";
import { MemoryCluster } from "../../src/testing/memory-cluster.ts";
import { testEngineConfig } from "../../src/testing/memory-node.ts";
import { reachableBytes } from "./reachable-bytes.ts";

export const MIB = 1_048_576;
/** The manual's fixed disk space consists of the reserve file and of a part that scales with the size of a segment. */
const MANUAL = { fixedBytes: 300e6, reserveBytes: 16 * MIB, segmentBytes: 64 * MIB } as const;
const BODY_BYTES = 200;
const BODY = new Uint8Array(BODY_BYTES);
const FILLER = new Uint8Array(1_000_000);

export class MeasuredNode {
  readonly #cluster = new MemoryCluster();
  readonly #segmentBytes: number;

  constructor(segmentBytes: number = MANUAL.segmentBytes) {
    this.#segmentBytes = segmentBytes;
    // The node has started with segments of another size, so it starts again on an empty disk.
    const { node } = this.#cluster;
    this.#cluster.crash(node);
    for (const { name } of this.#list("")) node.disk.remove(name, () => undefined);
    node.disk.run();
    this.restart();
  }

  restart(): void {
    const cluster = this.#cluster;
    const { limits } = testEngineConfig(1, 1);
    cluster.crash(cluster.node);
    cluster.restart(cluster.node, {
      walSegmentBytes: this.#segmentBytes,
      limits: { ...limits, checkpointEveryBytes: this.#segmentBytes, memoryBytesMax: 2 ** 28 },
    });
    cluster.advance(10_000);
  }

  /** Advances the time in one step. */
  wait(ms: number): void {
    this.#cluster.jump(ms);
  }

  async create(queue: string, attributes: QueueAttributeChanges = {}): Promise<void> {
    const options = { attributes, extra: {}, tags: {} };
    await this.#finish(this.#cluster.broker.createQueue(context(), queue, options));
  }

  async send(queue: string, fields: Partial<NewMessage> = {}): Promise<void> {
    const messages = [{ body: BODY, attributes: [], ...fields }];
    const [result] = await this.#finish(this.#cluster.broker.send(context(), queue, messages));
    if (result?.ok === false) throw result.error;
  }

  /** Leases a message for twelve hours, and returns its receipt handle. */
  async receive(queue: string): Promise<string> {
    const options = { maxMessages: 1, visibilityTimeoutMs: 43_200_000, worker: "worker-on-host-1" };
    const delivery = await this.#finish(this.#cluster.broker.receive(context(), queue, options));
    const { receiptHandle } = must(delivery.messages[0], "an available message");
    delivery.written();
    return receiptHandle;
  }

  /** Sends, receives and acknowledges a message. */
  async runJob(queue: string, fields: Partial<NewMessage> = {}): Promise<void> {
    await this.send(queue, fields);
    const handles = [await this.receive(queue)];
    await this.#finish(this.#cluster.broker.tombstone(context(), queue, handles));
  }

  /** Receives a message and fails it permanently. */
  async fail(queue: string): Promise<void> {
    const receiptHandle = await this.receive(queue);
    const release = { receiptHandle, delayMs: 0, failure: "broken", isFinal: true };
    await this.#finish(this.#cluster.broker.release(context(), queue, [release]));
  }

  /** Pushes all entries so far out of the Raft log with large messages, while history and FIFO ids expire. */
  async replaceLog(): Promise<void> {
    await this.create("filler");
    for (let bytes = 0; bytes < 2 * this.#segmentBytes; bytes += FILLER.length) {
      await this.runJob("filler", { body: FILLER });
      // Compaction does a limited amount of work in each step.
      for (let step = 0; step < 60; step++) this.wait(250);
    }
  }

  /** The memory that the node's budget counts for queues. */
  countedBytes(): number {
    const replicas = [...this.#cluster.node.engine.replicas()];
    return replicas.reduce((sum, { machine }) => sum + machine.meter.totals.total, 0);
  }

  /** The real memory of the state machines and of the store's indexes. It takes a few seconds. */
  realBytes(): Promise<number> {
    // The page pool's spare arrays are bounded, and the budget counts the request ids separately.
    return reachableBytes(
      this.#cluster.node.engine,
      ["Core", "EntryMap", "UnitTable"],
      ["#spare", "requests"],
    );
  }

  /** The disk space that docs/operate/install.md allows for a number of stored messages. */
  allowedDiskBytes(messages: number): number {
    const { fixedBytes, reserveBytes } = MANUAL;
    const scale = this.#segmentBytes / MANUAL.segmentBytes;
    return reserveBytes + scale * (fixedBytes - reserveBytes) + 2 * messages * BODY_BYTES;
  }

  diskBytes(folder = ""): number {
    const sizes = this.#list(folder).map(({ name, kind, bytes }) =>
      kind === "file" ? bytes : this.diskBytes(folder === "" ? name : `${folder}/${name}`),
    );
    return sizes.reduce((sum, bytes) => sum + bytes, 0);
  }

  #list(folder: string): readonly DirectoryEntry[] {
    const { disk } = this.#cluster.node;
    const entries: DirectoryEntry[] = [];
    disk.list(folder, (result) => {
      if (result.ok) entries.push(...result.value);
    });
    disk.run();
    return entries;
  }

  /** Advances the time for as long as a call waits for it. */
  async #finish<T>(call: Promise<T>): Promise<T> {
    const advance = (): void => {
      this.wait(10);
      timer = setImmediate(advance);
    };
    let timer = setImmediate(advance);
    try {
      return await call;
    } finally {
      clearImmediate(timer);
    }
  }
}

function context(): CallContext {
  return { principal: "tester", signal: new CallAborter() };
}
