/**
 * Keeps the messages of each FIFO group in order within a worker.
 *
 * One response may contain several messages of a group. Only the first, the head, may run, and the next one becomes the
 * head when it has been deleted. If a message leaves its group in any other way, all messages behind it are removed
 * too, and the cluster redelivers them after it, in order.
 */
import type { Leased } from "./lease-batch.ts";
import type { DeliveredMessage } from "./message.ts";

interface Line {
  readonly groupId: string;
  /** The group's messages in order. The slot of a deleted message is undefined. */
  readonly messages: (DeliveredMessage | undefined)[];
  /** The index of the head. */
  turn: number;
}

interface Place {
  readonly line: Line;
  readonly at: number;
}

/** The ordered messages of each group that one worker holds. */
export class GroupTurns {
  readonly #lines = new Map<string, Line>();
  readonly #places = new Map<Leased, Place>();

  /** The number of messages that wait behind their group's head. */
  get behind(): number {
    return this.#places.size - this.#lines.size;
  }

  /** Appends a message to its group. Returns true if it is the head. */
  join(message: DeliveredMessage): boolean {
    const { groupId = "" } = message;
    let line = this.#lines.get(groupId);
    if (line === undefined) {
      line = { groupId, messages: [], turn: 0 };
      this.#lines.set(groupId, line);
    }
    const at = line.messages.push(message) - 1;
    this.#places.set(message, { line, at });
    return at === line.turn;
  }

  /** Records that the head was deleted, and returns the new head, if any. */
  passed(message: DeliveredMessage): DeliveredMessage | undefined {
    const { line, at } = this.#places.get(message) ?? {};
    if (line === undefined || at !== line.turn) return undefined;
    this.#places.delete(message);
    line.messages[at] = undefined;
    line.turn += 1;
    const next = line.messages[line.turn];
    if (next === undefined) this.#lines.delete(line.groupId);
    return next;
  }

  /** Removes a message and all messages behind it, and returns the latter. Returns none for an untracked message. */
  leave(message: Leased): readonly DeliveredMessage[] {
    const place = this.#places.get(message);
    if (place === undefined) return [];
    const { line, at } = place;
    if (at === line.turn) this.#lines.delete(line.groupId);
    return this.#cut(line, at).slice(1);
  }

  /** Removes and returns all messages that are not heads. */
  leaveBehind(): readonly DeliveredMessage[] {
    if (this.behind === 0) return [];
    return [...this.#lines.values()].flatMap((line) => this.#cut(line, line.turn + 1));
  }

  #cut({ messages }: Line, from: number): DeliveredMessage[] {
    const left = messages.splice(from).filter((message) => message !== undefined);
    for (const message of left) this.#places.delete(message);
    return left;
  }
}
