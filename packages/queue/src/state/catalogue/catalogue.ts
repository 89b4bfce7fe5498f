/**
 * The catalogue, held by Raft group 0, which maps queue names to queue ids and Raft groups. Creating or deleting a
 * queue changes both the catalogue and the queue's Raft group, so each entry records its progress and any node can
 * finish an interrupted operation:
 *
 *     reserve --> reserved (then: create in the queue's group) --confirm--> active
 *     reserved or active --markDeleting--> deleting (then: delete in the queue's group) --forget--> (none)
 *
 * For a queue in a data group, the confirmation of that group takes the place of `confirm` and `forget`.
 */
import type { ByteReader, ByteWriter, GroupId } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import {
  decodeRemoteQueue,
  encodeRemoteQueue,
  type RemoteQueue,
} from "../../format/catalogue/remote-queue.ts";
import type { CatalogueState } from "../../format/commands/outcome.ts";
import type { QueueId } from "../../format/ids.ts";
import {
  decodePartitions,
  encodePartitions,
  PARTITIONED,
  type Partition,
  usablePartitions,
} from "../../format/partitions/partition.ts";
import type { QueueAttributes, Texts } from "../../format/queues/attributes.ts";
import {
  decodeAllAttributes,
  decodeTexts,
  encodeAttributes,
  encodeTexts,
  textsWithoutRemovals,
} from "../../format/queues/attributes.ts";
import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import { isTopicName } from "../../format/queues/topic-names.ts";
import { sortedEntries } from "../units/sorted-entries.ts";
import { TrackedUnit, UNIT_KIND, type UnitTracker, unitKey } from "../units/units.ts";
import { RemoteIndex } from "./remote-index.ts";
import { SUBSCRIPTION_UNIT_VERSION, SubscriptionTable } from "./subscription-table.ts";

/** The smallest string that sorts after every name with `SETTING_PREFIX`. */
const AFTER_SETTINGS = "0";
/** The smallest string that sorts after the stored name of every topic. */
const AFTER_TOPICS = "$";
const CATALOGUE_UNIT_VERSION = 1;
/** The unit version of a record that also stores a remote queue. */
const REMOTE_UNIT_VERSION = 2;
/** Added to either version if the unit ends with a list of partitions. */
const PARTITIONED_VERSIONS = 2;
const STATES: readonly CatalogueState[] = ["reserved", "active", "deleting"];

/** The settings with which a reserved queue is to be created. */
export interface Creation {
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
}

/** The catalogue's information about one queue name at one moment. */
export interface CatalogueEntry {
  readonly name: string;
  readonly queueId: QueueId;
  /** The group that holds the messages, or `PARTITIONED`. */
  readonly group: GroupId;
  /** Starts at 1, and increases whenever the queue's partitions change in a way that concerns its callers. */
  readonly placement: number;
  /** The partitions, oldest generation first. Absent if the queue has never been partitioned. */
  readonly partitions?: readonly Partition[] | undefined;
  readonly state: CatalogueState;
  /** Present only while the state is "reserved". */
  readonly creation: Creation | undefined;
}

/** The mutable state of a catalogue entry. Each record is stored as its own checkpoint unit. */
export class CatalogueRecord extends TrackedUnit implements CatalogueEntry {
  /** It changes only when a topic is deleted. */
  name: string;
  readonly queueId: QueueId;
  group: GroupId;
  placement: number;
  partitions: readonly Partition[] | undefined = undefined;
  readonly key: number;
  state: CatalogueState = "reserved";
  creation: Creation | undefined = undefined;
  /** Set for a queue in a data group, once `createQueue` has been applied. */
  remote: RemoteQueue | undefined = undefined;
  #entry: CatalogueEntry | undefined;

  constructor(fields: { name: string; queueId: QueueId; group: GroupId; placement: number }) {
    super();
    this.name = fields.name;
    this.queueId = fields.queueId;
    this.group = fields.group;
    this.placement = fields.placement;
    this.key = unitKey(UNIT_KIND.catalogue, fields.queueId);
  }

  /** An immutable copy, for callers that keep it while further commands are applied. It is made once per change. */
  get entry(): CatalogueEntry {
    const known = this.#entry;
    // The other fields change only together with one of these.
    if (
      known?.state === this.state &&
      known.partitions === this.partitions &&
      known.creation === this.creation &&
      known.name === this.name
    )
      return known;
    const { name, queueId, group, placement, partitions, state, creation } = this;
    this.#entry = { name, queueId, group, placement, partitions, state, creation };
    return this.#entry;
  }

  encode(writer: ByteWriter): void {
    const version = this.remote === undefined ? CATALOGUE_UNIT_VERSION : REMOTE_UNIT_VERSION;
    writer.u8(version + (this.partitions === undefined ? 0 : PARTITIONED_VERSIONS));
    writer.text(this.name);
    writer.u16(this.group);
    writer.u32(this.placement);
    writer.u8(STATES.indexOf(this.state));
    writer.u8(this.creation === undefined ? 0 : 1);
    if (this.remote !== undefined) encodeRemoteQueue(writer, this.remote, this.name);
    if (this.creation !== undefined) {
      encodeAttributes(writer, this.creation.attributes);
      encodeTexts(writer, this.creation.extra);
      encodeTexts(writer, this.creation.tags);
    }
    if (this.partitions !== undefined) encodePartitions(writer, this.partitions);
  }
}

/** The catalogue entries, indexed by name and by queue id. */
export class Catalogue {
  readonly #units: UnitTracker;
  readonly #removed: ((id: QueueId) => void) | undefined;
  readonly #byId = new Map<number, CatalogueRecord>();
  readonly #byName = new Map<string, CatalogueRecord>();
  /** Sorted by UTF-16 code unit, which equals UTF-8 byte order for ASCII names. */
  #names: string[] = [];
  /** The entries that are reserved or being deleted. */
  readonly #unfinished = new Map<number, CatalogueRecord>();
  readonly remotes: RemoteIndex = new RemoteIndex();
  readonly subscriptions: SubscriptionTable;
  nextQueueId = 1;
  /** The id of the first topic that was ever reserved. The courier's choice of a partition depends on it. */
  firstTopicId: number | undefined;

  /** `removed` is called for each entry that is removed. */
  constructor(units: UnitTracker, removed?: (id: QueueId) => void) {
    this.#removed = removed;
    this.#units = units;
    this.subscriptions = new SubscriptionTable(units);
  }

  get size(): number {
    return this.#byId.size;
  }

  byName(name: string): CatalogueRecord | undefined {
    return this.#byName.get(name);
  }

  byId(id: QueueId): CatalogueRecord | undefined {
    return this.#byId.get(id);
  }

  /** Whether a queue is deleted or being deleted. Ids are assigned in order and never reused. */
  isDeleted(id: QueueId): boolean {
    const record = this.#byId.get(id);
    return record === undefined ? id < this.nextQueueId : record.state === "deleting";
  }

  /** Finds a partition and the record of its queue. */
  partition(id: QueueId): { record: CatalogueRecord; partition: Partition } | undefined {
    const record = this.#byId.get(this.remotes.parents.get(id) ?? 0);
    const partition = record?.partitions?.find(({ queueId }) => queueId === id);
    return record && partition && { record, partition };
  }

  /** Finds what holds messages under this id: a partition, or a queue that has none. */
  holder(id: QueueId): { record: CatalogueRecord; partition?: Partition } | undefined {
    const record = this.#byId.get(id);
    return record !== undefined && record.partitions === undefined
      ? { record }
      : this.partition(id);
  }

  /** Assigns the next queue id to a name that is not in use. */
  reserve(fields: { name: string; group: GroupId; creation: Creation }): CatalogueRecord {
    const queueId = this.nextQueueId as QueueId;
    this.nextQueueId += 1;
    if (isTopicName(fields.name)) this.firstTopicId ??= queueId;
    const record = new CatalogueRecord({ ...fields, queueId, placement: 1 });
    record.creation = fields.creation;
    this.#add(record);
    this.#units.add(record);
    return record;
  }

  /** Advances an entry to its next state. */
  setState(record: CatalogueRecord, state: "active" | "deleting"): void {
    this.#units.touch(record);
    this.remotes.remove(record);
    record.state = state;
    record.creation = undefined;
    this.remotes.add(record);
    if (state === "active") this.#unfinished.delete(record.queueId);
    else this.#unfinished.set(record.queueId, record);
  }

  /** Changes the settings with which a reserved queue is to be created. */
  setCreation(record: CatalogueRecord, creation: Creation): void {
    this.#units.touch(record);
    record.creation = creation;
  }

  /** Stores the new state of a remote queue, and of its partitions if they have changed. */
  setRemote(
    record: CatalogueRecord,
    remote: RemoteQueue | undefined,
    partitions: readonly Partition[] | undefined = record.partitions,
  ): void {
    this.#units.touch(record);
    this.remotes.remove(record);
    if (routingOf(partitions) !== routingOf(record.partitions)) record.placement += 1;
    record.remote = remote;
    record.partitions = partitions;
    if (partitions !== undefined) record.group = PARTITIONED;
    this.remotes.add(record);
  }

  /** Returns the lowest id that a queue of `group` can have if its creation is not confirmed yet. */
  lowestReservedId(group: GroupId): number {
    let lowest = this.nextQueueId;
    for (const record of this.#unfinished.values()) {
      if (record.group === group && record.state === "reserved")
        lowest = Math.min(lowest, record.queueId);
    }
    for (const partition of this.remotes.uncreated.values()) {
      if (partition.group === group) lowest = Math.min(lowest, partition.queueId);
    }
    return lowest;
  }

  /** Removes an entry, which frees its name. */
  remove(record: CatalogueRecord): void {
    this.#unindex(record);
    this.#units.remove(record);
    this.#removed?.(record.queueId);
  }

  /** Gives an entry a name that is not in use, which frees its former name. */
  rename(record: CatalogueRecord, name: string): void {
    this.#units.touch(record);
    this.#unindex(record);
    record.name = name;
    this.#add(record);
  }

  #unindex(record: CatalogueRecord): void {
    this.#byId.delete(record.queueId);
    this.#byName.delete(record.name);
    this.#unfinished.delete(record.queueId);
    const index = this.#lowerBound(record.name);
    this.#names.splice(index, 1);
    this.remotes.remove(record);
  }

  /**
   * Lists the active entries whose names start with `prefix` and sort after `after`, in name order. Cluster settings
   * are skipped unless the prefix selects them, and topics are always skipped.
   */
  list(options: { prefix: string; after: string; limit: number }): CatalogueEntry[] {
    const { prefix, after, limit } = options;
    const found: CatalogueEntry[] = [];
    const from = Math.max(this.#lowerBound(prefix), this.#lowerBound(after));
    for (let index = from; index < this.#names.length; index++) {
      if (found.length >= limit) break;
      const name = this.#names[index] ?? "";
      if (!name.startsWith(prefix)) break;
      if (name.startsWith(SETTING_PREFIX) && prefix === "") {
        index = this.#lowerBound(AFTER_SETTINGS) - 1;
        continue;
      }
      if (isTopicName(name)) {
        index = this.#lowerBound(AFTER_TOPICS) - 1;
        continue;
      }
      const record = this.#byName.get(name);
      if (name !== after && record?.state === "active") found.push(record.entry);
    }
    return found;
  }

  /** Yields the active records of any kind whose names start with `prefix` and do not sort before `from`. */
  *activeFrom(prefix: string, from: string = prefix): Iterable<CatalogueRecord> {
    for (let index = this.#lowerBound(from > prefix ? from : prefix); ; index++) {
      const record = this.#byName.get(this.#names[index] ?? "");
      if (record === undefined || !record.name.startsWith(prefix)) return;
      if (record.state === "active") yield record;
    }
  }

  /** Lists the incomplete creations and deletions, sorted by id, except those that wait for a data group. */
  unfinished(limit: number): CatalogueEntry[] {
    return sortedEntries(this.#unfinished)
      .filter(([, record]) => record.remote === undefined)
      .slice(0, limit)
      .map(([, record]) => record.entry);
  }

  units(): readonly CatalogueRecord[] {
    return sortedEntries(this.#byId).map(([, record]) => record);
  }

  /** Loads an entry from its checkpoint unit. Returns false if the unit is malformed or a duplicate. */
  load(queueId: QueueId, reader: ByteReader): boolean {
    const first = reader.u8();
    if (first === SUBSCRIPTION_UNIT_VERSION) return this.subscriptions.load(queueId, reader);
    const isPartitioned = first > PARTITIONED_VERSIONS;
    const version = isPartitioned ? first - PARTITIONED_VERSIONS : first;
    if (version !== CATALOGUE_UNIT_VERSION && version !== REMOTE_UNIT_VERSION) return false;
    const name = reader.text();
    const group = groupId(reader.u16());
    const record = new CatalogueRecord({ name, queueId, group, placement: reader.u32() });
    const state = STATES[reader.u8()];
    const hasCreation = reader.u8();
    if (state === undefined || this.#byName.has(name) || this.#byId.has(queueId)) return false;
    record.state = state;
    if (version === REMOTE_UNIT_VERSION) record.remote = decodeRemoteQueue(reader, name);
    if (hasCreation === 1) {
      const attributes = decodeAllAttributes(reader);
      const extra = textsWithoutRemovals(decodeTexts(reader));
      const tags = textsWithoutRemovals(decodeTexts(reader));
      if (extra === undefined || tags === undefined) return false;
      record.creation = { attributes, extra, tags };
    }
    if (isPartitioned) record.partitions = decodePartitions(reader);
    if (isPartitioned && !this.#hasValidPartitions(record)) return false;
    if (!reader.ok || reader.remaining > 0 || hasCreation !== (state === "reserved" ? 1 : 0))
      return false;
    record.saved = true;
    this.#add(record);
    return true;
  }

  /** The newest generation is complete and has not been sealed, and no partition belongs to another queue too. */
  #hasValidPartitions({ group, partitions = [] }: CatalogueRecord): boolean {
    const last = partitions.at(-1);
    const newest = partitions.filter(({ generation }) => generation === last?.generation);
    return (
      group === PARTITIONED &&
      newest.length === last?.count &&
      newest.every(({ stage }) => stage === "creating" || stage === "open") &&
      partitions.every(({ queueId }) => !this.remotes.parents.has(queueId))
    );
  }

  #add(record: CatalogueRecord): void {
    this.#byId.set(record.queueId, record);
    this.#byName.set(record.name, record);
    this.remotes.add(record);
    this.#names.splice(this.#lowerBound(record.name), 0, record.name);
    if (record.state !== "active") this.#unfinished.set(record.queueId, record);
  }

  /** Returns the index of the first name that does not sort before `name`. */
  #lowerBound(name: string): number {
    let low = 0;
    let high = this.#names.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#names[middle] ?? "") < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Summarises what a caller needs to know about partitions, so that two lists can be compared. */
function routingOf(partitions: readonly Partition[] | undefined): string | undefined {
  return (
    partitions &&
    usablePartitions(partitions)
      .map(({ queueId, stage }) => `${queueId} ${stage}`)
      .join()
  );
}
