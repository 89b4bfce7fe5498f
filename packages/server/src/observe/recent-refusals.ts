/**
 * Remembers the calls that this node has just refused, so that `kqueuey doctor` reports them whichever limit was the
 * cause. A shortage of memory or disk space is reported at once. Other refusals are reported only when they persist,
 * because clients retry them, and an election or a burst causes a few.
 */

import type { Diagnosis, ErrorCode, ErrorDetails, KQueueyError } from "@kqueuey/contract";
import { type Consumer, MissingQueues } from "./missing-queues.ts";

/** A refusal is forgotten when it has not recurred for this long. */
const QUIET_MS = 10_000;
const PERSISTENT_MS = 2_000;
/** The number of queues that are tracked for shortages, and again for other refusals. */
const TRACKED_MAX = 20;
/** Names and messages may contain a caller's text, so they are cut to this length. */
const TEXT_LENGTH_MAX = 400;

/** The errors that valid calls get, each with the command that shows more. */
const NEXT_COMMANDS: ReadonlyMap<ErrorCode, string> = new Map([
  ["STORAGE_FULL", "kqueuey top"],
  ["LIMIT_REACHED", "kqueuey top"],
  ["QUEUE_FULL", "kqueuey top"],
  ["THROTTLED", "kqueuey top"],
  ["UNAVAILABLE", "kqueuey cluster status"],
  ["INTERNAL", "kqueuey cluster status"],
]);

/** A valid call that was refused. It is plain data, so that an edge can pass it to its node. */
export interface Refusal {
  /** The queue or topic, or "" if the call names none or was refused before it was decoded. */
  readonly target: string;
  readonly code: ErrorCode;
  readonly message: string;
  readonly cause: "memory" | "disk" | "other";
  /** Set only for a receive or lookup of a queue that does not exist. */
  readonly consumer?: Consumer | undefined;
}

/**
 * Reports the error of a call or of a batch entry. An error that is the caller's mistake is ignored, unless it comes
 * with the `consumer` that has polled a missing queue.
 */
export type OnRefusal = (error: CallError, target?: string, consumer?: Consumer) => void;

type CallError = Pick<KQueueyError, "code" | "message"> & { readonly details?: ErrorDetails };

/** The latest refusal of one queue or topic, and the period in which its calls were refused. */
interface Refusals {
  readonly latest: Refusal;
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Returns a callback that classifies errors, and passes those that refuse a valid call to `record`. */
export function reportRefusalsTo(record: (refusal: Refusal) => void): OnRefusal {
  return (error, target = "", consumer = undefined) => {
    if (!NEXT_COMMANDS.has(error.code) && consumer === undefined) return;
    record({
      target: target.slice(0, TEXT_LENGTH_MAX),
      code: error.code,
      message: error.message.slice(0, TEXT_LENGTH_MAX),
      cause: causeOf(error),
      consumer,
    });
  };
}

/** The refusals of the last ten seconds, by queue or topic. */
export class RecentRefusals {
  readonly missingQueues: MissingQueues = new MissingQueues();
  readonly #monotonicMs: () => number;
  readonly #shortages = new Map<string, Refusals>();
  readonly #others = new Map<string, Refusals>();

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs;
  }

  /** Records the refusals of this process. */
  readonly onRefusal: OnRefusal = reportRefusalsTo((refusal) => this.record(refusal));

  record(latest: Refusal): void {
    const lastMs = this.#forgetOld();
    const { target, cause, consumer } = latest;
    if (consumer !== undefined) {
      this.missingQueues.record({ queue: target, atMs: lastMs, ...consumer });
      return;
    }
    const tracked = cause === "other" ? this.#others : this.#shortages;
    if (tracked.size >= TRACKED_MAX && !tracked.has(target)) return;
    tracked.set(target, { latest, firstMs: tracked.get(target)?.firstMs ?? lastMs, lastMs });
  }

  /** Returns the refusals for lack of memory or disk space. */
  shortages(): readonly Diagnosis[] {
    this.#forgetOld();
    return [...this.#shortages.values()].map(describe);
  }

  /** Whether any of the shortages is one of memory. */
  get isMemoryShort(): boolean {
    this.#forgetOld();
    return [...this.#shortages.values()].some(({ latest }) => latest.cause === "memory");
  }

  /** Returns the other refusals that have persisted. */
  others(): readonly Diagnosis[] {
    this.#forgetOld();
    return [...this.#others.values()]
      .filter(({ firstMs, lastMs }) => lastMs - firstMs >= PERSISTENT_MS)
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

function causeOf(error: CallError): Refusal["cause"] {
  if (error.code === "STORAGE_FULL") return "disk";
  return error.details?.["resource"] === "memory" ? "memory" : "other";
}

function describe({ latest: { target, code, message } }: Refusals): Diagnosis {
  const why = `calls fail with ${code} (${message})`;
  return { why, queues: target, advice: NEXT_COMMANDS.get(code) };
}
