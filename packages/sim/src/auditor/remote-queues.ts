/**
 * The auditor's model of remote queues, whose messages are in a data group. Group 0 keeps their attributes under a
 * version number. A name becomes active, or free again, only when the data group has confirmed the latest version.
 */
import type { AuditedCatalogue } from "./catalogue.ts";
import type { AuditedCommand } from "./entry-reader.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";
import type { Moment } from "./rules.ts";

interface RemoteQueue {
  /** 0 while the name is only reserved. */
  version: number;
  confirmed: number;
  isDeleting: boolean;
  isPaused: boolean;
  purgedAt: number;
  readonly texts: Map<string, string | undefined>;
}

/** Applies the administrative commands for remote queues in group 0. */
export class RemoteQueues {
  readonly #catalogue: AuditedCatalogue;
  readonly #created: (id: number, name: string) => void;
  readonly #queues = new Map<number, RemoteQueue>();

  constructor(catalogue: AuditedCatalogue, created: (id: number, name: string) => void) {
    this.#catalogue = catalogue;
    this.#created = created;
  }

  /** Records that a name was reserved for a queue in a data group. */
  reserve(id: number): void {
    const purgedAt = Number.NEGATIVE_INFINITY;
    const flags = { isDeleting: false, isPaused: false };
    this.#queues.set(id, { version: 0, confirmed: 0, purgedAt, texts: new Map(), ...flags });
  }

  /** Returns undefined if the command is not an administrative command for a remote queue. */
  execute(command: AuditedCommand, at: Moment): AuditedOutcome | undefined {
    const { kind, queueId: id } = command;
    const queue = this.#queues.get(id);
    if (queue === undefined) return undefined;
    if (kind === "createQueue") return this.#create(queue, command);
    if (kind === "markDeleting" || kind === "deleteQueue") return this.#delete(id, queue, at);
    if (kind === "confirmSync") return this.#confirm(id, queue, command.version, at);
    if (kind === "confirmQueue" && queue.confirmed > 0 && !queue.isDeleting) return done(false);
    if (kind === "confirmQueue" || kind === "forgetQueue") return rejected("wrong-state");
    if (kind !== "setQueue" && kind !== "purgeQueue") return undefined;
    if (queue.version === 0 || queue.isDeleting) return rejected("queue-not-found");
    const isPaused = kind === "setQueue" ? command.isPaused : undefined;
    if (isPaused === queue.isPaused) return rejected("not-as-expected");
    const rejection = rejectionOfChange(queue, command, at);
    if (rejection !== undefined) return rejected(rejection);
    queue.isPaused = isPaused ?? queue.isPaused;
    queue.version += 1;
    return done(true);
  }

  #create(queue: RemoteQueue, command: { queueId: number; name: string }): AuditedOutcome {
    if (queue.isDeleting) return rejected("queue-deleted");
    if (queue.version > 0) return done(false);
    queue.version = 1;
    this.#created(command.queueId, command.name);
    return done(true);
  }

  #delete(id: number, queue: RemoteQueue, at: Moment): AuditedOutcome {
    if (queue.isDeleting) return done(false);
    queue.isDeleting = true;
    this.#catalogue.markDeleting(id, at.index);
    if (queue.version === 0) this.#forget(id);
    else queue.version += 1;
    return done(true);
  }

  #confirm(id: number, queue: RemoteQueue, version: number, at: Moment): AuditedOutcome {
    if (version <= queue.confirmed) return done(false);
    if (version > queue.version) return rejected("wrong-state");
    queue.confirmed = version;
    if (!queue.isDeleting) this.#catalogue.confirm(id, at.index);
    else if (version === queue.version) this.#forget(id);
    return done(true);
  }

  #forget(id: number): void {
    this.#catalogue.forget(id);
    this.#queues.delete(id);
  }
}

/** Checks the precondition of an update or a purge. If it holds, records what later preconditions depend on. */
export function rejectionOfChange(
  queue: Pick<RemoteQueue, "texts" | "purgedAt">,
  command: Extract<AuditedCommand, { readonly kind: "setQueue" | "purgeQueue" }>,
  at: Moment,
): string | undefined {
  if (command.kind === "setQueue") {
    for (const [name, text] of command.expected) {
      if (queue.texts.get(name) !== text) return "not-as-expected";
    }
    for (const [name, text] of command.texts) queue.texts.set(name, text);
  } else if (command.intervalMs > 0) {
    if (at.now - queue.purgedAt < command.intervalMs) return "purged-recently";
    queue.purgedAt = at.now;
  }
  return undefined;
}
