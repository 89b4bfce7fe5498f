/** Announces the copies of a `deliver` like sends, so that one write both stores them and grants them to long polls. */
import { countDeliveredCopies, type QueueMachine, queueId } from "@kqueuey/queue";
import type { PendingCommand } from "../proposals/proposals.ts";
import type { ReceiveHandler } from "./receive-handler.ts";

const NO_CALLER: PendingCommand = { settled: () => undefined, lost: () => undefined };

/** Announces a valid `deliver` that is about to be proposed. Returns the callbacks to use instead of `pending`. */
export function expectDelivery(
  receives: Pick<ReceiveHandler, "expectSend">,
  machine: Pick<QueueMachine, "attributes">,
  deliver: Uint8Array,
  pending: PendingCommand,
): PendingCommand {
  const all: PendingCommand[] = [];
  for (const [target, count] of countDeliveredCopies(deliver)) {
    const attributes = machine.attributes(queueId(target));
    if (attributes?.delayMs === 0 && attributes.fifo === undefined)
      all.push(receives.expectSend(queueId(target), count, NO_CALLER));
  }
  all.push(pending);
  return {
    settled: (outcome) => {
      for (const each of all) each.settled(outcome);
    },
    lost: () => {
      for (const each of all) each.lost();
    },
  };
}
