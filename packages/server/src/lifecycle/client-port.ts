/**
 * The node's client port, which serves the SQS API, the native API (including its WebSocket stream), the admin and
 * health endpoints and the web console. Its connection limit depends on the configuration and on the process's file
 * descriptor limit.
 */
import { randomUUID } from "node:crypto";
import type { MonotonicMs } from "@kqueuey/base";
import { NODE_HEADER, STREAM_PATH } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import { ACCESS_PATH_PREFIX, createAccessHandler } from "../api/admin/access-handler.ts";
import { type GuardedHandler, registerAdminService } from "../api/admin/admin-service.ts";
import { createBackupHandler, createBackupRecordHandler } from "../api/admin/backup-handler.ts";
import {
  CONSOLE_FOLDERS,
  createConsoleHandler,
  isConsoleRequest,
} from "../api/admin/console-handler.ts";
import { forwardToLeader, forwardToNamedNode } from "../api/admin/forwarding.ts";
import { createHealthHandlers } from "../api/admin/health.ts";
import { createLostHandler } from "../api/admin/lost-messages-handler.ts";
import {
  createJoinHandler,
  createMembersHandler,
  type MembersHandlerDeps,
} from "../api/admin/members-handler.ts";
import { createMetricsHandler } from "../api/admin/metrics.ts";
import type { PeerRelay } from "../api/admin/peer-relay.ts";
import { wrongClusterRoute } from "../api/admin/wrong-cluster-route.ts";
import { createConnectHandler, RPC_PATH_PREFIX } from "../api/rpc/connect-handler.ts";
import { openPartitionsOf } from "../api/rpc/leader-hint.ts";
import { StreamEndpoint } from "../api/rpc/stream-endpoint.ts";
import { SQS_LIMITS } from "../api/sqs/limits.ts";
import { createSqsApi } from "../api/sqs/sqs-api.ts";
import { withSqsRoutes } from "../api/sqs/sqs-routes.ts";
import { AuditQueue } from "../auth/audit/audit-queue.ts";
import { auditAdmissions, auditMutations } from "../auth/audit/http-audit.ts";
import { auditJoins, auditMembership } from "../auth/audit/membership-audit.ts";
import { guardBroker } from "../auth/guarded-broker.ts";
import type { NodeAccess } from "../auth/node-access.ts";
import { type GuardedPath, PATH_PERMISSIONS } from "../auth/required-permissions.ts";
import type { Broker } from "../broker/broker.ts";
import { EngineBroker } from "../broker/engine-broker.ts";
import { clusterHealth, knowledgeOf } from "../broker/group-health.ts";
import { CATALOGUE } from "../broker/queue-directory.ts";
import { clusterIdentity } from "../broker/settings/cluster-identity.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import { builtFiles } from "../host/built-files.ts";
import { nodeClock } from "../host/clock.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import { connectionsFor, descriptorsMax } from "../host/descriptors.ts";
import { nodeDigests } from "../host/digests.ts";
import { CrossOriginPolicy } from "../http/cross-origin.ts";
import type { PlainHandler, RequestHead } from "../http/exchange.ts";
import { credentialsOf, type Guard, guardPlain, guardRaw, guardUpgrade } from "../http/guard.ts";
import { type Certificate, createListener, type Listener } from "../http/listener.ts";
import type { NodeHandler } from "../http/node-types.ts";
import { Origins } from "../http/origin.ts";
import {
  exactPath,
  type PlainRoute,
  pathPrefix,
  type RawRoute,
  type Routes,
} from "../http/router.ts";
import { type ClusterDirectory, DirectoryTracker } from "../members/cluster-directory.ts";
import type { Members } from "../members/members.ts";
import type { CallLog } from "../observe/call-log.ts";
import { type Conditions, DESCRIPTOR_LIMIT_ADVICE } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";
import { CallMetrics } from "../observe/metrics/call-metrics.ts";
import { memoryBudgetOf } from "../observe/metrics/memory-budget.ts";
import { type MetricSources, renderNodeMetrics } from "../observe/metrics/node-metrics.ts";

type HealthSources = Parameters<typeof createHealthHandlers>[0];

/** The paths whose audit records name a node. */
const MEMBERSHIP_AUDITS: Partial<Record<GuardedPath, typeof auditMutations>> = {
  "/members": auditMembership,
  "/join": auditJoins,
};

/** Dependencies of `ClientPort`. */
export interface ClientPortDeps {
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
  readonly members: Members;
  readonly relay: PeerRelay;
  readonly conditions: Conditions;
  readonly access: Pick<NodeAccess, "access" | "keys">;
  readonly certificate: Certificate | undefined;
  readonly logger: Logger;
  readonly callLog?: CallLog;
  readonly health: Omit<HealthSources, "nodeId">;
  /** The metric sources that belong to other components of the node. */
  readonly facts: Pick<
    MetricSources,
    "version" | "syncTimes" | "commitTimes" | "isPeerUp" | "freeBytes"
  >;
  /** The client URL of this node. `leaderUrl` returns that of the leader of a queue's group or of group 0. */
  clientUrl(): string;
  leaderUrl(queue?: string, key?: string | number): string | undefined;
  /** Called when accepting a connection fails. */
  onAcceptError(error: Error): void;
}

/** Wires the broker, authentication and API handlers to one HTTP listener. */
export class ClientPort {
  readonly #config: ServerConfig;
  readonly #deps: ClientPortDeps;
  readonly #calls: CallMetrics;
  readonly #stopping = new AbortController();
  /** The broker without authorization checks, for the node's own calls. */
  readonly #internalBroker: Broker;
  readonly #broker: Broker;
  readonly #origins: Origins;
  readonly #directory: DirectoryTracker;
  readonly #stream: StreamEndpoint;
  readonly #listener: Listener;
  #streamStopped: Promise<void> | undefined;

  constructor(config: ServerConfig, deps: ClientPortDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#calls = new CallMetrics(() => nodeClock.monotonicMs(), deps.callLog);
    this.#internalBroker = this.#makeBroker();
    const { access } = deps.access;
    this.#broker = this.#calls.measure(guardBroker(this.#internalBroker, access));
    const { auditQueue } = config;
    if (auditQueue !== undefined) {
      access.audit.sink = new AuditQueue(auditQueue, this.#internalBroker, deps.logger).enqueue;
    }
    this.#origins = new Origins(config.trustedProxies);
    const { engine, settings } = deps;
    const monotonicMs = (): MonotonicMs => nodeClock.monotonicMs();
    this.#directory = new DirectoryTracker({ engine, settings, monotonicMs });
    this.#stream = this.#makeStream();
    this.#listener = this.#makeListener();
  }

  /** Uses this certificate for new connections. */
  renew(certificate: Certificate): void {
    this.#listener.renew(certificate);
  }

  /** Starts listening and returns the port number. */
  async open(): Promise<number> {
    const { port } = await this.#listener.listen();
    this.#directory.start();
    return port;
  }

  /** Tells stream clients to reconnect to another node. */
  goAway(): void {
    this.#stopping.abort();
    this.#stream.goAway("this node is stopping");
  }

  /**
   * Stops accepting connections and aborts unfinished requests after `graceMs`. A later call may shorten the grace
   * period.
   */
  async close(graceMs: number): Promise<void> {
    this.#directory.stop();
    this.#streamStopped ??= this.#stream.stop(graceMs);
    await Promise.all([this.#listener.stop(graceMs), this.#streamStopped]);
  }

  #makeBroker(): Broker {
    const { clusterId } = this.#config;
    return new EngineBroker(this.#deps.engine, {
      clusterId,
      crc32: nodeCrc32,
      monotonicMs: () => nodeClock.monotonicMs(),
      wallMs: () => nodeClock.nowMs(),
      isStopping: () => this.#stopping.signal.aborted,
      settings: this.#deps.settings,
    });
  }

  #exposeMetrics(queuesMax: number, names: readonly string[]): Promise<Buffer> {
    const { engine, facts, health } = this.#deps;
    const { nodeId } = this.#config;
    const all: MetricSources = {
      ...facts,
      engine,
      calls: this.#calls,
      peers: engine.members.map(({ id }) => id).filter((id) => id !== nodeId),
      monotonicMs: () => nodeClock.monotonicMs(),
      conditions: () => health.conditions?.() ?? [],
      unreadyReason: () => health.unreadyReason(),
      connections: () => this.#listener.connections,
      longestIterationMs: () => health.longestIteration().wallMs,
      memoryBudgetBytes: memoryBudgetOf(this.#config),
    };
    return renderNodeMetrics(all, queuesMax, names);
  }

  #makeStream(): StreamEndpoint {
    const { clusterId, nodeId } = this.#config;
    const { clientUrl, engine, leaderUrl, logger } = this.#deps;
    const featureLevel = (): number => engine.replica(CATALOGUE)?.machine.level ?? 1;
    const directory = (): ClusterDirectory => this.#directory.current;
    const partitionsOf = (queue: string): number => openPartitionsOf(engine, queue);
    return new StreamEndpoint(this.#broker, {
      node: { clusterId, nodeId, clientUrl, leaderUrl, partitionsOf, featureLevel, directory },
      onFault: (error, method, requestId) =>
        logger.error("rpc.fault", { requestId, method, error }),
    });
  }

  #makeListener(): Listener {
    const { clientListen, requestBodyBytesMax: bodyBytesMax, trustedProxies } = this.#config;
    const { certificate, conditions, logger, onAcceptError } = this.#deps;
    const connectionsMax = this.#connectionsMax();
    return createListener(
      {
        ...clientListen,
        trustedProxies,
        crossOrigin: this.#crossOriginPolicy(),
        ...(certificate === undefined ? {} : { certificate }),
        allowsPlaintext: this.#config.tlsOptional,
        limits: { connectionsMax, bodyBytesMax },
        onFailure: (error, head) => logger.error("http.fault", { path: head.path, error }),
        onConnectionRefused: () => conditions.record("connections.refused", { connectionsMax }),
        onAcceptError,
      },
      this.#routes(),
    );
  }

  #crossOriginPolicy(): CrossOriginPolicy {
    const { allowedOrigins = [], clientListen, clientUrl, peers, sqsUrl } = this.#config;
    const { access } = this.#deps.access;
    const urls = [clientUrl, sqsUrl, ...peers.map((peer) => peer.clientUrl)];
    return new CrossOriginPolicy({
      allowedOrigins,
      ownUrls: urls.filter((url) => url !== undefined),
      listensOnLoopback: isLoopback(clientListen.host),
      isOpen: () => access.auth !== "all",
    });
  }

  #routes(): Routes {
    const { health, logger } = this.#deps;
    const { access } = this.#deps.access;
    const { nodeId, requestBodyBytesMax } = this.#config;
    const admin = this.#adminHandlers();
    const adminService = { handlers: this.#serviceHandlers(admin), leader: this.#leader };
    const rpc = createConnectHandler(this.#broker, {
      bodyBytesMax: requestBodyBytesMax,
      bodyBytesInFlightMax: RPC_BODY_BYTES_MAX,
      stopping: this.#stopping.signal,
      registerMore: (router, run) => registerAdminService(router, run, adminService),
      onFault: (error, method, requestId) =>
        logger.error("rpc.fault", { requestId, method, error }),
      // Streaming responses are long-lived, so the caller is authenticated again for each message.
      identify: (request) => access.connectionCallerOf(credentialsOf(request, this.#origins)),
    });
    const stream = guardUpgrade(
      STREAM_PATH,
      (request) => access.connectionCallerOf(credentialsOf(request, this.#origins)),
      (caller, ...upgrade) => this.#stream.upgrade(...upgrade, caller),
    );
    const { settings } = this.#deps;
    const identity = (): string | undefined => clusterIdentity(settings);
    const probes = createHealthHandlers({ nodeId, identity, ...health }, this.#internalBroker);
    const handlers = new Map<GuardedPath, PlainHandler | NodeHandler>([...probes, ...admin]);
    return {
      requests: [
        wrongClusterRoute(identity),
        pathPrefix(RPC_PATH_PREFIX, rpc),
        ...withSqsRoutes(this.#makeSqs(), [
          ...[...handlers].map(([path, handler]) => this.#guarded(path, handler)),
          {
            kind: "plain",
            matches: isConsoleRequest,
            onGet: "static",
            handler: createConsoleHandler(builtFiles(CONSOLE_FOLDERS)),
          },
        ]),
      ],
      upgrades: [stream],
    };
  }

  /** The administration handlers. Any node serves a backup itself, and forwards the other requests if necessary. */
  #adminHandlers(): [GuardedPath, PlainHandler | NodeHandler][] {
    const { engine, relay, settings } = this.#deps;
    const self = this.#config.nodeId;
    const { access, keys } = this.#deps.access;
    const deps = { relay, self, leader: this.#leader };
    const members = this.#membersHandlerDeps();
    const metrics = createMetricsHandler((...selection) => this.#exposeMetrics(...selection));
    const lost = createLostHandler({
      self,
      replica: (group) => engine.replica(group),
      groups: () =>
        clusterHealth(knowledgeOf(engine, engine.reports(nodeClock.monotonicMs()))).groups,
      forward: (to, request) => relay.call(to, request),
    });
    const backup = createBackupHandler(engine, settings, nodeClock);
    const namedBackup: NodeHandler = (request, response) => {
      response.setHeader(NODE_HEADER, self);
      backup(request, response);
    };
    return [
      ["/metrics", forwardToNamedNode("/metrics", metrics, deps)],
      ["/lostz", forwardToNamedNode("/lostz", lost, deps)],
      ["/backup", namedBackup],
      ["/members", forwardToLeader("/members", createMembersHandler(members), deps)],
      ["/join", forwardToLeader("/join", createJoinHandler(members), deps)],
      [ACCESS_PATH_PREFIX, createAccessHandler(keys, access)],
    ];
  }

  readonly #leader = (): number => this.#deps.engine.replica(CATALOGUE)?.role.leader ?? 0;

  /** The handlers that `AdminService` calls, guarded and audited exactly as their HTTP routes are. */
  #serviceHandlers(
    admin: readonly [GuardedPath, PlainHandler | NodeHandler][],
  ): ReadonlyMap<string, GuardedHandler> {
    const { access } = this.#deps.access;
    const guardFor = (path: GuardedPath): Guard => access.guardFor(PATH_PERMISSIONS[path]);
    const handlers = new Map<string, GuardedHandler>();
    for (const [path, handler] of admin) {
      if (typeof handler === "function") continue;
      handlers.set(path, { guard: guardFor(path), handler: this.#audited(path, handler) });
    }
    return handlers.set("/backup", {
      guard: auditAdmissions(guardFor("/backup"), access),
      handler: createBackupRecordHandler(this.#deps),
    });
  }

  #audited(path: GuardedPath, handler: PlainHandler): PlainHandler {
    const isAdmin = PATH_PERMISSIONS[path] === "admin";
    const audit = MEMBERSHIP_AUDITS[path] ?? (isAdmin ? auditMutations : undefined);
    return audit?.(handler, this.#deps.access.access) ?? handler;
  }

  #membersHandlerDeps(): MembersHandlerDeps {
    const { engine, leaderUrl, members } = this.#deps;
    return { members, planner: engine, leaderUrl };
  }

  #guarded(path: GuardedPath, handler: PlainHandler | NodeHandler): PlainRoute | RawRoute {
    const { access } = this.#deps.access;
    const guard = access.guardFor(PATH_PERMISSIONS[path]);
    const matches = (head: RequestHead): boolean => head.path.startsWith(path);
    if (typeof handler === "function") {
      const isExactPath = (head: RequestHead): boolean => head.path === path;
      const route: RawRoute = { kind: "raw", matches: isExactPath, onGet: "acts", handle: handler };
      const audited = auditAdmissions(guard, access);
      return guardRaw(route, (request) => audited(credentialsOf(request, this.#origins)));
    }
    const audited = this.#audited(path, handler);
    if (!path.endsWith("/")) return guardPlain(exactPath(path, audited), guard);
    return guardPlain({ kind: "plain", matches, handler: audited }, guard);
  }

  #makeSqs(): PlainHandler {
    const { sqsAccount, sqsRegion, sqsUrl, limits, createQueuesOnUse } = this.#config;
    const { logger } = this.#deps;
    const { access } = this.#deps.access;
    return createSqsApi(
      {
        broker: this.#broker,
        digests: nodeDigests,
        newRequestId: randomUUID,
        get authenticate() {
          return access.authenticate;
        },
        onFault: (error, requestId) => logger.error("sqs.fault", { requestId, error }),
      },
      {
        account: sqsAccount,
        region: sqsRegion,
        publicUrl: sqsUrl,
        createsQueuesOnUse: createQueuesOnUse,
        limits: SQS_LIMITS[limits],
      },
    );
  }

  /** Returns the connection limit, lowered if necessary to leave file descriptors for the write-ahead log. */
  #connectionsMax(): number {
    const wanted = this.#config.connectionsMax;
    const descriptors = descriptorsMax();
    const connectionsMax = connectionsFor(wanted, descriptors);
    if (connectionsMax < wanted) {
      const advice = DESCRIPTOR_LIMIT_ADVICE;
      const { logger } = this.#deps;
      logger.warn("connections.limited", { connectionsMax, wanted, descriptors, advice });
    }
    return connectionsMax;
  }
}

/** Limit on the total size of native API request bodies being read at once. */
const RPC_BODY_BYTES_MAX = 256 * 1_048_576;
