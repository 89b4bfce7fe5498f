/** Connects the components that carry a node's calls to their leaders, and its peers' frames to their handlers. */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { NodeConfig, NodeEvents } from "../api/node-config.ts";
import type { EnginePorts } from "../api/ports.ts";
import type { BackupCoordinator } from "../backup/backup-coordinator.ts";
import type { ResponseBudget } from "../budgets/response-budget.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { Migration } from "../migration/migration.ts";
import type { PeerRepair } from "../repair/peer-repair.ts";
import { CommandStager } from "../routing/command-stager.ts";
import { FrameDispatcher } from "../routing/frame-dispatcher.ts";
import type { GroupTable } from "../routing/group-table.ts";
import { Router } from "../routing/router.ts";
import type { Startup } from "../startup/startup.ts";
import type { IdleDetector } from "./idle-detector.ts";
import type { NodePeers } from "./node-peers.ts";
import type { ReplicaSet } from "./replica-set.ts";

/** The part of the node engine that routing reads. */
interface RoutingNode {
  readonly backups: BackupCoordinator;
  readonly groups: GroupTable;
  readonly health: ClusterHealth;
  readonly isMetadataCurrent: boolean;
  leaderOf(group: GroupId): NodeId | 0;
}

/** The engine's internal components. Those that it creates after the routing are functions. */
interface NodeRoutingDeps {
  readonly ports: EnginePorts;
  readonly events: NodeEvents;
  readonly idle: IdleDetector;
  readonly peers: NodePeers;
  readonly replicas: ReplicaSet;
  readonly migration: Migration;
  readonly responseBudget: ResponseBudget;
  readonly repair: () => PeerRepair;
  readonly startup: () => Startup;
}

interface NodeRouting {
  readonly stager: CommandStager;
  readonly router: Router;
  readonly dispatcher: FrameDispatcher;
}

/** Creates the routing components of a node. */
export function createNodeRouting(
  config: NodeConfig,
  node: RoutingNode,
  deps: NodeRoutingDeps,
): NodeRouting {
  const { ports, events, peers, replicas, migration, responseBudget } = deps;
  const { links } = peers;
  const stager = new CommandStager({
    links,
    id: config.id,
    bytesMax: config.limits.proposedBytesMax,
    replica: (group) => replicas.get(group),
  });
  const router = new Router(
    { timeoutMs: config.requestTimeoutMs, callsMax: config.callsMax },
    {
      id: config.id,
      links,
      features: peers.features,
      stager,
      random: ports.random,
      replica: (group) => replicas.get(group),
      isMetadataCurrent: () => node.isMetadataCurrent,
      isCutOffFrom: (group) => node.health.isolation.isCutOffFrom(node.leaderOf(group)),
      isStopped: (group) => node.groups.isStopped(group, replicas.layout),
      mustWait: (request) => migration.delays(request),
      completed: (reply) => deps.idle.recordReply(reply),
      reportedLeader: (group) => node.groups.leaderOf(group),
      send: (to, frame, urgency) => ports.net.send(to, "main", frame, urgency),
      released: (records) => {
        ports.buffers?.endLoan(records);
        responseBudget.release(records);
      },
      served: (call) => events.served(call),
    },
  );
  const dispatcher = new FrameDispatcher({
    buffers: ports.buffers,
    router,
    health: node.health,
    memoryMonitor: replicas.memoryMonitor,
    features: peers.features,
    peers: peers.statuses,
    addressBook: peers.addressBook,
    repair: deps.repair,
    replica: (group) => replicas.get(group),
    suspended: replicas.suspended,
    isOfOtherEra: (peer, group) => replicas.isOfOtherEra(peer, group),
    onBackupMessage: (from, group, message) => node.backups.onFrame(from, group, message),
    greeted: (from, frame) => deps.startup().greeted(from, frame),
    groupsReported: (from, frame) => {
      peers.groupReporter.onReport(from, frame);
      router.observeLeaders();
    },
    statusReceived: () => replicas.reportLostEntries(),
    reportUnknownKind: (from, of, kind) => peers.reportUnknownKind(from, of, kind),
  });
  return { stager, router, dispatcher };
}
