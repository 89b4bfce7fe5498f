/** The parts of a node that serve the calls of its edges. */
import type { NodeEngine } from "@kqueuey/replica";
import type { AdminRouteHandler } from "../../api/admin/admin-service.ts";
import type { BackupHandler } from "../../api/admin/backup-handler.ts";
import type { AccessControl } from "../../auth/access-control.ts";
import type { Broker } from "../../broker/broker.ts";
import type { ClusterSettings } from "../../broker/settings/cluster-settings.ts";
import type { Host } from "../../host/host-port.ts";
import type { Guard } from "../../http/guard.ts";
import type { Routes } from "../../http/router.ts";
import type { ClusterDirectory } from "../../members/cluster-directory.ts";
import type { CallLog } from "../../observe/call-log.ts";
import type { Logger } from "../../observe/log.ts";
import type { CallMetrics } from "../../observe/metrics/call-metrics.ts";

/** The handlers of the HTTP requests that an edge does not serve itself. All of them check the caller's rights. */
export interface ProxiedHandlers {
  /** The routes of the administration and health endpoints and of the console. */
  readonly nodeRoutes: Routes["requests"];
  readonly adminRoute: AdminRouteHandler;
  readonly backup: { readonly guard: Guard; readonly handle: BackupHandler };
}

/** What the edges use of their node. */
export interface NodeServices extends ProxiedHandlers {
  readonly host: Host;
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
  readonly access: AccessControl;
  /** The broker that authorizes its calls. It does not measure them, because the edge does that. */
  readonly broker: Broker;
  readonly calls: CallMetrics;
  readonly logger: Logger;
  readonly callLog: CallLog | undefined;
  clientUrl(): string;
  directory(): ClusterDirectory;
}
