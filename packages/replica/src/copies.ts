/**
 * What replicas give each other when a disk has lost bytes: asks all others at once, again while they are silent, and
 * takes the first right answer.
 */
import type { GroupId, LogIndex, MonotonicMs, NodeId, Random } from "@kqueuey/base";
import { monotonic } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";
import type { RepairPeers, RepairRequest, RepairSource } from "@kqueuey/storage";
import type { CopyMessage } from "./wire/copy-message.ts";

/** Who says nothing for this long is not waited for any more, but for what is vital. */
const PATIENCE_MS = 3_000;
/** What is vital is waited for as long as it takes, and said so at growing distances up to this. */
const PATIENCE_MS_MAX = 60_000;
/** A question or its answer may be lost, or the other node may just be starting. */
const ASK_AGAIN_MS = 500;
/** What was mended is told in the log at most so often. */
const TELL_EVERY_MS = 1_000;
/** Each process numbers its questions from a random multiple of this on; all of them are below 2^53. */
const SERIALS_OF_A_PROCESS = 2 ** 20;

export interface CopiesOutside {
  readonly random: Random;
  peers(): readonly NodeId[];
  /** Whether the peer's program knows these questions; undefined while nothing is heard of it. */
  understands(peer: NodeId): boolean | undefined;
  /** Whether this node's copy would have the entry, or a state that is past it, if others ever counted on that. */
  remembers(group: GroupId, entry: LogIndex): boolean;
  send(to: NodeId, group: GroupId, message: CopyMessage): void;
  /** `task` runs in the engine's next run. */
  later(task: () => void): void;
  log(
    level: "info" | "warn" | "error",
    event: string,
    fields: Readonly<Record<string, string | number>>,
  ): void;
}

interface Question extends RepairRequest {
  readonly group: GroupId;
  /** Who is still to answer. */
  readonly open: Set<NodeId>;
  /** Who can do without. */
  readonly without: Set<NodeId>;
  /** Whose disk has lost it, too. */
  readonly lost: Set<NodeId>;
  readonly done: (bytes: Uint8Array | undefined) => void;
  patienceMs: number;
  /** Undefined until the next tick: the last one may be long past, when the process was paused. */
  patientUntilMs: number | undefined;
  againAtMs: number;
}

export class CopyExchange {
  readonly #outside: CopiesOutside;
  readonly #lenders = new Map<GroupId, RepairSource>();
  readonly #questions = new Map<number, Question>();
  /** They let a question pass: the next ones do not wait for them. */
  readonly #silent = new Set<NodeId>();
  /** Of the last question. */
  #serial: number;
  #nowMs: MonotonicMs = monotonic(0);
  #mended = 0;
  #lost = 0;
  #where = "";
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(outside: CopiesOutside) {
    this.#outside = outside;
    // An answer to this node's last process may be under way still: its bytes are sound, and another message's.
    this.#serial = outside.random.nextU32() * SERIALS_OF_A_PROCESS;
  }

  /** The other replicas of a group. */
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

  /** What keeps this node waiting that other disks have lost, too, in words for people; undefined if nothing does. */
  whyStuck(): string | undefined {
    for (const question of this.#questions.values()) {
      if (question.isRequired && question.lost.size > 0) return this.#describe(question);
    }
    return undefined;
  }

  /** The peer is there, and answers. */
  welcome(peer: NodeId): void {
    this.#silent.delete(peer);
    for (const question of this.#questions.values()) {
      question.againAtMs = this.#nowMs;
      // Its disk may have been put back since.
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
    // Before the log was read nobody here knows: the other asks again.
    this.#lenders.get(group)?.(wanted, (found) => {
      // Who forgot lacks everything: it is no sign that others can do without, and theirs may be the last copy.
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
      // Whom the directory names may have been told in this turn.
      for (const peer of this.#outside.peers()) question.open.add(peer);
      this.#send(serial, question);
      // A tick may have ended it.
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

  /** Nobody waits for ever for what is not vital. For what is, all are asked again who may get it back. */
  #loseThePatience(question: Question): void {
    const { open, without, target, where, isRequired } = question;
    for (const peer of open) {
      this.#silent.add(peer);
      // An older program gives nothing, and takes in again who began anew.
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
