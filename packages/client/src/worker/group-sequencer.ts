/**
 * Keeps the messages of each FIFO group in order within a worker.
 *
 * One response may contain several messages of a group. Only the first message, the head, may run. The next message
 * becomes the head when the head has been deleted. If a message is released or loses its lease, all later messages of
 * its group are removed too, so that the cluster redelivers them in order.
 */

import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Leased } from "../consumer/lease-batch.ts";

interface Group {
  readonly groupId: string;
  /** The group's messages in order. The slot of a deleted message is undefined. */
  readonly messages: (DeliveredMessage | undefined)[];
  /** The index of the head. */
  head: number;
}

interface Position {
  readonly group: Group;
  readonly at: number;
}

/** The ordered messages of each group that one worker holds. */
export class GroupSequencer {
  readonly #groups = new Map<string, Group>();
  readonly #positions = new Map<Leased, Position>();

  /** The number of messages that wait behind their group's head. */
  get blocked(): number {
    return this.#positions.size - this.#groups.size;
  }

  /** Appends a message to its group. Returns true if it is the head. */
  append(message: DeliveredMessage): boolean {
    const { groupId = "" } = message;
    let group = this.#groups.get(groupId);
    if (group === undefined) {
      group = { groupId, messages: [], head: 0 };
      this.#groups.set(groupId, group);
    }
    const at = group.messages.push(message) - 1;
    this.#positions.set(message, { group, at });
    return at === group.head;
  }

  /** Records that the head was deleted, and returns the new head, if any. */
  advanceGroup(message: DeliveredMessage): DeliveredMessage | undefined {
    const { group, at } = this.#positions.get(message) ?? {};
    if (group === undefined || at !== group.head) return undefined;
    this.#positions.delete(message);
    group.messages[at] = undefined;
    group.head += 1;
    const next = group.messages[group.head];
    if (next === undefined) this.#groups.delete(group.groupId);
    return next;
  }

  /**
   * Removes a message and all later messages of its group, and returns the later messages. Returns an empty array if
   * the message is not tracked.
   */
  remove(message: Leased): readonly DeliveredMessage[] {
    const position = this.#positions.get(message);
    if (position === undefined) return [];
    const { group, at } = position;
    if (at === group.head) this.#groups.delete(group.groupId);
    return this.#truncate(group, at).slice(1);
  }

  /** Returns all messages that are not heads. */
  listBlocked(): readonly DeliveredMessage[] {
    return [...this.#groups.values()]
      .flatMap(({ messages, head }) => messages.slice(head + 1))
      .filter((message) => message !== undefined);
  }

  /** Removes and returns all messages that are not heads. */
  removeBlocked(): readonly DeliveredMessage[] {
    if (this.blocked === 0) return [];
    return [...this.#groups.values()].flatMap((group) => this.#truncate(group, group.head + 1));
  }

  #truncate({ messages }: Group, from: number): DeliveredMessage[] {
    const removed = messages.splice(from).filter((message) => message !== undefined);
    for (const message of removed) this.#positions.delete(message);
    return removed;
  }
}
