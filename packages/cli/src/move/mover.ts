/**
 * Moves messages from a source to a target, one batch at a time, which keeps their order and bounds the memory.
 *
 * A batch is removed from the source only after the target has confirmed it, so a crash loses nothing. The next run
 * reads that batch again, and the target recognises its keys.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { formatNames, KQueueyError } from "@kqueuey/contract";
import type { Step } from "../render/progress.ts";
import { type MovedMessage, timeToLiveOf } from "./message.ts";
import type { SideDeps, Source, Target } from "./sides.ts";
import { findUnfit, holdsEverything, whyIncompatible } from "./suitability.ts";

/** The collaborators of `Mover`. */
export interface MoverDeps extends Pick<SideDeps, "follows" | "notify"> {
  /** Ends the move after the current batch. */
  readonly signal: AbortSignal;
  progress(verb: "checked" | "moved", step: Step): void;
}

/** What a move has done. */
export interface MoveTotals {
  moved: number;
  /** The moved messages that the target already had. */
  duplicates: number;
  /** The messages that were not sent, because their time to live had ended. */
  expired: number;
  /** The messages that the target has dropped, because their slot had a newer one. */
  superseded: number;
}

/** What a move can wait for. It reports each kind once. */
type Wait = "messages" | "confirmation" | "room";

const IDLE_MS = 200;
const RETRY_MS = 1_000;
const UNFIT_ADVICE = "Remove or change such messages, or move the messages to a file and edit it";

/** One run of `kqueuey move`. */
export class Mover {
  readonly totals: MoveTotals = { moved: 0, duplicates: 0, expired: 0, superseded: 0 };
  readonly #source: Source;
  readonly #target: Target;
  readonly #deps: MoverDeps;
  /** False while both sides may have the current batch. */
  #isSettled = true;
  readonly #reportedWaits = new Set<Wait>();

  constructor(source: Source, target: Target, deps: MoverDeps) {
    this.#source = source;
    this.#target = target;
    this.#deps = deps;
  }

  /** Moves until the source is empty or the signal is aborted. It changes nothing if the target is unsuitable. */
  async run(): Promise<void> {
    const expected = await this.#check();
    await this.#target.start?.();
    await this.#source.start();
    try {
      await this.#target.create?.();
      let hasMore = true;
      while (hasMore && !this.#deps.signal.aborted) {
        hasMore = await this.#step();
        const done = this.totals.moved;
        this.#deps.progress("moved", {
          done,
          fraction: done < expected ? done / expected : undefined,
        });
      }
      await this.#target.finish?.();
    } finally {
      await this.#source.stop(this.#isSettled);
    }
  }

  /** Returns the number of messages in the source, or throws if the target cannot hold them. */
  async #check(): Promise<number> {
    const conflict = whyIncompatible(this.#source, this.#target);
    if (conflict !== undefined) throw this.#refusal(conflict);
    await this.#checkPausedGroups();
    await this.#source.prepare?.(this.#target);
    let done = 0;
    const pages = (await holdsEverything(this.#source, this.#target)) ? [] : this.#source.scan?.();
    for await (const messages of pages ?? []) {
      this.#deps.signal.throwIfAborted();
      this.#checkMessages(messages);
      done += messages.length;
      this.#deps.progress("checked", { done, fraction: undefined });
    }
    const { messages, isPaused, warning } = await this.#source.remainder();
    if (warning !== undefined) this.#deps.notify(warning);
    const room = await this.#room();
    // An interrupted move leaves its source paused, and its last batch may count on both sides.
    const repeated = isPaused === true ? this.#target.batchMax : 0;
    if (this.#deps.follows || messages - repeated <= room) return messages;
    throw this.#refusal(
      `the target has room for ${room} of ${messages} messages: raise its maximum length, or use --follow to wait for room`,
    );
  }

  /** A pause belongs to its queue and not to the messages, so the target would deliver the jobs of a paused tenant. */
  async #checkPausedGroups(): Promise<void> {
    const paused = (await this.#source.pausedGroups?.()) ?? [];
    const moved = paused.filter(({ messages }) => messages > 0 || this.#deps.follows);
    if (moved.length === 0) return;
    const kept = new Set((await this.#target.pausedGroups?.())?.map(({ groupId }) => groupId));
    const lost = moved.map(({ groupId }) => groupId).filter((groupId) => !kept.has(groupId));
    if (lost.length === 0) return;
    const groups = `the message groups that are paused in the source (${formatNames(lost)})`;
    if (this.#target.traits === undefined) {
      this.#deps.notify(`the file does not record the pauses of ${groups}`);
      return;
    }
    throw this.#refusal(
      `the target would deliver the messages of ${groups}: run kqueuey group pause for each of them on the target, or pause the source queue and then resume them there`,
    );
  }

  /** Moves one batch, or waits briefly. Returns false if the move is complete. */
  async #step(): Promise<boolean> {
    const limit = Math.min(this.#target.batchMax, await this.#retry(() => this.#room()));
    const options = { limit, onlyDue: this.#target.traits?.isFifo === true };
    const messages = limit > 0 ? await this.#retry(() => this.#source.read(options)) : [];
    if (messages.length > 0) {
      await this.#transfer(messages);
      return true;
    }
    if (!this.#deps.follows) {
      const remainder = await this.#source.remainder();
      if (remainder.isFinal) return false;
      if (remainder.isApproximate === true && remainder.messages === 0)
        this.#reportWait(
          "confirmation",
          "checking that the source stays empty for a minute, because its counts can lag",
        );
      else if (limit > 0)
        this.#reportWait(
          "messages",
          `waiting for the source, which has ${remainder.parts.join(", ")}`,
        );
    }
    if (limit === 0) this.#reportWait("room", "waiting for room in the target");
    await sleep(IDLE_MS);
    return true;
  }

  async #transfer(messages: readonly MovedMessage[]): Promise<void> {
    const [source, target] = [this.#source, this.#target];
    if (messages.some((message) => target.hasCreated?.(message) === true))
      throw this.#refusal(
        "a moved message has returned, so the source and the target are the same",
      );
    this.#checkMessages(messages);
    this.#isSettled = false;
    const written = await this.#retry(() => this.#write(messages)).catch(async (error: unknown) => {
      await this.#removeConfirmed(messages);
      throw error;
    });
    const { accepted, obstacle } = this.#leaveDeclined(written);
    await this.#retry(async () =>
      obstacle === undefined ? source.remove(accepted) : source.removeSome?.(accepted),
    );
    this.#isSettled = obstacle === undefined || source.removeSome !== undefined;
    const superseded = accepted.filter((message) => target.isSuperseded?.(message) === true).length;
    this.totals.moved += accepted.length - superseded;
    this.totals.superseded += superseded;
    this.totals.expired += messages.length - written.length;
    if (obstacle !== undefined) throw this.#refusal(`${obstacle}. ${UNFIT_ADVICE}`);
  }

  /** Removes what a failed write has stored, because the next run would duplicate it in a target without keys. */
  async #removeConfirmed(messages: readonly MovedMessage[]): Promise<void> {
    const confirmed = messages.filter((message) => this.#target.hasStored?.(message) === true);
    // A failure here must not hide that of the write, and the source reports the batch as unsettled in any case.
    if (confirmed.length > 0) await this.#source.removeSome?.(confirmed).catch(() => undefined);
  }

  /** Leaves the declined messages in the source. If the source cannot skip them, `obstacle` describes the first one. */
  #leaveDeclined(written: readonly MovedMessage[]): {
    accepted: MovedMessage[];
    obstacle: string | undefined;
  } {
    const accepted: MovedMessage[] = [];
    let obstacle: string | undefined;
    for (const message of written) {
      const reason = this.#target.whyDeclined?.(message);
      if (reason === undefined) accepted.push(message);
      else if (this.#source.leave === undefined) obstacle ??= `${message.label} is ${reason}`;
      else this.#source.leave(message, reason);
    }
    return { accepted, obstacle };
  }

  async #write(messages: readonly MovedMessage[]): Promise<readonly MovedMessage[]> {
    const nowMs = Date.now();
    const live = messages.filter((message) => timeToLiveOf(message, nowMs) !== 0);
    this.totals.duplicates += await this.#target.write(live);
    return live;
  }

  async #room(): Promise<number> {
    return (await this.#target.room?.()) ?? Number.POSITIVE_INFINITY;
  }

  /** The clients retry each call for a limited time. A move that follows its source outlasts any outage. */
  async #retry<T>(call: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await call();
      } catch (error) {
        if (!this.#deps.follows || this.#deps.signal.aborted || !isTransient(error)) throw error;
        this.#deps.notify(`${error.message}; trying again`);
        await sleep(RETRY_MS);
      }
    }
  }

  #checkMessages(messages: readonly MovedMessage[]): void {
    const linked = messages.find(({ fanInRole }) => fanInRole !== undefined);
    if (linked !== undefined) {
      throw this.#refusal(
        `${linked.label} is a ${linked.fanInRole}, and a move would separate a parent from its children: let them finish or cancel them, and repeat the move`,
      );
    }
    const unfit = findUnfit(messages, this.#target);
    if (unfit !== undefined) throw this.#refusal(`${unfit}. ${UNFIT_ADVICE}`);
  }

  #refusal(reason: string): KQueueyError {
    const { moved } = this.totals;
    const outcome = moved === 0 ? "nothing was moved" : "the move has stopped";
    return new KQueueyError("INVALID_ARGUMENT", `${outcome}, because ${reason}`, {
      details: { moved },
    });
  }

  #reportWait(wait: Wait, text: string): void {
    if (!this.#reportedWaits.has(wait)) this.#deps.notify(text);
    this.#reportedWaits.add(wait);
  }
}

function isTransient(error: unknown): error is KQueueyError {
  if (!KQueueyError.is(error)) return false;
  return (
    error.retryable || ["DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN", "QUEUE_FULL"].includes(error.code)
  );
}
