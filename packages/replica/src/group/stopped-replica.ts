/**
 * What a node keeps of a data replica that a bug has stopped. The state machine may be partly updated, so it is
 * discarded. The files stay as they are, and the node's next process tries them again.
 */
import {
  type Incarnation,
  incarnation,
  type LogIndex,
  logIndex,
  type Term,
  term,
} from "@kqueuey/base";
import type { Raft } from "@kqueuey/raft";
import type { GroupStore } from "@kqueuey/storage";
import type { ReplicaFault } from "../apply/replica-fault.ts";

/** The fault of a stopped replica, and the replica's last Raft state. */
export interface StoppedReplica extends ReplicaFault {
  readonly term: Term;
  readonly incarnation: Incarnation;
  readonly applied: LogIndex;
}

/** Returns the record of a stopped replica. `raft` is undefined if the replica could not be opened. */
export function stoppedReplicaOf(
  fault: ReplicaFault,
  store: GroupStore,
  raft: Raft | undefined,
): StoppedReplica {
  const status = raft?.status();
  const state = status ?? store.recovered.hardState;
  return {
    term: state?.term ?? term(0),
    incarnation: state?.incarnation ?? incarnation(0),
    applied: status?.applied ?? logIndex(0),
    ...fault,
  };
}
