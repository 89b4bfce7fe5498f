/**
 * Remembers the calls that this node has just refused, so that `kqueuey doctor` reports them whichever limit was the
 * cause. A shortage of memory or disk space is reported at once. Other refusals are reported only when they persist,
 * because clients retry them, and an election or a burst causes a few.
 */
import type { Diagnosis, ErrorCode, KQueueyError } from "@kqueuey/contract";

/** A refusal is forgotten when it has not recurred for this long. */
const QUIET_MS = 10_000;
const PERSISTENT_MS = 2_000;
/** The number of queues that are tracked for shortages, and again for other refusals. */
const TRACKED_MAX = 20;
/** Names and messages may contain a caller's text, so they are cut to this length. */
const TEXT_LENGTH_MAX = 400;
/** The memory budget shares its error codes with the limits that users configure. A queue name has no space. */
const MEMORY_SHORTAGE = /(?:node's|no|more) memory/;

/** The errors that valid calls get, each with the command that shows more. */
const NEXT_COMMANDS: ReadonlyMap<string, string> = new Map<ErrorCode, string>([
  ["STORAGE_FULL", "kqueuey top"],
  ["LIMIT_REACHED", "kqueuey top"],
  ["QUEUE_FULL", "kqueuey top"],
  ["THROTTLED", "kqueuey top"],
  ["UNAVAILABLE", "kqueuey cluster status"],
  ["INTERNAL", "kqueuey cluster status"],
]);

/** The refusals of one queue or topic. */
interface Refusals {
  readonly why: string;
  readonly advice: string | undefined;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Returns the message of an error that refuses a valid call, or undefined for any other error. */
export function refusalOf({ code, message }: KQueueyError): string | undefined {
  return NEXT_COMMANDS.has(code) ? message.slice(0, TEXT_LENGTH_MAX) : undefined;
}

/** The refusals of the last ten seconds, by queue or topic. */
export class RecentRefusals {
  readonly #monotonicMs: () => number;
  readonly #shortages = new Map<string, Refusals>();
  readonly #others = new Map<string, Refusals>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Records a refusal. `target` is "" if the call names no queue or topic. */
  record(target: string, code: string, message: string): void {
    const lastMs = this.#forgetOld();
    const name = target.slice(0, TEXT_LENGTH_MAX);
    const isShortage = code === "STORAGE_FULL" || MEMORY_SHORTAGE.test(message);
    const tracked = isShortage ? this.#shortages : this.#others;
    if (tracked.size >= TRACKED_MAX && !tracked.has(name)) return;
    const firstMs = tracked.get(name)?.firstMs ?? lastMs;
    const why = `calls fail with ${code} (${message})`;
    tracked.set(name, { why, advice: NEXT_COMMANDS.get(code), firstMs, lastMs });
  }

  /** Returns the refusals for lack of memory or disk space. */
  shortages(): readonly Diagnosis[] {
    this.#forgetOld();
    return [...this.#shortages].map(describe);
  }

  /** Whether any of the shortages is one of memory. */
  get isMemoryShort(): boolean {
    return this.shortages().some(({ why = "" }) => MEMORY_SHORTAGE.test(why));
  }

  /** Returns the other refusals that have persisted. */
  others(): readonly Diagnosis[] {
    this.#forgetOld();
    return [...this.#others]
      .filter(([, { firstMs, lastMs }]) => lastMs - firstMs >= PERSISTENT_MS)
      .map(describe);
  }

  /** Removes the refusals that have ended, and returns the current time. */
  #forgetOld(): number {
    const nowMs = this.#monotonicMs();
    for (const tracked of [this.#shortages, this.#others])
      for (const [name, { lastMs }] of tracked)
        if (nowMs - lastMs >= QUIET_MS) tracked.delete(name);
    return nowMs;
  }
}

function describe([queues, { why, advice }]: readonly [string, Refusals]): Diagnosis {
  return { why, queues, advice };
}
