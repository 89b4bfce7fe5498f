/**
 * The command with which a data group continues after an operator has recovered it. It has no request id and no queue.
 *
 *     recoverGroup  u48 shipment floor · u16 count · u16 target groups · u32 count · u48 queue ids
 */
import { type ByteReader, type ByteWriter, type GroupId, groupId } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";

/** The fields of a `recoverGroup`. */
export interface RecoverGroupCommand {
  /** A number above that of every shipment that the group has sent so far. */
  readonly shipmentFloor: number;
  /** The groups to which it may have sent a shipment. */
  readonly targets: readonly GroupId[];
  /** The queues that group 0 assigns to the group. All others are deleted. */
  readonly queueIds: readonly number[];
}

/** Appends a `recoverGroup`. */
export function encodeRecoverGroup(writer: ByteWriter, command: RecoverGroupCommand): void {
  const start = begin(writer, COMMAND.recoverGroup, NO_REQUEST_ID, 0);
  writer.u48(command.shipmentFloor);
  writer.u16(command.targets.length);
  for (const group of command.targets) writer.u16(group);
  writer.u32(command.queueIds.length);
  for (const id of command.queueIds) writer.u48(id);
  end(writer, start);
}

/** Reads the fields of a `recoverGroup`. Malformed fields fail the reader. */
export function readRecoverGroup(reader: ByteReader): RecoverGroupCommand {
  const shipmentFloor = reader.u48();
  if (shipmentFloor === 0) reader.fail();
  const targets: GroupId[] = [];
  for (let left = reader.u16(); left > 0 && reader.ok; left--) targets.push(groupId(reader.u16()));
  const queueIds: number[] = [];
  for (let left = reader.u32(); left > 0 && reader.ok; left--) queueIds.push(reader.u48());
  return { shipmentFloor, targets, queueIds };
}
