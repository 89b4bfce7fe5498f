/** The columns of the command table (see command-table.ts). */
import type { ByteReader } from "@kqueuey/base";
import type { CommandKind } from "../commands/command.ts";
import type { CommandBodies } from "./command-bodies.ts";

/** The declared properties of one kind of command. */
export interface CommandRow {
  /**
   * The lowest entry version that can hold the command. If that depends on the command's form, this is a function of
   * the validated command and the offset of its fields. The version also determines the required feature level.
   */
  readonly version: number | ((command: Uint8Array, fields: number) => number);
  /**
   * What the command addresses.
   *
   * - "queue": the queue or partition that its queue id names.
   * - "catalogue": the definition of that queue in group 0. The reply waits until its data group has the change.
   * - "group": the Raft group as a whole. Its queue id must be 0.
   */
  readonly target: "queue" | "catalogue" | "group";
  /** Advances past the fields and returns the number of message operations. Invalid fields fail the reader. */
  readonly walk: (reader: ByteReader) => number;
  /** The message bodies that stay in the log. Storage checks them for corruption, and they need free disk space. */
  readonly bodies: CommandBodies | "none";
  /** The kind of outcome that the command's retry record holds, or "none" if it stores no such record. */
  readonly replay:
    | "sent"
    | "granted"
    | "settled"
    | "job"
    | "reserved"
    | "move"
    | "scanned"
    | "done"
    | "none";
  /** The kind under which the retry record is stored, if a retry may arrive as either kind. */
  readonly recordedAs?: CommandKind;
  /** True if a late retry is harmless, so that the request archive omits the retry records of this kind. */
  readonly isSafeToRepeat?: boolean;
  /**
   * How a send reaches the partitions of a queue: as a whole along one route, or split by message group. The partition
   * router rejects a command without this column, except for a receive.
   */
  readonly partitionBy?: "route" | "messageGroup";
  /** For replay: the level to which a group raises itself first, because old releases admitted the command early. */
  readonly raisesLevel?: number;
}

/** The rows of some kinds of command. */
export type CommandRows<Kind extends CommandKind> = Readonly<Record<Kind, CommandRow>>;

/** Returns the walker of a command that counts as one operation, and whose decoder validates its fields. */
export function one(read: (reader: ByteReader) => unknown): CommandRow["walk"] {
  return (reader) => {
    read(reader);
    return 1;
  };
}

/** Returns the walker of a command that counts as one operation, and whose fields are any bytes of a fixed size. */
export function fixed(bytes: number): CommandRow["walk"] {
  return one((reader) => reader.skip(bytes));
}
