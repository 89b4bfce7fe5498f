/**
 * Generates request ids. Each mutating call gets a unique id and keeps it across retries, so the cluster can recognise
 * a retry and does not execute the call twice.
 */
import { routeOfRequestId } from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";

const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz";
/** With 36^16 possible prefixes, two clients of a cluster will not collide in practice. */
const PREFIX_LENGTH = 16;
/** One draw in 64 leads to a given partition, so this limit is never reached in practice. */
const DRAWS_MAX = 4_096;

/** Generates one client's ids from a random prefix and a counter. */
export class RequestIds {
  readonly #prefix: string;
  #count = 0;

  constructor(transport: Transport) {
    let prefix = "";
    for (let i = 0; i < PREFIX_LENGTH; i++) {
      prefix += ALPHABET[Math.floor(transport.random() * ALPHABET.length)] ?? "0";
    }
    this.#prefix = prefix;
  }

  /** Returns a new id of at most 28 ASCII characters. */
  next(): string {
    this.#count += 1;
    return `${this.#prefix}-${this.#count.toString(36)}`;
  }

  /** Returns a new id whose route leads to partition `index` of `count`. */
  nextFor(index: number, count: number): string {
    let id = this.next();
    for (let draws = 1; routeOfRequestId(id) % count !== index && draws < DRAWS_MAX; draws++) {
      id = this.next();
    }
    return id;
  }
}
