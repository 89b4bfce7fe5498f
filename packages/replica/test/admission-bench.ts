/** Test support: runs the leader's admission control without Raft or storage. */

import { groupId, monotonic, nodeId, term } from "@kqueuey/base";
import { LEVEL_MIN, type QueueId, queueId } from "@kqueuey/queue";
import type { ReadIndexResult, SoftState } from "@kqueuey/raft";
import type { DiskRoom } from "@kqueuey/storage";
import type { EngineReply, EngineRequest } from "../src/api/engine-request.ts";
import type { Ticket } from "../src/api/ticket.ts";
import { DeliveryBarrier } from "../src/courier/delivery-barrier.ts";
import { DiskSpace } from "../src/health/disk-space.ts";
import { RequestAdmission } from "../src/leader/admission.ts";
import { DiskGuard } from "../src/leader/disk-guard.ts";
import type { PendingRead } from "../src/leader/pending-reads.ts";
import type { PendingCommand } from "../src/proposals/proposals.ts";
import type { ReceiveRequest } from "../src/receives/receive-handler.ts";
import { creationOf, ManualLog } from "../src/testing/manual-log.ts";
import { testContext } from "../src/testing/test-context.ts";
import { deliveryBarrierDefaults, diskSpaceDefaults } from "./default-deps.ts";

/** The queue that exists from the start. */
export const QUEUE: QueueId = queueId(1);
/** The limit on commands in flight, above which the leader throttles. */
export const PROPOSED_BYTES_MAX = 1_000;

interface Submitted {
  readonly replies: readonly EngineReply[];
  readonly ticket: Ticket;
}

/** A leader's admission control with a fake log, fake reads and fake receives. */
export class AdmissionBench {
  readonly log: ManualLog;
  readonly proposed: PendingCommand[] = [];
  readonly reads = new Map<number, PendingRead>();
  readonly receives: ReceiveRequest[] = [];
  /** The number of sends that were announced to the waiting receives. */
  expected = 0;
  /** The number of replies that went through the reconciler. */
  reconciled = 0;
  role: SoftState = { role: "leader", leader: nodeId(1), term: term(1) };
  isReady = true;
  isFull = false;
  canHandOver = false;
  /** The room of every node, while space is low. Full disks have none unless this is set. */
  room: DiskRoom | undefined;
  readonly space: DiskSpace = new DiskSpace({
    ...diskSpaceDefaults(),
    room: () => this.room,
    replicas: () => [this.log],
  });
  readonly disk: DiskGuard = new DiskGuard({
    space: this.space,
    disks: this,
    machine: () => this.log.machine,
    metadata: () => this.log.machine,
    proposedBytes: () => this.proposedBytes,
  });
  clusterNow = 0;
  /** Every command that was proposed. */
  readonly commands: Uint8Array[] = [];
  /** The highest feature level that all members support. */
  supportedLevel = 1;
  mayUndo = false;
  proposedBytes = 0;
  read: ReadIndexResult = { ok: true };
  readonly requests: RequestAdmission;
  readonly #context = testContext({
    machine: () => this.log.machine,
    append: (command, _operations, pending) => {
      this.commands.push(command);
      if (pending !== undefined) this.proposed.push(pending);
    },
    supportedLevel: () => this.supportedLevel,
  });

  constructor(level = LEVEL_MIN) {
    this.log = new ManualLog(groupId(0), level);
    this.log.write(creationOf(QUEUE, "orders"));
    this.requests = new RequestAdmission(
      { proposedBytesMax: PROPOSED_BYTES_MAX },
      {
        deletions: { recordLease: () => undefined },
        grants: { mayUndo: () => this.mayUndo },
        barrier: new DeliveryBarrier(deliveryBarrierDefaults(() => this.log.machine)),
        publishes: {
          expect: (_topic, _command, pending) => pending,
          expectFollowUps: (_deliver, pending) => pending,
          read: (_ticket, _topics, serve) => serve(),
          reply: (ticket, reply) => ticket.reply(reply),
        },
        results: { submit: () => undefined, submitBatch: () => undefined },
        raft: { readIndex: () => this.read },
        reads: {
          add: (read) => {
            this.reads.set(this.reads.size, read);
            return this.reads.size - 1;
          },
          remove: (context) => this.reads.delete(context),
        },
        samples: {
          read: () => ({ ageMs: 0, samples: [] }),
          recentFailures: () => undefined,
          countedMs: () => 0,
        },
        receives: {
          roster: { onReport: () => undefined },
          hasStoppedLeasing: () => false,
          submit: (_ticket, request) => this.receives.push(request),
          expectSend: (_queue, _send, pending) => {
            this.expected += 1;
            return pending;
          },
          expectLeaseEnds: (_queue, _leases, pending) => pending,
          watch: () => undefined,
          knows: () => false,
          readBodies: (_refs, done) => done([]),
          waitingFor: () => 0,
          workersOf: () => ({ recent: 0, watching: 0 }),
          work: { execute: () => ({ kind: "no-queue" }), ledMs: () => 0 },
          lastReceiveMs: () => undefined,
        },
        memory: {
          admitsCompletions: true,
          check: () => undefined,
          refuse: () => undefined,
          onSendSettled: () => undefined,
          onSendLost: () => undefined,
        },
        holdCopier: { delays: () => false, watch: (_command, pending) => pending },
        schedules: { reply: (ticket, _command, reply) => ticket.reply(reply) },
        reconciler: {
          reply: (ticket, _queue, reply) => {
            this.reconciled += 1;
            ticket.reply(reply);
          },
        },
        later: (task) => task(),
        role: () => this.role,
        isReady: () => this.isReady,
        proposedBytes: () => this.proposedBytes,
        disk: this.disk,
        clusterNow: () => this.clusterNow,
        ...this.#context,
      },
    );
  }

  get acceptsSends(): boolean {
    return !this.isFull;
  }

  get quorumRoom(): DiskRoom {
    return this.room ?? { roomBytes: 0, segmentBytes: 1 };
  }

  get leaderRoom(): DiskRoom {
    return this.quorumRoom;
  }

  /** Submits a request and returns its ticket and the array that collects its replies. */
  submit(request: EngineRequest, nowMs = 5): Submitted {
    const replies: EngineReply[] = [];
    const reply = (response: EngineReply): void => void replies.push(response);
    const ticket: Ticket = { reply, cancelled: false, origin: 0, receive: 0 };
    this.requests.submit(ticket, request, monotonic(nowMs));
    return { replies, ticket };
  }

  /** Submits a request and returns the error code, rejection reason or kind of its synchronous reply. */
  immediateReply(request: EngineRequest): string | undefined {
    const [reply] = this.submit(request).replies;
    if (reply?.kind === "failed") return reply.code;
    if (reply?.kind === "outcome" && reply.outcome.kind === "rejected") return reply.outcome.reason;
    return reply?.kind;
  }

  command(command: Uint8Array): string | undefined {
    return this.immediateReply({ kind: "command", command });
  }
}
