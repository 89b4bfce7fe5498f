/**
 * The structured logger, which writes one line per event. A line has a level, a constant dotted event name that
 * operators can search for, and fields. Variable values go into the fields, never into the name. Writes never block,
 * and `flush` writes the remaining lines before exit.
 */
import type { DestinationStream, Logger as PinoLogger } from "pino";
import { pino, stdSerializers, stdTimeFunctions } from "pino";
import type { LogFormat, LogLevel } from "../config/spec.ts";
import { writeToStandardOutput } from "../host/standard-output.ts";
import { LogOutput } from "./log-output.ts";

/** The fields of an event: primitives, errors and short lists. They must not contain message bodies or secrets. */
export type LogFields = Readonly<Record<string, unknown>>;

/** The logging interface that the server's components use. */
export interface Logger {
  /** A failure that needs an operator's attention. */
  error(event: string, fields?: LogFields): void;
  /** An unusual but survivable event, such as a lost peer or throttling. */
  warn(event: string, fields?: LogFields): void;
  /** A state change of interest to operators, such as a start, an election or a stop. */
  info(event: string, fields?: LogFields): void;
  /** Detail for debugging. It is off by default. */
  debug(event: string, fields?: LogFields): void;
  /** Returns a logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}

/** The process's logger, which also owns the output buffer. */
export interface RootLogger extends Logger {
  /**
   * Call before the process exits. Resolves when all lines are written, or after a short timeout if the output is
   * blocked.
   */
  flush(): Promise<void>;
  /** True while the output accepts nothing, for example because the disk is full or a pipe is not being read. */
  readonly isBlocked: boolean;
}

/** Options of `createLogger`. */
export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** Fields added to every line, such as the node id. */
  readonly fields: LogFields;
  /** Receives complete lines, including the newline. Defaults to standard output. */
  readonly write?: (line: string) => void;
}

class PinoLog implements Logger {
  readonly #pino: PinoLogger;

  constructor(logger: PinoLogger) {
    this.#pino = logger;
  }

  error(event: string, fields: LogFields = {}): void {
    this.#pino.error(fields, event);
  }

  warn(event: string, fields: LogFields = {}): void {
    this.#pino.warn(fields, event);
  }

  info(event: string, fields: LogFields = {}): void {
    this.#pino.info(fields, event);
  }

  debug(event: string, fields: LogFields = {}): void {
    this.#pino.debug(fields, event);
  }

  child(fields: LogFields): Logger {
    return new PinoLog(this.#pino.child(fields));
  }
}

class RootLog extends PinoLog implements RootLogger {
  readonly #output: LogOutput | undefined;

  constructor(logger: PinoLogger, output: LogOutput | undefined) {
    super(logger);
    this.#output = output;
  }

  get isBlocked(): boolean {
    return this.#output?.isBlocked ?? false;
  }

  async flush(): Promise<void> {
    await this.#output?.flush(FLUSH_MAX_MS);
  }
}

/** How long an exiting process waits for its log output to be written. */
const FLUSH_MAX_MS = 500;

/** Creates a logger with the given level and format. */
export function createLogger(options: LogOptions): RootLogger {
  const { write } = options;
  const output =
    write === undefined ? openOutput((lines) => log.warn("log.lost", { lines })) : undefined;
  const destination = { write: write ?? ((line: string) => output?.write(line)) };
  const logger = pino(
    {
      level: options.level,
      base: options.fields,
      messageKey: "event",
      errorKey: "error",
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { error: stdSerializers.err },
    },
    options.format === "json" ? destination : textDestination(destination),
  );
  const log = new RootLog(logger, output);
  return log;
}

function openOutput(onLinesLost: (lostLines: number) => void): LogOutput {
  return new LogOutput(writeToStandardOutput(), onLinesLost);
}

/** Converts JSON lines to the human-readable format: `2026-12-26T10:15:02.123Z INFO  leader-elected node=1 term=3`. */
function textDestination(destination: DestinationStream): DestinationStream {
  return { write: (line) => destination.write(formatTextLine(line)) };
}

function formatTextLine(line: string): string {
  const parsed: unknown = JSON.parse(line);
  if (typeof parsed !== "object" || parsed === null) return line;
  const { level, time, event, error, ...fields } = Object.fromEntries(Object.entries(parsed));
  const words = [String(time), String(level).toUpperCase().padEnd(5), String(event)];
  for (const [name, value] of Object.entries(fields)) words.push(`${name}=${formatValue(value)}`);
  return `${words.join(" ")}${formatError(error)}\n`;
}

function formatValue(value: unknown): string {
  if (typeof value === "string" && /^[^\s"=\p{Cc}]+$/u.test(value)) return value;
  return escapeControls(JSON.stringify(value) ?? String(value));
}

/**
 * Escapes control characters. Values may come from callers, and must not inject escape sequences into the reader's
 * terminal.
 */
function escapeControls(text: string): string {
  return text.replace(/[^\P{Cc}\n]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return `\\u${code.padStart(4, "0")}`;
  });
}

/** Formats an error's stack trace on separate, indented lines. */
function formatError(error: unknown): string {
  if (typeof error !== "object" || error === null) {
    return error === undefined ? "" : ` error=${formatValue(error)}`;
  }
  const text = "stack" in error ? String(error.stack) : JSON.stringify(error);
  return `\n    ${escapeControls(text).replaceAll("\n", "\n    ")}`;
}
