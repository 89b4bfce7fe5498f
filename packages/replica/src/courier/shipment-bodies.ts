/** The distinct body records of a shipment. The copies of a published message share one, which is sent once. */

import type { OutboxMessage } from "@kqueuey/queue";
import type { BodyRef } from "@kqueuey/storage";

/** A set of body records in the order in which they were added. */
export class ShipmentBodies {
  readonly refs: BodyRef[] = [];
  /** An upper bound of the size of all records. */
  bytes = 0;
  /** The positions in `refs`, by log entry and offset. */
  readonly #positions = new Map<number, Map<number, number>>();

  /** Returns the position of a record in `refs`, or undefined if it has not been added. */
  positionOf({ entry, offset }: BodyRef): number | undefined {
    return this.#positions.get(entry)?.get(offset);
  }

  /** Adds a record unless it is present. Returns false if it is not the first and would exceed `bytesMax`. */
  include(body: BodyRef & { readonly bytes: number }, bytesMax: number): boolean {
    if (this.positionOf(body) !== undefined) return true;
    const { entry, offset, bytes } = body;
    if (this.bytes > 0 && this.bytes + bytes > bytesMax) return false;
    const offsets = this.#positions.get(entry) ?? new Map<number, number>();
    this.#positions.set(entry, offsets.set(offset, this.refs.length));
    this.refs.push({ entry, offset });
    this.bytes += bytes;
    return true;
  }
}

/** The messages of a shipment in flight. One that is not delivered is undefined. */
export type Shipment = readonly (OutboxMessage | undefined)[];

/** Adds the bodies of a shipment to `bodies`. The result omits all messages from the first that does not fit. */
export function collectBodies(
  shipment: Shipment,
  bodies: ShipmentBodies,
  bytesMax: number,
): Shipment {
  const end = shipment.findIndex(
    (message) => message !== undefined && !bodies.include(message, bytesMax),
  );
  return end < 0 ? shipment : shipment.map((message, at) => (at < end ? message : undefined));
}
