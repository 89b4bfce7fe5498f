/**
 * Answers the requests that write nothing to the log. Most are linearizable reads, which wait until a quorum has
 * confirmed that this node still leads.
 */

import type { MonotonicMs } from "@kqueuey/base";
import {
  type DrainWindows,
  KEY_WINDOW_MS,
  type QueueId,
  type QueueMachine,
  RETRY_WINDOW_MS,
  validateCommand,
} from "@kqueuey/queue";
import type { Raft, SoftState } from "@kqueuey/raft";
import type { ResultRequest, ResultsRequest } from "../api/engine-request.ts";
import { type EngineReply, type EngineRequest, failure } from "../api/engine-request.ts";
import type { InspectQuery } from "../api/inspect-query.ts";
import type { Ticket } from "../api/ticket.ts";
import type { DeliveryBarrier } from "../courier/delivery-barrier.ts";
import type { PublishBarrier } from "../courier/publish-barrier.ts";
import { REPEAT_REQUEST } from "../courier/reply-waits.ts";
import { Inspector, type InspectorDeps } from "../inspect/inspector.ts";
import type { DeletionBarrier } from "../metadata/deletion-barrier.ts";
import type { ReceiveHandler } from "../receives/receive-handler.ts";
import type { ResultWaits } from "../results/result-waits.ts";
import { readSchedules } from "../schedules/schedule-page.ts";
import { weightOfLookup } from "./new-work.ts";
import type { PendingReads } from "./pending-reads.ts";

/** The collaborators of {@link QueryHandler}. */
export interface QueryHandlerDeps {
  readonly receives: Pick<ReceiveHandler, "watch" | "knows"> & {
    readonly roster: Pick<ReceiveHandler["roster"], "onReport">;
  } & InspectorDeps["receives"];
  readonly publishes: Pick<PublishBarrier, "reply" | "read">;
  readonly raft: Pick<Raft, "readIndex">;
  readonly results: Pick<ResultWaits, "submit" | "submitBatch">;
  readonly barrier: DeliveryBarrier;
  readonly deletions: Pick<DeletionBarrier, "recordLease">;
  readonly samples: InspectorDeps["samples"];
  readonly reads: Pick<PendingReads, "add" | "remove">;
  readonly later: InspectorDeps["later"];
  role(): SoftState;
  machine(): QueueMachine;
  /** Returns the cluster time. */
  clusterNow(): number;
}

/** A request that writes nothing to the log. */
type Query = Exclude<EngineRequest, { kind: "command" | "receive" }>;

/** A linearizable read. */
type Read = Extract<
  EngineRequest,
  {
    kind:
      | "describe"
      | "moveTasks"
      | "find"
      | "locate"
      | "isKnown"
      | "list"
      | "schedules"
      | "catchUp";
  }
>;

const DRAIN_WINDOWS: DrainWindows = { retryMs: RETRY_WINDOW_MS, keyMs: KEY_WINDOW_MS };

/** The queries of one period of leadership. */
export class QueryHandler {
  /** The total weight of the lookups of results that are waiting for their linearizable read. */
  lookupsInFlight = 0;
  readonly #deps: QueryHandlerDeps;
  readonly #drainWindows: DrainWindows;
  readonly #inspector: Inspector;

  constructor(deps: QueryHandlerDeps, drainWindows: DrainWindows = DRAIN_WINDOWS) {
    this.#deps = deps;
    this.#drainWindows = drainWindows;
    this.#inspector = new Inspector(deps);
  }

  /** Advances the clock of the queue statistics. */
  tick(nowMs: MonotonicMs): void {
    this.#inspector.tick(nowMs);
  }

  /** Submits a query. The ticket gets one reply, possibly synchronously. */
  submit(ticket: Ticket, request: Query, nowMs: MonotonicMs): void {
    switch (request.kind) {
      case "describe":
        this.submitRead(ticket, () => this.#describe(ticket, request.queueId));
        return;
      case "moveTasks":
      case "find":
      case "locate":
      case "isKnown":
      case "catchUp":
      case "list":
      case "schedules":
        this.read(ticket, request);
        return;
      case "result":
      case "results":
        this.#lookUpResults(ticket, request, nowMs + request.waitMs);
        return;
      case "watch":
        this.#deps.receives.watch(
          request.queueId,
          {
            ticket,
            untilMs: nowMs + request.waitMs,
            polls: request.polls,
            workers: request.polls - (request.extraPolls ?? 0),
          },
          request.workers,
        );
        return;
      case "report": {
        const { queueId, worker, report, leases } = request;
        this.#deps.receives.roster.onReport(queueId, worker, report, leases);
        const isKnown = this.#deps.machine().nextSequence(queueId) !== undefined;
        ticket.reply({ kind: "known", isKnown });
        return;
      }
      case "knowsReceive":
        ticket.reply({ kind: "known", isKnown: this.#knowsReceive(request.command) });
        return;
      case "drainStage":
        ticket.reply({ kind: "drained", stage: this.#drainStage(request.queueId) });
        return;
      case "inspect":
        if (request.query.kind === "appliedIndex")
          this.#deps.deletions.recordLease(ticket.origin, nowMs);
        this.submitRead(ticket, () => this.#inspect(ticket, request.query));
        return;
    }
  }

  #lookUpResults(ticket: Ticket, request: ResultRequest | ResultsRequest, untilMs: number): void {
    const weight = weightOfLookup(request);
    const isStarted = this.submitRead(ticket, () => {
      this.lookupsInFlight -= weight;
      if (request.kind === "result") this.#deps.results.submit(ticket, request, untilMs);
      else this.#deps.results.submitBatch(ticket, request, untilMs);
    });
    if (isStarted) this.lookupsInFlight += weight;
  }

  /** Answers a linearizable read without waiting for the messages in transit. */
  read(ticket: Ticket, request: Read): void {
    this.submitRead(ticket, () => ticket.reply(this.#read(request)));
  }

  /** The messages that are missing from the counts have reached their targets, or else are reported as in transit. */
  #describe(ticket: Ticket, queue: QueueId): void {
    const deps = this.#deps;
    const reply = describe(deps.machine(), queue);
    if (reply.view === undefined) {
      ticket.reply(reply);
      return;
    }
    deps.barrier.wait({ queue, scope: "in-transit" }, (end) => {
      const { transit } = deps.machine();
      const inTransit = end === "undelivered" ? transit.of(queue, deps.clusterNow()) : undefined;
      if (end === "stepped-down") ticket.reply(REPEAT_REQUEST);
      else ticket.reply(inTransit === undefined ? reply : { inTransit, ...reply });
    });
  }

  /** Peeks and explanations show outbox messages, so they first let the messages in transit arrive. */
  #inspect(ticket: Ticket, query: InspectQuery): void {
    if (query.kind === "awaitCopies") {
      this.#inspector.execute(query, (reply) =>
        this.#deps.publishes.reply(ticket, reply, query.queueId),
      );
      return;
    }
    const execute = (): void =>
      this.#inspector.execute(query, (reply) => ticket.reply(reply), ticket);
    if (query.kind === "topics") {
      const topics = new Set(query.selections.map(({ queueId }) => queueId));
      this.#deps.publishes.read(ticket, topics, execute);
      return;
    }
    if (
      query.kind !== "peek" &&
      query.kind !== "explain" &&
      query.kind !== "find" &&
      query.kind !== "finished" &&
      query.kind !== "export"
    ) {
      execute();
      return;
    }
    this.#deps.barrier.wait({ queue: query.queueId, scope: "in-transit" }, (end) => {
      if (end === "stepped-down") ticket.reply(REPEAT_REQUEST);
      else execute();
    });
  }

  #knowsReceive(command: Uint8Array): boolean {
    const valid = validateCommand(command);
    if (!valid.ok || valid.kind !== "receive" || valid.length !== command.length) return false;
    return valid.queueId !== 0 && this.#deps.receives.knows(command, valid.queueId);
  }

  /** A stage never goes back, so even a deposed leader may report it. */
  #drainStage(queueId: QueueId): Extract<EngineReply, { kind: "drained" }>["stage"] {
    if (this.#deps.machine().partitions.isAccepting(queueId)) return "accepting";
    const at = { nowMs: this.#deps.clusterNow(), ...this.#drainWindows };
    return this.#deps.machine().partitions.drainStage(queueId, at) ?? "sealed";
  }

  /** Calls `serve` once leadership is confirmed and all earlier commits are applied. Returns false if it fails at once. */
  submitRead(ticket: Ticket, serve: () => void): boolean {
    const context = this.#deps.reads.add({
      serve,
      lost: () => ticket.reply({ kind: "not-leader", leader: this.#deps.role().leader }),
    });
    const result = this.#deps.raft.readIndex(context);
    if (result.ok) return true;
    this.#deps.reads.remove(context);
    if (result.reason === "full")
      ticket.reply(failure("THROTTLED", "too many reads are waiting: retry shortly"));
    else ticket.reply({ kind: "not-leader", leader: this.#deps.role().leader });
    return false;
  }

  #read(request: Read): EngineReply {
    const machine = this.#deps.machine();
    switch (request.kind) {
      case "describe":
        return describe(machine, request.queueId);
      case "schedules":
        return readSchedules(machine, request);
      case "moveTasks":
        return { kind: "tasks", tasks: machine.moveTasks(request.queueId) };
      case "find":
        return { kind: "found", entry: machine.findQueue(request.name) };
      case "locate": {
        const id = machine.remoteQueues.parentOf(request.queueId) ?? request.queueId;
        return { kind: "found", entry: machine.catalogueEntry(id) };
      }
      case "isKnown":
        return { kind: "known", isKnown: machine.isKnownRequestHash(request.hash) };
      case "catchUp":
        return { kind: "applied", index: machine.appliedIndex };
      case "list":
        return { kind: "listed", names: machine.list(request).map((each) => each.name) };
    }
  }
}

function describe(
  machine: QueueMachine,
  queueId: QueueId,
): Extract<EngineReply, { kind: "described" }> {
  const view = machine.describe(queueId);
  const jobCounts = machine.jobs.counts(queueId);
  const hasCounts = jobCounts !== undefined && Object.values(jobCounts).some((count) => count > 0);
  return { kind: "described", view, ...(hasCounts && { jobCounts }) };
}
