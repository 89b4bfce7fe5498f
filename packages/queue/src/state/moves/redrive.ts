/** The replicated state of a running move task that has a plan. See planned-redrive.ts. */

import { type ByteReader, type ByteWriter, list, u32, u48 } from "@kqueuey/base";
import { keyOfSource, sourceOfKey } from "../../format/dead-letters/recorded-source.ts";
import {
  REDRIVE_PLAN,
  type RedrivePlan,
  type Route,
} from "../../format/dead-letters/redrive-plan.ts";

const DESTINATIONS = list(u32, u48);

/** A plan and the progress of its task. */
export class Redrive {
  /** The destinations that have refused a message. The task offers them no others. */
  readonly refused: Set<number> = new Set();
  /** The sequence number at which moving continues. */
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

  encode(writer: ByteWriter): void {
    const routes = Array.from(this.#routes, ([key, to]) => ({ source: sourceOfKey(key), to }));
    REDRIVE_PLAN.write(writer, { before: this.#before, routes, rest: this.#rest });
    DESTINATIONS.write(writer, [...this.refused]);
    writer.u48(this.next);
    writer.u48(this.counted);
  }

  /** Reads what `encode` has written. Malformed fields fail the reader. */
  static decode(reader: ByteReader): Redrive | undefined {
    const plan = REDRIVE_PLAN.read(reader);
    if (plan === undefined) return undefined;
    const redrive = new Redrive(plan);
    for (const destination of DESTINATIONS.read(reader) ?? []) redrive.refused.add(destination);
    redrive.next = reader.u48();
    redrive.counted = reader.u48();
    return redrive;
  }
}
