/**
 * What is asked of a group's leader, on its way in: checked, held back while there is too much in hand or no
 * room on the disk, then put into the log or into a round of reads.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { assert } from "@kqueuey/base";
import type { CommandKind, QueueId, QueueMachine } from "@kqueuey/queue";
import { leasesOf, requestIdBytes, SENDS, validateCommand } from "@kqueuey/queue";
import type { Raft, SoftState } from "@kqueuey/raft";
import type { EngineReply, EngineRequest } from "./engine-request.ts";
import { failure } from "./engine-request.ts";
import { Looks, type LooksOutside } from "./look/looks.ts";
import type { Pending } from "./proposals.ts";
import type { Reads } from "./reads.ts";
import type { Receives } from "./receives.ts";
import { isMisjudged } from "./terms.ts";
import type { Ticket } from "./ticket.ts";

export interface RequestsOutside {
  readonly raft: Pick<Raft, "readIndex">;
  readonly receives: Pick<Receives, "submit" | "expect" | "mayGiveBack"> & LooksOutside["receives"];
  readonly reads: Pick<Reads, "add" | "remove">;
  role(): SoftState;
  /** A leader whose state is as new as its term. */
  isSettled(): boolean;
  machine(): QueueMachine;
  /** Bytes of commands taken and not yet applied. */
  proposedBytes(): number;
  propose(command: Uint8Array, operations: number, pending: Pending | undefined): void;
  /** Here, or on so many nodes that no majority has room. */
  isStorageFull(): boolean;
  /** All members read what comes with the newest level of features. */
  isLevelCommon(): boolean;
}

const STORAGE_FULL = failure(
  "STORAGE_FULL",
  "the disk of the leader or of a node that it needs is full: drain queues, free space or add some",
);
/** What a request that waits takes beside its command, roughly. */
const REQUEST_BYTES = 200;
/** From this level of features on, every member's program reads why work on a message failed. */
const LEVEL_OF_FAIL = 2;

/** A request that changes nothing. */
type Read = Exclude<EngineRequest, { kind: "command" | "receive" | "look" }>;

export class Requests {
  readonly #proposedBytesMax: number;
  readonly #outside: RequestsOutside;
  readonly #looks: Looks;
  /** What came before this leader was settled. */
  #early: { readonly ticket: Ticket; readonly request: EngineRequest }[] = [];
  #earlyBytes = 0;
  /** Sends in the log whose outcome isn't known yet. */
  #storing = 0;

  constructor(limits: { readonly proposedBytesMax: number }, outside: RequestsOutside) {
    this.#proposedBytesMax = limits.proposedBytesMax;
    this.#outside = outside;
    this.#looks = new Looks(outside);
  }

  /** Takes a request; the ticket is answered once, perhaps at once. */
  submit(ticket: Ticket, request: EngineRequest, nowMs: MonotonicMs): void {
    const { role, leader } = this.#outside.role();
    if (role !== "leader") {
      ticket.reply({ kind: "not-leader", leader });
      return;
    }
    if (!this.#outside.isSettled()) {
      this.#wait(ticket, request);
      return;
    }
    this.#looks.tick(nowMs);
    switch (request.kind) {
      case "command":
        this.#submitCommand(ticket, request);
        return;
      case "receive":
        this.#submitReceive(ticket, request, nowMs);
        return;
      case "describe":
      case "moveTasks":
      case "find":
      case "list":
        this.#submitRead(ticket, () => ticket.reply(this.#read(request)));
        return;
      case "look":
        this.#submitRead(ticket, () =>
          this.#looks.answer(request.question, (reply) => ticket.reply(reply)),
        );
        return;
    }
  }

  #wait(ticket: Ticket, request: EngineRequest): void {
    const bytes = REQUEST_BYTES + ("command" in request ? request.command.length : 0);
    if (this.#earlyBytes + bytes > this.#proposedBytesMax) {
      ticket.reply(failure("THROTTLED", "the leader has just been elected: try again shortly"));
      return;
    }
    this.#earlyBytes += bytes;
    this.#early.push({ ticket, request });
  }

  /** This leader is settled: who came early is served in turn. */
  admit(nowMs: MonotonicMs): void {
    const early = this.#early;
    this.#early = [];
    this.#earlyBytes = 0;
    for (const { ticket, request } of early) {
      if (!ticket.cancelled) this.submit(ticket, request, nowMs);
    }
  }

  /** Leadership went before that. */
  loseAll(leader: NodeId | 0): void {
    this.#earlyBytes = 0;
    this.#looks.clear();
    for (const { ticket } of this.#early.splice(0)) ticket.reply({ kind: "not-leader", leader });
  }

  #submitCommand(ticket: Ticket, request: Extract<EngineRequest, { kind: "command" }>): void {
    const { command } = request;
    const valid = validateCommand(command);
    if (!valid.ok || valid.length !== command.length || valid.kind === "receive") {
      ticket.reply(failure("MALFORMED_REQUEST", valid.ok ? "not one command" : valid.error));
      return;
    }
    const { operations, queueId } = valid;
    const isRefused = valid.kind === "undelivered" && !this.#mayGiveBack(queueId, command);
    if (isRefused || !this.#isForAll(valid.kind)) {
      // Whoever asks does not mind: he says it in older words, or the leases last until their deadlines.
      ticket.reply({ kind: "outcome", outcome: { kind: "refused", reason: "wrong-state" } });
      return;
    }
    const before = this.#outside.machine().archivedOutcome(command, { kind: valid.kind, queueId });
    if (before !== undefined) {
      ticket.reply({ kind: "outcome", outcome: before });
      return;
    }
    // A node that has messages for nobody gives them back once: refused, they would stay leased to nobody.
    const isNodes = valid.kind === "undelivered" && requestIdBytes(command) === undefined;
    if (!isNodes && this.#throttled(ticket, command.length)) return;
    if (this.#toldOtherwise(ticket, queueId, request)) return;
    // A retry stores nothing: it is told what became of its first try.
    const stores = SENDS.has(valid.kind) && !this.#outside.machine().isKnownRequest(command);
    if (stores && this.#outside.isStorageFull()) {
      // The same send may be among those, and must not be called refused. They are few: no more are taken.
      const isSure = this.#storing === 0;
      ticket.reply(
        isSure ? STORAGE_FULL : failure("THROTTLED", "the cluster's disks are filling up"),
      );
      return;
    }
    if (stores) this.#storing += 1;
    const pending: Pending = {
      settled: (outcome) => {
        if (stores) this.#storing -= 1;
        assert(outcome.kind !== "granted", "a grant answers a receive alone");
        ticket.reply({ kind: "outcome", outcome });
      },
      lost: () => {
        if (stores) this.#storing -= 1;
        ticket.reply({ kind: "not-leader", leader: this.#outside.role().leader });
      },
    };
    const isAwaited = stores && queueId !== 0;
    this.#outside.propose(
      command,
      operations,
      isAwaited ? this.#outside.receives.expect(queueId, command, pending) : pending,
    );
  }

  /** Whether the program of every member reads such a command. */
  #isForAll(kind: CommandKind): boolean {
    if (kind === "raiseLevel") return this.#outside.isLevelCommon();
    return kind !== "fail" || this.#outside.machine().level >= LEVEL_OF_FAIL;
  }

  /**
   * A client names its request, and gives back what it holds itself. A node doesn't: it has an answer that nobody took,
   * and can't know whether another try of the same request was answered.
   */
  #mayGiveBack(queueId: QueueId | 0, command: Uint8Array): boolean {
    if (requestIdBytes(command) !== undefined) return true;
    return queueId !== 0 && this.#outside.receives.mayGiveBack(queueId, leasesOf(command));
  }

  #submitReceive(
    ticket: Ticket,
    request: Extract<EngineRequest, { kind: "receive" }>,
    nowMs: MonotonicMs,
  ): void {
    const { command, waitMs } = request;
    const valid = validateCommand(command);
    const isReceive = valid.ok && valid.kind === "receive" && valid.length === command.length;
    if (!isReceive || valid.queueId === 0) {
      const why = valid.ok ? "not one receive from a queue" : valid.error;
      ticket.reply(failure("MALFORMED_REQUEST", why));
      return;
    }
    if (this.#throttled(ticket, command.length)) return;
    if (this.#toldOtherwise(ticket, valid.queueId, request)) return;
    this.#outside.receives.submit(ticket, {
      command,
      queue: valid.queueId,
      maxMessages: valid.operations,
      waitMs,
      nowMs,
    });
  }

  /** True when the asker judged by other attributes than the queue has: it is told them instead. */
  #toldOtherwise(
    ticket: Ticket,
    queueId: QueueId | 0,
    request: Extract<EngineRequest, { kind: "command" | "receive" }>,
  ): boolean {
    if (queueId === 0 || !isMisjudged(this.#outside.machine(), queueId, request)) return false;
    const read = { kind: "describe", queueId } as const;
    this.#submitRead(ticket, () => ticket.reply(this.#read(read)));
    return true;
  }

  /** Calls `answer` once this node is known to lead still, with the state of at least now. */
  #submitRead(ticket: Ticket, answer: () => void): void {
    const context = this.#outside.reads.add({
      answer,
      lost: () => ticket.reply({ kind: "not-leader", leader: this.#outside.role().leader }),
    });
    const result = this.#outside.raft.readIndex(context);
    if (result.ok) return;
    this.#outside.reads.remove(context);
    if (result.reason === "full") ticket.reply(failure("THROTTLED", "too many reads are waiting"));
    else ticket.reply({ kind: "not-leader", leader: this.#outside.role().leader });
  }

  #read(request: Read): EngineReply {
    const machine = this.#outside.machine();
    switch (request.kind) {
      case "describe":
        return { kind: "described", view: machine.describe(request.queueId) };
      case "moveTasks":
        return { kind: "tasks", tasks: machine.moveTasks(request.queueId) };
      case "find":
        return { kind: "found", entry: machine.findQueue(request.name) };
      case "list":
        return { kind: "listed", names: machine.list(request).map((each) => each.name) };
    }
  }

  #throttled(ticket: Ticket, bytes: number): boolean {
    if (this.#outside.proposedBytes() + bytes <= this.#proposedBytesMax) return false;
    ticket.reply(failure("THROTTLED", "the leader has too much in hand: try again shortly"));
    return true;
  }
}
