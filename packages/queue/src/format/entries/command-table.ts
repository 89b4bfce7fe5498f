/**
 * The command table, which has one row for each kind of log command. Validation, entry versions, corruption checks,
 * retries, admission and partition routing all read it. command-row.ts describes the columns.
 *
 * The rows determine how existing logs are replayed, so the values for a released command form must never change. The
 * functions that apply the commands are listed in dispatch.ts, so that codecs do not import the state
 * machine.
 */

import type { CommandKind } from "../commands/command.ts";
import { ADMIN_ROWS } from "./admin-rows.ts";
import type { CommandRow } from "./command-row.ts";
import { KEYED_ROWS } from "./keyed-rows.ts";
import { MESSAGE_ROWS } from "./message-rows.ts";
import { SCHEDULE_ROWS } from "./schedule-rows.ts";
import { TOPIC_ROWS } from "./topic-rows.ts";
import { TRANSFER_ROWS } from "./transfer-rows.ts";

/** The row of each kind of command. */
export const COMMANDS: Readonly<Record<CommandKind, CommandRow>> = {
  ...MESSAGE_ROWS,
  ...ADMIN_ROWS,
  ...TRANSFER_ROWS,
  ...SCHEDULE_ROWS,
  ...TOPIC_ROWS,
  ...KEYED_ROWS,
};
