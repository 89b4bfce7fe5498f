/** Defines how the state of one feature is written into a fixture, and how later versions check it. */
import assert from "node:assert/strict";
import type { ClusterClient, Message, QueueHandle } from "@kqueuey/client";

/** One day in milliseconds. */
export const DAY_MS = 86_400_000;
/** The time at which the clock of a recorded cluster starts. */
export const RECORDED_AT_MS: number = Date.UTC(2026, 0, 15, 12);

/** The ways to call a fixture's cluster. */
export interface Connection {
  readonly client: ClusterClient;
  /** The URL of a node, for calls to the SQS API. */
  readonly url: string;
}

/** One instance of a feature's state. The fixtures have one instance in a checkpoint, and another one in the log. */
export interface Instance extends Connection {
  /** The prefix of the names of the instance's queues and topics. */
  readonly name: string;
}

/** An instance that has been loaded from a fixture. */
export interface LoadedInstance extends Instance {
  /** The message ids and receipt handles that `write` returned. */
  readonly notes: readonly string[];
  /** Whether the cluster was restored from a backup, which ends every lease. */
  readonly isRestored: boolean;
}

/** The stored state of one feature. */
export interface Feature {
  write(instance: Instance): Promise<readonly string[]>;
  /** Throws unless the state is unchanged. */
  check(instance: LoadedInstance): Promise<void>;
}

/** Receives exactly `count` messages, with leases that outlast the recording and the test. */
export async function take(queue: QueueHandle, count: number): Promise<Message[]> {
  const all: Message[] = [];
  while (all.length < count) {
    const maxMessages = count - all.length;
    const some = await queue.receive({
      maxMessages,
      visibilityTimeoutMs: DAY_MS / 2,
      waitMs: 20_000,
    });
    assert.ok(some.length > 0, `queue ${queue.name} delivered ${all.length} of ${count} messages`);
    all.push(...some);
  }
  return all;
}

/** Receives one message. */
export async function takeOne(queue: QueueHandle): Promise<Message> {
  const [message] = await take(queue, 1);
  assert.ok(message !== undefined);
  return message;
}

/** Receives and acknowledges `count` messages one by one. Throws if the queue then has another one available. */
export async function drain(queue: QueueHandle, count: number): Promise<Message[]> {
  const all: Message[] = [];
  while (all.length < count) {
    const message = await takeOne(queue);
    await message.ack();
    all.push(message);
  }
  assert.deepEqual(textsOf(await queue.receive({ waitMs: 0 })), []);
  return all;
}

/** Returns the bodies of the messages. */
export function textsOf(messages: readonly Message[]): string[] {
  return messages.map(({ text }) => text);
}
