/**
 * The state of a program on one deployment. Ids and receipts differ between deployments, so a program refers to a
 * message by its *label*, which is its unique body, and the caller translates in both directions.
 */
import { KQueueyError } from "@kqueuey/contract";
import type {
  ClusterClient,
  Message,
  QueueHandle,
  ReceiveOptions,
} from "../../../../packages/client/src/index.ts";
import { type Deployment, SqsFailure } from "./deployment.ts";
import { ROUND_MS, START_MS } from "./timing.ts";
import { CopyLedger } from "./topics/copy-ledger.ts";

/** The latest delivery of a message. */
export interface Delivery {
  readonly queue: string;
  readonly receipt: { readonly receiptHandle: string };
}

/** A step names a message that the program has not sent or received, for example after shrinking. */
export class UnknownMessage extends Error {}

const UUID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

/** Makes a program's calls, and remembers the ids and receipts that they return. */
export class Caller {
  readonly deployment: Deployment;
  /** The node at which the current step makes its native calls. See `Deployment.client`. */
  node = 0;
  /** The id of each message by its label, and the queue in which it was first seen. */
  readonly messages: Map<string, { readonly id: string; readonly queue: string }> = new Map();
  /** The latest delivery of each message by its label, with the most recent one last. */
  readonly deliveries: Map<string, Delivery> = new Map();
  /** The latest fencing token of each message in each queue. */
  readonly fencingTokens: Map<string, number> = new Map();
  /** The calls that wait in the background. The step that ends the round reports their results. */
  readonly waiting: Promise<unknown>[] = [];
  /** The copies that the queues of a topic program must have. */
  readonly copies: CopyLedger = new CopyLedger();
  /**
   * The queues that have had a limit. No node fails during their receives, because an undone lease has still used its
   * share of a rate and its turn among the priorities, which changes the messages that later receives get.
   */
  readonly limitedQueues: Set<string> = new Set();
  /**
   * Whether a parent allows failures. Its counts then depend on whether a failure is reported before the same place
   * becomes done, so every later step waits for the reports.
   */
  allowsFailures = false;
  readonly #labels = new Map<string, string>();

  constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  get client(): ClusterClient {
    return this.deployment.client(this.node);
  }

  queue(name: string): QueueHandle {
    return this.client.queue(name);
  }

  /** Makes a native short poll whose empty result means that no message is available. */
  receive(queue: string, options: ReceiveOptions): Promise<readonly Message[]> {
    return this.poll(queue, () => this.queue(queue).receive(options));
  }

  /**
   * Repeats a short poll once if it returns nothing during a failover, as the guarantees allow. A poll skips the
   * partitions that have no leader, and its retry is empty if the leader has undone the leases of the first attempt.
   */
  async poll<T>(queue: string, receive: () => Promise<readonly T[]>): Promise<readonly T[]> {
    const { failures, elapsedMs: startMs } = this.deployment;
    if (this.limitedQueues.has(queue)) failures.disarm();
    const messages = await receive();
    if (messages.length > 0 || failures.recoveredAtMs <= startMs) return messages;
    await this.deployment.awaitLeaders();
    return receive();
  }

  /** Records the id of a message. An id that two sends return keeps the label of the first. */
  learn(label: string, queue: string, id: string): void {
    if (!this.messages.has(label)) this.messages.set(label, { id, queue });
    if (!this.#labels.has(id)) this.#labels.set(id, label);
  }

  /** Records a message that a call returned, and returns its label. A scheduled message is labelled with its round. */
  identify(queue: string, id: string, body: string, tick: unknown): string {
    const round = Math.floor((Number(tick) - START_MS) / ROUND_MS);
    const label = tick === undefined ? body : (this.#labels.get(id) ?? `${body}-round${round}`);
    this.learn(label, queue, id);
    return label;
  }

  /** Records the receipt of a message. */
  hold(label: string, delivery: Delivery): void {
    this.deliveries.delete(label);
    this.deliveries.set(label, delivery);
  }

  id(label: string): string {
    return (this.messages.get(label) ?? unknown(label)).id;
  }

  receipt(label: string): Delivery["receipt"] {
    return (this.deliveries.get(label) ?? unknown(label)).receipt;
  }

  /** Waits until `offsetMs` after the start of the current round. */
  sleepUntil(offsetMs: number): Promise<void> {
    return this.deployment.sleep(offsetMs - (this.deployment.elapsedMs % ROUND_MS));
  }

  /** Converts a result to plain data in which labels replace ids. */
  observe(result: unknown): unknown {
    let text = JSON.stringify(result ?? null, (_key, value: unknown) => {
      if (value instanceof Error) return describeFailure(value);
      return value instanceof Uint8Array ? Buffer.from(value).toString() : value;
    });
    // Errors of the SQS API quote the receipt handle.
    for (const [label, { receipt }] of this.deliveries)
      text = text.replaceAll(receipt.receiptHandle, `<receipt of ${label}>`);
    return JSON.parse(text.replaceAll(UUID, (id) => `<${this.#labels.get(id) ?? "id"}>`));
  }
}

/** Turns the error of a call into a result. It rethrows any other error, because that is a bug in the test. */
export function describeFailure(error: unknown): { readonly error: string } {
  // This text quotes the receipt, unless the client has packed it together with others.
  if (KQueueyError.is(error) && error.code === "RECEIPT_INVALID") return { error: error.code };
  if (KQueueyError.is(error)) return { error: `${error.code}: ${error.message}` };
  if (error instanceof SqsFailure || error instanceof UnknownMessage)
    return { error: error.message };
  throw error;
}

function unknown(label: string): never {
  throw new UnknownMessage(`the program does not know ${label}`);
}
