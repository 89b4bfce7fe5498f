/**
 * Authentication and authorization for a node. Every endpoint identifies its caller here: SQS and SNS by the request's
 * signature, all other endpoints by the access key in the `Authorization` header. Every broker call is then checked
 * here against the caller's rights, the queue's policy and the access key's limits.
 */

import { KQueueyError } from "@kqueuey/contract";
import { isTopicName, topicNameOf } from "@kqueuey/queue";
import type { Broker, CallContext, KeyScope } from "../broker/broker.ts";
import {
  OPERATIONS,
  type Operation,
  type Permission,
  TOPIC_METADATA_ACTIONS,
} from "../broker/operations.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { BACKUP_RIGHT_RULE, backupsRevealSecrets } from "../broker/settings/key-settings.ts";
import type { Action } from "../config/rights-syntax.ts";
import type { AuthMode } from "../config/spec.ts";
import type { Host } from "../host/host-port.ts";
import type { Guard, RequestCredentials } from "../http/guard.ts";
import type { OnRefusal } from "../observe/recent-refusals.ts";
import type { AuditLog } from "./audit/audit-log.ts";
import type { Authorizer } from "./authorizer.ts";
import { type CatchUpGate, notCaughtUpError, shareCatchUps } from "./catch-up-gate.ts";
import { ALL_RIGHTS, type Rights } from "./key-rights.ts";
import {
  expiredPrincipal,
  hasSecret,
  type KeySource,
  type LoadedKey,
  validSecrets,
} from "./keys/loaded-key.ts";
import { ConnectionLimiter } from "./limits/connection-limiter.ts";
import { withCreationLock } from "./limits/creation-lock.ts";
import { checkMoveShare } from "./limits/move-share.ts";
import type { QueueQuota } from "./limits/queue-quota.ts";
import { type KeyLimits, RateLimiter } from "./limits/rate-limiter.ts";
import type { PolicyEvaluator } from "./policy/policy-evaluator.ts";
import { GRANTABLE, TOPIC_GRANTABLE } from "./required-permissions.ts";
import type { Authenticate } from "./sigv4/authenticator.ts";
import type { LoadAuthenticator } from "./sigv4/load-authenticator.ts";
import { SignatureError, type SignatureErrorKind } from "./sigv4/signature-error.ts";

/** The dependencies of `AccessControl`. */
export interface AccessControlDeps {
  /** The authentication mode in the node's configuration. */
  readonly auth: AuthMode;
  /**
   * Whether an operator has run `kqueuey cluster secure`. Every caller then needs an access key, regardless of the
   * node's configuration.
   */
  readonly isSecured: () => boolean;
  /** True if the node exits unless its cluster is secured. It then admits no anonymous caller while it catches up. */
  readonly mustBeSecured?: boolean;
  readonly keys: KeySource;
  readonly settings: ClusterSettings;
  /** Returns the access policy of a queue or topic, or undefined if it has none. */
  readonly policyOf: (name: string, on: Operation["on"]) => PolicyEvaluator | undefined;
  /** Returns the names of the queues that have a running move task, for each Raft group of `queue`. */
  readonly runningMoveSources: (
    context: CallContext,
    queue: string,
  ) => Promise<readonly (readonly string[])[]>;
  readonly partitionsOf: QueueQuota["partitionsOf"];
  readonly topics: QueueQuota["topics"];
  readonly audit: AuditLog;
  readonly catchUp: CatchUpGate;
  readonly host: Host;
  readonly loadAuthenticator: LoadAuthenticator;
  /** Reports a call that exceeds the connection limit of its access key. */
  readonly onRefusal: OnRefusal | undefined;
}

interface KeyLookup {
  readonly id: string;
  /** Undefined if no key has this id. */
  readonly key: LoadedKey | undefined;
}

type Identity = Pick<CallContext, "principal" | "currentPrincipal" | "from" | "isEncrypted">;

/** The principal of a caller that was not authenticated. */
export const ANONYMOUS = "anonymous";

const UNKNOWN_SECRET: ReadonlySet<SignatureErrorKind> = new Set([
  "InvalidClientTokenId",
  "SignatureDoesNotMatch",
]);

/** Identifies callers and decides what they may do. */
export class AccessControl implements Authorizer {
  readonly #deps: AccessControlDeps;
  readonly audit: AuditLog;
  readonly host: Host;
  readonly #rateLimiter: RateLimiter;
  readonly #connections: ConnectionLimiter;
  /** Catches up with the changes to access keys that other nodes have confirmed. */
  readonly #catchUpKeys: () => Promise<void>;
  #authenticate: Authenticate | undefined;
  /** The most recently looked-up key. `consumeRateLimit` runs right after authorization and reuses it. */
  #lastLookup: KeyLookup | undefined;

  constructor(deps: AccessControlDeps) {
    this.#deps = deps;
    this.audit = deps.audit;
    this.host = deps.host;
    this.#rateLimiter = new RateLimiter(deps.host.monotonicMs);
    this.#connections = new ConnectionLimiter(deps.host);
    this.#catchUpKeys = shareCatchUps(() => deps.settings.tryCatchUp());
  }

  /** The effective authentication mode. */
  get auth(): AuthMode {
    const { auth, isSecured } = this.#deps;
    return auth === "all" || isSecured() ? "all" : "off";
  }

  /** Whether the node has caught up with its cluster and therefore knows the effective mode. */
  get isCaughtUp(): boolean {
    return this.#deps.catchUp.isCaughtUp;
  }

  get pending(): Promise<void> | undefined {
    return this.#deps.catchUp.pending;
  }

  /**
   * The verifier for AWS signatures. Undefined while authentication is off, so that the signing library is never
   * loaded.
   */
  get authenticate(): Authenticate | undefined {
    return this.auth === "off" && this.#deps.catchUp.isCaughtUp ? undefined : this.#verify;
  }

  readonly #verify: Authenticate = async (request, service, isLeaseCall = false) => {
    const { pending } = this;
    if (pending !== undefined) await pending;
    if (this.auth === "off") return undefined;
    this.#authenticate ??= await this.#makeAuthenticator();
    const authenticate = this.#authenticate;
    const signer = await authenticate(request, service).catch(async (first: unknown) => {
      try {
        if (!(first instanceof SignatureError && UNKNOWN_SECRET.has(first.kind))) throw first;
        // Another node may just have issued the secret, so this node catches up before it rejects one.
        await this.#catchUpKeys();
        return await authenticate(request, service);
      } catch (error) {
        const answer = error instanceof SignatureError ? error.kind : "INTERNAL";
        const what = request.header("x-amz-target") ?? service.toUpperCase();
        this.audit.recordRejection({ who: ANONYMOUS, from: request.from, what, answer });
        throw error;
      }
    });
    const { connection } = request;
    if (signer !== undefined) this.#countConnection(signer.principal, { connection, isLeaseCall });
    return signer;
  };

  /** Waits until this node has caught up with the access keys, if it would otherwise reject the credentials. */
  async catchUpFor(credentials: RequestCredentials): Promise<void> {
    if (this.#keyIdOf(credentials) === undefined && this.#mayBeNew(credentials))
      await this.#catchUpKeys();
  }

  /** Whether credentials that match no key would be rejected, although another node may just have issued them. */
  #mayBeNew({ authorization }: RequestCredentials): boolean {
    return authorization !== undefined && this.auth === "all" && this.isCaughtUp;
  }

  /**
   * Returns the principal for a request's credentials. Throws UNAUTHENTICATED if an access key is required and the
   * request has no valid key. A valid key is recognized even when none is required, so that the caller's connection
   * keeps working once the cluster is secured.
   */
  readonly identify = (credentials: RequestCredentials): string =>
    this.#admit(credentials, this.#keyIdOf(credentials));

  #admit(credentials: RequestCredentials, id: string | undefined): string {
    const { authorization } = credentials;
    if (id !== undefined) {
      this.#countConnection(id, credentials);
      return id;
    }
    const needsKeys = authorization !== undefined || this.#deps.mustBeSecured === true;
    if (needsKeys && !this.#deps.catchUp.isCaughtUp) throw notCaughtUpError();
    if (this.auth === "off") {
      this.#countConnection(ANONYMOUS, credentials);
      return ANONYMOUS;
    }
    const what =
      authorization === undefined
        ? "no access key was provided"
        : this.#describeInvalidKey(authorization);
    const { from, operation } = credentials;
    this.audit.recordRejection({
      who: ANONYMOUS,
      from,
      what: operation,
      answer: "UNAUTHENTICATED",
    });
    const how = "by HTTP Basic authentication or as the bearer token ID:SECRET";
    throw new KQueueyError(
      "UNAUTHENTICATED",
      `${what}: this node requires an access key, sent ${how}`,
    );
  }

  /** Only a caller that has the key's newest secret learns that the key has expired. */
  #describeInvalidKey(authorization: string): string {
    const { id, secret } = parseAuthorization(authorization);
    const newest = this.#deps.keys.get(id)?.secrets.slice(0, 1) ?? [];
    const untilMs = hasSecret(newest, secret) ? newest[0]?.untilMs : undefined;
    if (untilMs === undefined) return "the access key or its secret is invalid";
    return `the access key ${id} expired at ${new Date(untilMs).toISOString()}`;
  }

  /**
   * Identifies the caller of a long-lived connection. `principal` is re-evaluated on every call, because the secret
   * that opened the connection may expire while it is open.
   */
  connectionCallerOf(credentials: RequestCredentials): Identity | Promise<Identity> {
    const id = this.#keyIdOf(credentials);
    if (id === undefined && this.#mayBeNew(credentials))
      return this.#catchUpKeys().then(() =>
        this.#callerOf(credentials, this.identify(credentials)),
      );
    return this.#callerOf(credentials, this.#admit(credentials, id));
  }

  #callerOf(credentials: RequestCredentials, id: string): Identity {
    const { from, isEncrypted } = credentials;
    if (id === ANONYMOUS) return { principal: id, from, isEncrypted };
    const { secret } = parseAuthorization(credentials.authorization ?? "");
    const currentPrincipal = (): string => this.principalOf(id, secret);
    return {
      from,
      isEncrypted,
      currentPrincipal,
      get principal() {
        return currentPrincipal();
      },
    };
  }

  /** Returns the current principal of a caller that was authenticated earlier with this access key and secret. */
  principalOf(id: string, secret: string): string {
    const { keys, host } = this.#deps;
    const key = keys.get(id);
    const secrets = validSecrets(key, host.wallMs());
    const isValid = key === undefined || secrets.some(({ text }) => text === secret);
    return !isValid ? expiredPrincipal(id, secrets.length === 0) : id;
  }

  /** Returns the wall-clock time at which a verified secret expires, if it does. */
  expiryOf(id: string, secret: string): number | undefined {
    return this.#deps.keys.get(id)?.secrets.find(({ text }) => text === secret)?.untilMs;
  }

  /** Returns true if the access key has a limit on its connections. */
  limitsConnections(id: string): boolean {
    return this.#deps.keys.get(id)?.limits?.connections !== undefined;
  }

  /** Creates a guard for an HTTP path. The guard admits only callers whose access key has the permission `required`. */
  guardFor(required: Action | "key" | "nothing"): Guard {
    if (required === "nothing") return () => undefined;
    const isPrivileged = required === "admin" || required === "backup";
    return (credentials) => {
      if (isPrivileged && !this.#deps.catchUp.isCaughtUp) throw notCaughtUpError();
      const principal = this.identify(credentials);
      const rejection =
        checkPermission(principal, this.#rightsOf(principal), { required }) ??
        (required === "backup" ? this.#checkBackupSecrecy(principal) : undefined);
      if (rejection === undefined) return;
      const { from, operation } = credentials;
      this.audit.recordRejection({ who: principal, from, what: operation, answer: rejection.code });
      throw rejection;
    };
  }

  /** A backup that reveals secrets would give its holder the rights of every key, so it requires the right `admin`. */
  #checkBackupSecrecy(principal: string): KQueueyError | undefined {
    if (this.isAdministrator(principal) || !backupsRevealSecrets(this.#deps.settings))
      return undefined;
    return new KQueueyError("ACCESS_DENIED", BACKUP_RIGHT_RULE, { details: { right: "admin" } });
  }

  authorize(context: CallContext, call: keyof Broker, name?: string): KQueueyError | undefined {
    const { principal } = context;
    const rights = this.#rightsOf(principal);
    const { on, needs: required, actions } = OPERATIONS[call];
    // A key with the right `all` owns every queue and topic, so no policy applies to it.
    if (name === undefined || rights === undefined || rights.isAll) {
      return checkPermission(principal, rights, { required, on, name });
    }
    const policy = this.#deps.policyOf(name, on);
    if (policy?.denies(context, actions) === true) return policyDenial(principal, call, name);
    const rejection = checkPermission(principal, rights, { required, on, name });
    if (rejection === undefined || policy === undefined || !rights.acceptsGrants) return rejection;
    const grantable = on === "topic" ? TOPIC_GRANTABLE : GRANTABLE;
    // A policy that allows any action on a queue or topic also makes it visible.
    const granted =
      required === "see" ? grantable : actions.filter((each) => grantable.includes(each));
    return policy.allows(context, granted) ? undefined : rejection;
  }

  findDenial(context: CallContext, call: keyof Broker, name: string): KQueueyError | undefined {
    const { on, actions } = OPERATIONS[call];
    const policy = this.#deps.policyOf(name, on);
    if (policy === undefined || this.#rightsOf(context.principal)?.isAll === true) return undefined;
    const isDenied = policy.denies(context, actions);
    return isDenied ? policyDenial(context.principal, call, name) : undefined;
  }

  policyAllowsCopies(queue: string, topic: string): boolean {
    return this.#deps.policyOf(queue, "queue")?.acceptsCopies(topic, false) === true;
  }

  consumeRateLimit(
    { principal }: CallContext,
    bytes: number,
    call?: keyof Broker,
  ): KQueueyError | undefined {
    const limits = this.#rateLimitsOf(principal);
    return limits && this.#rateLimiter.take(principal, limits, bytes, call);
  }

  isRateLimited(principal: string): boolean {
    return this.#rateLimitsOf(principal) !== undefined;
  }

  creditLeases(principal: string, leases: Iterable<string>): void {
    this.#rateLimiter.credit(principal, leases);
  }

  #rateLimitsOf(principal: string): KeyLimits | undefined {
    if (principal === ANONYMOUS || this.auth === "off") return undefined;
    const lookup = this.#lastLookup?.id === principal ? this.#lastLookup : this.#keyOf(principal);
    const limits = lookup.key?.limits;
    return (limits?.callsPerSecond ?? limits?.bytesPerSecond) === undefined ? undefined : limits;
  }

  recordAudit(
    { principal: who, from }: CallContext,
    what: string,
    on: string | undefined,
    error: unknown,
  ): void {
    this.audit.recordRejection({ who, from, what, on, answer: KQueueyError.from(error).code });
  }

  visibilityFilter(context: CallContext): ((queue: string) => boolean) | undefined {
    const rights = this.#rightsOf(context.principal);
    if (rights?.acceptsGrants !== true) return () => false;
    if (rights.isAll) return undefined;
    const { policyOf } = this.#deps;
    // This is the decision of `authorize` for `describeQueue`, without building an error for each hidden queue.
    return (queue) => {
      const policy = policyOf(queue, "queue");
      const isGranted = rights.sees(queue) || policy?.allows(context, GRANTABLE) === true;
      return isGranted && policy?.denies(context, OPERATIONS.describeQueue.actions) !== true;
    };
  }

  topicFilter(context: CallContext): (topic: string) => boolean {
    const rights = this.#rightsOf(context.principal);
    if (rights?.acceptsGrants !== true) return () => false;
    if (rights.isAll) return () => true;
    return (topic) => {
      const policy = this.#deps.policyOf(topic, "topic");
      const isGranted =
        rights.seesTopic(topic) || policy?.allows(context, TOPIC_GRANTABLE) === true;
      return isGranted && policy?.denies(context, TOPIC_METADATA_ACTIONS) !== true;
    };
  }

  /** Returns true if the principal currently has the right `admin`. */
  isAdministrator(principal: string): boolean {
    return this.#rightsOf(principal)?.allows("admin") === true;
  }

  readsMetrics({ principal }: CallContext): boolean {
    return this.#rightsOf(principal)?.allows("metrics") === true;
  }

  inspectsOnly({ principal }: CallContext): boolean {
    return this.#rightsOf(principal)?.inspectsOnly === true;
  }

  scopeOf({ principal }: CallContext): KeyScope | undefined {
    return this.#rightsOf(principal)?.scope;
  }

  hasClusterWideRight({ principal }: CallContext): boolean {
    return this.#rightsOf(principal)?.seesAll === true;
  }

  hasRight({ principal }: CallContext, action: Action, name: string): boolean {
    return this.#rightsOf(principal)?.allows(action, name) === true;
  }

  async admitMoveTask(context: CallContext, queue: string): Promise<KQueueyError | undefined> {
    if (this.#rightsOf(context.principal)?.allows("manage") === true) return undefined;
    // A manager is not charged for queues that only a policy opens to it, because any tenant can write such a policy.
    const isOwn = this.hasRight(context, "manage", queue)
      ? (source: string) => this.hasRight(context, "manage", source)
      : (source: string) => this.authorize(context, "startMoveTask", source) === undefined;
    const byGroup = await this.#deps.runningMoveSources(context, queue);
    return byGroup
      .map((running) => checkMoveShare(context.principal, { queue, running, isOwn }))
      .find((rejection) => rejection !== undefined);
  }

  queueQuotaOf({ principal }: CallContext): QueueQuota | undefined {
    if (principal === ANONYMOUS || this.auth === "off") return undefined;
    const key = this.#deps.keys.get(principal);
    const max = key?.limits?.queues;
    if (key === undefined || max === undefined) return undefined;
    return {
      id: principal,
      max,
      manages: (name) =>
        isTopicName(name)
          ? key.rights.allows("manage-topics", topicNameOf(name))
          : key.rights.allows("manage", name),
      topics: this.#deps.topics,
      partitionsOf: this.#deps.partitionsOf,
      exclusively: (create) => withCreationLock(this.host, this.#deps.settings, principal, create),
    };
  }

  /** Counts a connection against the key's limit. Throws THROTTLED if the key already has its maximum. */
  #countConnection(
    id: string,
    { connection, isLeaseCall }: Pick<RequestCredentials, "connection" | "isLeaseCall">,
  ): void {
    if (connection === undefined || this.auth === "off") return;
    const max = this.#deps.keys.get(id)?.limits?.connections;
    if (max === undefined) this.#connections.keep(connection);
    const rejection =
      max === undefined ? undefined : this.#connections.admit(id, max, connection, isLeaseCall);
    if (rejection === undefined) return;
    this.#deps.onRefusal?.(rejection);
    throw rejection;
  }

  /** The principal's rights, or undefined if an access key is required and the principal has no valid key. */
  #rightsOf(principal: string): Rights | undefined {
    if (this.auth === "off") return ALL_RIGHTS;
    return principal === ANONYMOUS ? undefined : this.#keyOf(principal).key?.rights;
  }

  #keyOf(id: string): KeyLookup {
    const lookup = { id, key: this.#deps.keys.get(id) };
    this.#lastLookup = lookup;
    return lookup;
  }

  /** Returns the id of the key whose valid secret the request has. */
  #keyIdOf({ authorization }: RequestCredentials): string | undefined {
    if (authorization === undefined) return undefined;
    const { id, secret } = parseAuthorization(authorization);
    const { keys, host } = this.#deps;
    return hasSecret(validSecrets(keys.get(id), host.wallMs()), secret) ? id : undefined;
  }

  #makeAuthenticator(): Promise<Authenticate> {
    const { keys, host } = this.#deps;
    const secretsOf = (id: string): readonly string[] =>
      validSecrets(keys.get(id), host.wallMs()).map(({ text }) => text);
    return this.#deps.loadAuthenticator({ secretsOf, wallMs: host.wallMs });
  }
}

/** Parses an `Authorization` header: HTTP Basic, or a bearer token `ID:SECRET`, either plain or base64-encoded. */
export function parseAuthorization(authorization: string): {
  readonly id: string;
  readonly secret: string;
} {
  const [, scheme = "", text = ""] = /^(basic|bearer) +([!-~]+)$/i.exec(authorization.trim()) ?? [];
  const isPlain = scheme.toLowerCase() === "bearer" && text.includes(":");
  const isEncoded = /^[\w+/]+=*$/.test(text);
  const decoded = isPlain ? text : isEncoded ? Buffer.from(text, "base64").toString() : "";
  const colon = decoded.indexOf(":");
  return { id: decoded.slice(0, Math.max(0, colon)), secret: decoded.slice(colon + 1) };
}

function policyDenial(principal: string, call: keyof Broker, name: string): KQueueyError {
  const { on, needs, actions } = OPERATIONS[call];
  const text = `The access key ${principal} is denied ${actions[0]} by the policy of ${on} ${name}.`;
  const details = { right: needs, [on]: name };
  return new KQueueyError("ACCESS_DENIED", text, { details });
}

/** A permission on a queue or topic, or on the cluster if there is no name. */
interface Requirement {
  readonly required: Permission;
  readonly on?: Operation["on"];
  readonly name?: string | undefined;
}

function checkPermission(
  principal: string,
  rights: Rights | undefined,
  requirement: Requirement,
): KQueueyError | undefined {
  if (rights === undefined) {
    return new KQueueyError(
      "UNAUTHENTICATED",
      principal === ANONYMOUS
        ? "this cluster now requires an access key: reconnect with one"
        : `the access key ${principal} is no longer valid`,
    );
  }
  if (hasPermission(rights, requirement)) return undefined;
  const { required, on = "cluster", name } = requirement;
  const where = name === undefined ? "" : ` on ${on} ${name}`;
  const lacks = required === "see" ? `has no right${where}` : `lacks the right ${required}${where}`;
  return new KQueueyError("ACCESS_DENIED", `The access key ${principal} ${lacks}.`, {
    details: { right: required, ...(name === undefined ? {} : { [on]: name }) },
  });
}

function hasPermission(rights: Rights, { required, on, name }: Requirement): boolean {
  if (required === "key") return true;
  if (required !== "see") return rights.allows(required, name);
  if (name === undefined) return false;
  return on === "topic" ? rights.seesTopic(name) : rights.sees(name);
}
