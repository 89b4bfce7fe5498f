/** Walks the fields of any job command, for validation and to locate its body records. */
import type { ByteReader } from "@kqueuey/base";
import type { JobCommandKind } from "./command.ts";
import {
  readChangeMessage,
  readComplete,
  readExtendJobs,
  readReleaseJobs,
  readSendJobs,
} from "./job-commands.ts";
import { readChangeSchedule, readFireSchedule, readPutSchedule } from "./schedule-commands.ts";

/** The summary of a job command. */
export interface JobCommandFields {
  /** The number of message operations. */
  readonly operations: number;
  /** The body records that the command may store. */
  readonly records: readonly { readonly offset: number }[];
}

const ONE_OPERATION: JobCommandFields = { operations: 1, records: [] };

/** Reads the fields of a job command. Invalid fields fail the reader. */
export function walkJobCommand(kind: JobCommandKind, reader: ByteReader): JobCommandFields {
  switch (kind) {
    case "sendJobs":
    case "sendFifoJobs": {
      const records = readSendJobs(reader, kind === "sendFifoJobs");
      return { operations: records.length, records };
    }
    case "extendJobs":
      return { operations: readExtendJobs(reader).length, records: [] };
    case "releaseJobs":
      return { operations: readReleaseJobs(reader).length, records: [] };
    case "complete": {
      const records = readComplete(reader).messages;
      return { operations: 1 + records.length, records };
    }
    case "changeMessage":
      readChangeMessage(reader);
      return ONE_OPERATION;
    case "putSchedule":
      readPutSchedule(reader);
      return ONE_OPERATION;
    case "changeSchedule":
      readChangeSchedule(reader);
      return ONE_OPERATION;
    case "fireSchedule": {
      const tick = readFireSchedule(reader);
      return { operations: 1, records: tick.mode === "advance" ? [] : [tick] };
    }
  }
}
