/**
 * What an edge knows about its node: the state that the node publishes, and a cache of the queues that clients use. The
 * cache stands in for the local replica of group 0. Like any replica it may be stale, which message calls detect.
 */
import { ByteReader, NODE_CAPS, RecentMap } from "@kqueuey/base";
import type { PartitionKey } from "@kqueuey/contract";
import type { CatalogueEntry, QueueAttributes, QueueId } from "@kqueuey/queue";
import { decodeReply } from "@kqueuey/replica";
import { groupOfCall } from "../../api/rpc/leader-hint.ts";
import type { LocalReplica } from "../../broker/calls/call-engine.ts";
import type { NodeState, QueueRecord } from "../protocol.ts";

interface CachedQueue {
  readonly entry: CatalogueEntry | undefined;
  readonly revision: number;
}

/** Holds the node's state and looks up queues. */
export class NodeView {
  /** Serves the reads of message calls from the cache. */
  readonly catalogue: LocalReplica;
  readonly #lookUp: (name: string) => Promise<QueueRecord>;
  readonly #byName = new RecentMap<string, CachedQueue>(NODE_CAPS.edgeQueues);
  readonly #attributes = new RecentMap<QueueId, QueueAttributes | undefined>(NODE_CAPS.edgeQueues);
  readonly #sources = new RecentMap<QueueId, CatalogueEntry | undefined>(NODE_CAPS.edgeQueues);
  /** The lookups in progress, of which each call waits for at most one. */
  readonly #loading = new Map<string, Promise<void>>();
  #state: NodeState;
  #leaderUrls: ReadonlyMap<number, string | undefined>;
  #secret: Uint8Array | undefined;

  constructor(state: NodeState, lookUp: (name: string) => Promise<QueueRecord>) {
    this.#state = state;
    this.#leaderUrls = new Map(state.leaderUrls);
    this.#lookUp = lookUp;
    const secret = (): Uint8Array | undefined => this.#secret;
    const level = (): number => this.#state.featureLevel;
    const machine: LocalReplica["machine"] = {
      get level() {
        return level();
      },
      get secret() {
        return secret();
      },
      findQueue: (name) => this.#byName.get(name)?.entry,
      catalogueEntry: (id) => this.#sources.get(id),
      // The node has already resolved a partition's id to the entry of its queue.
      remoteQueues: { parentOf: () => undefined },
      attributes: (id) => this.#attributes.get(id),
      // These two concern only queues in group 0. The node serves their sends, and checks their request ids.
      nextSequence: () => undefined,
      isKnownRequestHash: () => false,
    };
    this.catalogue = { isLeader: false, machine };
  }

  get state(): NodeState {
    return this.#state;
  }

  update(state: NodeState): void {
    // Streams announce the directory again whenever it is another object.
    const { directory } = this.#state;
    const isSame = JSON.stringify(directory) === JSON.stringify(state.directory);
    this.#state = isSame ? { ...state, directory } : state;
    this.#leaderUrls = new Map(state.leaderUrls);
  }

  /** Returns undefined if the cache has the queue's current entry. Otherwise it loads the entry. */
  load(name: string): Promise<void> | undefined {
    const cached = this.#byName.get(name);
    if (cached?.entry !== undefined && cached.revision >= this.#state.revision) return undefined;
    const loading =
      this.#loading.get(name) ?? this.#fetch(name).finally(() => this.#loading.delete(name));
    this.#loading.set(name, loading);
    return loading;
  }

  /** Remembers the queues that the dead letters of the next grant came from. */
  addSourceQueues(entries: ReadonlyMap<QueueId, Uint8Array>): void {
    for (const [id, bytes] of entries) this.#sources.set(id, decodeEntry(bytes));
  }

  /** Returns the client URL of the leader that serves a call. A queue that is not cached counts as being in group 0. */
  leaderUrl(queue?: string, key?: PartitionKey): string | undefined {
    const group = groupOfCall(
      queue === undefined ? undefined : this.#byName.get(queue)?.entry,
      key,
    );
    return group === undefined ? undefined : this.#leaderUrls.get(group);
  }

  async #fetch(name: string): Promise<void> {
    const { attributes, clusterSecret, revision, entry: bytes } = await this.#lookUp(name);
    const entry = decodeEntry(bytes);
    this.#secret ??= clusterSecret && new Uint8Array(clusterSecret);
    this.#byName.set(name, { entry, revision });
    if (entry !== undefined) this.#attributes.set(entry.queueId, attributes);
  }
}

function decodeEntry(bytes: Uint8Array): CatalogueEntry | undefined {
  const reply = decodeReply(new ByteReader(bytes));
  return reply?.kind === "found" ? reply.entry : undefined;
}
