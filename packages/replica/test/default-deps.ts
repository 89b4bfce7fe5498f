/**
 * The collaborators that most unit tests do not care about. Each function returns neutral values for one interface,
 * which a test spreads in front of the members that it controls.
 */
import { groupId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { EnginePorts } from "../src/api/ports.ts";
import type { MemoryMonitorDeps } from "../src/budgets/memory-monitor.ts";
import { Arrivals } from "../src/courier/arrivals.ts";
import type { DeliveryBarrierDeps } from "../src/courier/delivery-barrier.ts";
import { FollowUpRuns } from "../src/courier/follow-up-runs.ts";
import { TopicFollowUps, type TopicFollowUpsDeps } from "../src/courier/topic-follow-ups.ts";
import type { DiskSpaceDeps } from "../src/health/disk-space.ts";
import type { GroupReadinessDeps } from "../src/health/group-readiness.ts";
import type { StatusReporterDeps } from "../src/health/status-reporter.ts";
import type { PeerRepairDeps } from "../src/repair/peer-repair.ts";
import type { FrameDispatcherDeps } from "../src/routing/frame-dispatcher.ts";
import type { RouterDeps } from "../src/routing/router.ts";
import type { IncomingSnapshotDeps } from "../src/snapshot/incoming-snapshot.ts";
import type { OpenReplicaOptions } from "../src/startup/open-replica.ts";

/** A healthy node with fast links, to which no peer reports a leader. */
export function routerDefaults() {
  return {
    links: { isBusy: false, isReceiving: () => false },
    features: { hasReported: () => true, understands: () => true },
    stager: { take: () => false },
    reportedLeader: () => undefined,
    isMetadataCurrent: () => true,
    isCutOffFrom: () => false,
    isStopped: () => false,
    mustWait: () => false,
    completed: () => undefined,
    served: () => undefined,
  } satisfies Partial<RouterDeps>;
}

export function frameDispatcherDefaults() {
  return {
    buffers: undefined,
    suspended: { onSnapshotMessage: () => undefined },
    isOfOtherEra: () => false,
  } satisfies Partial<FrameDispatcherDeps>;
}

export function memoryMonitorDefaults() {
  return {
    voters: () => undefined,
    isConnected: () => true,
  } satisfies Partial<MemoryMonitorDeps>;
}

/** A node with ample space and no queues. */
export function diskSpaceDefaults() {
  return {
    room: () => undefined,
    storage: () => undefined,
    partitionsOf: () => undefined,
    replicas: () => [],
  } satisfies Partial<DiskSpaceDeps>;
}

export function groupReadinessDefaults() {
  return {
    isGroupStopped: () => false,
    isReplicaStopped: () => false,
    whyReplicaIsBehind: () => undefined,
  } satisfies Partial<GroupReadinessDeps>;
}

export function statusReporterDefaults() {
  return {
    diskSpace: { hasUrgentChange: false, hasReport: false, takeReport: () => undefined },
    lineage: () => "",
    identity: () => undefined,
    sent: () => undefined,
  } satisfies Partial<StatusReporterDeps>;
}

export function peerRepairDefaults() {
  return {
    links: { isReceiving: () => false },
  } satisfies Partial<PeerRepairDeps>;
}

export function incomingSnapshotDefaults() {
  return {
    didNotFit: () => undefined,
    log: () => undefined,
  } satisfies Partial<IncomingSnapshotDeps>;
}

export function openReplicaDefaults() {
  return {
    log: undefined,
    onFault: undefined,
    limit: { admitsUnit: () => true, admitsArchive: () => true },
  } satisfies Partial<OpenReplicaOptions>;
}

/** Every subscription matches, every queue accepts copies, and the filters run without a pause. */
export function topicPortDefaults() {
  return {
    acceptsCopies: () => true,
    filterMessage: () => () => true,
    runInSlices: (steps, done) => {
      for (let isDone = false; !isDone;) isDone = steps.next().done === true;
      done(false);
    },
  } satisfies Partial<EnginePorts>;
}

/** A leader whose node has no replica of group 0, and so knows no topic. */
export function topicFollowUpsDefaults(machine: () => QueueMachine): TopicFollowUpsDeps {
  const node: ReturnType<TopicFollowUpsDeps["node"]> = {
    ...topicPortDefaults(),
    crc32: () => 0,
    metadata: () => undefined,
    call: () => undefined,
    later: (task) => task(),
  };
  return { node: () => node, machine, nowMs: () => 0 };
}

/** Returns the dependencies of a leader with a constant clock and no completed transfers between groups. */
export function deliveryBarrierDefaults(machine: () => QueueMachine): DeliveryBarrierDeps {
  const node = { metadata: () => undefined };
  const courier = {
    arrivals: new Arrivals(machine),
    followUpRuns: new FollowUpRuns({ group: groupId(0), node, machine }),
  };
  const followUps = new TopicFollowUps(topicFollowUpsDefaults(machine));
  return { machine, followUps, courier: () => courier, nowMs: () => 0 };
}
