/**
 * Decides which lines of a file are the same message. A key that a user has written is used as it is. A key that a move
 * has generated identifies the line only together with its content, because the line may have been copied and edited.
 */
import { hash } from "node:crypto";
import type { MessageLine } from "../args/input/message-line.ts";

/** A message id with its queue, or the id of a file with a hash. Either may be followed by a fingerprint. */
const GENERATED_KEY =
  /^([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}(?:@[\w-]+(?:\.dead|\.fifo)*|-[\w-]{43}))(?:#[\da-z]+)?$/;
/** Leaves room for a fingerprint in the 128 characters of a key. */
const ORIGIN_LENGTH_MAX = 117;
/** An interrupted move writes its last batch again, with times that differ by the latency of a read. */
const REPEAT_TOLERANCE_MS = 1_000;
const RECENT_LINES_MAX = 10_000;

/** Returns a 48-bit hash of a line's fields, which does not depend on how its JSON is formatted. */
export function fingerprintOf({
  message,
  messageId,
  originalKey,
  dueAtMs,
  expiresAtMs,
}: MessageLine): number {
  const { body, ...options } = message;
  const text = body instanceof Uint8Array ? [hash("sha256", body)] : body;
  // Fingerprints are stored in position files and deduplication keys, so the hashed name of `key` must never change.
  const hashed = Object.entries(options).map(([name, value]) => [
    name === "key" ? "deduplicationId" : name,
    value,
  ]);
  const fields = JSON.stringify([
    text,
    Object.fromEntries(hashed),
    messageId,
    originalKey,
    dueAtMs,
    expiresAtMs,
  ]);
  return Number.parseInt(hash("sha256", fields).slice(0, 12), 16);
}

/** Returns the key in a line. The original key of a received message could make its queue drop it as a duplicate. */
export function writtenKeyOf(line: MessageLine): string | undefined {
  return line.messageId ?? line.message.key;
}

/** Gives the lines of one file their deduplication keys. */
export class LineKeys {
  /** The latest lines with absolute times, by their fingerprint without those times. */
  readonly #recent = new Map<number, { key: string; dueAtMs: number; expiresAtMs: number }>();

  /** Returns undefined if the line has neither a key nor an id. */
  keyOf(line: MessageLine, fingerprint: number): string | undefined {
    const written = writtenKeyOf(line);
    const origin = line.messageId ?? GENERATED_KEY.exec(written ?? "")?.[1];
    if (origin === undefined) return written;
    const key = `${origin.slice(0, ORIGIN_LENGTH_MAX)}#${fingerprint.toString(36)}`;
    const { dueAtMs = 0, expiresAtMs = 0 } = line;
    const hasTimes = dueAtMs !== 0 || expiresAtMs !== 0;
    const untimed = hasTimes
      ? fingerprintOf({ ...line, dueAtMs: undefined, expiresAtMs: undefined })
      : fingerprint;
    const earlier = this.#recent.get(untimed);
    if (earlier !== undefined && isNear(earlier.expiresAtMs, expiresAtMs)) {
      // A message that has become due since the interruption is repeated without its due time.
      const hasBecomeDue = dueAtMs === 0 && earlier.dueAtMs <= Date.now();
      if (hasBecomeDue || isNear(earlier.dueAtMs, dueAtMs)) return earlier.key;
    }
    if (!hasTimes) return key;
    if (this.#recent.size >= RECENT_LINES_MAX)
      for (const oldest of [...this.#recent.keys()].slice(0, RECENT_LINES_MAX / 2))
        this.#recent.delete(oldest);
    this.#recent.set(untimed, { key, dueAtMs, expiresAtMs });
    return key;
  }
}

function isNear(firstMs: number, secondMs: number): boolean {
  return Math.abs(firstMs - secondMs) < REPEAT_TOLERANCE_MS;
}
