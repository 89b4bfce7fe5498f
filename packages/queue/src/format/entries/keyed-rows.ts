/** The part of the command table for keyed batches, whose columns are derived from those of their parts. */

import { ByteReader } from "@kqueuey/base";
import { COMMAND, fieldsOffset } from "../commands/command.ts";
import { partsOf, walkKeyedBatch } from "../commands/keyed-batch.ts";
import { PUBLISH_COPIES_MAX } from "../limits.ts";
import { countMatches, readPublish } from "../topics/publish-commands.ts";
import type { CommandRow, CommandRows } from "./command-row.ts";
import { sendJobsVersion } from "./form-versions.ts";
import { MESSAGE_ROWS } from "./message-rows.ts";
import { publishVersion, TOPIC_ROWS } from "./topic-rows.ts";

/** See command-table.ts for the rules that every row must follow. */
export const KEYED_ROWS: CommandRows<"sendKeyed" | "publishKeyed"> = {
  sendKeyed: {
    ...rowOf({
      [COMMAND.send]: MESSAGE_ROWS.send,
      [COMMAND.sendGrouped]: MESSAGE_ROWS.sendGrouped,
      [COMMAND.sendJobs]: MESSAGE_ROWS.sendJobs,
    }),
    version: (command) => Math.max(9, ...partsOf(command).map(versionOfSendPart)),
  },
  publishKeyed: {
    ...rowOf({ [COMMAND.publish]: TOPIC_ROWS.publish }),
    version: (command) =>
      Math.max(9, ...partsOf(command).map((part) => publishVersion(part, fieldsOffset(part)))),
  },
};

/** A keyed batch has always had version 9 for the options that precede those of fan-in, which need version 11. */
function versionOfSendPart(part: Uint8Array): number {
  const version = part[0] === COMMAND.sendJobs ? sendJobsVersion(part, fieldsOffset(part)) : 0;
  return version >= 11 ? version : 9;
}

/** `parts` has the rows of the permitted parts by kind byte. The row's version must cover all their forms. */
function rowOf(parts: Readonly<Record<number, CommandRow>>): CommandRow {
  const walk = (reader: ByteReader): number => {
    let copies = 0;
    return walkKeyedBatch(reader, (kind, fields) => {
      if (kind === COMMAND.publish)
        copies += countMatches(readPublish(new ByteReader(fields.bytes, fields.position)));
      if (parts[kind] === undefined || copies > PUBLISH_COPIES_MAX) fields.fail();
      return parts[kind]?.walk(fields) ?? 0;
    });
  };
  const locate = (reader: ByteReader): number[] => {
    const offsets: number[] = [];
    walkKeyedBatch(reader, (kind, fields) => {
      const bodies = parts[kind]?.bodies ?? "none";
      if (bodies !== "none") offsets.push(...bodies.locate(fields));
      return 0;
    });
    return offsets;
  };
  return {
    version: 9,
    target: "queue",
    walk,
    bodies: { areOptional: true, locate },
    replay: "none",
  };
}
