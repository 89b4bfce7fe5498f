/** A cluster of one Raft group and two queues, which measures what large messages do to its slow links. */
import { ByteWriter, encodeUtf8, must, type NodeId, wallTime } from "@kqueuey/base";
import { encodeSend, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { type ClusterOptions, GROUP, type SimCluster } from "../../src/cluster/cluster.ts";
import { type Bandwidth, HEALTHY_NETWORK } from "../../src/cluster/network.ts";
import { crc32 } from "../../src/digests.ts";
import { CorruptibleCluster } from "./corruptible-cluster.ts";

/** The round-trip time of an idle link. */
export const ROUND_TRIP_MS = 30;
const LARGE_QUEUE = 5;
const SMALL_QUEUE = 6;
const SMALL_EVERY_MS = 100;
/** Heartbeats and status reports stay well below this. */
const IDLE_BYTES_PER_SECOND_MAX = 50_000;
const TIMEOUT_MS = 60_000;

/** What happened while the cluster did some work. */
export interface LinkMeasurement {
  readonly tookMs: number;
  /** The bytes that all links delivered. */
  readonly bytes: number;
  readonly elections: number;
  readonly failedCalls: number;
  readonly longestSmallSendMs: number;
}

/** Starts three nodes whose links have the given bandwidth. */
export class SlowLinkCluster {
  readonly fixture: CorruptibleCluster;
  readonly cluster: SimCluster;
  #sent = 0;
  #failedCalls = 0;

  constructor(bandwidth: Bandwidth, options: Partial<ClusterOptions> = {}) {
    const delayMs = { from: ROUND_TRIP_MS / 2, to: ROUND_TRIP_MS / 2 };
    const network = { ...HEALTHY_NETWORK, delayMs, bandwidth };
    this.fixture = new CorruptibleCluster({ network, walSegmentBytes: 4 * 1_048_576, ...options });
    this.cluster = this.fixture.cluster;
    this.cluster.world.runFor(500);
  }

  get leader(): NodeId {
    return must(this.cluster.leader(), "a leader");
  }

  /** Changes the bandwidth of all links. */
  setRate(bytesPerMs: number): void {
    const { network } = this.cluster;
    network.faults = { ...network.faults, bandwidth: { ...network.faults.bandwidth, bytesPerMs } };
  }

  /** Sends `count` messages through a node at once, and waits for their outcomes. They are named `large-0` and so on. */
  sendLarge(node: NodeId, count: number, bytes: number): void {
    this.sendSizes(node, new Array<number>(count).fill(bytes));
  }

  /** Like `sendLarge`, with one message of each size. */
  sendSizes(node: NodeId, sizes: readonly number[]): void {
    let open = sizes.length;
    for (const bytes of sizes) {
      const body = new Uint8Array(bytes).fill(0x2e);
      body.set(encodeUtf8(`<large-${this.#sent++}>`));
      this.#send(node, LARGE_QUEUE, body, () => {
        open -= 1;
      });
    }
    this.await(() => open === 0);
  }

  /** Runs until a condition holds. A timeout counts as a failed call. */
  await(condition: () => boolean): void {
    if (!this.cluster.world.runUntil(condition, TIMEOUT_MS)) this.#failedCalls += 1;
  }

  /** Measures `work`, while a client keeps sending small messages to the other queue through `node`. */
  measure(node: NodeId, work: () => void): LinkMeasurement {
    const { world, network } = this.cluster;
    const before = { ms: world.nowMs, bytes: network.deliveredBytes, term: this.#term() };
    let isWorking = true;
    let open = 0;
    let longestSmallSendMs = 0;
    const sendSmall = (): void => {
      if (!isWorking) return;
      const sentMs = world.nowMs;
      open += 1;
      this.#send(node, SMALL_QUEUE, new Uint8Array(1), () => {
        open -= 1;
        longestSmallSendMs = Math.max(longestSmallSendMs, world.nowMs - sentMs);
      });
      world.schedule(SMALL_EVERY_MS, sendSmall);
    };
    sendSmall();
    work();
    isWorking = false;
    const tookMs = world.nowMs - before.ms;
    // Duplicates that are still on their way count too.
    for (let seen = before.bytes; network.deliveredBytes - seen > IDLE_BYTES_PER_SECOND_MAX;) {
      seen = network.deliveredBytes;
      world.runFor(1_000);
      if (world.nowMs > before.ms + TIMEOUT_MS) break;
    }
    this.await(() => open === 0 && network.lastArrivalMs <= world.nowMs + ROUND_TRIP_MS);
    const bytes = network.deliveredBytes - before.bytes;
    const elections = this.#term() - before.term;
    return { tookMs, bytes, elections, failedCalls: this.#failedCalls, longestSmallSendMs };
  }

  #term(): number {
    return Math.max(...this.cluster.views().map(({ replica }) => replica.role.term));
  }

  #send(node: NodeId, queue: number, body: Uint8Array, done: () => void): void {
    const fields = { sentAtMs: wallTime(1), bodyMd5: new Uint8Array(16), sender: "test" };
    const messages = [{ body, traceHeader: undefined, attributes: [], ...fields }];
    const writer = new ByteWriter();
    encodeSend(writer, { requestId: NO_REQUEST_ID, queueId: queueId(queue), messages }, crc32);
    this.cluster.engine(node)?.call(GROUP, { kind: "command", command: writer.take() }, (reply) => {
      if (reply.kind !== "outcome" || reply.outcome.kind !== "sent") this.#failedCalls += 1;
      done();
    });
  }
}
