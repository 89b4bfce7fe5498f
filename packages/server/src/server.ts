/**
 * The composition root of a node: it builds the components, and starts and stops them in order.
 *
 * Startup locks the data directory, opens the engine, and listens for peers and then for clients. Requests are served
 * as soon as there is a leader, which `/readyz` reports. Shutdown drains the node as described in
 * `lifecycle/shutdown.ts`, stops the engine and unlocks the directory.
 */

import { nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { NodeEvents, NodeReport } from "@kqueuey/replica";
import { METADATA_GROUP, NodeEngine, REPLICA_BEHIND, UNREADY } from "@kqueuey/replica";
import type { OpenRejection, SyncMode } from "@kqueuey/storage";
import { PeerRelay } from "./api/admin/peer-relay.ts";
import { leaderOfQueue } from "./api/rpc/leader-hint.ts";
import { NodeAccess } from "./auth/node-access.ts";
import { loadAuthenticator } from "./auth/sigv4/load-authenticator.ts";
import type { BackupScheduler } from "./backup/automatic/backup-scheduler.ts";
import { ReplicatedSettings } from "./broker/queues/replicated-settings.ts";
import { clientSchemeOf } from "./config/load.ts";
import { formatAddress } from "./config/parse.ts";
import type { ServerConfig } from "./config/spec.ts";
import { configInvalid, startupError } from "./config/startup-errors.ts";
import type { Declarations } from "./declared/declarations.ts";
import { Declarer } from "./declared/declarer.ts";
import { type EdgePlan, planEdges } from "./edge/node/edge-plan.ts";
import { createBufferPool } from "./host/buffers.ts";
import { nodeClock } from "./host/clock.ts";
import { SpareDescriptors } from "./host/descriptors.ts";
import { checkpointChannel } from "./host/diagnostics.ts";
import { lockDirectory } from "./host/directory-lock.ts";
import { NodeDisk } from "./host/disk.ts";
import { nodeHost } from "./host/node-host.ts";
import { NodeInfoReporter } from "./host/node-info.ts";
import { StartReserve } from "./host/start-reserve.ts";
import { createBackupScheduler } from "./lifecycle/automatic-backups.ts";
import { ClientPort } from "./lifecycle/client-port.ts";
import { measureDisk } from "./lifecycle/disk-measurement.ts";
import { Driver } from "./lifecycle/driver.ts";
import { engineConfig } from "./lifecycle/engine-config.ts";
import { enginePorts } from "./lifecycle/engine-ports.ts";
import { NodeMonitor } from "./lifecycle/node-monitor.ts";
import { NodeTls } from "./lifecycle/node-tls.ts";
import { checkPeerReleases } from "./lifecycle/older-peers.ts";
import { createPeerPort, peersOf } from "./lifecycle/peer-port.ts";
import { drainNode } from "./lifecycle/shutdown.ts";
import { shutdownSteps } from "./lifecycle/shutdown-steps.ts";
import { clearRestoredMemberRecords } from "./members/after-restore.ts";
import { DrainController } from "./members/drain-controller.ts";
import { beginFoundingCheck, type FoundingCheck } from "./members/founding-check.ts";
import { Members } from "./members/members.ts";
import { PeerReadiness } from "./members/peer-readiness.ts";
import { isMarkedRemoved, markRemoved, REMOVED_TEXT } from "./members/removed-marker.ts";
import { Replacements } from "./members/replacements.ts";
import { ZoneRegistrar } from "./members/zones.ts";
import { CallLog } from "./observe/call-log.ts";
import {
  Conditions,
  DESCRIPTOR_LIMIT_ADVICE,
  DISK_FULL,
  LOG_BLOCKED,
} from "./observe/conditions.ts";
import { NodeHistory } from "./observe/findings/node-history.ts";
import type { Logger, RootLogger } from "./observe/log.ts";
import { CommitTimes } from "./observe/metrics/commit-times.ts";
import { Histogram } from "./observe/metrics/histogram.ts";
import type { Transport } from "./transport/transport.ts";

/** A node that is behind still serves calls, because it forwards them to the leaders. */
const IGNORING_LAG = { ignoresLag: true };

/** Options of `startServer`. */
export interface StartOptions {
  readonly config: ServerConfig;
  /** The content of the file `config.declare`. The node is ready only after it has created what is missing. */
  readonly declarations?: Declarations | undefined;
  /** True if the node joins an existing cluster. `joinCluster` must already have registered it there. */
  readonly joins?: boolean;
  /** The founding check for this configuration, if the caller has already begun it. */
  readonly foundingCheck?: FoundingCheck | undefined;
  /** If the logger has `isBlocked`, the node reports a condition while its log output is not being consumed. */
  readonly logger: Logger & Partial<Pick<RootLogger, "isBlocked">>;
  /** The program version, reported in metrics. */
  readonly version?: string;
  /**
   * The path of a script that calls `runEdge`. The node starts its edge processes with it. Without it, the node has no
   * edges, and a configuration that asks for a number of them is invalid.
   */
  readonly edgeProgram?: string;
  /** The path of the script that stores an automatic backup. `config.backupTo` requires it. */
  readonly backupProgram?: string;
}

/** A handle to a started node. */
export interface RunningServer extends AsyncDisposable {
  readonly clientUrl: string;
  readonly peerAddress: string;
  /** True while the node is still loading its data directory, which does not depend on other nodes. */
  readonly isRecovering?: boolean;
  /**
   * Resolves when the node has stopped: with the reason after a fatal error, with CONFIG_INVALID if it lacks a setting
   * that its cluster makes necessary, or with undefined after `stop`.
   */
  readonly ended: Promise<string | KQueueyError | undefined>;
  /** Reloads the access keys and TLS certificates without a restart. */
  reload(): void;
  /** Shuts down gracefully. Further calls wait for the same shutdown. */
  stop(): Promise<void>;
}

/** Starts a node. Rejects with CONFIG_INVALID when a port, the directory or the configuration cannot be used. */
export async function startServer(options: StartOptions): Promise<RunningServer> {
  const node = new ServerNode(options);
  try {
    await node.start(options.foundingCheck);
  } catch (error) {
    await node.stop();
    throw error;
  }
  return node;
}

class ServerNode implements RunningServer {
  readonly ended: RunningServer["ended"];
  readonly #config: ServerConfig;
  readonly #edges: EdgePlan | undefined;
  readonly #joins: boolean;
  readonly #logger: StartOptions["logger"];
  readonly #callLog: CallLog;
  readonly #version: string;
  readonly #syncTimes = new Histogram();
  readonly #commits = new CommitTimes();
  readonly #conditions: Conditions;
  readonly #access: NodeAccess;
  readonly #encryption: NodeTls;
  readonly #spare: SpareDescriptors;
  readonly #startReserve: StartReserve;
  readonly #driver: Driver;
  readonly #buffers = createBufferPool();
  readonly #engine: NodeEngine;
  readonly #history: NodeHistory;
  readonly #settings: ReplicatedSettings;
  readonly #draining: DrainController;
  readonly #members: Members;
  readonly #peers: Transport;
  readonly #peerReadiness: PeerReadiness;
  readonly #clients: ClientPort;
  readonly #disk: NodeDisk;
  readonly #backups: BackupScheduler | undefined;
  readonly #monitor: NodeMonitor;
  readonly #declarer: Declarer | undefined;
  #end: (reason: string | KQueueyError | undefined) => void = () => undefined;
  #openError: KQueueyError | undefined;
  #configError: KQueueyError | undefined;
  #releaseLock: (() => Promise<void>) | undefined;
  #clientPort = 0;
  #syncMode: SyncMode = "dsync";
  #stopping: Promise<void> | undefined;
  #hasFailed = false;
  /** False while the settings may still hold the invitations of the cluster that a backup was taken from. */
  #areMemberRecordsCurrent = false;

  constructor(options: StartOptions) {
    const { config, joins = false, logger, version = "unknown", edgeProgram } = options;
    this.#edges = planEdges(config, edgeProgram);
    this.#config = config;
    this.#joins = joins;
    this.#version = version;
    this.#logger = logger;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
    this.#driver = new Driver(nodeClock, (error) => this.#onCrash(error));
    this.#conditions = new Conditions(logger, () => nodeClock.monotonicMs());
    const all = config.logLevel === "debug";
    this.#callLog = new CallLog({ logger, all, monotonicMs: () => nodeClock.monotonicMs() });
    this.#encryption = new NodeTls(config, { conditions: this.#conditions, logger });
    this.#spare = new SpareDescriptors((code) => {
      this.#conditions.record("descriptors.short", { code, advice: DESCRIPTOR_LIMIT_ADVICE });
    });
    this.#disk = new NodeDisk(config.storageDirectory, undefined, this.#spare, (ms) =>
      this.#syncTimes.observe(ms),
    );
    this.#startReserve = new StartReserve(config.storageDirectory);
    this.#engine = this.#makeEngine();
    this.#history = new NodeHistory(this.#engine, this.#syncTimes, nodeClock.monotonicMs());
    this.#settings = new ReplicatedSettings(this.#engine, nodeHost);
    this.#access = new NodeAccess(config, {
      onRefusal: this.#callLog.refusals.onRefusal,
      loadAuthenticator,
      host: nodeHost,
      engine: this.#engine,
      settings: this.#settings,
      conditions: this.#conditions,
      logger,
    });
    this.#draining = new DrainController(config.nodeId, {
      engine: this.#engine,
      settings: this.#settings,
    });
    const relay = this.#makeRelay();
    this.#peers = createPeerPort(config, {
      relay,
      engine: this.#engine,
      sockets: this.#encryption.sockets,
      buffers: this.#buffers,
      logger,
      admitsPeers: () => this.#access.peerPort.admitsPeers,
      onAcceptError: this.#acceptFailed,
      onRemoved: () => this.#onRemoved(),
      onRejected: (rejection) => this.#peerReadiness.onRejected(rejection),
    });
    this.#peerReadiness = this.#makePeerReadiness();
    this.#members = this.#makeMembers();
    this.#clients = this.#makeClientPort(relay);
    this.#encryption.onRenewed = (certificate) => this.#clients.renew(certificate);
    this.#backups = this.#makeBackups(options.backupProgram);
    this.#monitor = this.#makeMonitor();
    this.#declarer = options.declarations && this.#makeDeclarer(options.declarations);
  }

  get clientUrl(): string {
    const { clientListen, clientUrl } = this.#config;
    const scheme = clientSchemeOf(this.#config);
    return clientUrl ?? `${scheme}://${formatAddress({ ...clientListen, port: this.#clientPort })}`;
  }

  get peerAddress(): string {
    return formatAddress(this.#config.peerListen);
  }

  get isRecovering(): boolean {
    return this.#engine.phase === "loading";
  }

  async start(foundingCheck: FoundingCheck | undefined): Promise<void> {
    const { storageDirectory, nodeId: id, clusterId } = this.#config;
    if (isMarkedRemoved(storageDirectory)) {
      throw configInvalid(`node ${id} cannot start from ${storageDirectory}: ${REMOVED_TEXT}`);
    }
    await checkPeerReleases(this.#config, this.#encryption.sockets);
    if (await this.#startReserve.releaseIfFull())
      this.#conditions.set("disk.full", true, DISK_FULL);
    this.#releaseLock = await lockDirectory(storageDirectory, () =>
      this.#fatal("another process took over the data directory, or it was deleted"),
    );
    this.#syncMode = await measureDisk(this.#config, {
      disk: this.#disk,
      conditions: this.#conditions,
      logger: this.#logger,
    });
    if (!this.#joins) await (foundingCheck ?? (await beginFoundingCheck(this.#config))).complete();
    this.#driver.start({
      run: (now, wall) => {
        this.#engine.run(now, wall);
        this.#commits.sample(this.#engine.replicas(), now);
        // The engine may just have applied the entry that secures the cluster.
        if (this.#peers.isOpen && this.#access.peerPort.mustClose) void this.#peers.close();
      },
      sleepMs: () => this.#engine.sleepMs(),
    });
    this.#engine.open(nodeClock.monotonicMs(), nodeClock.nowMs());
    await this.#engineOpened();
    const refusal = this.#access.peerPort.refusal();
    if (refusal !== undefined) throw refusal;
    if (!this.#access.peerPort.mustClose) await this.#peers.open();
    this.#clientPort = await this.#clients.open();
    this.#monitor.start();
    void this.#declarer?.run();
    void clearRestoredMemberRecords({
      directory: storageDirectory,
      settings: this.#settings,
      logger: this.#logger,
      isLoaded: () => this.#engine.phase === "running",
      isStopping: () => this.#stopping !== undefined,
    }).then(() => {
      this.#areMemberRecordsCurrent = true;
    });
    const { clientUrl, peerAddress } = this;
    this.#logger.info("node.started", {
      clusterId,
      nodeId: id,
      clientUrl,
      peerAddress,
      storageDirectory,
      pid: process.pid,
    });
  }

  reload(): void {
    this.#logger.info("node.reload", {});
    this.#access.reload();
    this.#clients.keysReloaded();
    this.#encryption.reload();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  // --- components -------------------------------------------------------------------------------

  #makeEngine(): NodeEngine {
    const reporter = new NodeInfoReporter(this.#config.storageDirectory, () => ({
      version: this.#version,
      certificateEndsAtMs: this.#encryption.expiresAtMs,
      backupPriority: this.#backups?.priority,
      lacksPeerAuth: this.#access.peerPort.lacksPeerAuth || undefined,
    }));
    return new NodeEngine(
      engineConfig(this.#config, {
        joins: this.#joins,
        walSyncMode: () => this.#syncMode,
        clientUrl: () => this.clientUrl,
        conditions: () => this.#conditionNames(),
        nodeInfo: () => reporter.text(),
      }),
      enginePorts(this.#config, {
        disk: this.#disk,
        buffers: this.#buffers,
        net: {
          send: (to, channel, frame, urgency) => this.#peers.send(to, channel, frame, urgency),
        },
        wake: this.#driver.wake,
      }),
      this.#engineEvents(),
    );
  }

  #engineEvents(): NodeEvents {
    const logger = this.#logger;
    return {
      fatal: (reason) => this.#fatal(reason),
      openRejected: (rejection) => this.#onOpenRejected(rejection),
      log: (level, event, fields) => {
        if (event === "storage.full") this.#conditions.record("disk.tight", fields);
        else if (event === "schedules.ahead") this.#conditions.record(event, fields);
        else logger[level](event, fields);
      },
      roleChanged: (group, state) => logger.info("raft.role", { group, ...state }),
      served: (call) => this.#callLog.served(call),
      ...(this.#config.logLevel === "debug" && {
        emptyReceive: (event) => logger.debug("receive.empty", { ...event }),
      }),
      members: (members) => this.#peers.setPeers(peersOf(members, this.#config.nodeId)),
      checkpointing: (group, running) => checkpointChannel.publish({ group, running }),
      applied: (_group, _entry, machine) => this.#settings.applied(machine),
    };
  }

  #makePeerReadiness(): PeerReadiness {
    const { bootstrap, nodeId: self } = this.#config;
    const engine = this.#engine;
    return new PeerReadiness({
      transport: this.#peers,
      otherVoters: () =>
        (engine.replica(METADATA_GROUP)?.raft.status().membership.members ?? [])
          .filter(({ id, role }) => id !== self && role === "voter")
          .map(({ id }) => id),
      claimedId: () => (engine.lineage.isClaimedByOtherCluster ? self : undefined),
      mayBeStray: () => !bootstrap && engine.members.length === 1,
      monotonicMs: () => nodeClock.monotonicMs(),
    });
  }

  #makeMembers(): Members {
    return new Members({
      clusterId: this.#config.clusterId,
      engine: this.#engine,
      settings: this.#settings,
      security: this.#access,
      monotonicMs: () => nodeClock.monotonicMs(),
      wallMs: () => nodeClock.nowMs(),
    });
  }

  #makeBackups(program: string | undefined): BackupScheduler | undefined {
    return createBackupScheduler(this.#config, {
      program,
      edgeCount: this.#edges?.count ?? 0,
      engine: this.#engine,
      settings: this.#settings,
      conditions: this.#conditions,
      logger: this.#logger,
      isReady: () =>
        this.#areMemberRecordsCurrent && this.#engine.unreadyReason(IGNORING_LAG) === undefined,
    });
  }

  #makeMonitor(): NodeMonitor {
    const [config, logger] = [this.#config, this.#logger];
    const replacements = new Replacements(this.#members, logger);
    return new NodeMonitor({
      engine: this.#engine,
      driver: this.#driver,
      conditions: this.#conditions,
      refusals: this.#callLog.refusals,
      history: this.#history,
      draining: this.#draining,
      zone: new ZoneRegistrar(
        { id: config.nodeId, zone: config.zone },
        { engine: this.#engine, settings: this.#settings, logger },
      ),
      replacements: {
        check: async () => {
          if (this.#areMemberRecordsCurrent) await replacements.check();
        },
      },
      backups: this.#backups,
      startReserve: this.#startReserve,
      encryption: this.#encryption,
      access: this.#access,
      onMisconfigured: (error) => {
        this.#configError = error;
        void this.stop();
      },
      logger,
      electionTimeoutMs: config.electionTimeoutMs,
    });
  }

  #makeDeclarer(declarations: Declarations): Declarer {
    return new Declarer(declarations, {
      broker: this.#clients.internalBroker,
      logger: this.#logger,
      conditions: this.#conditions,
      monotonicMs: () => nodeClock.monotonicMs(),
      canCall: () => this.#engine.unreadyReason(IGNORING_LAG) === undefined,
    });
  }

  #makeRelay(): PeerRelay {
    return new PeerRelay({
      isAvailable: (peer) => this.#peers.isUp(peer) && !this.#engine.lineage.ignores(peer),
      send: (to, frame) => this.#peers.send(to, "main", frame),
      onFault: (error, path) => this.#logger.error("http.fault", { path, error }),
    });
  }

  #makeClientPort(relay: PeerRelay): ClientPort {
    const engine = this.#engine;
    return new ClientPort(this.#config, {
      host: nodeHost,
      relay,
      engine,
      settings: this.#settings,
      members: this.#members,
      conditions: this.#conditions,
      access: this.#access,
      certificate: this.#encryption.certificate,
      logger: this.#logger,
      callLog: this.#callLog,
      brokerOptions: { hasSimulatedTime: false },
      edges: this.#edges && { urlOfNode: (id) => this.#urlOfNode(id), ...this.#edges },
      health: {
        // A node that is still creating declared queues counts toward the quorum, so this is not a condition.
        unreadyReason: () =>
          this.#unreadyReason() ?? this.#lagReason() ?? this.#declarer?.unreadyReason(),
        longestIteration: () => this.#driver.longestIteration,
        log: () => engine.log,
        conditions: () => this.#conditionNames(),
      },
      facts: {
        version: this.#version,
        history: this.#history,
        syncTimes: this.#syncTimes,
        commitTimes: this.#commits.times,
        isPeerUp: (peer) => this.#peers.isUp(nodeId(peer)),
        freeBytes: () => this.#freeBytes(),
      },
      clientUrl: () => this.clientUrl,
      leaderUrl: (queue, key) => this.#urlOfNode(leaderOfQueue(engine, queue, key)),
      onAcceptError: this.#acceptFailed,
    });
  }

  #freeBytes(): Promise<number | undefined> {
    return new Promise((resolve) => {
      this.#disk.freeBytes((free) => resolve(free.ok ? free.value : undefined));
    });
  }

  // --- state ------------------------------------------------------------------------------------

  #conditionNames(): readonly string[] {
    const names: string[] = [...this.#conditions.names];
    if (this.#logger.isBlocked === true) names.push(LOG_BLOCKED);
    // A drain fails the readiness check, but it is deliberate and the node still counts toward the quorum.
    if (this.#unreadyReason({ ignoresDrain: true }) !== undefined) names.push(UNREADY);
    // The peers must be able to tell lag from other reasons, in order to agree on which lagging node stays ready.
    else if (this.#engine.lagReason() !== undefined) names.push(REPLICA_BEHIND);
    return names;
  }

  readonly #acceptFailed = (error: Error): void => {
    this.#conditions.record("accept.failed", {
      why: error.message,
      advice: DESCRIPTOR_LIMIT_ADVICE,
    });
  };

  /** Waits until the engine has opened the data directory, and throws if it could not. */
  async #engineOpened(): Promise<void> {
    let ended: string | KQueueyError | undefined;
    void this.ended.then((reason) => {
      ended = reason;
    });
    while (this.#engine.phase === "opening") {
      if (this.#openError !== undefined) throw this.#openError;
      // After a fatal error nothing drives the engine, so it would stay in the opening phase forever.
      if (ended !== undefined) throw new KQueueyError("INTERNAL", `the node had to stop: ${ended}`);
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    if (this.#openError !== undefined) throw this.#openError;
  }

  #unreadyReason({ ignoresDrain = false } = {}): string | undefined {
    if (this.#stopping !== undefined) return "stopping";
    // The peer port opens first, and the client port then waits for the edges to start.
    if (this.#clientPort === 0) return "starting: opening the client port";
    if (!ignoresDrain && this.#draining.isOutOfService(this.#peerReports)) {
      return `drained by an operator: undo with kqueuey cluster drain ${this.#config.nodeId} --undo`;
    }
    return (
      this.#engine.unreadyReason(IGNORING_LAG) ??
      this.#peerReadiness.unreadyReason() ??
      this.#access.unreadyReason(this.#peerReports)
    );
  }

  #lagReason(): string | undefined {
    const why = this.#engine.lagReason();
    return why === undefined || this.#draining.isLastResort(this.#peerReports()) ? undefined : why;
  }

  readonly #peerReports = (): readonly NodeReport[] =>
    this.#engine.peerReports(nodeClock.monotonicMs());

  #urlOfNode(id: number): string | undefined {
    if (id === 0) return undefined;
    if (id === this.#config.nodeId) return this.clientUrl;
    const url = this.#peerReports().find((report) => report.id === id)?.clientUrl ?? "";
    return url === "" ? undefined : url;
  }

  #onCrash(error: unknown): void {
    this.#logger.error("engine.crashed", { error });
    this.#end(error instanceof Error ? (error.stack ?? error.message) : String(error));
  }

  #fatal(reason: string): void {
    // Two peers may report the same fatal condition at once.
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#logger.error("engine.fatal", { reason });
    this.#driver.stop();
    this.#end(reason);
  }

  #onRemoved(): void {
    markRemoved(this.#config.storageDirectory);
    this.#fatal(REMOVED_TEXT);
  }

  #onOpenRejected(rejection: OpenRejection): void {
    this.#openError = startupError(rejection, this.#config);
    // While the directory is being opened, `start` throws this error. After that, it is fatal to the node.
    if (this.#engine.phase !== "opening") this.#fatal(this.#openError.message);
  }

  async #stop(): Promise<void> {
    this.#monitor.stop();
    this.#declarer?.stop();
    if (this.#clientPort !== 0) {
      const { drainNoticeMs: noticeMs, drainTimeoutMs: drainMs } = this.#config;
      const steps = shutdownSteps(this.#config.nodeId, this.#engine, this.#peers, this.#clients);
      // The calls that wait on a misconfigured node can only fail.
      const hasServed = this.#configError === undefined;
      await drainNode(steps, hasServed ? { noticeMs, drainMs } : { noticeMs: 0, drainMs: 0 });
    }
    await this.#peers.close();
    this.#monitor.flush();
    await new Promise<void>((resolve) => this.#engine.stop(resolve));
    this.#driver.stop();
    await this.#releaseLock?.();
    this.#spare.close();
    this.#logger.info("node.stopped", {});
    this.#end(this.#configError);
  }
}
