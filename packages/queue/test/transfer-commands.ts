/** Test support: describes the commands for transfers between Raft groups as plain values and encodes them. */
import { type ByteWriter, groupId } from "@kqueuey/base";
import {
  type Envelope,
  encodeDeliver,
  encodeRecall,
  encodeSettleShipment,
  encodeShip,
  type OutboxItem,
  type RecallCommand,
} from "../src/format/transfers/transfer-commands.ts";

/** A delivered message, with a body size and a group name in place of its record and group key. */
export type TestMessage = Omit<Envelope, "groupKey"> & {
  readonly size: number;
  readonly group?: string | undefined;
};

export type TransferCommand =
  | ({ readonly op: "recall" } & RecallCommand)
  | ({ readonly group: number; readonly number: number } & (
      | { readonly op: "ship"; readonly items: readonly OutboxItem[] }
      | { readonly op: "deliver"; readonly messages: readonly (TestMessage | undefined)[] }
      | { readonly op: "settleShipment"; readonly results: readonly number[] }
    ));

/** Builds a message for the standard queue `target` that was first enqueued in queue 50. */
export function arriving(target: number, rest: Partial<TestMessage> = {}): TestMessage {
  const origin = { originQueue: 50, originSequence: 1, sourceQueue: 50 };
  const history = { receiveCount: 0, firstReceivedMs: 0, ageMs: 0, failure: "" };
  return { target, isFifo: false, size: 1, ...origin, ...history, ...rest };
}

/** Builds a delivery from Raft group 7. */
export function deliver(
  number: number,
  ...messages: readonly (TestMessage | undefined)[]
): TransferCommand {
  return { op: "deliver", group: 7, number, messages };
}

/** Builds the items for these messages of a queue. */
export function itemsOf(queue: number, target: number, ...sequences: number[]): OutboxItem[] {
  return sequences.map((sequence) => ({ queue, sequence, target }));
}

/** Builds a shipment to Raft group 7. */
export function ship(number: number, items: readonly OutboxItem[]): TransferCommand {
  return { op: "ship", group: 7, number, items };
}

/** Builds the settlement of a shipment to Raft group 7. */
export function settle(number: number, ...results: readonly number[]): TransferCommand {
  return { op: "settleShipment", group: 7, number, results };
}

/** Builds a recall. */
export function recall(
  items: readonly OutboxItem[],
  reason: RecallCommand["reason"] = "target-gone",
): TransferCommand {
  return { op: "recall", reason, items };
}

/** Encodes a command. `make` supplies the body records and the group keys. */
export function encodeTransfer(
  writer: ByteWriter,
  command: TransferCommand,
  make: { record(size: number): Uint8Array; key(text: string): Uint8Array },
): void {
  if (command.op === "recall") {
    encodeRecall(writer, command);
    return;
  }
  const id = { group: groupId(command.group), number: command.number };
  if (command.op === "ship") encodeShip(writer, { ...id, items: command.items });
  else if (command.op === "settleShipment")
    encodeSettleShipment(writer, { ...id, results: Uint8Array.from(command.results) });
  else {
    const messages = command.messages.map((message) => {
      if (message === undefined) return undefined;
      const { group, size } = message;
      const groupKey = group === undefined ? undefined : new Uint32Array(make.key(group).buffer);
      return { envelope: { groupKey, ...message }, record: make.record(size) };
    });
    encodeDeliver(writer, { ...id, messages });
  }
}
