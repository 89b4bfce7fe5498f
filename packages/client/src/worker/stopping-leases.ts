/**
 * Keeps the leases of a stopping worker from using attempts when they expire.
 *
 * A job whose handler outlasts the shutdown is not released, because the next job of its slot, FIFO group or limit
 * would then start beside that handler. Its lease expires instead, unless the handler finishes the job first.
 *
 * The process may be killed at any time during a shutdown, so the worker flags the leases of its running jobs at once.
 * The cluster counts the expiry of a flagged lease as an interruption. A cluster that cannot do so would dead-letter a
 * last attempt, which is therefore postponed shortly before the shutdown ends.
 */
import type { ReceiptOutcome } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { ActiveHandler } from "./active-handlers.ts";

/** An object other than a worker that holds leases. */
export interface LeaseOwner {
  /** Called when the client closes. The owner releases its messages and receives no further ones. */
  shutDown(): void;
}

type Report = (error: unknown, message: DeliveredMessage) => void;

/** The leases of the jobs that one worker is running during its shutdown. */
export class StoppingLeases {
  /** How many handlers were waiting for their own acknowledgements when the shutdown ended. */
  unconfirmed = 0;
  readonly #receipts: Pick<Receipts, "add" | "addAwaited">;
  readonly #leases: LeaseManager;
  readonly #report: Report;
  /** The number of flags and postponements that the cluster has not answered. */
  #pending = 0;
  #hasEnded = false;

  constructor(
    receipts: Pick<Receipts, "add" | "addAwaited">,
    leases: LeaseManager,
    report: Report,
  ) {
    this.#receipts = receipts;
    this.#leases = leases;
    this.#report = report;
  }

  /** Called when the shutdown begins, if the cluster counts interruptions. */
  flag(handlers: readonly ActiveHandler[]): void {
    for (const { message } of handlers) {
      if (!message.isStarted) continue;
      this.#pending += 1;
      flagStopping(this.#receipts, message, (result) => {
        if (result.outcome === "error") this.#report(result.error, message);
        this.#onAnswer();
      });
    }
  }

  /** Called shortly before the shutdown ends, if the cluster does not count interruptions. */
  postponeLastAttempts(handlers: readonly ActiveHandler[]): void {
    for (const { message } of handlers) {
      if (message.isLastAttempt === false || message.settled || !this.#leases.mayHold(message))
        continue;
      this.#pending += 1;
      const settle = (): void => {
        this.#leases.drop(message);
        this.#onAnswer();
      };
      this.#receipts.add("postpone", {
        receipt: message.receipt,
        ms: message.remainingMs(),
        settle,
      });
    }
  }

  /** Leaves the leases to expire. They are tracked until the cluster has answered, so that an exit can release them. */
  end(handlers: readonly ActiveHandler[]): void {
    this.unconfirmed = handlers.filter(
      ({ isAcknowledged, hasEnded, message }) =>
        isAcknowledged && !hasEnded && this.#leases.mayHold(message),
    ).length;
    this.#hasEnded = true;
    if (this.#pending === 0) this.#leases.close();
  }

  #onAnswer(): void {
    this.#pending -= 1;
    if (this.#hasEnded && this.#pending === 0) this.#leases.close();
  }
}

/** Tells the cluster that the holder of a lease is stopping. A closing client waits for this, unlike for a renewal. */
export function flagStopping(
  receipts: Pick<Receipts, "addAwaited">,
  { receipt, holder }: DeliveredMessage,
  settle: (outcome: ReceiptOutcome) => void = noop,
): void {
  const flag = { receipt, ms: 0, keepsDeadline: true, isStopping: true } as const;
  receipts.addAwaited("extend", { holder, settle, endsMs: 0, ...flag });
}
