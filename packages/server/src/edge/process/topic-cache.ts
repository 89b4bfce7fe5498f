/**
 * The topics to which an edge publishes. An entry stays until a publish finds it outdated, so that the subscriptions
 * cross the pipe, and their filters are compiled, once per change of their own topic.
 */
import { SUBSCRIPTION_LIMITS, storedTopicName } from "@kqueuey/queue";
import type { CallContext } from "../../broker/call-context.ts";
import type { LocalReplica } from "../../broker/calls/call-engine.ts";
import type { TopicRoute, TopicSource, TopicVersion } from "../../broker/publish/topic-source.ts";
import { isSameVersion } from "../../broker/publish/topic-source.ts";
import type { EdgeCalls, NodeCalls } from "../protocol.ts";
import type { Rpc } from "../rpc.ts";

/** The cache is emptied once it has loaded this much, which is more than all topics have at one time. */
const LOADED_BYTES_MAX = 2 * SUBSCRIPTION_LIMITS.bytes;

/** Implements `TopicSource` over the pipe. */
export class TopicCache implements TopicSource {
  readonly #rpc: Pick<Rpc<EdgeCalls, NodeCalls>, "call">;
  readonly #catalogue: LocalReplica;
  readonly #routes = new Map<string, TopicRoute>();
  /** The lookups in progress. They never reject. */
  readonly #loading = new Map<string, Promise<unknown>>();
  #loadedBytes = 0;

  constructor(rpc: Pick<Rpc<EdgeCalls, NodeCalls>, "call">, catalogue: LocalReplica) {
    this.#rpc = rpc;
    this.#catalogue = catalogue;
  }

  /** Ignores a topic that was deleted, and one that has left its Raft group, because that group may be unavailable. */
  local(name: string): TopicRoute | undefined {
    const route = this.#routes.get(name);
    const entry = this.#catalogue.machine.findQueue(storedTopicName(name));
    return route?.queueId === entry?.queueId && route?.group === entry?.group ? route : undefined;
  }

  async refresh(
    { signal }: CallContext,
    name: string,
    known: TopicVersion | undefined,
  ): Promise<TopicRoute> {
    // An earlier lookup may bring a later state. It cannot confirm anything, because it began before this call.
    if (this.#loading.has(name)) await this.#loading.get(name);
    const cached = this.local(name);
    if (cached !== undefined && !isSameVersion(cached, known)) return cached;
    const version = known && { queueId: known.queueId, group: known.group, version: known.version };
    const loading = this.#rpc
      .call("lookUpTopic", { name, known: version }, signal)
      .then((route) => this.#store(name, route))
      .finally(() => this.#loading.delete(name));
    this.#loading.set(name, Promise.allSettled([loading]));
    return loading;
  }

  #store(name: string, route: TopicRoute): TopicRoute {
    const cached = this.#routes.get(name);
    if (cached !== undefined && isSameVersion(cached, route)) return cached;
    if (this.#loadedBytes > LOADED_BYTES_MAX) {
      this.#routes.clear();
      this.#loadedBytes = 0;
    }
    this.#loadedBytes += JSON.stringify(route).length;
    this.#routes.set(name, route);
    return route;
  }
}
