/**
 * Formats an error as `message.lastError`. The text is stored with the message, on disk and in backups, so it is short,
 * has no stack trace, and has anything that looks like a secret redacted.
 */
import { isRecord, redact } from "@kqueuey/contract";

/** The maximum length that the cluster stores, in UTF-8 bytes. */
export const FAILURE_BYTES_MAX = 256;
/** Only this many characters are scanned for secrets. The rest is discarded. */
const SCANNED_MAX = 1_000;
/** The cluster stores no more of a stack trace. */
const STACK_LENGTH_MAX = 2_048;

/** The maximum number of errors in one text: the error itself, its causes and the members of an `AggregateError`. */
const ERRORS_MAX = 5;

/**
 * Returns a redacted one-line summary, such as `TypeError: fetch failed: connect ECONNREFUSED 127.0.0.1:3000`. It
 * accepts any thrown value and never throws.
 */
export function failureText(error: unknown): string {
  return storedReason(summarise(error));
}

/** Returns a failure reason as the cluster stores it: redacted, on one line and truncated. */
export function storedReason(reason: string): string {
  const line = truncateFailure(redactedReason(reason));
  // Joining the lines can complete the form of a secret, such as a token on the line after "Bearer".
  return line === reason ? line : truncateFailure(redact(line));
}

/** Redacts a failure reason, and leaves its line breaks and its truncation to the cluster. */
export function redactedReason(reason: string): string {
  return redact(reason.slice(0, SCANNED_MAX));
}

/**
 * Returns the frames of an error's stack trace without its message, which may hold secrets. It never throws. An error
 * from another program, as in `kqueuey work`, has that program's trace in `foreignStack`, which is redacted instead.
 */
export function stackFrames(error: unknown): string | undefined {
  try {
    if (!isRecord(error)) return undefined;
    const { stack, message, foreignStack } = error;
    if (typeof foreignStack === "string") return redact(foreignStack.slice(0, STACK_LENGTH_MAX));
    if (typeof stack !== "string") return undefined;
    const rest = typeof message === "string" ? stack.replace(message, "") : stack;
    return rest
      .match(/^ {4}at .*$/gm)
      ?.join("\n")
      .slice(0, STACK_LENGTH_MAX);
  } catch {
    // A getter or proxy trap threw.
    return undefined;
  }
}

/** Joins the descriptions of an error and its causes, and skips those that the text already contains. */
function summarise(error: unknown): string {
  const errors = [error];
  let text = "";
  try {
    // The loop also visits the causes that it appends.
    for (const one of errors) {
      const part = describe(one, text === "").slice(0, SCANNED_MAX);
      if (!text.includes(part)) text = text === "" ? part : `${text}: ${part}`;
      errors.push(...causesOf(one).slice(0, ERRORS_MAX - errors.length));
    }
  } catch {
    // A getter or proxy trap threw. The text so far is still useful.
    text ||= "an error that cannot be converted to text";
  }
  return text.slice(0, SCANNED_MAX);
}

/** Only the name, code and message are read, because other properties may hold the user's data. */
function describe(error: unknown, isOutermost: boolean): string {
  if (!isRecord(error)) return String(error);
  const { name, code, message } = error;
  const text = typeof message === "string" ? message.slice(0, SCANNED_MAX) : "";
  const hasCode = typeof code === "string" || typeof code === "number";
  const parts = [
    isOutermost && typeof name === "string" ? name : "",
    hasCode && !text.includes(`${code}`) ? `${code}` : "",
    text,
  ].filter((part) => part !== "");
  if (parts.length > 0 || !isOutermost) return parts.join(": ");
  const custom = "toString" in error && error.toString !== Object.prototype.toString;
  return custom
    ? String(error)
    : `an object with the properties [${Object.keys(error).join(", ")}]`;
}

function causesOf(error: unknown): unknown[] {
  if (!isRecord(error)) return [];
  const { cause, errors } = error;
  const members: unknown[] = Array.isArray(errors) ? errors.slice(0, ERRORS_MAX) : [];
  return [cause, ...members].filter((one) => typeof one === "string" || isRecord(one));
}

/** Collapses the text to one line and truncates it to the stored length. */
export function truncateFailure(text: string): string {
  const line = text.replace(/[\p{Cc}\s]+/gu, " ").trim();
  if (line.length * 3 <= FAILURE_BYTES_MAX) return line;
  const bytes = Buffer.from(line);
  if (bytes.length <= FAILURE_BYTES_MAX) return line;
  const end = "…";
  const kept = bytes.subarray(0, FAILURE_BYTES_MAX - Buffer.byteLength(end));
  // Truncation may have split the last character.
  return `${kept.toString().replace(/\uFFFD+$/, "")}${end}`;
}
