/**
 * The broker of an edge. Message calls run here, with the same code as in the node, and only their engine requests
 * cross the pipe. All other calls are passed to the node's broker. So are sends to a queue in group 0, whose retries
 * are recognised from state that only a replica has, and sends of parents and children, which read and
 * authorize other queues. The node authorizes every call.
 */

import { KQueueyError, usesFanIn } from "@kqueuey/contract";
import { storedTopicName } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { effectiveLeases, type LeaseEntry } from "../../auth/limits/effective-leases.ts";
import {
  failureBytes,
  messageBytes,
  progressBytes,
  publishedBytes,
} from "../../auth/limits/sent-bytes.ts";
import type { Broker, CallContext, ReceiptResult, SendResult } from "../../broker/broker.ts";
import { callEngine } from "../../broker/calls/engine-call.ts";
import { QueueCalls } from "../../broker/calls/queue-calls.ts";
import { ReceiptActions } from "../../broker/leases/receipt-actions.ts";
import { Receiver, type ReceiverDeps } from "../../broker/leases/receiver.ts";
import { mapControlOperations } from "../../broker/operation-mapping.ts";
import type { ControlOperation, MessageOperation } from "../../broker/operations.ts";
import { Publisher, type PublisherDeps } from "../../broker/publish/publisher.ts";
import { Sender, type SenderDeps } from "../../broker/send/sender.ts";
import type { Ticket } from "../call-frames.ts";
import type {
  BrokerArguments,
  EdgeCalls,
  NodeCalls,
  PlainSendResults,
  RemoteContext,
} from "../protocol.ts";
import { fromPlainError, type Rpc } from "../rpc.ts";
import type { EdgeAuthenticator } from "./edge-authenticator.ts";
import type { NodeView } from "./node-view.ts";
import { type RemoteEngine, TicketSignal } from "./remote-engine.ts";
import { TopicCache } from "./topic-cache.ts";

/** Dependencies of `createEdgeBroker`. */
export interface EdgeBrokerDeps extends SenderDeps, ReceiverDeps, PublisherDeps {
  readonly engine: RemoteEngine;
  readonly view: NodeView;
  readonly rpc: Pick<Rpc<EdgeCalls, NodeCalls>, "call" | "notify">;
  readonly authenticator: Pick<EdgeAuthenticator, "secretOf" | "forget">;
}

/** Creates the broker that an edge's APIs call. */
export function createEdgeBroker(deps: EdgeBrokerDeps): Broker {
  const node = new NodeBroker(deps);
  return {
    ...mapControlOperations(
      (name) =>
        (context, ...args) =>
          node.call(name, context, args),
    ),
    ...messageCalls(deps, node),
  };
}

function messageCalls(deps: EdgeBrokerDeps, node: NodeBroker): Pick<Broker, MessageOperation> {
  const calls = new QueueCalls(deps.engine, deps.host);
  const sender = new Sender(calls, deps);
  const receiver = new Receiver(calls, deps);
  const receipts = new ReceiptActions(calls);
  const publisher = new Publisher(calls, new TopicCache(deps.rpc, deps.view.catalogue), deps);
  const local = new LocalCalls(deps);
  const isInDataGroup = (queue: string): boolean =>
    (calls.directory.findLocal(queue)?.group ?? METADATA_GROUP) !== METADATA_GROUP;
  /** Runs `call` once the queue's entry is in the cache. */
  const loaded = <T>(queue: string, call: () => Promise<T>): Promise<T> =>
    deps.view.load(queue)?.then(call) ?? call();
  const run = (
    context: CallContext,
    call: MessageCall & { readonly entries: readonly LeaseEntry[] },
    work: (context: CallContext) => Promise<readonly ReceiptResult[]>,
  ): Promise<readonly ReceiptResult[]> =>
    loaded(call.queue, () =>
      local.run(context, call, work, (results) => effectiveLeases(call.entries, results)),
    );
  return {
    send: (context, queue, messages) =>
      loaded(queue, () => {
        if (!isInDataGroup(queue) || messages.some(({ job }) => usesFanIn(job)))
          return node.send(context, [queue, messages]);
        const call = { method: "send", queue, bytes: messageBytes(messages) } as const;
        return local.run(context, call, (own) => sender.send(own, queue, messages));
      }),
    sendPacked: (context, queue, bodies) =>
      loaded(queue, () => {
        if (!isInDataGroup(queue)) return node.sendPacked(context, [queue, bodies]);
        const call = { method: "sendPacked", queue, bytes: bodies.bytes.length } as const;
        return local.run(context, call, (own) => sender.sendPacked(own, queue, bodies));
      }),
    publish: (context, topic, messages, options) =>
      loaded(storedTopicName(topic), () => {
        const call = { method: "publish", queue: topic, bytes: publishedBytes(messages) } as const;
        return local.run(context, call, (own) => publisher.publish(own, topic, messages, options));
      }),
    receive: (context, queue, options) =>
      loaded(queue, () =>
        local.run(context, { method: "receive", queue }, (own) =>
          receiver.receive(own, queue, options),
        ),
      ),
    tombstone: (context, queue, handles, options) =>
      run(context, { method: "tombstone", queue, entries: handles }, (own) =>
        receipts.tombstone(own, queue, handles, options),
      ),
    tombstoneRuns: (context, queue, runs) =>
      run(context, { method: "tombstoneRuns", queue, entries: runs }, (own) =>
        receipts.tombstoneRuns(own, queue, runs),
      ),
    extend: (context, queue, entries, options) =>
      run(context, { method: "extend", queue, entries, bytes: progressBytes(entries) }, (own) =>
        receipts.extend(own, queue, entries, options),
      ),
    release: (context, queue, entries, options) =>
      run(context, { method: "release", queue, entries, bytes: failureBytes(entries) }, (own) =>
        options?.notBegun === true
          ? receipts.releaseUnprocessed(own, queue, entries)
          : receipts.release(own, queue, entries),
      ),
  };
}

type MessageCall = Pick<Ticket, "method" | "queue"> & Partial<Pick<Ticket, "bytes">>;

/** Runs message calls in the edge, each with a ticket for the node. */
class LocalCalls {
  readonly #deps: EdgeBrokerDeps;
  #lastNumber = 0;

  constructor(deps: EdgeBrokerDeps) {
    this.#deps = deps;
  }

  async run<T>(
    context: CallContext,
    { method, queue, bytes = 0 }: MessageCall,
    work: (context: CallContext) => Promise<T>,
    leasesOf?: (result: T) => Iterable<string>,
  ): Promise<T> {
    const { authenticator, engine, rpc } = this.#deps;
    this.#lastNumber += 1;
    const signal = new TicketSignal(context.signal, {
      number: this.#lastNumber,
      isOpening: true,
      method,
      queue,
      bytes,
      principal: context.principal,
      secret: authenticator.secretOf(context),
      from: context.from,
      isEncrypted: context.isEncrypted,
      isFirstTry: context.isFirstTry === true && context.requestId !== undefined,
      callId: context.signal.callId,
    });
    try {
      try {
        const result = await work({ ...context, signal });
        if (signal.isRateLimited && leasesOf !== undefined)
          rpc.notify("creditLeases", {
            principal: context.principal,
            leases: [...leasesOf(result)],
          });
        return result;
      } finally {
        // A call that needed no engine request, such as an empty batch, reveals nothing unless it is authorized.
        if (!signal.isPresented) {
          await callEngine(engine, METADATA_GROUP, { kind: "find", name: queue, caller: signal });
        }
      }
    } catch (error) {
      if (signal.refusal?.code === "UNAUTHENTICATED") authenticator.forget(context.principal);
      throw signal.refusal ?? error;
    }
  }
}

/** Makes calls on the node's broker. */
class NodeBroker {
  readonly #deps: EdgeBrokerDeps;
  readonly #ids = new WeakMap<CallContext, number>();
  #lastId = 0;

  constructor(deps: EdgeBrokerDeps) {
    this.#deps = deps;
  }

  /** Resolves to a structured clone of what the node's broker returned. */
  call(name: ControlOperation, context: CallContext, args: unknown[]): Promise<unknown> {
    return this.#call(context, "broker", (remote) => ({ name, context: remote, args }));
  }

  async send(context: CallContext, args: BrokerArguments<"send">): ReturnType<Broker["send"]> {
    return sendResults(await this.#call(context, "send", (remote) => ({ context: remote, args })));
  }

  async sendPacked(
    context: CallContext,
    args: BrokerArguments<"sendPacked">,
  ): ReturnType<Broker["sendPacked"]> {
    const sent = await this.#call(context, "sendPacked", (remote) => ({ context: remote, args }));
    if (!("count" in sent)) return sendResults(sent);
    return { firstSequence: sent.firstSequence, count: sent.count, messageIds: () => sent.ids };
  }

  async #call<K extends "broker" | "send" | "sendPacked">(
    context: CallContext,
    name: K,
    inputOf: (context: RemoteContext) => NodeCalls[K][0],
  ): Promise<NodeCalls[K][1]> {
    const { authenticator, rpc } = this.#deps;
    const { signal, currentPrincipal: _current, ...plain } = context;
    this.#lastId += 1;
    const id = this.#ids.get(context) ?? this.#lastId;
    this.#ids.set(context, id);
    const remote = { id, secret: authenticator.secretOf(context), callId: signal.callId, ...plain };
    try {
      return await rpc.call(name, inputOf(remote), signal);
    } catch (error) {
      if (KQueueyError.is(error) && error.code === "UNAUTHENTICATED") {
        authenticator.forget(context.principal);
      }
      throw error;
    }
  }
}

function sendResults(results: PlainSendResults): readonly SendResult[] {
  return results.map((result) =>
    result.ok ? result : { ok: false, error: fromPlainError(result.error) },
  );
}
