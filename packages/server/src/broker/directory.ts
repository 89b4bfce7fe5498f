/** Queue names, ids and attributes as this node knows them; the leader is asked for what it does not know. */
import type { GroupId } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import type { QueueAttributes, QueueId, QueueView } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";
import type { CallSignal } from "./call-signal.ts";
import { callEngine, queueNotFound, unexpected } from "./calls.ts";

/** Where a queue lives. */
export interface QueuePlace {
  readonly queueId: QueueId;
  readonly group: GroupId;
}

/** Group 0 holds the catalogue. */
export const CATALOGUE: GroupId = groupId(0);

export class Directory {
  readonly #engine: NodeEngine;

  constructor(engine: NodeEngine) {
    this.#engine = engine;
  }

  /** Where the queue lives by this node's copy. */
  findHere(name: string): QueuePlace | undefined {
    const entry = this.#engine.replica(CATALOGUE)?.machine.findQueue(name);
    return entry?.state === "active" ? entry : undefined;
  }

  /** Where the queue lives by the leader's; rejects with QUEUE_NOT_FOUND. */
  async findAtLeader(name: string, signal: CallSignal | undefined): Promise<QueuePlace> {
    const request = { kind: "find", name, caller: signal } as const;
    const reply = await callEngine(this.#engine, CATALOGUE, request);
    if (reply.kind !== "found") throw unexpected(reply);
    if (reply.entry === undefined || reply.entry.state !== "active") throw queueNotFound(name);
    return reply.entry;
  }

  /** The queue's attributes by this node's copy. */
  attributesHere({ group, queueId }: QueuePlace): QueueAttributes | undefined {
    return this.#engine.replica(group)?.machine.attributes(queueId);
  }

  /** The queue's attributes as the leader has them. */
  async attributesAtLeader(
    name: string,
    place: QueuePlace,
    signal: CallSignal | undefined,
  ): Promise<QueueAttributes> {
    const view = await this.viewAtLeader(place, signal);
    if (view === undefined) throw queueNotFound(name);
    return view.attributes;
  }

  /** The queue as the leader has it; undefined when it is gone. */
  async viewAtLeader(
    { group, queueId }: QueuePlace,
    signal: CallSignal | undefined,
  ): Promise<QueueView | undefined> {
    const request = { kind: "describe", queueId, caller: signal } as const;
    const reply = await callEngine(this.#engine, group, request);
    if (reply.kind !== "described") throw unexpected(reply);
    return reply.view;
  }

  /** The name of a queue by its id; undefined when it is gone. */
  async nameAtLeader(
    place: QueuePlace,
    signal: CallSignal | undefined,
  ): Promise<string | undefined> {
    // Where the leader is, its copy is no older than the answer that the id came with.
    if (this.#engine.replica(CATALOGUE)?.isLeader === true) return this.nameOf(place.queueId);
    return (await this.viewAtLeader(place, signal))?.name;
  }

  /** The name of a queue by its id, as this node knows it. */
  nameOf(queueId: QueueId): string | undefined {
    return this.#engine.replica(CATALOGUE)?.machine.catalogueEntry(queueId)?.name;
  }
}
