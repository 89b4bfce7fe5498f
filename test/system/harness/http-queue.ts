/** Makes single calls on a queue through one chosen node, where the client library would look for the leader. */
import { randomUUID } from "node:crypto";
import { expect } from "vitest";
import { callWithRetries, listAt, numberAt, textAt } from "./rpc.ts";

/** Calls the native API of one node with plain JSON, and retries each call with the same request id. */
export class HttpQueue {
  readonly #url: string;
  readonly #queue: string;

  constructor(url: string, queue: string) {
    this.#url = url;
    this.#queue = queue;
  }

  /** Creates the queue. Its leases outlast every test. */
  static async create(url: string, name: string): Promise<HttpQueue> {
    const queue = new HttpQueue(url, name);
    await queue.#call("CreateQueue", { attributes: { visibilityTimeoutMs: 600_000 } });
    return queue;
  }

  /** Sends `count` messages, and expects that all are stored. */
  async send(count: number): Promise<void> {
    const messages = Array.from({ length: count }, (_, index) => ({ text: `message ${index}` }));
    const results = listAt(await this.#call("Send", { messages }), "results");
    expect(results).toMatchObject(messages.map(() => ({ messageId: expect.any(String) })));
  }

  /** Receives up to ten messages. */
  async receive(waitMs = 0): Promise<readonly unknown[]> {
    return listAt(await this.#call("Receive", { maxMessages: 10, waitMs }), "messages");
  }

  /** Acknowledges received messages, and returns the outcomes in the same order. */
  async tombstone(messages: readonly unknown[]): Promise<string[]> {
    const receiptHandles = messages.map((message) => textAt(message, "receiptHandle"));
    const results = listAt(await this.#call("Tombstone", { receiptHandles }), "results");
    return results.map((result) => textAt(result, "outcome"));
  }

  async depth(): Promise<Record<"available" | "inFlight" | "delayed", number>> {
    const found = await callWithRetries(this.#url, "QueueService/DescribeQueue", {
      queue: this.#queue,
    });
    return {
      available: numberAt(found, "available"),
      inFlight: numberAt(found, "inFlight"),
      delayed: numberAt(found, "delayed"),
    };
  }

  #call(method: string, fields: object): Promise<unknown> {
    const body = { queue: this.#queue, requestId: randomUUID(), ...fields };
    return callWithRetries(this.#url, `QueueService/${method}`, body);
  }
}
