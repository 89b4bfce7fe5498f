/** Resolves queue names, ids and attributes, either from the local replica (which may be stale) or from the leader. */
import type { GroupId } from "@kqueuey/base";
import type {
  CatalogueEntry,
  Partition,
  QueueAttributes,
  QueueId,
  QueueView,
} from "@kqueuey/queue";
import { isTopicName, PARTITIONED } from "@kqueuey/queue";
import type { EngineReply, NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallSignal } from "../call-signal.ts";
import type { CallEngine } from "./call-engine.ts";
import { callEngine, queueNotFound, unexpectedReply } from "./engine-call.ts";

/** A queue's id and the Raft group that holds it. */
export interface QueueLocation {
  readonly queueId: QueueId;
  /** `PARTITIONED` if the queue has partitions. */
  readonly group: GroupId;
  /** Increases whenever the partitions change. A location that is not from the catalogue lacks it. */
  readonly placement?: number;
  readonly partitions?: readonly Partition[] | undefined;
}

type Described = Extract<EngineReply, { kind: "described" }>;

/** The part of the engine that lookups need. */
export type DirectoryEngine = Pick<NodeEngine, "replica" | "call" | "cancel">;

/** Looks up queues in the catalogue. It never resolves the stored name of a topic, whatever an API has let through. */
export class QueueDirectory {
  readonly #engine: Pick<CallEngine, keyof DirectoryEngine>;

  constructor(engine: Pick<CallEngine, keyof DirectoryEngine>) {
    this.#engine = engine;
  }

  /** Looks up a queue in the local replica. */
  findLocal(name: string): QueueLocation | undefined {
    const entry = this.#engine.replica(METADATA_GROUP)?.machine.findQueue(name);
    return entry?.state === "active" && !isTopicName(name) ? entry : undefined;
  }

  /** Looks up a queue at the leader. Rejects with QUEUE_NOT_FOUND. */
  async findAtLeader(name: string, signal: CallSignal | undefined): Promise<QueueLocation> {
    const entry = await this.entryAtLeader(name, signal);
    if (entry?.state !== "active") throw queueNotFound(name);
    return entry;
  }

  /** Looks up a name at the leader, even if its queue is being created or deleted. */
  async entryAtLeader(
    name: string,
    signal: CallSignal | undefined,
  ): Promise<CatalogueEntry | undefined> {
    if (isTopicName(name)) return undefined;
    const request = { kind: "find", name, caller: signal } as const;
    const reply = await callEngine(this.#engine, METADATA_GROUP, request);
    if (reply.kind !== "found") throw unexpectedReply(reply);
    return reply.entry;
  }

  /** Looks up a queue by id at the leader. */
  async locate(
    queueId: QueueId,
    signal: CallSignal | undefined,
  ): Promise<CatalogueEntry | undefined> {
    const request = { kind: "locate", queueId, caller: signal } as const;
    const reply = await callEngine(this.#engine, METADATA_GROUP, request);
    if (reply.kind !== "found") throw unexpectedReply(reply);
    return reply.entry?.state === "active" ? reply.entry : undefined;
  }

  /** Returns the queue's attributes from the local replica of group 0, which has those of every queue. */
  localAttributes({ queueId }: QueueLocation): QueueAttributes | undefined {
    return this.#engine.replica(METADATA_GROUP)?.machine.attributes(queueId);
  }

  /** Returns the queue's attributes from the leader. */
  async attributesAtLeader(
    name: string,
    location: QueueLocation,
    signal: CallSignal | undefined,
  ): Promise<QueueAttributes> {
    // The attributes of a partitioned queue must not depend on all its groups.
    const view = await (location.group === PARTITIONED
      ? this.definitionAtLeader(location, signal)
      : this.viewAtLeader(location, signal));
    if (view === undefined) throw queueNotFound(name);
    return view.attributes;
  }

  /** Returns the view of the queue at the leader of its group, or undefined if it was deleted. */
  async viewAtLeader(
    location: QueueLocation,
    signal: CallSignal | undefined,
  ): Promise<QueueView | undefined> {
    return (await this.#describe(location, signal)).view;
  }

  /** Like `viewAtLeader`, but counts the messages of all partitions even if the location is too old to list them. */
  async describe(location: QueueLocation, signal: CallSignal | undefined): Promise<Described> {
    const described = await this.#describe(location, signal);
    if (described.view?.isSealed !== true) return described;
    return this.#describe({ group: PARTITIONED, queueId: location.queueId }, signal);
  }

  async #describe(
    { group, queueId }: QueueLocation,
    signal: CallSignal | undefined,
  ): Promise<Described> {
    const request = { kind: "describe", queueId, caller: signal } as const;
    const reply = await callEngine(this.#engine, group, request);
    if (reply.kind !== "described") throw unexpectedReply(reply);
    return reply;
  }

  /**
   * Returns the view of the queue at the leader of group 0, or undefined if it was deleted. It does not depend on the
   * queue's own group, and its message counts are therefore meaningless.
   */
  definitionAtLeader(
    { queueId }: Pick<QueueLocation, "queueId">,
    signal: CallSignal | undefined,
  ): Promise<QueueView | undefined> {
    return this.viewAtLeader({ group: METADATA_GROUP, queueId }, signal);
  }

  /** Returns the name of a queue from the leader, or undefined if it was deleted. */
  async nameAtLeader(
    location: QueueLocation,
    signal: CallSignal | undefined,
  ): Promise<string | undefined> {
    // On the leader, the local replica is at least as recent as the response that contained the id.
    if (this.#engine.replica(METADATA_GROUP)?.isLeader === true)
      return this.nameOf(location.queueId);
    return (await this.definitionAtLeader(location, signal))?.name;
  }

  /** Returns the name of a queue, or of the queue that a partition belongs to, from the local replica. */
  nameOf(queueId: QueueId): string | undefined {
    const machine = this.#engine.replica(METADATA_GROUP)?.machine;
    return machine?.catalogueEntry(machine.remoteQueues.parentOf(queueId) ?? queueId)?.name;
  }
}
