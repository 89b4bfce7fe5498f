/**
 * Checks Log Matching, Leader Completeness and State Machine Safety (Raft paper, figure 3). All replicas apply the same
 * entry at each index, in order and once, and every later leader has every applied entry.
 *
 * The first application of an index is fed to the auditor. A replica whose disk has lost a message body still applies
 * the entry, because no state depends on bodies. Other checkers verify the delivered bodies.
 */
import { equalBytes, type NodeId } from "@kqueuey/base";
import { BODY_RECORD_PREFIX_BYTES, bodyRecordLength, bodyRecordsOf } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Age, NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

/** The entries that have been applied so far, as an auditor records them. */
export interface KnownLog {
  readonly index: number;
  readonly decodeErrors: string[];
  at(index: number): { readonly term: number; readonly entry: Entry } | undefined;
  audit(entry: Entry): void;
  age(age: Age): void;
}

/** Compares every applied entry with the first one applied at its index. */
export class LogMatching implements Checker {
  readonly name = "log-matching";
  readonly promise = "all replicas apply the same log, and every leader has all committed entries";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: KnownLog;
  /** The last index that each node's current process applied. */
  readonly #applied = new Map<NodeId, number>();
  readonly #led = new Map<NodeId, number>();

  constructor(auditor: KnownLog) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  started(id: NodeId): void {
    this.#applied.delete(id);
    this.#led.delete(id);
  }

  aged(age: Age): void {
    this.#auditor.age(age);
  }

  applied(node: { readonly id: NodeId }, entry: Entry): void {
    const before = this.#applied.get(node.id);
    if (before !== undefined && entry.index <= before) {
      this.#violations.report(`node ${node.id} applied index ${entry.index} after ${before}`);
    }
    this.#applied.set(node.id, entry.index);
    const known = this.#auditor.at(entry.index);
    if (known === undefined) this.#define(node.id, entry);
    else this.#compare(node.id, entry, known.entry);
  }

  #define(id: NodeId, entry: Entry): void {
    const next = this.#auditor.index + 1;
    if (entry.index !== next) {
      this.#violations.report(
        `node ${id} applied index ${entry.index}, but the next index was ${next}`,
      );
      return;
    }
    this.#auditor.audit(entry);
    const error = this.#auditor.decodeErrors.pop();
    if (error !== undefined) this.#violations.report(error);
  }

  #compare(id: NodeId, entry: Entry, known: Entry): void {
    const isOfKind = entry.term === known.term && entry.kind === known.kind;
    if (isOfKind && equalBytes(entry.data, known.data)) return;
    if (isOfKind && equalBytes(withoutContents(entry, known), withoutContents(known, known)))
      return;
    this.#violations.report(
      `node ${id} applied a different entry at index ${entry.index}: ${entry.kind} of term ` +
        `${entry.term} instead of ${known.kind} of term ${known.term}`,
    );
  }

  stepped(node: NodeView): void {
    const { role, term } = node.replica.role;
    if (role !== "leader" || this.#led.get(node.id) === term) return;
    this.#led.set(node.id, term);
    // Every entry applied so far was committed in an earlier term or by this leader.
    const { lastIndex } = node.replica.raft.status();
    const last = this.#auditor.at(this.#auditor.index);
    if (last === undefined || last.term > term || lastIndex >= this.#auditor.index) return;
    this.#violations.report(
      `node ${node.id} leads term ${term} with ${lastIndex} entries, but ${this.#auditor.index} were applied`,
    );
  }
}

/** Returns the entry's data with zeroes in the ranges where `known` holds message bodies. */
function withoutContents(entry: Entry, known: Entry): Uint8Array {
  const data = entry.data.slice();
  if (known.kind !== "commands") return data;
  for (const at of bodyRecordsOf(known.data) ?? []) {
    const from = at + BODY_RECORD_PREFIX_BYTES;
    data.fill(0, from, at + (bodyRecordLength(known.data, at) ?? 0));
  }
  return data;
}
