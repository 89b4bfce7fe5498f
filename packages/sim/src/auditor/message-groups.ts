/**
 * The auditor's model of the message groups of a FIFO queue: their members in order, and which group is served next.
 */

/** The fields of a message that its group needs. */
export interface Grouped {
  readonly sequence: number;
  /** The name of the message group. */
  readonly group: string;
  readonly state: "ready" | "delayed" | "leased" | "outbox" | "gone";
}

/** Keeps the messages of each group in order and serves groups round-robin. */
export class MessageGroups<M extends Grouped> {
  /** The messages of each group, keyed by sequence number, which is also the insertion order. */
  readonly #groups = new Map<string, Map<number, M>>();
  /** The groups whose head message is ready, in the order in which they became ready. */
  readonly #rotation = new Set<string>();
  /** The groups that a limit has taken out of the rotation, each with its head. They return when that head changes. */
  readonly #parked = new Map<string, M | undefined>();

  join(message: M): void {
    const group = this.#groups.get(message.group);
    if (group === undefined)
      this.#groups.set(message.group, new Map([[message.sequence, message]]));
    else group.set(message.sequence, message);
  }

  /** Adds a message that was in the group before, at its original position. */
  rejoin(message: M): void {
    const { group: name } = message;
    const members = [...(this.#groups.get(name)?.values() ?? []), message];
    members.sort((a, b) => a.sequence - b.sequence);
    this.#groups.set(name, new Map(members.map((each) => [each.sequence, each])));
    if (members[0] === message) this.#rotation.delete(name);
  }

  leave(message: M): void {
    const { group: name, sequence } = message;
    const group = this.#groups.get(name);
    if (group === undefined) return;
    // A group with a new head message goes to the back of the rotation.
    if (firstOf(group) === message) this.#rotation.delete(name);
    group.delete(sequence);
    this.updateRotation(name);
    if (group.size === 0) this.#groups.delete(name);
  }

  /** Updates the rotation after a message of the group has changed state. */
  updateRotation(name: string): void {
    const head = firstOf(this.#groups.get(name));
    if (head?.state === "ready" && this.#parked.get(name) === head) return;
    this.#parked.delete(name);
    if (head?.state === "ready") this.#rotation.add(name);
    else this.#rotation.delete(name);
  }

  /** Takes a group out of the rotation because of a limit. */
  park(name: string): void {
    if (this.#rotation.delete(name)) this.#parked.set(name, firstOf(this.#groups.get(name)));
  }

  unpark(name: string): void {
    if (this.#parked.delete(name)) this.updateRotation(name);
  }

  isHead(message: M): boolean {
    return firstOf(this.#groups.get(message.group)) === message;
  }

  /** Returns the messages of the group that is served next. */
  next(): Iterable<M> | undefined {
    for (const name of this.#rotation) return this.#groups.get(name)?.values();
    return undefined;
  }

  /** Returns the head message with the lowest sequence number among the groups that can be received from. */
  oldest(): M | undefined {
    let oldest: M | undefined;
    for (const name of this.#rotation) {
      const first = firstOf(this.#groups.get(name));
      if (first === undefined) continue;
      if (oldest === undefined || first.sequence < oldest.sequence) oldest = first;
    }
    return oldest;
  }

  clear(): void {
    this.#groups.clear();
    this.#rotation.clear();
  }
}

function firstOf<M>(group: ReadonlyMap<number, M> | undefined): M | undefined {
  for (const message of group?.values() ?? []) return message;
  return undefined;
}
