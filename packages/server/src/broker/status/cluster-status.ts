/** Implements `clusterStatus` from what this node knows, so that it also works while the cluster has no leader. */

import type { NodeEngine } from "@kqueuey/replica";
import { DRAINED, METADATA_GROUP } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import { parseNodeInfo } from "../../host/node-info.ts";
import type { ClusterStatus } from "../broker.ts";
import { clusterIdentity } from "../settings/cluster-identity.ts";
import type { ClusterSettings } from "../settings/cluster-settings.ts";
import { lastBackup } from "../settings/last-backup.ts";
import { zoneOf } from "../settings/zone-settings.ts";
import { clusterHealth, knowledgeOf } from "./group-health.ts";

/** Dependencies of `readClusterStatus`. */
export interface ClusterStatusDeps {
  readonly clusterId: string;
  readonly settings: ClusterSettings;
  readonly host: Host;
}

/** Returns the cluster's state as this node sees it. */
export function readClusterStatus(
  engine: NodeEngine,
  deps: ClusterStatusDeps,
  pausedQueues: readonly string[],
): ClusterStatus {
  const role = engine.replica(METADATA_GROUP)?.role;
  const reports = engine.reports(deps.host.monotonicMs());
  const addresses = new Map(engine.members.map(({ id, address }) => [id, address]));
  return {
    clusterId: deps.clusterId,
    leader: role === undefined || role.leader === 0 ? undefined : role.leader,
    term: role?.term ?? 0,
    pausedQueues,
    level: engine.replica(METADATA_GROUP)?.machine.level ?? 1,
    identity: clusterIdentity(deps.settings),
    lastBackup: lastBackup(deps.settings),
    ...clusterHealth(knowledgeOf(engine, reports)),
    nodes: reports.map((report) => ({
      id: report.id,
      role: report.role,
      clientUrl: report.clientUrl,
      peerAddress: addresses.get(report.id) ?? "",
      appliedIndex: report.applied,
      healthy: report.healthy,
      drained: deps.settings.get(DRAINED + report.id) !== undefined,
      conditions: report.conditions ?? [],
      ...parseNodeInfo(report.nodeInfo),
      zone: zoneOf(deps.settings, report.id),
    })),
  };
}
