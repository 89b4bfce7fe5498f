/** What the leader of a group needs from the node that it runs on. */

import type { BufferPool, Crc32, GroupId, NodeId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { EmptyReceiveEvents } from "../api/empty-receive.ts";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { CopyPermission, MessageFilter, SliceRunner } from "../api/ports.ts";
import type { MemoryMonitor } from "../budgets/memory-monitor.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import type { SharedBudgets } from "../budgets/shared-budgets.ts";
import type { PausedQueues } from "../receives/paused-queues.ts";
import type { TickSource } from "../schedules/tick-source.ts";

/** The collaborators and callbacks that the node engine supplies to a leader. */
export interface LeaderNode extends EmptyReceiveEvents {
  /** Reads the message bodies for a response. The read waits while the memory budget for responses is exhausted. */
  readonly readResponseBodies: BudgetedRead;
  readonly paused: PausedQueues;
  readonly budgets: SharedBudgets;
  readonly memoryMonitor: MemoryMonitor;
  readonly ticks: TickSource;
  /** The lowest feature level at which the group serves requests. */
  readonly levelMin: number;
  /**
   * Releases the memory that these body records occupied in the response budget. Unlike `NodeEngine.released`, it must
   * not return them to the buffer pool, because inspections and replies without their lost messages still read them.
   */
  released(records: readonly Uint8Array[]): void;
  /**
   * Schedules `task` for the engine's next run. I/O completions use it so that they never run replica code directly.
   */
  later(task: () => void): void;
  /** Sends a request to the leader of any group. `done` is called once, possibly synchronously. */
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void;
  /** Returns this node's copy of group 0, which may be stale. */
  metadata(): QueueMachine | undefined;
  readonly acceptsCopies: CopyPermission;
  readonly filterMessage: MessageFilter;
  readonly runInSlices: SliceRunner;
  /** Returns true if the peer supports the named feature of `wire/features.ts`. */
  understands(peer: NodeId, feature: string): boolean;
  readonly crc32: Crc32;
  readonly buffers: BufferPool | undefined;
  /** Returns cryptographically random bytes. */
  randomBytes(count: number): Uint8Array;
}
