/**
 * Decides what an access key may do. Its rights are actions on the queues or topics whose names match a pattern, such
 * as `send:orders-*`. The patterns are parsed once, so that a check on the hot path takes only a comparison or two.
 */

import { ownerOfManagedQueue } from "@kqueuey/contract";
import type { KeyScope } from "../broker/broker.ts";
import { type Action, ALL, isOperationalRight, splitRight } from "../config/rights-syntax.ts";

const READING_ACTIONS: readonly string[] = ["inspect", "watch", "metrics", "backup"];

/** The parsed rights of one access key. */
export class Rights {
  readonly #names: Readonly<Record<Action, NameMatcher>>;
  /** Whether the key has the right `all`. It then owns every queue, and no queue policy applies to it. */
  readonly isAll: boolean;
  /** False for a key that only reads metrics or takes backups, so that a policy for all keys does not widen it. */
  readonly acceptsGrants: boolean;
  /** Whether the key has the right `inspect` and no right to change anything. */
  readonly inspectsOnly: boolean;

  /** `texts` must have been validated. An unknown right, written by a newer version, allows nothing. */
  constructor(texts: readonly string[]) {
    this.isAll = texts.includes(ALL);
    this.acceptsGrants = !texts.every(isOperationalRight);
    const rights = texts.map(splitRight);
    // A key without `inspect` does not count, because it may exist only to receive the grants of policies.
    this.inspectsOnly =
      rights.some(([action]) => action === "inspect") &&
      rights.every(([action]) => READING_ACTIONS.includes(action));
    const namesFor = (...wanted: readonly string[]): NameMatcher =>
      new NameMatcher(
        rights.flatMap(([action, pattern = "*"]) => (wanted.includes(action) ? [pattern] : [])),
      );
    this.#names = {
      send: namesFor("send"),
      receive: namesFor("receive"),
      inspect: namesFor("inspect", "receive"),
      manage: namesFor("manage"),
      watch: namesFor("watch"),
      publish: namesFor("publish"),
      subscribe: namesFor("subscribe"),
      "manage-topics": namesFor("manage-topics"),
      metrics: namesFor("metrics", "watch"),
      backup: namesFor("backup", "admin"),
      admin: namesFor("admin"),
    };
  }

  /** Whether `action` is allowed on the queue or topic `name`, or on the whole cluster if `name` is omitted. */
  allows(action: Action, name?: string): boolean {
    if (this.isAll) return true;
    const names = this.#names[action];
    return names.hasAll || (name !== undefined && names.has(name));
  }

  /** Whether the key has any right on the topic, which makes the topic visible to it. */
  seesTopic(topic: string): boolean {
    const { publish, subscribe, "manage-topics": manage } = this.#names;
    return this.isAll || publish.has(topic) || subscribe.has(topic) || manage.has(topic);
  }

  /** Whether the key may see every queue. */
  get seesAll(): boolean {
    const { send, inspect, manage, watch } = this.#names;
    return this.isAll || send.hasAll || inspect.hasAll || manage.hasAll || watch.hasAll;
  }

  /** Summarises the rights, so that the console can say what the key may not see. */
  get scope(): KeyScope {
    const { send, inspect, manage, watch } = this.#names;
    return {
      seesQueues: this.isAll || [send, inspect, manage, watch].some(({ hasAny }) => hasAny),
      seesAllQueues: this.seesAll,
      inspects: this.isAll || inspect.hasAny,
      manages: this.isAll || manage.hasAny,
    };
  }

  /** Whether the key has any right on the queue, which makes the queue visible to it. */
  sees(queue: string): boolean {
    const { send, inspect, manage, watch } = this.#names;
    return (
      this.isAll || send.has(queue) || inspect.has(queue) || manage.has(queue) || watch.has(queue)
    );
  }
}

/** Matches queue or topic names against exact names, prefixes and general wildcard patterns. */
class NameMatcher {
  readonly hasAll: boolean;
  readonly hasAny: boolean;
  readonly #exact = new Set<string>();
  readonly #prefixes: string[] = [];
  readonly #wildcards: (readonly string[])[] = [];
  /** The wildcard patterns that spell out the suffix of managed dead-letter queues, such as `*.dead`. */
  readonly #managedWildcards: (readonly string[])[] = [];

  constructor(patterns: readonly string[]) {
    this.hasAll = patterns.some((pattern) => /^\*+$/.test(pattern));
    this.hasAny = patterns.length > 0;
    for (const pattern of patterns) {
      const parts = pattern.split("*");
      const [first = ""] = parts;
      if (parts.length === 1) this.#exact.add(pattern);
      else if (pattern.includes(".dead")) this.#managedWildcards.push(parts);
      else if (parts.length === 2 && parts[1] === "") this.#prefixes.push(first);
      else this.#wildcards.push(parts);
    }
  }

  has(name: string): boolean {
    if (this.hasAll || this.#exact.has(name)) return true;
    // A managed dead-letter queue has the rights of its owner. An asterisk never stands for its suffix.
    const owner = ownerOfManagedQueue(name);
    if (owner !== undefined) return this.has(owner) || this.#matchesManaged(name);
    for (const prefix of this.#prefixes) if (name.startsWith(prefix)) return true;
    for (const parts of this.#wildcards) if (hasParts(name, parts)) return true;
    return false;
  }

  #matchesManaged(name: string): boolean {
    return this.#managedWildcards.some((parts) => hasParts(name, parts));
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
