/** The list of all checkers of a simulated run. */
import type { Auditor } from "../auditor/auditor.ts";
import { AuditedDeadLetters } from "./audited-dead-letters.ts";
import { AuditedDelays } from "./audited-delays.ts";
import { AuditedMoves } from "./audited-moves.ts";
import { BackupInstant } from "./backup-instant.ts";
import type { CalmPeriods } from "./calm-periods.ts";
import { HISTORY_CHECKS } from "./check-history.ts";
import type { Checker } from "./checker.ts";
import { ClusterTime } from "./cluster-time.ts";
import { Counters } from "./counters.ts";
import { CrossGroupMessages } from "./cross-group-messages.ts";
import { FifoOrder } from "./fifo-order.ts";
import { GroupLock } from "./group-lock.ts";
import { GroupTurns } from "./group-turns.ts";
import { HistoryChecker } from "./history-checker.ts";
import { InheritedRetention } from "./inherited-retention.ts";
import { LeaseExpiry } from "./lease-expiry.ts";
import { LinearizableReads } from "./linearizable-reads.ts";
import { liveLease } from "./live-lease.ts";
import { LogMatching } from "./log-matching.ts";
import { LongPolls } from "./long-polls.ts";
import { ManagedQueues } from "./managed-queues.ts";
import { Membership } from "./membership.ts";
import { MessageFate } from "./message-fate.ts";
import { NeededReplicas } from "./needed-replicas.ts";
import { NoDisruption } from "./no-disruption.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { OneLeaderPerTerm } from "./one-leader-per-term.ts";
import { OneLeaseAtATime } from "./one-lease-at-a-time.ts";
import { PartitionOrder } from "./partition-order.ts";
import { PartitionedAttempts } from "./partitioned-attempts.ts";
import { PartitionedDepth } from "./partitioned-depth.ts";
import { PartitionedSends } from "./partitioned-sends.ts";
import { PausedQueues } from "./paused-queues.ts";
import { Probation } from "./probation.ts";
import { PurgeOnce } from "./purge-once.ts";
import { QuietFirst } from "./quiet-first.ts";
import { ReceiveAttempts } from "./receive-attempts.ts";
import { Responses } from "./responses.ts";
import { RestoredBackup } from "./restored-backup.ts";
import { SafeRestart } from "./safe-restart.ts";
import { SourceCounts } from "./source-counts.ts";
import { StateEquality } from "./state-equality.ts";
import { StatusSampler } from "./status-sampler.ts";

/** What the checkers need to know about the run in advance. */
export interface CheckerOptions {
  /** True if no fault changes a wall clock or destroys data on a disk. */
  readonly keepsTime: boolean;
  /** Returns the cluster time of a data group's leader. */
  readonly leaderTime?: () => number | undefined;
}

/** Creates the checkers of one Raft group. They are notified of each event in this order. */
export function checkersOfGroup(auditor: Auditor, options: CheckerOptions): Checker[] {
  return [
    // This checker must be first: it feeds the auditor, whose model the others compare with.
    new LogMatching(auditor),
    new OneLeaderPerTerm(),
    new NoDisruption(),
    new ClusterTime(options.keepsTime, options.leaderTime),
    new StateEquality(),
    new Counters(auditor),
    new SourceCounts(auditor),
    new StatusSampler(new Probation(), auditor),
    new StatusSampler(new Membership(), auditor),
    new Responses(auditor),
    new MessageFate(auditor),
    new OneLeaseAtATime(auditor),
    new LeaseExpiry(auditor),
    new AuditedDelays(auditor),
    new AuditedDeadLetters(auditor),
    new ManagedQueues(auditor),
    new InheritedRetention(auditor),
    new AuditedMoves(auditor),
    new FifoOrder(auditor),
    new GroupLock(auditor),
    new QuietFirst(auditor),
    new GroupTurns(auditor),
    new ReceiveAttempts(auditor),
    new LinearizableReads(auditor),
  ];
}

/** Creates the checkers that read the history of all calls, whichever group they were sent to. */
export function historyCheckers(): Checker[] {
  return [liveLease, ...HISTORY_CHECKS].map((check) => new HistoryChecker(check));
}

/** Creates the checkers that only a cluster with data groups needs. */
export function crossGroupCheckers(groups: ObservedGroups): Checker[] {
  return [
    new CrossGroupMessages(groups),
    new NeededReplicas(groups),
    new SafeRestart(groups),
    new PurgeOnce(groups),
    new PausedQueues(),
    new BackupInstant(groups),
    new RestoredBackup(groups),
  ];
}

/** Creates the checkers that only a run with partitioned queues needs. */
export function partitionCheckers(groups: ObservedGroups, calm: CalmPeriods): Checker[] {
  return [
    new PartitionedSends(groups),
    new PartitionOrder(groups),
    new PartitionedDepth(groups),
    new PartitionedAttempts(groups, calm),
    new LongPolls(groups, calm),
  ];
}
