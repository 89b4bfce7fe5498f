/**
 * Repairs corrupt log entries and message bodies from other replicas. A request goes to all peers at once and is
 * repeated to those that have not responded. The first response that passes verification is used.
 */
import type { GroupId, LogIndex, MonotonicMs, NodeId, Random } from "@kqueuey/base";
import { monotonic } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";
import type { RepairPeers, RepairRequest, RepairSource } from "@kqueuey/storage";
import type { CopyMessage } from "./wire/copy-message.ts";

/** How long to wait for a silent peer, unless the node cannot run without the data. */
const PATIENCE_MS = 3_000;
/** A request for required data never times out. The wait is logged at growing intervals, up to this one. */
const PATIENCE_MS_MAX = 60_000;
/** The retry interval, because a message may be lost or the peer may still be starting. */
const ASK_AGAIN_MS = 500;
/** The minimum interval between log messages about repairs. */
const TELL_EVERY_MS = 1_000;
/** Each process starts its request serials at a random multiple of this. All serials stay below 2^53. */
const SERIALS_OF_A_PROCESS = 2 ** 20;

/** The collaborators of {@link PeerRepair}. */
export interface CopiesOutside {
  readonly random: Random;
  peers(): readonly NodeId[];
  /** Returns whether the peer supports repair requests, or undefined if the peer has not reported its features. */
  understands(peer: NodeId): boolean | undefined;
  /** Returns true if this replica would have the entry, or a later state, had its acknowledgement ever counted. */
  remembers(group: GroupId, entry: LogIndex): boolean;
  send(to: NodeId, group: GroupId, message: CopyMessage): void;
  /** Schedules `task` for the engine's next run. */
  later(task: () => void): void;
  log(
    level: "info" | "warn" | "error",
    event: string,
    fields: Readonly<Record<string, string | number>>,
  ): void;
}

interface Question extends RepairRequest {
  readonly group: GroupId;
  /** The peers that have not responded yet. */
  readonly open: Set<NodeId>;
  /** The peers that lack the data and do not need it. */
  readonly without: Set<NodeId>;
  /** The peers on which the data is also lost. */
  readonly lost: Set<NodeId>;
  readonly done: (bytes: Uint8Array | undefined) => void;
  patienceMs: number;
  /** Set on the next tick, because the last tick may be long past if the process was paused. */
  patientUntilMs: number | undefined;
  againAtMs: number;
}

/** Sends this node's repair requests and serves those of its peers. */
export class CopyExchange {
  readonly #outside: CopiesOutside;
  readonly #lenders = new Map<GroupId, RepairSource>();
  readonly #questions = new Map<number, Question>();
  /** The peers that let a request time out. Later requests do not wait for them. */
  readonly #silent = new Set<NodeId>();
  /** The serial of the last request. */
  #serial: number;
  #nowMs: MonotonicMs = monotonic(0);
  #mended = 0;
  #lost = 0;
  #where = "";
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(outside: CopiesOutside) {
    this.#outside = outside;
    // A response to the previous process may still be in flight. Its bytes would verify but belong to another message.
    this.#serial = outside.random.nextU32() * SERIALS_OF_A_PROCESS;
  }

  /** Returns the repair interface for one group's store. */
  of(group: GroupId): RepairPeers {
    return {
      fetch: (ask, done) => this.#ask(group, ask, done),
      serveFrom: (lender) => this.#lenders.set(group, lender),
    };
  }

  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    for (const [serial, question] of this.#questions) {
      question.patientUntilMs ??= nowMs + question.patienceMs;
      if (nowMs >= question.patientUntilMs) this.#loseThePatience(question);
      if (this.#endIfHopeless(serial, question)) continue;
      if (nowMs >= question.againAtMs) this.#send(serial, question);
    }
    if (this.#mended + this.#lost > 0 && nowMs - this.#toldAtMs >= TELL_EVERY_MS) this.#tell();
  }

  /** Explains to an operator which required data is also lost on other nodes, or returns undefined if none is. */
  whyStuck(): string | undefined {
    for (const question of this.#questions.values()) {
      if (question.isRequired && question.lost.size > 0) return this.#describe(question);
    }
    return undefined;
  }

  /** Retries all open requests immediately, because `peer` has become available. */
  welcome(peer: NodeId): void {
    this.#silent.delete(peer);
    for (const question of this.#questions.values()) {
      question.againAtMs = this.#nowMs;
      // Its disk may have been restored meanwhile.
      if (question.lost.has(peer)) question.open.add(peer);
    }
  }

  onMessage(from: NodeId, group: GroupId, message: CopyMessage): void {
    this.#silent.delete(from);
    if (message.kind === "answer") {
      this.#answered(from, group, message);
      return;
    }
    const { serial, wanted } = message;
    // A node that has not read its log yet does not respond, and the peer retries.
    this.#lenders.get(group)?.(wanted, (found) => {
      // A wiped node lacks everything. That must not count as "not needed", or the peer could discard the last copy.
      const isLost = found === undefined && !this.#outside.remembers(group, wanted.entry);
      const lent = isLost ? "lost" : found;
      this.#outside.send(from, group, { kind: "answer", serial, lent });
    });
  }

  #ask(group: GroupId, ask: RepairRequest, done: Question["done"]): void {
    this.#serial += 1;
    const serial = this.#serial;
    const question: Question = {
      ...ask,
      group,
      open: new Set(this.#outside.peers()),
      without: new Set(),
      lost: new Set(),
      done,
      patienceMs: PATIENCE_MS,
      patientUntilMs: undefined,
      againAtMs: Number.POSITIVE_INFINITY,
    };
    this.#questions.set(serial, question);
    this.#outside.later(() => {
      // The members in the data directory may have been reported in this event-loop iteration.
      for (const peer of this.#outside.peers()) question.open.add(peer);
      this.#send(serial, question);
      // A tick may have ended the request already.
      if (this.#questions.has(serial)) this.#endIfHopeless(serial, question);
    });
  }

  #send(serial: number, question: Question): void {
    question.againAtMs = this.#nowMs + ASK_AGAIN_MS;
    const { group, target } = question;
    for (const to of question.open) {
      if (this.#outside.understands(to) !== true) continue;
      this.#outside.send(to, group, { kind: "ask", serial, wanted: target });
    }
  }

  #answered(
    from: NodeId,
    group: GroupId,
    { serial, lent }: Extract<CopyMessage, { kind: "answer" }>,
  ): void {
    const question = this.#questions.get(serial);
    if (question?.group !== group) return;
    question.open.delete(from);
    if (lent === undefined) question.without.add(from);
    if (lent === "lost") question.lost.add(from);
    else question.lost.delete(from);
    if (lent instanceof Uint8Array && question.isValid(lent)) this.#end(serial, question, lent);
    else this.#endIfHopeless(serial, question);
  }

  /** Handles a timeout. For required data, it logs the wait and asks every peer again that may yet have the data. */
  #loseThePatience(question: Question): void {
    const { open, without, target, where, isRequired } = question;
    for (const peer of open) {
      this.#silent.add(peer);
      // An older version cannot serve repairs, but it readmits a node that starts again with an empty log.
      if (this.#outside.understands(peer) === false) without.add(peer);
    }
    if (!isRequired) return;
    question.patienceMs = Math.min(2 * question.patienceMs, PATIENCE_MS_MAX);
    question.patientUntilMs = this.#nowMs + question.patienceMs;
    for (const peer of this.#outside.peers()) if (!without.has(peer)) open.add(peer);
    const isLost = question.lost.size > 0;
    const what = isLost
      ? this.#describe(question)
      : `entry ${target.entry} is damaged and needed: this node goes on when another one gives it`;
    const asked = [...open].join(", ");
    this.#outside.log(isLost ? "error" : "warn", "storage.waiting", { what, where, asked });
  }

  #describe({ target, lost, without }: Question): string {
    const names = (ids: readonly NodeId[]): string =>
      `node${ids.length === 1 ? "" : "s"} ${ids.join(", ")}`;
    const others = this.#outside.peers();
    const damaged = others.filter((id) => lost.has(id));
    const silent = others.filter((id) => !lost.has(id) && !without.has(id));
    const what = `entry ${target.entry} of the log is damaged here and on ${names(damaged)}`;
    if (silent.length > 0) return `${what}: start ${names(silent)}, which may have it`;
    const next = "put back a copy of one node's directory that has it, or begin anew";
    return `${what}: no node has it any more, and this one can't go on without; ${next}`;
  }

  #endIfHopeless(serial: number, question: Question): boolean {
    const { open, without, isRequired } = question;
    const others = this.#outside.peers().length;
    const majority = Math.min(others, majoritySize(others + 1));
    const isHopeless = isRequired
      ? without.size >= majority
      : [...open].every((peer) => this.#silent.has(peer));
    if (isHopeless) this.#end(serial, question, undefined);
    return isHopeless;
  }

  #end(serial: number, question: Question, bytes: Uint8Array | undefined): void {
    this.#questions.delete(serial);
    this.#where = `${question.where}, entry ${question.target.entry}`;
    if (bytes === undefined) this.#lost += 1;
    else this.#mended += 1;
    question.done(bytes);
  }

  #tell(): void {
    this.#toldAtMs = this.#nowMs;
    const level = this.#lost > 0 ? "warn" : "info";
    const counts = { mended: this.#mended, missing: this.#lost, last: this.#where };
    this.#outside.log(level, "storage.mended", counts);
    this.#mended = 0;
    this.#lost = 0;
  }
}
