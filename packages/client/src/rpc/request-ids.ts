/**
 * Generates request ids. Each mutating call gets a unique id and keeps it across retries, so the cluster can recognise
 * a retry and does not execute the call twice.
 */
import type { Transport } from "../api/transport.ts";

const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz";
/** With 36^16 possible prefixes, two clients of a cluster will not collide in practice. */
const PREFIX_LENGTH = 16;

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
}
