/**
 * Decides what an access key may do. Its rights are actions on the queues whose names match a pattern, such as
 * `send:orders-*`. The patterns are parsed once, so that a check on the hot path takes only a comparison or two.
 */

import { ownerOfManagedQueue } from "@kqueuey/contract";
import { type Action, ALL, isAction, splitRight } from "../config/rights-syntax.ts";

/** The parsed rights of one access key. */
export class Rights {
  readonly #queues: Readonly<Record<Action, NameMatcher>>;
  /** Whether the key has the right `all`. It then owns every queue, and no queue policy applies to it. */
  readonly isAll: boolean;

  /** `texts` must have been validated. An unknown right, written by a newer version, allows nothing. */
  constructor(texts: readonly string[]) {
    this.isAll = texts.includes(ALL);
    const patterns: Record<Action, string[]> = {
      send: [],
      receive: [],
      manage: [],
      watch: [],
      admin: [],
    };
    for (const text of texts) {
      const [action, pattern = "*"] = splitRight(text);
      if (isAction(action)) patterns[action].push(pattern);
    }
    this.#queues = {
      send: new NameMatcher(patterns.send),
      receive: new NameMatcher(patterns.receive),
      manage: new NameMatcher(patterns.manage),
      watch: new NameMatcher(patterns.watch),
      admin: new NameMatcher(patterns.admin),
    };
  }

  /** Whether `action` is allowed on `queue`, or on the whole cluster if `queue` is omitted. */
  allows(action: Action, queue?: string): boolean {
    if (this.isAll) return true;
    const names = this.#queues[action];
    return names.hasAll || (queue !== undefined && names.has(queue));
  }

  /** Whether the key may see every queue. */
  get seesAll(): boolean {
    const { send, receive, manage, watch } = this.#queues;
    return this.isAll || send.hasAll || receive.hasAll || manage.hasAll || watch.hasAll;
  }

  /** Whether the key has any right on the queue, which makes the queue visible to it. */
  sees(queue: string): boolean {
    const { send, receive, manage, watch } = this.#queues;
    return (
      this.isAll || send.has(queue) || receive.has(queue) || manage.has(queue) || watch.has(queue)
    );
  }
}

/** Matches queue names against exact names, prefixes and general wildcard patterns. */
class NameMatcher {
  readonly hasAll: boolean;
  readonly #exact = new Set<string>();
  readonly #prefixes: string[] = [];
  readonly #wildcards: (readonly string[])[] = [];

  constructor(patterns: readonly string[]) {
    this.hasAll = patterns.some((pattern) => /^\*+$/.test(pattern));
    for (const pattern of patterns) {
      const parts = pattern.split("*");
      const [first = ""] = parts;
      if (parts.length === 1) this.#exact.add(pattern);
      else if (parts.length === 2 && parts[1] === "") this.#prefixes.push(first);
      else this.#wildcards.push(parts);
    }
  }

  has(name: string): boolean {
    if (this.hasAll || this.#exact.has(name)) return true;
    // A managed dead-letter queue has the rights of its owner. No wildcard matches its suffix.
    const owner = ownerOfManagedQueue(name);
    if (owner !== undefined) return this.has(owner);
    for (const prefix of this.#prefixes) if (name.startsWith(prefix)) return true;
    for (const parts of this.#wildcards) if (hasParts(name, parts)) return true;
    return false;
  }
}

/**
 * Whether `name` matches a wildcard pattern that has been split at its asterisks. The name must start with the first
 * part, end with the last part, and contain the other parts in order.
 */
function hasParts(name: string, parts: readonly string[]): boolean {
  const first = parts[0] ?? "";
  const last = parts.at(-1) ?? "";
  if (name.length < first.length + last.length) return false;
  if (!name.startsWith(first) || !name.endsWith(last)) return false;
  const end = name.length - last.length;
  let at = first.length;
  // Taking the earliest match of each part leaves the most space for the next, so no backtracking is needed.
  for (const part of parts.slice(1, -1)) {
    const found = name.indexOf(part, at);
    if (found < 0 || found + part.length > end) return false;
    at = found + part.length;
  }
  return true;
}

/** The rights of an unrestricted caller. */
export const ALL_RIGHTS: Rights = new Rights([ALL]);
