/**
 * Updates the ages in a command that delivers follow-up messages. The command may wait for its target's next leader,
 * and with an outdated age a message would pass for newer than those that were sent to its slot meanwhile.
 */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { COMMAND, fieldsOffset } from "../commands/command.ts";
import { readSendJobs } from "../commands/job-commands.ts";
import { AGE_OFFSET, readDeliveredMessages } from "./transfer-commands.ts";

/** The size of a `deliver`'s group, number and count. */
const SHIPMENT_HEADER_BYTES = 10;
const AGE_BYTES = 6;

/** Returns a copy of a `deliver` or a keyed send in which the follow-up messages are older by `elapsedMs`. */
export function withOlderFollowUps(command: Uint8Array, elapsedMs: number): Uint8Array {
  const writer = new ByteWriter(command.length);
  for (const at of ageOffsets(command)) {
    writer.raw(command.subarray(writer.length, at));
    writer.u48(new ByteReader(command, at).u48() + elapsedMs);
  }
  writer.raw(command.subarray(writer.length));
  return writer.take();
}

function* ageOffsets(command: Uint8Array): Generator<number> {
  const reader = new ByteReader(command, fieldsOffset(command));
  if (command[0] === COMMAND.sendJobs) {
    // The age is the last option, which the body record follows.
    for (const { options, offset } of readSendJobs(reader, false))
      if (options.outboxOrder !== undefined) yield offset - AGE_BYTES;
  } else if (command[0] === COMMAND.deliver) {
    let start = reader.position + SHIPMENT_HEADER_BYTES;
    for (const message of readDeliveredMessages(reader).messages) {
      if (message?.envelope.job?.followUp !== undefined) yield start + AGE_OFFSET;
      start = message === undefined ? start + 1 : message.offset + message.length;
    }
  }
}
