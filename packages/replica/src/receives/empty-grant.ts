/** The response to a receive that gets no messages. It is built only here, so that every one reports its reason. */
import { clusterTime, duration } from "@kqueuey/base";
import type { GrantedOutcome, QueueId, QueueMachine, QueueView } from "@kqueuey/queue";
import type { EmptyReason, EmptyReceive } from "../api/empty-receive.ts";
import type { Granted } from "../api/engine-request.ts";

/** Writes the reason for an empty response to the log output. It is undefined unless debug logging is on. */
export type EmptyReporter = ((queue: QueueId, reason: EmptyReason) => void) | undefined;

/** What a leader knows about a queue, apart from its state machine. */
interface LeaderState {
  readonly isPaused: boolean;
  /** Whether other receives wait for the queue's messages or have reserved them. */
  readonly hasOtherReceives: boolean;
}

/** Builds the response for a grant without messages, and reports its reason. */
export function emptyReply(
  grant: GrantedOutcome,
  reason: EmptyReason,
  report: EmptyReporter,
): Granted {
  report?.(grant.queueId, reason);
  return { kind: "granted", grant, records: [], checked: true };
}

/** Builds the grant of a receive that ends without going through the log. */
export function emptyGrant(queue: QueueId, pacing?: GrantedOutcome["pacing"]): GrantedOutcome {
  return {
    kind: "granted",
    queueId: queue,
    replayed: false,
    grantFirst: 0,
    grantCount: 0,
    count: 0,
    leaseMs: duration(0),
    nowMs: clusterTime(0),
    sequences: new Float64Array(0),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: new Float64Array(0),
    deadlines: new Float64Array(0),
    receiveCounts: new Uint32Array(0),
    firstReceived: new Float64Array(0),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
    ...(pacing !== undefined && { pacing }),
  };
}

/** Describes an empty response of a leader. It replaces `no-messages` with the cause if messages were withheld. */
export function describeEmptyReceive(
  machine: QueueMachine,
  queue: QueueId,
  reason: EmptyReason,
  leader: LeaderState,
): EmptyReceive {
  const view = machine.describe(queue);
  if (view === undefined) return { queue: undefined, reason };
  const { name, available, inFlight, delayed } = view;
  const cause = reason === "no-messages" ? findCause(machine, view, leader) : reason;
  return { queue: name, reason: cause, available, inFlight, delayed };
}

function findCause(machine: QueueMachine, view: QueueView, leader: LeaderState): EmptyReason {
  if (leader.isPaused) return "paused";
  if (machine.receivable(view.id) > 0) return leader.hasOtherReceives ? "reserved" : "no-messages";
  if (view.available === 0) return "no-messages";
  const isFifo = view.attributes.fifo !== undefined;
  return isFifo && !machine.jobs.isLimited(view.id) ? "groups-blocked" : "limited";
}
