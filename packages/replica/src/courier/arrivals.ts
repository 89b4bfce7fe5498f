/**
 * The copies and follow-up messages that their targets have stored, before the source has committed those results. A
 * target reports only committed results and repeats them to any later leader, so a reply need not wait for that commit.
 */
import type { GroupId } from "@kqueuey/base";
import { DELIVERY, type Lane, type LaneTail, type QueueMachine } from "@kqueuey/queue";

/** What the targets have reported during one period of leadership. */
export class Arrivals {
  /** The number of shipments whose results have been recorded. */
  changes = 0;
  readonly #machine: () => Pick<QueueMachine, "transfers" | "transit">;
  /** All messages of a lane that have lower outbox numbers are stored. */
  readonly #storedBelow = new WeakMap<Lane, number>();
  /** The number of the shipment that this leader has begun for each group, until it has results. */
  readonly #unanswered = new Map<GroupId, number>();

  constructor(machine: () => Pick<QueueMachine, "transfers" | "transit">) {
    this.#machine = machine;
  }

  /** Records that this leader has begun a shipment. */
  begin(group: GroupId, number: number): void {
    this.#unanswered.set(group, number);
  }

  /** Records the results of the shipment in flight to a group. Only consecutive messages at a lane's head count. */
  record(group: GroupId, results: Uint8Array): void {
    const { transfers, transit } = this.#machine();
    const counts = new Map<LaneTail["lane"], number>();
    let position = 0;
    for (const { queue, sequence, target, purpose } of transfers.items(group)) {
      if (results[position++] !== DELIVERY.stored) continue;
      if (purpose !== "copy" && purpose !== "follow-up") continue;
      const lane = transit.lanesOf(queue).get(target);
      if (lane === undefined) continue;
      const count = counts.get(lane) ?? 0;
      if (lane.at(count) === sequence) counts.set(lane, count + 1);
    }
    for (const [lane, count] of counts) this.#storedBelow.set(lane, transit.numberAt(lane, count));
    this.#unanswered.delete(group);
    this.changes += 1;
  }

  /** Whether the target is known to have stored all messages of a lane whose outbox numbers are below `number`. */
  hasStoredBelow(lane: Lane, number: number): boolean {
    return (this.#storedBelow.get(lane) ?? 0) >= number;
  }

  /** Returns the number of messages at the head of a lane that have arrived, and only wait for their settlement. */
  countIn({ source, target }: Lane): number {
    const { transit } = this.#machine();
    const lane = transit.lanesOf(source).get(target);
    if (lane === undefined) return 0;
    const below = this.#storedBelow.get(lane) ?? 0;
    let count = 0;
    while (count < lane.length && transit.numberAt(lane, count) < below) count += 1;
    return count;
  }

  /** Whether a lane is empty, apart from messages that have arrived. */
  hasEmptied(source: number, target: number): boolean {
    const { transit } = this.#machine();
    const lane = transit.lanesOf(source).get(target);
    return (
      lane === undefined || this.hasStoredBelow(lane, transit.numberAt(lane, lane.length - 1) + 1)
    );
  }

  /** Whether this leader or an earlier one may have replied with the results of the shipment in flight to a group. */
  mayHaveReplied(group: GroupId): boolean {
    return this.#unanswered.get(group) !== this.#machine().transfers.lastNumber(group);
  }
}
