/** Assembles a node's access control from its key file, the cluster's keys, the queue policies and the audit log. */
import { errorMessage, type KQueueyError } from "@kqueuey/contract";
import type { NodeEngine, NodeReport } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { runningMoveSources } from "../broker/inspect/queue-stats.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { missingAuthError } from "../config/auth-choice.ts";
import { formatAddress } from "../config/parse.ts";
import { readSealingKeys } from "../config/sealing-keys.ts";
import type { ServerConfig } from "../config/spec.ts";
import { SealingKey } from "../host/sealing-key.ts";
import {
  type NodeSecurity,
  securityFlags,
  securityMismatches,
  securityOf,
} from "../members/node-security.ts";
import type { Conditions } from "../observe/conditions.ts";
import type { Logger } from "../observe/log.ts";
import { AccessControl, type AccessControlDeps } from "./access-control.ts";
import { AuditLog } from "./audit/audit-log.ts";
import { CatchUpGate, createCatchUpCheck } from "./catch-up-gate.ts";
import { exposureWarning, peerExposureWarning } from "./exposure-warning.ts";
import { ClusterKeys } from "./keys/cluster-keys.ts";
import { KeyAdmin, SECURED_SETTING } from "./keys/key-admin.ts";
import { KeyFile } from "./keys/key-file.ts";
import { PeerPortGuard } from "./peer-port-guard.ts";
import { QueuePolicies } from "./policy/queue-policies.ts";
import { cacheUntilChanged, createChangeCounter } from "./setting-changes.ts";

/** The dependencies of `NodeAccess`. */
export interface NodeAccessDeps
  extends Pick<AccessControlDeps, "host" | "loadAuthenticator" | "onRefusal"> {
  readonly engine: Pick<
    NodeEngine,
    "call" | "cancel" | "replica" | "peerReports" | "layout" | "isMetadataCurrent"
  >;
  readonly settings: ClusterSettings;
  readonly conditions: Conditions;
  readonly logger: Logger;
}

/** Owns a node's `AccessControl` and `KeyAdmin`, and reloads their key files. */
export class NodeAccess {
  readonly access: AccessControl;
  readonly keys: KeyAdmin;
  readonly fileKeys: KeyFile;
  readonly peerPort: PeerPortGuard;
  readonly #config: ServerConfig;
  readonly #logger: Logger;
  readonly #conditions: Conditions;
  readonly #clusterKeys: ClusterKeys;
  readonly #isCaughtUp: () => boolean;
  readonly #isSecured: () => boolean;
  /** Defined if the node may serve only as a member of a secured cluster. */
  readonly #missingAuth: KQueueyError | undefined;

  /** Throws CONFIG_INVALID if the access key file or the sealing key file is unusable. */
  constructor(config: ServerConfig, deps: NodeAccessDeps) {
    const { host, settings, conditions, logger } = deps;
    this.#config = config;
    this.#logger = logger;
    this.#conditions = conditions;
    this.fileKeys = new KeyFile(config.accessKeysFile, logger);
    const changes = createChangeCounter(deps.engine);
    this.#clusterKeys = new ClusterKeys({
      settings,
      changes,
      sealingKeys: loadSealingKeys(config.sealingKeyFile),
      onUndecryptable: (key) =>
        conditions.record("keys.sealed", { key, advice: UNDECRYPTABLE_ADVICE }),
    });
    const [fileKeys, keys] = [this.fileKeys, this.#clusterKeys];
    this.keys = new KeyAdmin({
      settings,
      keys,
      fileKeys,
      host,
      requireSecurable: () => this.peerPort.requireSecurable(),
    });
    this.#isCaughtUp = createCatchUpCheck(deps.engine, host.monotonicMs);
    this.#isSecured = cacheUntilChanged(changes, () => settings.get(SECURED_SETTING) !== undefined);
    this.#missingAuth = missingAuthError(config);
    this.peerPort = new PeerPortGuard(config, {
      requiresKeys: () => this.access.auth === "all",
      isCaughtUp: this.#isCaughtUp,
      peerReports: () => deps.engine.peerReports(host.monotonicMs()),
    });
    // The gate never opens for a node that must exit, so its callers get a retryable error and move to another node.
    const mayServe = (): boolean =>
      this.#isCaughtUp() &&
      (this.#missingAuth === undefined || this.#isSecured()) &&
      this.peerPort.refusal() === undefined;
    const audit = new AuditLog({ node: config.nodeId, logger, wallMs: host.wallMs });
    const policies = new QueuePolicies(config);
    this.access = new AccessControl({
      audit,
      settings,
      auth: config.auth ?? "off",
      isSecured: this.#isSecured,
      mustBeSecured: this.#missingAuth !== undefined,
      // Keys from the key file take precedence, so that an operator who is locked out can regain access by adding a key
      // to the file.
      keys: { get: (id) => fileKeys.get(id) ?? keys.get(id) },
      policyOf: (name, on) => policies.of(deps.engine.replica(METADATA_GROUP)?.machine, name, on),
      runningMoveSources: ({ signal }, queue) => runningMoveSources(deps.engine, queue, signal),
      partitionsOf: (queue) =>
        deps.engine.replica(METADATA_GROUP)?.machine.findQueue(queue)?.partitions,
      topics: () => storedTopicNames(deps.engine),
      catchUp: new CatchUpGate(host, mayServe, config.requestTimeoutMs),
      host,
      loadAuthenticator: deps.loadAuthenticator,
      onRefusal: deps.onRefusal,
    });
  }

  /** Returns the error with which the node must exit, once it knows that one of its ports is open by accident. */
  refusal(): KQueueyError | undefined {
    const isOpenByAccident =
      this.#missingAuth !== undefined && this.#isCaughtUp() && !this.#isSecured();
    return isOpenByAccident && !this.access.isCaughtUp
      ? this.#missingAuth
      : this.peerPort.refusal();
  }

  /**
   * Logs the counts of repeated audit events and updates the warnings about unprotected ports. Call it about once
   * a second.
   */
  tick(): void {
    this.access.audit.tick();
    if (!this.access.isCaughtUp) return;
    const { auth } = this.access;
    const advice = exposureWarning({ ...this.#config, auth });
    const address = formatAddress(this.#config.clientListen);
    this.#conditions.set("auth.open", advice !== undefined, { address, auth, advice });
    const peerAdvice = this.peerPort.mustClose
      ? undefined
      : peerExposureWarning({ ...this.#config, auth });
    this.#conditions.set("peers.plaintext", peerAdvice !== undefined, {
      peerAddress: formatAddress(this.#config.peerListen),
      advice: peerAdvice,
    });
    const key = auth === "off" ? undefined : this.#clusterKeys.findUndecryptable()?.id;
    if (key !== undefined)
      this.#conditions.record("keys.sealed", { key, advice: UNDECRYPTABLE_ADVICE });
  }

  /**
   * Returns a reason if this node would reject valid access keys, because it has not caught up with its cluster or
   * lacks a sealing key. If all other nodes, whose reports `peers` returns, lack that sealing key too, the node stays
   * ready for the keys that it can still verify.
   */
  unreadyReason(peers: () => readonly NodeReport[]): string | undefined {
    if (!this.access.isCaughtUp) return "catching up: this node cannot authenticate clients yet";
    const found = this.access.auth === "off" ? undefined : this.#clusterKeys.findUndecryptable();
    if (found === undefined) return undefined;
    const verifiesNone = found.isAll && this.#config.accessKeysFile === undefined;
    const isUnaffected = ({ conditions }: NodeReport): boolean =>
      conditions?.includes("keys.sealed") === false;
    if (!verifiesNone && !peers().some(isUnaffected)) return undefined;
    return "cannot verify access keys: give this node the same sealingKeyFile as the other nodes";
  }

  isAdministrator(principal: string): boolean {
    return this.access.isAdministrator(principal);
  }

  /** Throws if this node's settings let no other node join it. */
  requireGrowable(): void {
    this.peerPort.requireGrowable();
  }

  /** Lists what the joining node `id` must change in its security settings to match this node's. */
  joinProblems(id: number, security: NodeSecurity): readonly string[] {
    const own = securityOf(this.#config, this.#clusterKeys.requiredFingerprints);
    return securityMismatches({ id, ...security }, { isSecured: this.#isSecured(), ...own });
  }

  /** Returns the arguments of `kqueuey serve` that give the new node `id` this node's security settings. */
  joinFlags(id: number): readonly string[] {
    return securityFlags(this.#config, id);
  }

  /** Reloads the access key file and the sealing key file. */
  reload(): void {
    this.fileKeys.reload();
    try {
      this.#clusterKeys.setSealingKeys(loadSealingKeys(this.#config.sealingKeyFile));
    } catch (error) {
      const why = errorMessage(error);
      this.#logger.error("keys.refused", {
        why,
        advice: "the previous sealing keys remain in use",
      });
    }
  }
}

function storedTopicNames(engine: NodeAccessDeps["engine"]): readonly string[] {
  const view = engine.replica(METADATA_GROUP)?.machine.subscriptions;
  return [...(view?.topics("", "") ?? [])].map(({ entry }) => entry.name);
}

function loadSealingKeys(path: string | undefined): readonly SealingKey[] {
  return readSealingKeys(path).map((text) => new SealingKey(text));
}

const UNDECRYPTABLE_ADVICE =
  "no key in sealingKeyFile can decrypt this access key's secret, so this node rejects the access key: give it the sealingKeyFile of the other nodes or of the cluster that was backed up, or rotate the access key if that file is lost";
