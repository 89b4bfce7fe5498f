/** The log output of `kqueuey work`. It goes to standard error, because standard output belongs to the commands. */
import type { CliContext } from "../environment.ts";
import { renderJsonLine } from "../render/json.ts";
import { escapeControls } from "../render/table.ts";

const TEXT_LENGTH_MAX = 1_000;

/** Writes one line. Only the JSON format shows `event` and `fields`. */
export type WorkLog = (event: string, text: string, fields?: object) => void;

/** Creates the log of one worker. */
export function createWorkLog(context: CliContext, queue: string, isJson: boolean): WorkLog {
  return (event, text, fields) => {
    const message = text.slice(0, TEXT_LENGTH_MAX);
    context.err(
      isJson
        ? renderJsonLine({ time: new Date(), event, queue, message, ...fields })
        : `kqueuey: ${escapeControls(message)}\n`,
    );
  };
}
