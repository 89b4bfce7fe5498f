/**
 * Finds the reason for a failure in a command's error output. An uncaught exception is recognised by the stack trace
 * that its runtime prints. Without one, the reason is the last message, as shell scripts and Unix tools print it.
 *
 * Lines are cut only at their end, so a secret stays with the name by which the client recognises and redacts it.
 */
import { stripVTControlCharacters } from "node:util";

/** The cluster stores no more of a stack trace. */
const STACK_BYTES_MAX = 2_048;
/** This also bounds the time that the patterns below take. */
const LINE_LENGTH_MAX = 500;
const MESSAGE_LINES_MAX = 50;
/** An exception that is followed by more unrelated lines was handled, and did not end the program. */
const LATER_LINES_MAX = 5;

const PYTHON_FRAME = /^ {2}(\| {3})?File ".*", line \d+/;
/** A frame of Node, Java or .NET. */
const AT_FRAME = /^(\t| {3,4})at \S/;
const AT_HEADER = /^(Exception in thread ".*?" |Unhandled exception\. )/;
const EXCEPTION_NAME = /^[\w$.]*(Error|Exception)\b[^:]*(:|$)/;
const GO_HEADER = /^(panic|fatal error): /;
const RUBY_HEADER = /^\S.*?:\d+:in [`'].*?': (?<message>.*?)(?: \((?<type>[A-Z][\w:]*)\))?$/;
const PHP_HEADER = /^(?:\[.*?\] )?(?:PHP )?(?:Fatal|Parse) error: +(?:Uncaught )?(.*)/;
/** The lines of a stack trace, apart from its exception. */
const TRACE_LINE =
  /^(\s|$|Caused by: |Stack trace:|#\d+ |Next |goroutine \d|created by |\S+\(.*\)$|[\]}]$)/;
/** What runtimes and launchers add after the error of a program. */
const TRAILER =
  /^(Node\.js v\d|\(Use `node --trace-|npm (error|ERR!)|exit status \d+$|make(\[\d+\])?: \*\*\*|note: run with )/;

/** Why a command failed. */
export interface FailureReport {
  /** One line, which is empty if the command printed nothing. */
  readonly reason: string;
  readonly stack: string | undefined;
  /** Whether the reason is an uncaught exception. */
  readonly isException: boolean;
}

interface Exception {
  /** The index of the last line that is known to belong to the exception. */
  readonly at: number;
  readonly laterLinesMax?: number;
  readonly reason: string;
  readonly stack: string | undefined;
}

type Lines = readonly string[];

/** Splits the end of a command's error output into the reason and the stack trace. */
export function parseFailure(output: string): FailureReport {
  const all = output
    .trimEnd()
    .split(/\r\n|[\r\n]/)
    .map((line) => stripVTControlCharacters(line.slice(0, LINE_LENGTH_MAX)).trimEnd());
  const own = all.filter((line) => !TRAILER.test(line));
  const lines = own.some((line) => line !== "") ? own : all;
  const [last] = [findPython, findNodeOrJava, findGo, findRuby, findPhp]
    .flatMap((find) => find(lines) ?? [])
    .sort((a, b) => b.at - a.at);
  const later = lines.slice((last?.at ?? 0) + 1).filter((line) => !TRACE_LINE.test(line));
  if (last !== undefined && later.length <= (last.laterLinesMax ?? LATER_LINES_MAX))
    return { reason: last.reason, stack: last.stack, isException: true };
  const at = Math.max(0, lines.findLastIndex(beginsMessage));
  const stack = at === 0 ? undefined : lastLines(lines);
  return { reason: messageOf(lines.slice(at)), stack, isException: false };
}

/** Python prints the innermost frame last, and then the exception. An exception group has a margin of `|`. */
function findPython(lines: Lines): Exception | undefined {
  const frame = lines.findLastIndex((line) => PYTHON_FRAME.test(line));
  const at = lines.findIndex((line, index) => index > frame && /^( {2}\| )?\w/.test(line));
  if (frame < 0 || at < 0) return undefined;
  const first = lines.findIndex((line) => line.endsWith("Traceback (most recent call last):"));
  const header = lines[at] ?? "";
  const isGroup = header.startsWith(" ");
  return {
    at,
    // Nothing marks the end of the message, which can quote an SQL statement or a response.
    laterLinesMax: MESSAGE_LINES_MAX,
    reason: isGroup ? header.slice("  | ".length) : messageOf(lines.slice(at)),
    stack: lastLines(lines.slice(Math.max(0, first), isGroup ? undefined : at)),
  };
}

/** These runtimes print the exception, whose message can have several lines, then its frames, and then its causes. */
function findNodeOrJava(lines: Lines): Exception | undefined {
  let found: Exception | undefined;
  let from = 0;
  for (const [at, line] of lines.entries()) {
    if (!AT_FRAME.test(line)) continue;
    const before = lines.slice(Math.max(from, at - MESSAGE_LINES_MAX), at);
    from = at + 1;
    if (before.some((each) => each.startsWith("Caused by: "))) continue;
    const header = [
      before.findLastIndex((each) => AT_HEADER.test(each)),
      before.findLastIndex((each) => EXCEPTION_NAME.test(each)),
      before.findLastIndex(beginsMessage),
    ].find((index) => index >= 0);
    if (header === undefined) continue;
    const reason = messageOf(before.slice(header)).replace(AT_HEADER, "");
    found = { at, reason, stack: undefined };
  }
  return found && { ...found, stack: firstLines(lines.slice(found.at)) };
}

function findGo(lines: Lines): Exception | undefined {
  const header = lines.findLastIndex((line) => GO_HEADER.test(line));
  const at = lines.findIndex((line, index) => index > header && /^goroutine \d/.test(line));
  if (header < 0 || at < 0) return undefined;
  return { at, reason: lines[header] ?? "", stack: firstLines(lines.slice(header + 1)) };
}

/** Ruby prints the innermost frame and the exception on one line, and then each cause in the same form. */
function findRuby(lines: Lines): Exception | undefined {
  const last = lines.findLastIndex((line) => RUBY_HEADER.test(line));
  if (last < 0) return undefined;
  const before = lines.findLastIndex(
    (line, index) => index < last && !TRACE_LINE.test(line) && !RUBY_HEADER.test(line),
  );
  const first = lines.findIndex((line, index) => index > before && RUBY_HEADER.test(line));
  const { type, message = "" } = RUBY_HEADER.exec(lines[first] ?? "")?.groups ?? {};
  const reason = type === undefined ? message : `${type}: ${message}`;
  return { at: last, reason, stack: firstLines(lines.slice(first)) };
}

function findPhp(lines: Lines): Exception | undefined {
  const at = lines.findLastIndex((line) => PHP_HEADER.test(line));
  const reason = PHP_HEADER.exec(lines[at] ?? "")?.[1]?.replace(/ in \S+:\d+$/, "");
  return reason === undefined ? undefined : { at, reason, stack: firstLines(lines.slice(at + 1)) };
}

/** An indented line or a closing bracket continues the message before it. */
function beginsMessage(line: string): boolean {
  return /^[^\s\]})]/.test(line);
}

function messageOf(lines: Lines): string {
  return lines
    .slice(0, MESSAGE_LINES_MAX)
    .join(" ")
    .replace(/[\p{Cc}\s]+/gu, " ")
    .trim();
}

function firstLines(lines: Lines): string | undefined {
  return fitIntoStack(lines).join("\n") || undefined;
}

function lastLines(lines: Lines): string | undefined {
  return fitIntoStack(lines.toReversed()).reverse().join("\n") || undefined;
}

/** Tabs become spaces, because the CLI and the console show control characters as escape sequences. */
function fitIntoStack(lines: Lines): string[] {
  let bytes = 0;
  return lines
    .filter((line) => line !== "")
    .map((line) => line.replaceAll("\t", "    "))
    .filter((line) => {
      bytes += Buffer.byteLength(line) + 1;
      return bytes <= STACK_BYTES_MAX;
    });
}
