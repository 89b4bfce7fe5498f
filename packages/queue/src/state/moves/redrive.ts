/** The replicated state of a running move task that has a plan. See planned-redrive.ts and postponed-letters.ts. */

import { type ByteReader, type ByteWriter, list, struct, text, u16, u32, u48 } from "@kqueuey/base";
import { keyOfSource, sourceOfKey } from "../../format/dead-letters/recorded-source.ts";
import {
  REDRIVE_PLAN,
  type RedrivePlan,
  type Route,
} from "../../format/dead-letters/redrive-plan.ts";
import { HELD_GROUPS_MAX } from "../../format/limits.ts";

/** The letters for one destination that the first pass of a task has left for later. */
export interface Backlog {
  /** The sequence number at which moving continues. */
  next: number;
  /** In a standard queue, the ascending sequence numbers below `next` that have returned from the outbox. */
  readonly returned: number[];
  /** In a FIFO queue, the sequence number of the busy letter at which each held message group waits, by its key. */
  readonly heldGroups: Map<string, number>;
}

interface StoredBacklog {
  readonly destination: number;
  readonly next: number;
  readonly returned: readonly number[];
  readonly held: readonly { readonly group: string; readonly sequence: number }[];
}

const DESTINATIONS = list(u32, u48);
const BACKLOGS = list(
  u16,
  struct<StoredBacklog>({
    destination: u48,
    next: u48,
    returned: list(u32, u48),
    held: list(
      u16,
      struct<StoredBacklog["held"][number]>({ group: text, sequence: u48 }),
      HELD_GROUPS_MAX,
    ),
  }),
);

/** A plan and the progress of its task. */
export class Redrive {
  /** The destinations that have refused a message. The task offers them no others. */
  readonly refused: Set<number> = new Set();
  /** The backlogs of the postponed destinations, in the order in which they take their turns. */
  readonly backlogs: Map<number, Backlog> = new Map();
  /** The sequence number at which the first pass continues. */
  next = 0;
  /** The sequence number at which the final count of the remaining messages continues. */
  counted = 0;
  readonly #before: number;
  readonly #routes: ReadonlyMap<number, Route>;
  readonly #rest: Route | undefined;

  constructor({ before, routes, rest }: RedrivePlan) {
    this.#before = before;
    this.#routes = new Map(routes.map(({ source, to }) => [keyOfSource(source), to]));
    this.#rest = rest;
  }

  /** Returns where the messages with a source key go or why they stay, or undefined if they are not selected. */
  routeOf(key: number): Route | "refused" | undefined {
    const route = this.#routes.get(key) ?? this.#rest;
    return typeof route === "number" && this.refused.has(route) ? "refused" : route;
  }

  /** The number of message groups that all backlogs hold. */
  get heldGroupCount(): number {
    let count = 0;
    for (const { heldGroups } of this.backlogs.values()) count += heldGroups.size;
    return count;
  }

  /** Returns the backlog of a destination. A new one starts at the position of the first pass. */
  postpone(destination: number): Backlog {
    const backlog = this.backlogs.get(destination) ?? {
      next: this.next,
      returned: [],
      heldGroups: new Map(),
    };
    this.backlogs.set(destination, backlog);
    return backlog;
  }

  /** Gives a destination back to the first pass if its backlog has no letters left. */
  dropIfCaughtUp(destination: number): void {
    const backlog = this.backlogs.get(destination);
    if (backlog === undefined || backlog.next < this.next) return;
    if (backlog.returned.length + backlog.heldGroups.size === 0) this.backlogs.delete(destination);
  }

  encode(writer: ByteWriter): void {
    const routes = Array.from(this.#routes, ([key, to]) => ({ source: sourceOfKey(key), to }));
    REDRIVE_PLAN.write(writer, { before: this.#before, routes, rest: this.#rest });
    DESTINATIONS.write(writer, [...this.refused]);
    writer.u48(this.next);
    writer.u48(this.counted);
    const backlogs = Array.from(this.backlogs, ([destination, { next, returned, heldGroups }]) => {
      const held = Array.from(heldGroups, ([group, sequence]) => ({ group, sequence }));
      return { destination, next, returned, held };
    });
    BACKLOGS.write(writer, backlogs);
  }

  /** Reads what `encode` has written. Malformed fields fail the reader. */
  static decode(reader: ByteReader): Redrive | undefined {
    const plan = REDRIVE_PLAN.read(reader);
    if (plan === undefined) return undefined;
    const redrive = new Redrive(plan);
    for (const destination of DESTINATIONS.read(reader) ?? []) redrive.refused.add(destination);
    redrive.next = reader.u48();
    redrive.counted = reader.u48();
    for (const { destination, next, returned, held } of BACKLOGS.read(reader) ?? []) {
      const heldGroups = new Map(held.map(({ group, sequence }) => [group, sequence]));
      redrive.backlogs.set(destination, { next, returned: [...returned], heldGroups });
    }
    return redrive;
  }
}
