/** Describes where each command that stores messages has their body records. */

import type { ByteReader } from "@kqueuey/base";
import { readCompleteBatch, readCompletion, readSendJobs } from "../commands/job-commands.ts";
import { walkSendBatch } from "../commands/stored-batch.ts";
import { KEY_BYTES } from "../keys.ts";
import { walkBodyRecord } from "../messages/body-record.ts";
import { readStoreRuns } from "../schedules/run-commands.ts";
import { readFireSchedule } from "../schedules/schedule-commands.ts";
import { readPublish } from "../topics/publish-commands.ts";
import { readDeliver } from "../transfers/transfer-commands.ts";

/** The body records of one kind of command. */
export interface CommandBodies {
  /** True if the command also has a purpose without bodies. A leader with full disks admits it if it has none. */
  readonly areOptional: boolean;
  /** Reads the fields of a valid command, and returns the offsets of its body records in ascending order. */
  readonly locate: (reader: ByteReader) => readonly number[];
}

const DELAY_BYTES = 4;

/** The bodies of a `send`. */
export const SEND_BODIES: CommandBodies = bodiesAfter(DELAY_BYTES);
/** The bodies of a `sendGrouped`. */
export const GROUPED_BODIES: CommandBodies = bodiesAfter(DELAY_BYTES + KEY_BYTES);
/** The bodies of a `sendFifo`. */
export const FIFO_BODIES: CommandBodies = bodiesAfter(2 * KEY_BYTES);

/** The batch records of a `sendBatch`. */
export const BATCH_BODIES: CommandBodies = {
  areOptional: false,
  locate: (reader) => {
    const offsets: number[] = [];
    walkSendBatch(reader, offsets);
    return offsets;
  },
};

/** The bodies of a `sendJobs` or a `sendFifoJobs`, which have the same layout. */
export const JOB_BODIES: CommandBodies = {
  areOptional: false,
  locate: (reader) => readSendJobs(reader, false).map(({ offset }) => offset),
};

/** The bodies of the messages that a `deliver` does not omit. */
export const DELIVERED_BODIES: CommandBodies = {
  areOptional: false,
  locate: (reader) => {
    const { messages, copies } = readDeliver(reader);
    return [...messages, ...(copies?.messages ?? [])]
      .filter((each) => each !== undefined)
      .map(({ offset }) => offset);
  },
};

/** The bodies of the messages of a `publish` or a `publishFifo` that match a subscription. */
export const PUBLISHED_BODIES: CommandBodies = {
  areOptional: false,
  locate: (reader) =>
    readPublish(reader)
      .filter(({ length }) => length > 0)
      .map(({ offset }) => offset),
};

/** The bodies of the follow-up messages of a `complete`. */
export const FOLLOW_UP_BODIES: CommandBodies = {
  areOptional: true,
  locate: (reader) => readCompletion(reader).messages.map(({ offset }) => offset),
};

/** The bodies of the follow-up messages of a `completeBatch`. */
export const BATCHED_FOLLOW_UP_BODIES: CommandBodies = {
  areOptional: true,
  locate: (reader) => {
    const offsets: number[] = [];
    for (const { messages } of readCompleteBatch(reader))
      for (const { offset } of messages) offsets.push(offset);
    return offsets;
  },
};

/** The body of a `fireSchedule` that sends a message. */
export const TICK_BODIES: CommandBodies = {
  areOptional: true,
  locate: (reader) => {
    const { offset, length } = readFireSchedule(reader);
    return length === 0 ? [] : [offset];
  },
};

/** The bodies of the runs that a `storeRuns` offers with their messages. */
export const RUN_BODIES: CommandBodies = {
  areOptional: true,
  locate: (reader) => readStoreRuns(reader).flatMap(({ message }) => message?.offset ?? []),
};

/** Describes a list of messages in which `prefixBytes` of other fields precede each record. */
function bodiesAfter(prefixBytes: number): CommandBodies {
  const locate = (reader: ByteReader): number[] => {
    const offsets: number[] = [];
    for (let left = reader.u16(); left > 0; left--) {
      reader.skip(prefixBytes);
      offsets.push(reader.position);
      walkBodyRecord(reader);
    }
    return offsets;
  };
  return { areOptional: false, locate };
}
