/**
 * Formats an error as `message.lastError`. The text is stored with the message, on disk and in backups, so it is short,
 * has no stack trace, and has anything that looks like a secret redacted.
 */

/** The maximum length that the cluster stores, in UTF-8 bytes. */
export const FAILURE_BYTES_MAX = 256;
/** Only this many characters are scanned for secrets. The rest is discarded. */
const SCANNED_MAX = 1_000;

/** Secrets that can leak into error messages: credentials in a URL, an authorization header, or a setting. */
const SECRETS: readonly (readonly [RegExp, string])[] = [
  [/\/\/[^/@\s]+@/g, "//…@"],
  [/\b(bearer|basic) +[\w.~+/=-]+/gi, "$1 …"],
  [
    /(password|passwd|secret|token|api[-_]?key|signature)(["']?\s*[=:]\s*["']?)[^\s"'&,;]+/gi,
    "$1$2…",
  ],
];

/** Returns a redacted one-line summary, such as `TypeError: fetch failed: connect ECONNREFUSED 127.0.0.1:3000`. */
export function failureText(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined;
  const causeText = cause instanceof Error && cause.message !== "" ? `: ${cause.message}` : "";
  let text = `${String(error)}${causeText}`.slice(0, SCANNED_MAX);
  for (const [secret, replacement] of SECRETS) text = text.replace(secret, replacement);
  return truncateFailure(text);
}

/** Collapses the text to one line and truncates it to the stored length. */
export function truncateFailure(text: string): string {
  const line = text.replace(/[\p{Cc}\s]+/gu, " ").trim();
  const bytes = Buffer.from(line);
  if (bytes.length <= FAILURE_BYTES_MAX) return line;
  const end = "…";
  const kept = bytes.subarray(0, FAILURE_BYTES_MAX - Buffer.byteLength(end));
  // Truncation may have split the last character.
  return `${kept.toString().replace(/\uFFFD+$/, "")}${end}`;
}
