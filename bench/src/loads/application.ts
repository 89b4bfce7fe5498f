/** An application is a producer with its workers. This file has what the KQueuey and BullMQ versions of each share. */
import type { Feature } from "./features.ts";

/** The number of handlers that each worker runs at a time. */
export const CONCURRENCY = 50;

/** The text that brings the JSON of a job to about 200 bytes. */
export const PADDING = "x".repeat(170);

/** The countries for which an order of the shop must clear customs. */
export const EXPORT_COUNTRIES = ["CH", "GB", "US"];

/** The data of a job in the workload `features`. */
export interface JobData {
  readonly id: number;
  readonly text: string;
}

/** An order of the tutorial's shop. Its `card` decides how the simulated bank responds. */
export interface Order {
  readonly id: number;
  readonly euros: number;
  readonly card: "valid" | "slow" | "expired";
  readonly country: string;
}

/** A failure that a handler causes on purpose. */
export class PlannedFailure extends Error {}

/** Reports that the last handler of a job has run. An export reports twice, because it also clears customs. */
export type OnFinished = (id: number) => void;

/** A producer and the workers of its queues. */
export interface Application {
  send(id: number): Promise<unknown>;
  /** Starts the workers. The returned function stops them, and waits for their acknowledgements. */
  startWorkers(): Promise<() => Promise<unknown>>;
}

/** Creates the applications of one system, including their queues. */
export interface Applications {
  /** Returns whether this version of the system has a feature. */
  supports(feature: Feature): boolean;
  feature(feature: Feature, onFinished: OnFinished): Promise<Application>;
  shop(onFinished: OnFinished): Promise<Application>;
}

/** Returns an order. Of 100 orders, 20 are exports, five need a retry, and one becomes a dead letter. */
export function orderOf(id: number): Order {
  const acceptedCard = id % 20 === 1 ? "slow" : "valid";
  const card = id % 100 === 2 ? "expired" : acceptedCard;
  return { id, euros: 25, card, country: isExport(id) ? "CH" : "FR" };
}

/** Returns whether an order must clear customs. */
export function isExport(id: number): boolean {
  return id % 5 === 0;
}
