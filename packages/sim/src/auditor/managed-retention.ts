/**
 * The reference implementation of the retention of managed dead-letter queues at feature level 11. Group 0 passes an
 * owner's period on to its managed queue until a user sets that queue's own. A stored message keeps the longest
 * period that it has had. The model records that period for each message, so it shares no logic with the marks.
 */
import { LONGEST_RETENTION_MS } from "./attribute-reader.ts";
import type { AuditedCatalogue } from "./catalogue.ts";
import type { AuditedCommand } from "./entry-reader.ts";
import type { Queue } from "./model.ts";
import type { AuditedOutcome } from "./outcome.ts";
import type { RemoteQueues, Retention } from "./remote-queues.ts";
import type { Rules } from "./rules.ts";

/** The string attribute that says who has decided the period: "inherited", "confirmed" or "chosen". */
export const RETENTION_ORIGIN = "kqueuey.retention";

const SHORTEST_INHERITED_MS = 14 * 86_400_000;

/** Applies the rules of inheritance in group 0, and keeps the earlier periods of messages in every group. */
export class ManagedRetention {
  readonly #catalogue: AuditedCatalogue;
  readonly #remote: RemoteQueues;
  readonly #rules: Rules;
  #isStarted = false;

  constructor(catalogue: AuditedCatalogue, remote: RemoteQueues, rules: Rules) {
    this.#catalogue = catalogue;
    this.#remote = remote;
    this.#rules = rules;
  }

  /** Returns undefined for a queue that is only reserved. */
  of(id: number): Retention | undefined {
    if (this.#remote.has(id)) return this.#remote.retentionOf(id);
    const local = this.#rules.queues.get(id);
    return local && { ms: local.number("retentionMs"), texts: local.texts };
  }

  /** Applies the upgrade to feature level 11. */
  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    for (const [id, { ms, texts }, ownerMs] of this.#pairs()) {
      const isUnchanged = ms === SHORTEST_INHERITED_MS && ownerMs !== LONGEST_RETENTION_MS;
      if (isUnchanged || ms === Math.max(SHORTEST_INHERITED_MS, ownerMs)) continue;
      texts.set(RETENTION_ORIGIN, "chosen");
      this.#change(id, ms);
    }
    this.#inherit();
  }

  /** Executes a command with `execute`, and then applies its effects on the retention of managed queues. */
  around(command: AuditedCommand, execute: () => AuditedOutcome): AuditedOutcome {
    const { kind, queueId: id } = command;
    if (!this.#isStarted || (kind !== "createQueue" && kind !== "setQueue" && kind !== "syncQueue"))
      return execute();
    const localBeforeMs = this.#rules.queues.get(id)?.number("retentionMs") ?? 0;
    const beforeMs = this.of(id)?.ms;
    const outcome = execute();
    if (outcome.kind !== "done" || !outcome.changed) return outcome;
    const local = this.#rules.queues.get(id);
    if (kind === "syncQueue") {
      const origin = command.wanted?.texts.get(RETENTION_ORIGIN);
      if (local !== undefined) keepEarlierPeriods(local, localBeforeMs, origin);
      return outcome;
    }
    if (kind === "setQueue" && command.attributes.numbers.has("retentionMs"))
      this.#recordChoice(id, beforeMs);
    this.#inherit();
    return outcome;
  }

  #recordChoice(id: number, beforeMs: number | undefined): void {
    const retention = this.of(id);
    const isManaged = [...this.#catalogue.managedQueues()].some(([managed]) => managed === id);
    if (retention === undefined || !isManaged) return;
    const { ms, texts } = retention;
    const keepsMark = ms === beforeMs && sparesLetters(texts.get(RETENTION_ORIGIN));
    texts.set(RETENTION_ORIGIN, keepsMark ? "confirmed" : "chosen");
    const local = this.#remote.has(id) ? undefined : this.#rules.queues.get(id);
    if (local !== undefined) keepEarlierPeriods(local, ms, texts.get(RETENTION_ORIGIN));
  }

  #inherit(): void {
    for (const [id, { ms, texts }, ownerMs] of this.#pairs()) {
      const inheritedMs = Math.max(SHORTEST_INHERITED_MS, ownerMs);
      const follows = (texts.get(RETENTION_ORIGIN) ?? "inherited") === "inherited";
      if (!follows || inheritedMs === ms) continue;
      if (inheritedMs < ms) texts.set(RETENTION_ORIGIN, "inherited");
      this.#change(id, inheritedMs);
    }
  }

  #change(id: number, ms: number): void {
    const local = this.#rules.queues.get(id);
    if (this.#remote.has(id)) this.#remote.setRetention(id, ms);
    else if (local !== undefined) {
      const beforeMs = local.number("retentionMs");
      const numbers = new Map(local.attributes.numbers).set("retentionMs", ms);
      local.attributes = { ...local.attributes, numbers };
      this.#rules.touched.add(local);
      keepEarlierPeriods(local, beforeMs, local.texts.get(RETENTION_ORIGIN));
    }
  }

  *#pairs(): Iterable<readonly [id: number, managed: Retention, ownerMs: number]> {
    for (const [id, ownerId] of this.#catalogue.managedQueues()) {
      const [managed, owner] = [this.of(id), this.of(ownerId)];
      if (managed !== undefined && owner !== undefined) yield [id, managed, owner.ms];
    }
  }
}

function keepEarlierPeriods(queue: Queue, beforeMs: number, origin: string | undefined): void {
  const earlier = new Map<number, number>();
  for (const sequence of sparesLetters(origin) ? queue.live.keys() : []) {
    const ms = queue.earlierRetentionMs.get(sequence) ?? beforeMs;
    if (ms > queue.number("retentionMs")) earlier.set(sequence, ms);
  }
  queue.earlierRetentionMs = earlier;
  queue.hasSparedMessages ||= earlier.size > 0;
}

function sparesLetters(origin: string | undefined): boolean {
  return origin === "inherited" || origin === "confirmed";
}
