/**
 * The node's client port, which serves the SQS API, the native API (including its WebSocket stream), the admin and
 * health endpoints and the web console. Its connection limit depends on the configuration and on the process's file
 * descriptor limit. If the node has edges, they serve the connections and pass on what needs the engine.
 */

import { must } from "@kqueuey/base";
import {
  FINDINGS_PATH,
  formatDiagnoses,
  NODE_HEADER,
  type NodeFindings,
  STREAM_PATH,
} from "@kqueuey/contract";
import { METADATA_GROUP } from "@kqueuey/replica";
import { ACCESS_PATH_PREFIX, createAccessHandler } from "../api/admin/access-handler.ts";
import {
  type AdminRouteHandler,
  type GuardedHandler,
  handleAdminRoute,
} from "../api/admin/admin-service.ts";
import {
  type BackupHandler,
  createBackupHandler,
  createBackupRecordHandler,
} from "../api/admin/backup-handler.ts";
import { CONSOLE_FOLDERS, createConsoleHandler } from "../api/admin/console-handler.ts";
import { createFindingsHandler } from "../api/admin/findings.ts";
import { forwardToLeader, forwardToNamedNode } from "../api/admin/forwarding.ts";
import { createHealthHandlers } from "../api/admin/health.ts";
import { withKeyFileReport } from "../api/admin/key-file-report.ts";
import { createLostHandler } from "../api/admin/lost-messages-handler.ts";
import {
  createJoinHandler,
  createMembersHandler,
  type MembersHandlerDeps,
} from "../api/admin/members-handler.ts";
import { createMetricsHandler, hideWorkerNames } from "../api/admin/metrics.ts";
import type { PeerRelay } from "../api/admin/peer-relay.ts";
import { ClientApis, consoleRoute, GO_AWAY_REASON } from "../api/client-apis.ts";
import type { StreamEndpoint } from "../api/rpc/stream/stream-endpoint.ts";
import { auditAdmissions, auditMutations } from "../auth/audit/http-audit.ts";
import { auditJoins, auditMembership } from "../auth/audit/membership-audit.ts";
import type { NodeAccess } from "../auth/node-access.ts";
import { type GuardedPath, PATH_PERMISSIONS } from "../auth/required-permissions.ts";
import type { Broker } from "../broker/broker.ts";
import { clusterHealth, knowledgeOf } from "../broker/status/group-health.ts";
import type { ServerConfig } from "../config/spec.ts";
import { type EdgeOptions, EdgePool } from "../edge/node/edge-pool.ts";
import type { ProxiedHandlers } from "../edge/node/node-services.ts";
import { builtFiles } from "../host/built-files.ts";
import { nodeClock } from "../host/clock.ts";
import { connectionsFor, descriptorsMax, excessConnectionsFor } from "../host/descriptors.ts";
import { ConnectionLimit } from "../http/connection-limit.ts";
import type { PlainHandler, RequestHead } from "../http/exchange.ts";
import { credentialsOf, type Guard, guardPlain, guardRaw, guardUpgrade } from "../http/guard.ts";
import type { Certificate, Listener } from "../http/listener.ts";
import type { NodeHandler, NodeRequest } from "../http/node-types.ts";
import { Origins } from "../http/origin.ts";
import { ProbeListener } from "../http/probe-listener.ts";
import { exactPath, type PlainRoute, type RawRoute, type Routes } from "../http/router.ts";
import type { Members } from "../members/members.ts";
import type { CallLog } from "../observe/call-log.ts";
import { type Conditions, DESCRIPTOR_LIMIT_ADVICE } from "../observe/conditions.ts";
import { diagnose } from "../observe/diagnoses.ts";
import { findingsOf } from "../observe/findings/node-checks.ts";
import { loopUtilizationOf, readNodeFacts } from "../observe/findings/node-facts.ts";
import { EDGE_BYTES, memoryBudgetOf } from "../observe/metrics/memory-budget.ts";
import { type MetricSources, renderNodeMetrics } from "../observe/metrics/node-metrics.ts";
import { NodeBackend, type NodeBackendDeps } from "./node-backend.ts";

type HealthSources = Parameters<typeof createHealthHandlers>[0];

/** The paths whose audit records name a node. */
const MEMBERSHIP_AUDITS: Partial<Record<GuardedPath, typeof auditMutations>> = {
  "/members": auditMembership,
  "/join": auditJoins,
};

/** Dependencies of `ClientPort`. */
export interface ClientPortDeps extends NodeBackendDeps {
  readonly access: Pick<NodeAccess, "access" | "keys" | "fileKeys">;
  readonly members: Members;
  readonly relay: PeerRelay;
  readonly conditions: Conditions;
  readonly callLog: CallLog;
  readonly certificate: Certificate | undefined;
  /** Without it, this process serves all connections. */
  readonly edges: EdgeOptions | undefined;
  readonly health: Omit<HealthSources, "nodeId" | "identity">;
  /** The metric sources that belong to other components of the node. */
  readonly facts: Pick<
    MetricSources,
    "version" | "history" | "syncTimes" | "commitTimes" | "isPeerUp" | "freeBytes"
  >;
  /** Called when accepting a connection fails. */
  onAcceptError(error: Error): void;
}

/** Wires the node's backend and its administration handlers to one HTTP listener. */
export class ClientPort {
  readonly #config: ServerConfig;
  readonly #deps: ClientPortDeps;
  readonly #backend: NodeBackend;
  readonly #apis: ClientApis;
  readonly #origins: Origins;
  readonly #stream: StreamEndpoint;
  readonly #listener: Listener;
  readonly #edges: EdgePool | undefined;
  readonly #health: ReturnType<typeof createHealthHandlers>;
  readonly #probes: ProbeListener | undefined;
  #streamStopped: Promise<void> | undefined;

  constructor(config: ServerConfig, deps: ClientPortDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#backend = new NodeBackend(config, deps);
    this.#apis = new ClientApis(this.#backend.api);
    this.#origins = new Origins(config.trustedProxies);
    const { nodeId, probeListen } = config;
    const { api, internalBroker } = this.#backend;
    const health = { nodeId, identity: api.identity, ...deps.health };
    this.#health = createHealthHandlers(health, internalBroker);
    this.#probes = probeListen && new ProbeListener(probeListen, this.#health);
    const connectionLimit = this.#connectionLimit();
    this.#stream = this.#apis.stream(connectionLimit);
    const { listener, edges } = this.#makeListener(connectionLimit);
    this.#listener = listener;
    this.#edges = edges;
  }

  /** The broker without authorization checks, for the node's own calls. */
  get internalBroker(): Broker {
    return this.#backend.internalBroker;
  }

  /** Uses this certificate for new connections. */
  renew(certificate: Certificate): void {
    this.#listener.renew(certificate);
  }

  /** Must be called after the access keys were reloaded from their files. */
  keysReloaded(): void {
    this.#edges?.keysReloaded();
  }

  /** Starts listening and returns the port number. */
  async open(): Promise<number> {
    await this.#probes?.listen((error) => this.#deps.onAcceptError(error));
    const { port } = await this.#listener.listen().catch((error: unknown) => {
      this.#probes?.close();
      throw error;
    });
    this.#backend.directory.start();
    return port;
  }

  /** Tells stream clients to reconnect to another node. */
  goAway(): void {
    this.#backend.beginShutdown();
    this.#stream.goAway(GO_AWAY_REASON);
    this.#edges?.goAway();
  }

  /**
   * Stops accepting connections and aborts unfinished requests after `graceMs`. A later call may shorten the grace
   * period.
   */
  async close(graceMs: number): Promise<void> {
    this.#backend.directory.stop();
    this.#streamStopped ??= this.#stream.stop(graceMs);
    await Promise.all([this.#listener.stop(graceMs), this.#streamStopped]);
    this.#probes?.close();
  }

  async #exposeMetrics(queuesMax: number, names: readonly string[]): Promise<Buffer> {
    const sources = await this.#metricSources();
    const metrics = await renderNodeMetrics(sources, queuesMax, names);
    const comments = formatDiagnoses(Object.values(sources.diagnoses).flat());
    return comments === "" ? metrics : Buffer.concat([metrics, Buffer.from(comments)]);
  }

  async #judge(): Promise<NodeFindings> {
    const sources = await this.#metricSources();
    const facts = await readNodeFacts(sources);
    return {
      findings: findingsOf(this.#config.nodeId, facts),
      diagnoses: [...sources.diagnoses.conditions, ...sources.diagnoses.missingQueues],
      loopUtilization: loopUtilizationOf(facts),
    };
  }

  async #metricSources(): Promise<MetricSources> {
    const { callLog, conditions, engine, facts, health } = this.#deps;
    const { nodeId } = this.#config;
    return {
      ...facts,
      edges: await this.#edges?.collectMetrics(),
      engine,
      diagnoses: diagnose(
        { engine, conditions, refusals: callLog.refusals },
        nodeClock.monotonicMs(),
      ),
      calls: this.#backend.services.calls,
      queueHealth: this.#backend.internalBroker,
      peers: engine.members.map(({ id }) => id).filter((id) => id !== nodeId),
      monotonicMs: () => nodeClock.monotonicMs(),
      conditions: () => health.conditions(),
      unreadyReason: () => health.unreadyReason(),
      connections: () => this.#listener.connections,
      longestIterationMs: () => health.longestIteration().wallMs,
      memoryBudgetBytes: memoryBudgetOf(this.#config) + (this.#deps.edges?.count ?? 0) * EDGE_BYTES,
    };
  }

  /** Creates the listener, which passes its connections to the edges if there are any. */
  #makeListener(connectionLimit: ConnectionLimit): {
    readonly listener: Listener;
    readonly edges?: EdgePool;
  } {
    const { certificate, edges: options, onAcceptError } = this.#deps;
    const { routes, ...services } = this.#routes();
    const accepting = { connectionLimit, onAcceptError };
    const listener = this.#apis.listener(routes, { certificate, ...accepting });
    if (options === undefined) return { listener };
    const edges = new EdgePool(
      { config: this.#config, version: this.#deps.facts.version, certificate, ...options },
      { listener, ...accepting },
      { ...this.#backend.services, ...services },
    );
    return { listener: edges, edges };
  }

  /** Returns the listener's routes, and the handlers to which the edges pass the requests that they do not serve. */
  #routes(): { readonly routes: Routes } & ProxiedHandlers {
    const { engine, settings } = this.#deps;
    const { access } = this.#deps.access;
    const { nodeId } = this.#config;
    const backup = createBackupHandler(engine, settings, nodeClock);
    const namedBackup: BackupHandler = (request, response) => {
      response.setHeader(NODE_HEADER, nodeId);
      backup(request, response);
    };
    const admin = this.#adminHandlers(namedBackup);
    const adminService = { handlers: this.#serviceHandlers(admin), leader: this.#leader };
    const adminRoute: AdminRouteHandler = (route, request) =>
      handleAdminRoute(adminService, route, request);
    // Streams and streaming responses are long-lived, so the caller is authenticated again for each message.
    const identify = (request: NodeRequest): ReturnType<typeof access.connectionCallerOf> =>
      access.connectionCallerOf(credentialsOf(request, this.#origins));
    const stream = guardUpgrade(STREAM_PATH, identify, (caller, ...upgrade) =>
      this.#stream.upgrade(...upgrade, caller),
    );
    const handlers = new Map<GuardedPath, PlainHandler | NodeHandler>([...this.#health, ...admin]);
    const clusterz = must(this.#health.get("/clusterz"), "the health handlers include /clusterz");
    const forwarding = { relay: this.#deps.relay, self: nodeId, leader: this.#leader };
    handlers.set("/clusterz", withKeyFileReport(clusterz, this.#deps.access, forwarding));
    const nodeRoutes = [
      ...[...handlers].map(([path, handler]) => this.#guarded(path, handler)),
      consoleRoute(createConsoleHandler(builtFiles(CONSOLE_FOLDERS))),
    ];
    const requests = this.#apis.routes({ identify, adminRoute }, nodeRoutes);
    const guard = auditAdmissions(access.guardFor(PATH_PERMISSIONS["/backup"]), access);
    return {
      routes: { requests, upgrades: [stream] },
      nodeRoutes,
      adminRoute,
      backup: { guard, handle: namedBackup },
    };
  }

  /** The administration handlers. Any node serves a backup itself, and forwards the other requests if necessary. */
  #adminHandlers(backup: BackupHandler): [GuardedPath, PlainHandler | NodeHandler][] {
    const { engine, relay } = this.#deps;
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
    return [
      ["/metrics", hideWorkerNames(forwardToNamedNode("/metrics", metrics, deps), access)],
      [FINDINGS_PATH, createFindingsHandler(() => this.#judge(), access, deps)],
      ["/lostz", forwardToNamedNode("/lostz", lost, deps)],
      ["/backup", backup],
      ["/members", forwardToLeader("/members", createMembersHandler(members), deps)],
      ["/join", forwardToLeader("/join", createJoinHandler(members), deps)],
      [ACCESS_PATH_PREFIX, createAccessHandler(keys, access)],
    ];
  }

  readonly #leader = (): number => this.#deps.engine.replica(METADATA_GROUP)?.role.leader ?? 0;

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
    const route: PlainRoute = path.endsWith("/")
      ? { kind: "plain", matches, handler: audited }
      : exactPath(path, audited);
    return guardPlain(route, async (credentials) => {
      if (PATH_PERMISSIONS[path] !== "nothing") await access.catchUpFor(credentials);
      guard(credentials);
    });
  }

  /** Returns the connection limit, lowered if necessary to leave file descriptors for the write-ahead log. */
  #connectionLimit(): ConnectionLimit {
    const wanted = this.#config.connectionsMax;
    const descriptors = descriptorsMax();
    const connectionsMax = connectionsFor(wanted, descriptors);
    if (connectionsMax < wanted) {
      const advice = DESCRIPTOR_LIMIT_ADVICE;
      const { logger } = this.#deps;
      logger.warn("connections.limited", { connectionsMax, wanted, descriptors, advice });
    }
    const reserve = excessConnectionsFor(connectionsMax, descriptors);
    return new ConnectionLimit(connectionsMax, reserve, () =>
      this.#deps.conditions.record("connections.refused", { connectionsMax }),
    );
  }
}
