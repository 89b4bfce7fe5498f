/**
 * The log: one line an event. A line has a level, the event's name (constant, dotted, for searching)
 * and fields; values never go into the name. Nobody waits for a line to be written; the last ones are at the end.
 */
import type { DestinationStream, Logger as PinoLogger } from "pino";
import { pino, stdSerializers, stdTimeFunctions } from "pino";
import type { LogFormat, LogLevel } from "../config/spec.ts";
import { writeToStandardOutput } from "../host/standard-output.ts";
import { LogOutput } from "./log-output.ts";

/** Facts that go with an event: plain values, errors and short lists. No bodies, no secrets. */
export type LogFields = Readonly<Record<string, unknown>>;

/** What the server's parts write to. */
export interface Logger {
  /** A fault: something does not work and somebody should look. */
  error(event: string, fields?: LogFields): void;
  /** Unusual and survivable: a peer lost, a throttle in force. */
  warn(event: string, fields?: LogFields): void;
  /** Changes of state that an operator wants to see: started, elected, stopped. */
  info(event: string, fields?: LogFields): void;
  /** For whoever hunts a bug; off by default. */
  debug(event: string, fields?: LogFields): void;
  /** The same log with `fields` on every line. */
  child(fields: LogFields): Logger;
}

/** A log and what waits to be written of it. */
export interface RootLogger extends Logger {
  /** Before the process ends: settles when all lines are written, or soon if nobody takes them. */
  flush(): Promise<void>;
  /** Nobody takes its lines: the disk is full, or a pipe is not read. */
  readonly isBlocked: boolean;
}

/** How a log is made. */
export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** On every line: the node id, say. */
  readonly fields: LogFields;
  /** Takes whole lines, newline included; standard output unless given. */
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

/** How long an ending process waits for whoever reads its log. */
const FLUSH_MAX_MS = 500;

/** A log in the given form. */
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

function openOutput(onTaken: (lostLines: number) => void): LogOutput {
  return new LogOutput(writeToStandardOutput(), onTaken);
}

/** Lines for people, made from the JSON ones: `10:15:02.123 INFO  leader-elected node=1 term=3`. */
function textDestination(destination: DestinationStream): DestinationStream {
  return { write: (line) => destination.write(formatTextLine(line)) };
}

function formatTextLine(line: string): string {
  const parsed: unknown = JSON.parse(line);
  if (typeof parsed !== "object" || parsed === null) return line;
  const { level, time, event, error, ...fields } = Object.fromEntries(Object.entries(parsed));
  const clock = String(time).slice(11, 23);
  const words = [clock, String(level).toUpperCase().padEnd(5), String(event)];
  for (const [name, value] of Object.entries(fields)) words.push(`${name}=${formatValue(value)}`);
  return `${words.join(" ")}${formatError(error)}\n`;
}

function formatValue(value: unknown): string {
  if (typeof value === "string" && /^[^\s"=\p{Cc}]+$/u.test(value)) return value;
  return harmless(JSON.stringify(value) ?? String(value));
}

/** What callers say of themselves comes by here, and must not steer the terminal of whoever reads the log. */
function harmless(text: string): string {
  return text.replace(/[^\P{Cc}\n]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return `\\u${code.padStart(4, "0")}`;
  });
}

/** An error's stack on lines of its own, indented. */
function formatError(error: unknown): string {
  if (typeof error !== "object" || error === null) {
    return error === undefined ? "" : ` error=${formatValue(error)}`;
  }
  const text = "stack" in error ? String(error.stack) : JSON.stringify(error);
  return `\n    ${harmless(text).replaceAll("\n", "\n    ")}`;
}
