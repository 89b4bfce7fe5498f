/** The input of `send` and `publish`: an argument, a file or the lines of standard input, with the message options. */
import type { Command } from "commander";
import { readInput, STANDARD_INPUT } from "../../args/input/input-file.ts";
import {
  describeDocument,
  isBlankLine,
  type MessageObject,
} from "../../args/input/json-message.ts";
import { messageAt, parseMessageLine } from "../../args/input/message-line.ts";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import type { CliContext } from "../../environment.ts";
import { jobOptionsOf, type MessageJobOptions } from "./message-options.ts";

/** The command that reads the input. */
export type Verb = "send" | "publish";

/** The options that select the input, and those that apply to each message. */
export interface InputOptions extends MessageJobOptions {
  readonly file?: string;
  readonly jsonl?: boolean;
  readonly fromLine?: number;
  readonly delay?: number;
  readonly attribute?: Readonly<Record<string, string>>;
  readonly group?: string;
  readonly key?: string;
}

/** Standard input with one message per line. */
export interface MessageLines {
  readonly lines: () => AsyncIterable<string | Uint8Array>;
  /** Whether a line is blank or precedes `--from-line`. Its number counts from 1. */
  readonly skips: (line: string | Uint8Array, number: number) => boolean;
  /** Whether an invalid first line shows that the input is not one message per line, so that none may be sent. */
  readonly isWrongFormat: (line: string | Uint8Array) => boolean;
  /** Parses a line. Throws a KQueueyError if it is not a valid message. */
  readonly read: (line: string | Uint8Array) => MessageObject;
}

/** Adds the argument for the message, and the options that select other input. */
export function addInputOptions(command: Command, verb: Verb): Command {
  return command
    .argument("[message]", "the message body; - reads one message per line from standard input")
    .option("-f, --file <path>", `${verb} a file as one message; - reads standard input`)
    .option("--jsonl", "each line is a JSON message, as printed by `receive --json`")
    .option(
      "--from-line <number>",
      "start at this line of standard input",
      countParser(1, Number.MAX_SAFE_INTEGER),
    );
}

/** Whether the command line selects the lines of standard input. */
export function readsLines(argument: string | undefined, { file }: InputOptions): boolean {
  return (argument ?? STANDARD_INPUT) === STANDARD_INPUT && file === undefined;
}

/** Returns the one message that the command line gives, or the lines of standard input. */
export async function messageInputOf(
  context: CliContext,
  verb: Verb,
  argument: string | undefined,
  options: InputOptions,
): Promise<MessageLines | { readonly message: MessageObject }> {
  const { file, jsonl = false, fromLine } = options;
  if (argument !== undefined && file !== undefined)
    throw new UsageError("give either a message or --file, not both");
  if (!readsLines(argument, options)) {
    if (jsonl || fromLine !== undefined)
      throw new UsageError("--jsonl and --from-line apply only to lines on standard input");
    return {
      message: withOptions(argument ?? (await readInput(context, "--file", file ?? "")), options),
    };
  }
  const { lines } = context;
  if (lines === undefined)
    throw new UsageError(`nothing to ${verb}: give a message, --file, or lines on standard input`);
  return {
    lines,
    // A line of spaces is a valid message body, but not a JSON message.
    skips: (line, number) =>
      number < (fromLine ?? 1) || (jsonl ? isBlankLine(line) : line.length === 0),
    isWrongFormat: opensDocument,
    read: (line) => (jsonl ? readJsonLine(line, options) : withOptions(line, options)),
  };
}

function readJsonLine(text: string | Uint8Array, options: InputOptions): MessageObject {
  const line = parseMessageLine(text);
  const message = { ...line.message, key: line.keyOfCopy ?? line.message.key };
  return messageAt({ ...line, message: withDefaults(message, options) }, Date.now());
}

/** Whether a line opens a JSON document that continues on the next lines. */
function opensDocument(line: string | Uint8Array): boolean {
  const text = (typeof line === "string" ? line : Buffer.from(line).toString()).trim();
  return describeDocument(text) !== undefined && !text.endsWith("]");
}

/** Applies the options as defaults. The fields of a JSON line take precedence. */
function withDefaults(message: MessageObject, options: InputOptions): MessageObject {
  const { delay, attribute, group, key } = options;
  return {
    ...jobOptionsOf(options),
    ...message,
    delayMs: message.delayMs ?? delay,
    attributes: { ...attribute, ...message.attributes },
    groupId: message.groupId ?? group,
    key: message.key ?? key,
  };
}

function withOptions(body: string | Uint8Array, options: InputOptions): MessageObject {
  const { delay, attribute, group, key } = options;
  return {
    body,
    ...(delay === undefined ? {} : { delayMs: delay }),
    ...(attribute === undefined ? {} : { attributes: attribute }),
    ...(group === undefined ? {} : { groupId: group }),
    ...(key === undefined ? {} : { key }),
    ...jobOptionsOf(options),
  };
}
