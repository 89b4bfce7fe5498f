/**
 * Reads the room in the destinations for which move tasks wait, and logs it. A task repeats its request in every step,
 * so the reporter needs no timers, and logs nothing while a destination is full or unavailable.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import type { QueueView, RoomRequest, TransferView } from "@kqueuey/queue";
import { encodeReportRoom, PARTITIONED, queueId, usablePartitions } from "@kqueuey/queue";
import type { CourierSteps } from "./courier-steps.ts";

/** The collaborators of {@link RoomReporter}. */
export interface RoomReporterDeps extends CourierSteps {
  /** Returns the node's copy of the catalogue, which may be stale. */
  catalogue(): Pick<TransferView, "locate" | "target"> | undefined;
}

/** The reports of one period of leadership. */
export class RoomReporter {
  readonly #deps: RoomReporterDeps;
  /** The pairs of source and destination for which a read or a command is in progress. */
  readonly #busy = new Set<string>();
  /** The time of the last request that was handled for each such pair that still has a request. */
  #handled = new Map<string, number>();

  constructor(deps: RoomReporterDeps) {
    this.#deps = deps;
  }

  /** Handles the requests that are new. */
  run(requests: readonly RoomRequest[]): void {
    if (requests.length === 0 && this.#handled.size === 0) return;
    const earlier = this.#handled;
    this.#handled = new Map();
    for (const { source, target, offered, requestedAt } of requests) {
      const key = `${source}/${target}`;
      const handledAt = earlier.get(key);
      if (handledAt !== undefined) this.#handled.set(key, handledAt);
      if (handledAt === requestedAt || this.#busy.has(key)) continue;
      this.#handled.set(key, requestedAt);
      this.#busy.add(key);
      this.#readRoom(target, (room) => {
        if (room <= offered) {
          this.#busy.delete(key);
          return;
        }
        const writer = new ByteWriter();
        encodeReportRoom(writer, { source, target, room: room - offered });
        this.#deps.proposeStep(writer.take(), 1, () => this.#busy.delete(key));
      });
    }
  }

  /** A deleted queue counts as unlimited, so that the task offers a message and fails when that is recalled. */
  #readRoom(target: number, done: (room: number) => void): void {
    const catalogue = this.#deps.catalogue();
    const where = catalogue?.locate(target) ?? "unknown";
    const read = (group: GroupId, id: number): void =>
      this.#deps.call(group, { kind: "describe", queueId: queueId(id) }, (reply) =>
        done(reply.kind === "described" && reply.view !== undefined ? roomOf(reply.view) : 0),
      );
    if (where === "unknown") done(0);
    else if (where === "gone") done(Number.POSITIVE_INFINITY);
    else if (where !== PARTITIONED) read(where, target);
    else {
      // A queue with several partitions has no maximum length.
      const newest = usablePartitions(catalogue?.target(target)?.partitions ?? []).at(-1);
      if (newest?.count === 1) read(newest.group, newest.queueId);
      else done(Number.POSITIVE_INFINITY);
    }
  }
}

function roomOf({ attributes, available, inFlight, delayed }: QueueView): number {
  return (
    (attributes.jobs?.maxMessages ?? Number.POSITIVE_INFINITY) - available - inFlight - delayed
  );
}
