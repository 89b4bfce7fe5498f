/**
 * Serves the control calls of one edge: authentication, queue lookups, and the broker calls and HTTP requests that the
 * edge does not serve itself. They run through the same guards and handlers as on a node without edges.
 */

import { EventEmitter } from "node:events";
import { RecentMap } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { encodeReply, METADATA_GROUP } from "@kqueuey/replica";
import { ANONYMOUS, parseAuthorization } from "../../auth/access-control.ts";
import type { AwsServiceName } from "../../auth/policy/policy-document.ts";
import { SignatureError } from "../../auth/sigv4/signature-error.ts";
import type { CallContext, SendResult } from "../../broker/broker.ts";
import { CallAborter, type CallSignal, IdentifiedSignal } from "../../broker/call-signal.ts";
import { QueueCalls } from "../../broker/calls/queue-calls.ts";
import { callOperation } from "../../broker/operation-mapping.ts";
import { nodeTopicSource } from "../../broker/publish/topic-source.ts";
import { TopicCatalogue } from "../../broker/topics/topic-catalogue.ts";
import type { Connection, PlainRequest } from "../../http/exchange.ts";
import type { RequestCredentials } from "../../http/guard.ts";
import type {
  EdgeCalls,
  NodeCalls,
  PlainSendResults,
  QueueRecord,
  RemoteContext,
  RemoteCredentials,
  RemoteRequest,
  VerifiedKey,
} from "../protocol.ts";
import { type Handlers, type Rpc, toPlainError } from "../rpc.ts";
import type { NodeServices } from "./node-services.ts";
import { checkVerified, currentPrincipal } from "./remote-caller.ts";
import { RemoteResponse } from "./remote-response.ts";

/** Dependencies of `ProxyServer`. */
export interface ProxyServerDeps {
  readonly services: NodeServices;
  rpc(): Rpc<NodeCalls, EdgeCalls>;
  /** Returns the current revision of the node's state. */
  revision(): number;
}

/** How many contexts are remembered, so that the broker calls of one SQS request are charged as one call. */
const CONTEXTS_MAX = 1_000;

/** Stands for a client connection of an edge in the limits of access keys. */
class RemoteConnection extends EventEmitter implements Connection {
  destroyed = false;
  readonly destroy: () => void;

  constructor(destroy: () => void) {
    super();
    this.destroy = destroy;
  }
}

/** Implements the calls in `NodeCalls` that do not concern the edge's sockets. */
export class ProxyServer {
  readonly #deps: ProxyServerDeps;
  /** The open connections that have made a request here. The node's connection limit bounds their number. */
  readonly #connections = new Map<number, RemoteConnection>();
  readonly #contexts = new RecentMap<
    number,
    { readonly context: CallContext; readonly aborter: CallAborter }
  >(CONTEXTS_MAX);

  constructor(deps: ProxyServerDeps) {
    this.#deps = deps;
  }

  /** The handlers for the edge's `Rpc`. */
  handlers(): Omit<Handlers<NodeCalls>, "socketReceived" | "socketClosed"> {
    const { adminRoute, backup, broker, callLog, logger, nodeRoutes } = this.#deps.services;
    const { engine, host } = this.#deps.services;
    const topics = nodeTopicSource(new TopicCatalogue(new QueueCalls(engine, host)));
    return {
      probe: () => undefined,
      lookUp: (name) => this.#lookUp(name),
      lookUpTopic: ({ name, known }, signal) =>
        topics.refresh({ principal: ANONYMOUS, signal }, name, known),
      authenticate: ({ request, service, isLeaseCall }, signal) =>
        this.#authenticate(this.#requestOf(request, signal), service, isLeaseCall),
      identify: (credentials) => this.#identify(this.#credentialsOf(credentials)),
      broker: ({ name, context, args }, signal) =>
        callOperation(broker, name, this.#contextOf(context, signal), args),
      send: async ({ context, args }, signal) =>
        plainResults(await broker.send(this.#contextOf(context, signal), ...args)),
      sendPacked: async ({ context, args }, signal) => {
        const sent = await broker.sendPacked(this.#contextOf(context, signal), ...args);
        if (!("count" in sent)) return plainResults(sent);
        return { firstSequence: sent.firstSequence, count: sent.count, ids: sent.messageIds() };
      },
      creditLeases: ({ principal, leases }) =>
        this.#deps.services.access.creditLeases(principal, leases),
      http: (remote, signal) => {
        const request = this.#requestOf(remote, signal);
        const route = nodeRoutes.find((each) => each.matches(request));
        if (route?.kind === "plain") return route.handler.handle(request);
        throw new KQueueyError("INTERNAL", `no handler serves ${request.path}`);
      },
      adminRoute: ({ route, request }, signal) =>
        adminRoute(route, this.#requestOf(request, signal)),
      backup: ({ response: id, credentials, ...request }, signal) => {
        backup.guard(this.#credentialsOf(credentials));
        const response = new RemoteResponse(this.#deps.rpc(), id, signal);
        backup.handle(request, response);
        return response.ended;
      },
      connectionClosed: (id) => this.#onConnectionClosed(id),
      logFault: ({ event, fields }) => logger.error(event, fields),
      logCall: (call) => callLog?.completed(call),
      recordRefusal: (refusal) => callLog?.refusals.record(refusal),
    };
  }

  /** Releases the edge's connections from the limits of their access keys, after it has exited. */
  onClose(): void {
    for (const id of this.#connections.keys()) this.#onConnectionClosed(id);
  }

  async #lookUp(name: string): Promise<QueueRecord> {
    const { access, engine } = this.#deps.services;
    await access.pending;
    const machine = engine.replica(METADATA_GROUP)?.machine;
    const entry = machine?.findQueue(name);
    return {
      entry: encodeReply({ kind: "found", entry }),
      attributes: entry && machine?.attributes(entry.queueId),
      clusterSecret: machine?.secret,
      revision: this.#deps.revision(),
    };
  }

  async #authenticate(
    request: PlainRequest,
    service: AwsServiceName,
    isLeaseCall: boolean,
  ): Promise<NodeCalls["authenticate"][1]> {
    try {
      const signer = await this.#deps.services.access.authenticate?.(request, service, isLeaseCall);
      if (signer?.secret === undefined) return { key: undefined };
      return { key: this.#verified(signer.principal, signer.secret) };
    } catch (error) {
      if (error instanceof SignatureError) return { rejection: error.kind, message: error.message };
      throw error;
    }
  }

  async #identify(credentials: RequestCredentials): Promise<VerifiedKey | undefined> {
    await this.#deps.services.access.catchUpFor(credentials);
    const id = this.#deps.services.access.identify(credentials);
    if (id === ANONYMOUS) return undefined;
    return this.#verified(id, parseAuthorization(credentials.authorization ?? "").secret);
  }

  #verified(id: string, secret: string): VerifiedKey {
    const limitsConnections = this.#deps.services.access.limitsConnections(id);
    const untilMs = this.#deps.services.access.expiryOf(id, secret);
    return { id, secret, limitsConnections, untilMs, revision: this.#deps.revision() };
  }

  #contextOf(remote: RemoteContext, signal: CallSignal): CallContext {
    const { access } = this.#deps.services;
    const unverified = checkVerified(access, remote);
    if (unverified !== undefined) throw unverified;
    const known = this.#contexts.get(remote.id);
    const aborter = known?.aborter ?? new CallAborter();
    signal.addEventListener("abort", () => aborter.abort());
    if (known !== undefined) return known.context;
    const { id, callId, secret: _secret, ...plain } = remote;
    const context: CallContext = {
      ...plain,
      get principal() {
        return currentPrincipal(access, remote);
      },
      signal: callId === undefined ? aborter : new IdentifiedSignal(aborter, callId),
    };
    this.#contexts.set(id, { context, aborter });
    return context;
  }

  #requestOf({ headers, connection, ...rest }: RemoteRequest, signal: CallSignal): PlainRequest {
    const header = (name: string): string | undefined => {
      const value = Object.hasOwn(headers, name) ? headers[name] : undefined;
      return typeof value === "object" ? value.join(", ") : value;
    };
    return { header, connection: this.#connectionOf(connection), signal, ...rest };
  }

  #credentialsOf(credentials: RemoteCredentials): RequestCredentials {
    return { ...credentials, connection: this.#connectionOf(credentials.connection) };
  }

  #connectionOf(id: number | undefined): Connection | undefined {
    if (id === undefined) return undefined;
    const connection =
      this.#connections.get(id) ??
      new RemoteConnection(() => this.#deps.rpc().notify("closeConnection", id));
    this.#connections.set(id, connection);
    return connection;
  }

  #onConnectionClosed(id: number): void {
    const connection = this.#connections.get(id);
    if (connection === undefined) return;
    this.#connections.delete(id);
    connection.destroyed = true;
    connection.emit("close");
  }
}

function plainResults(results: readonly SendResult[]): PlainSendResults {
  return results.map((result) =>
    result.ok ? result : { ok: false, error: toPlainError(result.error) },
  );
}
