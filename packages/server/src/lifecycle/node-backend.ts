/**
 * The part of a node's client port that needs no socket: its broker behind access control and the call metrics. A real
 * node, an in-process cluster and the simulator all assemble it here, each with its own host.
 */
import type { NodeEngine } from "@kqueuey/replica";
import type { ApiBackend } from "../api/api-backend.ts";
import { openPartitionsOf } from "../api/rpc/leader-hint.ts";
import type { StreamNode } from "../api/rpc/stream/stream-context.ts";
import { AuditQueue } from "../auth/audit/audit-queue.ts";
import { createCopyPermission } from "../auth/copy-permission.ts";
import { guardBroker } from "../auth/guarded-broker.ts";
import type { NodeAccess } from "../auth/node-access.ts";
import type { Broker } from "../broker/broker.ts";
import { servedLevel } from "../broker/calls/call-engine.ts";
import { createEngineBroker, type EngineBrokerDeps } from "../broker/engine-broker.ts";
import { clusterIdentity } from "../broker/settings/cluster-identity.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import type { ServerConfig } from "../config/spec.ts";
import type { NodeServices, ProxiedHandlers } from "../edge/node/node-services.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { nodeDigests } from "../host/digests.ts";
import type { Host } from "../host/host-port.ts";
import { DirectoryTracker } from "../members/cluster-directory.ts";
import type { CallLog } from "../observe/call-log.ts";
import type { Logger } from "../observe/log.ts";
import { CallMetrics } from "../observe/metrics/call-metrics.ts";

/** Dependencies of `NodeBackend`. */
export interface NodeBackendDeps extends Pick<StreamNode, "clientUrl" | "leaderUrl"> {
  readonly host: Host;
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
  readonly access: Pick<NodeAccess, "access" | "keys">;
  readonly logger: Logger;
  readonly callLog: CallLog | undefined;
  /** The settings in which the broker of an in-process cluster differs from that of a server. */
  readonly brokerOptions: Pick<EngineBrokerDeps, "hasSimulatedTime"> &
    Partial<Pick<EngineBrokerDeps, "snsIdentity">>;
}

/** Wires a node's engine to what its APIs and its edges call. */
export class NodeBackend {
  /** The broker without authorization checks, for the node's own calls. */
  readonly internalBroker: Broker;
  /** The owner starts and stops it. */
  readonly directory: DirectoryTracker;
  readonly api: ApiBackend;
  readonly services: Omit<NodeServices, keyof ProxiedHandlers>;
  readonly #stopping = new AbortController();

  constructor(config: ServerConfig, deps: NodeBackendDeps) {
    const { host, engine, settings, logger, callLog, clientUrl, leaderUrl } = deps;
    const { clusterId, auditQueue, sqsRegion: region, sqsAccount: account, sqsUrl } = config;
    const { access } = deps.access;
    const stopping = this.#stopping.signal;
    this.internalBroker = createEngineBroker(engine, {
      ...{ host, clusterId, settings, auditQueue },
      snsIdentity: () => ({ region, account, baseUrl: sqsUrl ?? clientUrl() }),
      crc32: nodeCrc32,
      acceptsCopies: createCopyPermission(config),
      isStopping: () => stopping.aborted,
      ...deps.brokerOptions,
    });
    if (auditQueue !== undefined) {
      access.audit.sink = new AuditQueue(auditQueue, this.internalBroker, logger, host).enqueue;
    }
    const broker = guardBroker(this.internalBroker, access);
    const onRefusal = callLog?.refusals.onRefusal;
    const calls = new CallMetrics(host.monotonicMs, callLog, onRefusal);
    this.directory = new DirectoryTracker({ host, engine, settings });
    const directory: NodeServices["directory"] = () => this.directory.current;
    this.services = {
      host,
      engine,
      settings,
      access,
      broker,
      calls,
      logger,
      callLog,
      clientUrl,
      directory,
    };
    this.api = {
      ...{ config, host, access, stopping, onRefusal },
      broker: calls.measure(broker),
      digests: nodeDigests,
      node: {
        ...{ clientUrl, leaderUrl, directory },
        partitionsOf: (queue) => openPartitionsOf(engine, queue),
        featureLevel: () => servedLevel(engine),
        whenResponsive: undefined,
      },
      identify: (credentials) => access.connectionCallerOf(credentials),
      identity: () => clusterIdentity(settings),
      onFault: (event, fields) => logger.error(event, fields),
    };
  }

  /** Ends streaming responses, and keeps new polls from waiting. */
  beginShutdown(): void {
    this.#stopping.abort();
  }
}
