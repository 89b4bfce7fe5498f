/**
 * Finds out what a Lambda handler has done to its messages through the SQS API, which the worker does not see.
 *
 * A renewal or a release would overwrite a visibility timeout that the handler has set, so the observer reads the lease
 * from the cluster before either. A successful invocation that ends before its first renewal needs no such read.
 */
import type { BatchHandler, ClusterClient, Message } from "@kqueuey/client";
import { JobFailure } from "../application.ts";

const SHARED_LEASES = Symbol.for("@kqueuey/client/sharedLeases");
/** The worker's estimate of a deadline is early by the latency of a request. Smaller differences are ignored. */
const TOLERANCE_MS = 750;
/** Bounds the concurrent reads of one invocation. */
const READS_MAX = 50;

/** The client's messages also have the length of their lease, which its public interface leaves out. */
interface LeasedMessage extends Message {
  readonly leaseMs?: number;
}

/** How a lease differs from what the worker expects. An `ended` lease has been released or has expired. */
export type LeaseChange =
  | { readonly kind: "deleted" | "ended" }
  | {
      readonly kind: "rescheduled";
      readonly visibleAtMs: number;
      /** False if a slow renewal by the worker could also have led to this deadline. */
      readonly isCertain: boolean;
    };

interface LeaseObserverDeps {
  readonly client: Pick<ClusterClient, "explainMessage">;
  nowMs(): number;
}

/** The failure of a message whose handler has chosen the time of the retry. */
export class ScheduledFailure extends JobFailure {
  readonly visibleAtMs: number;

  constructor({ name, message, foreignStack }: JobFailure, visibleAtMs: number) {
    super(name, message, foreignStack);
    this.visibleAtMs = visibleAtMs;
  }
}

/** Observes the leases of one worker. It implements the client's internal interface `SharedLeases`. */
export class LeaseObserver {
  readonly #deps: LeaseObserverDeps;
  /** The messages of the running invocations, by receipt handle. */
  readonly #watched = new Map<string, { readonly message: Message; change?: LeaseChange }>();

  constructor(deps: LeaseObserverDeps) {
    this.#deps = deps;
  }

  /** Makes the worker that runs `handler` consult this observer. */
  attachTo(handler: BatchHandler): BatchHandler {
    return Object.assign(handler, { [SHARED_LEASES]: this });
  }

  /** Observes the messages until the returned function is called. */
  watch(messages: readonly Message[]): () => void {
    for (const message of messages) this.#watched.set(message.receiptHandle, { message });
    return () => {
      for (const { receiptHandle } of messages) this.#watched.delete(receiptHandle);
    };
  }

  /** Resolves to the changes of those watched messages that have one. */
  async readChanges(messages: readonly Message[]): Promise<ReadonlyMap<Message, LeaseChange>> {
    const changes = new Map<Message, LeaseChange>();
    const remaining = messages.values();
    const readRemaining = async (): Promise<void> => {
      for (const message of remaining) {
        const change = await this.#update(message.receiptHandle);
        if (change !== undefined) changes.set(message, change);
      }
    };
    await Promise.all(messages.slice(0, READS_MAX).map(readRemaining));
    return changes;
  }

  async beforeRenewal({ receiptHandle }: Pick<Message, "receiptHandle">): Promise<void> {
    await this.#update(receiptHandle);
  }

  chosenDelayMs(error: unknown): number | undefined {
    if (!(error instanceof ScheduledFailure)) return undefined;
    return Math.max(0, error.visibleAtMs - this.#deps.nowMs());
  }

  async #update(receiptHandle: string): Promise<LeaseChange | undefined> {
    const entry = this.#watched.get(receiptHandle);
    if (entry === undefined) return undefined;
    // If the cluster is unavailable, the renewal or release that follows reports it.
    const change = await this.#read(entry.message).catch(() => undefined);
    if (change !== undefined && (isCertain(change) || !isCertain(entry.change)))
      entry.change = change;
    return entry.change;
  }

  async #read(message: LeasedMessage): Promise<LeaseChange | undefined> {
    const { client, nowMs } = this.#deps;
    const expectedMs = message.remainingMs();
    const leaseMs = Math.max(message.leaseMs ?? expectedMs, 1_000);
    // Half of the remaining lease is left for the renewal. A lease that has ended is no longer renewed.
    const options = { timeoutMs: Math.min(Math.ceil(expectedMs / 2) || 10_000, 10_000) };
    const sentMs = nowMs();
    const found = await client.explainMessage(message.queue, message.id, options);
    // The worker acknowledges a deleted message, so the replicated state must confirm what the leader has read.
    if (found.reason === "gone")
      return (await message.extend(leaseMs, options)) ? undefined : { kind: "deleted" };
    if (found.reason !== "in_flight" || found.attempts !== message.attempt)
      return { kind: "ended" };
    const { remainingMs = expectedMs } = found;
    const visibleAtMs = nowMs() + remainingMs;
    const isShorter = visibleAtMs < sentMs + expectedMs - TOLERANCE_MS;
    if (!isShorter && remainingMs <= expectedMs + TOLERANCE_MS) return undefined;
    const exceedsRenewal = remainingMs > leaseMs + TOLERANCE_MS;
    return { kind: "rescheduled", visibleAtMs, isCertain: isShorter || exceedsRenewal };
  }
}

/** Whether there is a change that the worker's own requests cannot have caused. */
export function isCertain(change: LeaseChange | undefined): boolean {
  return change !== undefined && (change.kind !== "rescheduled" || change.isCertain);
}
