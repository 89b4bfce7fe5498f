/** An in-memory cluster for the tests of partitioned queues, whose calls advance the time until they complete. */
import { decodeUtf8, encodeUtf8, type GroupId, must } from "@kqueuey/base";
import type { Partition } from "@kqueuey/queue";
import { type EngineReply, METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import { vi } from "vitest";
import type {
  Broker,
  CallContext,
  NewMessage,
  QueueAttributeChanges,
  QueueDescription,
  ReceivedMessage,
  ReceiveOptions,
  SendResult,
} from "../src/broker/broker.ts";
import { CallAborter } from "../src/broker/call-signal.ts";
import { MemoryCluster, type MemoryClusterOptions } from "../src/testing/memory-cluster.ts";
import type { MemoryNode } from "../src/testing/memory-node.ts";

/** The times for which a sealed partition recognises repeated sends. */
export const WINDOWS = { retryMs: 5_000, keyMs: 15_000 } as const;
/** The attributes of a FIFO queue that can be partitioned. */
export const FIFO = {
  fifo: { deduplicationScope: "messageGroup", contentBasedDeduplication: true },
} as const;

/** Returns the context of a call. */
export function context(requestId?: string): CallContext {
  const signal = new CallAborter();
  return { principal: "tester", signal, ...(requestId !== undefined && { requestId }) };
}

/** Returns a message with a text as its body. */
export function message(body: string, fields: Partial<NewMessage> = {}): NewMessage {
  return { body: encodeUtf8(body), attributes: [], ...fields };
}

/** Returns the bodies of messages as texts. */
export function bodiesOf(messages: readonly { readonly body: Uint8Array }[]): string[] {
  return messages.map(({ body }) => decodeUtf8(body) ?? "");
}

/** Returns `count` texts with a prefix and a number. */
export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

/** Replaces the replies to some of a node's engine calls, which are then not made. "held" stands for no reply at all. */
export function intercept(
  { engine }: MemoryNode,
  replyTo: (
    group: GroupId,
    request: Parameters<NodeEngine["call"]>[1],
  ) => EngineReply | "held" | undefined,
): { readonly end: () => void } {
  const call = engine.call.bind(engine);
  const spy = vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
    const reply = replyTo(group, request);
    if (reply === undefined) return call(group, request, done);
    if (reply !== "held") done(reply);
    return 0;
  });
  return { end: () => spy.mockRestore() };
}

/** A cluster whose running nodes take turns serving the calls. */
export class PartitionBench {
  readonly cluster: MemoryCluster;
  #turn = 0;

  constructor(from: MemoryClusterOptions | MemoryCluster = {}) {
    this.cluster =
      from instanceof MemoryCluster
        ? from
        : new MemoryCluster({ nodes: 3, drainWindows: WINDOWS, ...from });
  }

  /** Makes a call, by default at the next running node. */
  run<T>(start: (broker: Broker) => Promise<T>, node: MemoryNode = this.#next()): Promise<T> {
    return this.finish(start(node.broker));
  }

  /** Advances the time until a call completes. */
  async finish<T>(result: Promise<T>): Promise<T> {
    const ended = result.then(
      () => true,
      () => true,
    );
    const turn = (): Promise<boolean> => new Promise((resolve) => setImmediate(resolve, false));
    while (!(await Promise.race([ended, turn()]))) this.cluster.advance(10);
    return result;
  }

  async create(queue: string, attributes: QueueAttributeChanges = {}): Promise<void> {
    const options = { attributes, extra: {}, tags: {} };
    await this.run((broker) => broker.createQueue(context(), queue, options));
  }

  set(queue: string, attributes: QueueAttributeChanges): Promise<void> {
    return this.run((broker) =>
      broker.setQueueAttributes(context(), queue, { attributes, extra: {} }),
    );
  }

  describe(queue: string): Promise<QueueDescription> {
    return this.run((broker) => broker.describeQueue(context(), queue));
  }

  /** Sends a batch. Throws if any message fails. */
  async send(
    queue: string,
    messages: readonly NewMessage[],
    requestId?: string,
  ): Promise<readonly Extract<SendResult, { ok: true }>[]> {
    const results = await this.run((broker) => broker.send(context(requestId), queue, messages));
    return results.map((result) => {
      if (!result.ok) throw result.error;
      return result;
    });
  }

  /** Sends each body in a call of its own, whose request id is the body. */
  async sendEach(queue: string, bodies: readonly string[]): Promise<string[]> {
    const ids: string[] = [];
    for (const body of bodies)
      ids.push(must((await this.send(queue, [message(body)], body))[0], "a result").messageId);
    return ids;
  }

  async receive(
    queue: string,
    options: Partial<ReceiveOptions> = {},
    requestId?: string,
  ): Promise<readonly ReceivedMessage[]> {
    const all = { maxMessages: 10, waitMs: 0, visibilityTimeoutMs: 600_000, ...options };
    const delivery = await this.run((broker) => broker.receive(context(requestId), queue, all));
    const { messages } = delivery;
    delivery.written();
    return messages;
  }

  /** Acknowledges messages, and returns "effective", or the reason or error code, for each. */
  async acknowledge(queue: string, messages: readonly ReceivedMessage[]): Promise<string[]> {
    const handles = messages.map(({ receiptHandle }) => receiptHandle);
    const results = await this.run((broker) => broker.tombstone(context(), queue, handles));
    return results.map((result) => {
      if (!result.ok) return result.error.code;
      return result.effective ? "effective" : result.reason;
    });
  }

  /** Receives until the queue appears empty, and acknowledges each batch unless `keeps` is true. */
  async drain(queue: string, { keeps = false } = {}): Promise<readonly ReceivedMessage[]> {
    const all: ReceivedMessage[] = [];
    for (;;) {
      const some = await this.receive(queue);
      if (some.length === 0) return all;
      all.push(...some);
      if (!keeps) await this.acknowledge(queue, some);
    }
  }

  /** Returns a queue's partitions at the leader of group 0. */
  partitionsOf(queue: string): readonly Partition[] {
    const metadata = this.cluster.leader.engine.replica(METADATA_GROUP);
    return metadata?.machine.findQueue(queue)?.partitions ?? [];
  }

  stagesOf(queue: string): readonly string[] {
    return this.partitionsOf(queue).map(({ stage }) => stage);
  }

  /** Advances the time until a queue has only the partitions of its newest generation. */
  awaitRetirement(queue: string): void {
    this.cluster.advanceUntil("the old partitions are removed", () =>
      this.stagesOf(queue).every((stage) => stage === "open"),
    );
  }

  /** Advances the time until no dead letter or moved message is in transit, and no move task is running. */
  awaitTransfers(): void {
    const replicas = this.#running.flatMap(({ engine }) => [...engine.replicas()]);
    this.cluster.advanceUntil("all transfers have ended", () =>
      replicas.every(
        ({ machine }) => machine.transfers.isIdle && machine.runningMoveSources().length === 0,
      ),
    );
  }

  get #running(): readonly MemoryNode[] {
    return this.cluster.nodes.filter(({ isUp }) => isUp);
  }

  #next(): MemoryNode {
    this.#turn += 1;
    return must(this.#running[this.#turn % this.#running.length], "a running node");
  }
}
