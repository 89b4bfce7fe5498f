/**
 * Compares a FIFO queue whose partitions keep changing with a model that has one list per message group. The copies of
 * its definition reach the partitions in any order, late and repeatedly, and the machines restart from checkpoints.
 */
import { groupId, must } from "@kqueuey/base";
import fc from "fast-check";
import { expect, test } from "vitest";
import { MOVED_SEQUENCE } from "../../src/apply/partitions/sealed.ts";
import { encodeSyncQueue } from "../../src/format/catalogue/sync-commands.ts";
import { queueId } from "../../src/format/ids.ts";
import {
  type Partition,
  partitionsOnRoute,
  usablePartitions,
} from "../../src/format/partitions/partition.ts";
import { routeOfKey } from "../../src/format/routing/key-routes.ts";
import { encodeCommand, keyOf, type TestCommand } from "../commands.ts";
import {
  checkpoint,
  Driver,
  entryOf,
  type PlainOutcome,
  restore,
  type UnitStore,
} from "../driver.ts";
import { advancePartition, confirmSync, encoded, partitionQueue } from "../group-commands.ts";
import { runs } from "../scenario.ts";

const QUEUE = queueId(1);
const GROUPS = [0, 1, 2] as const;
const MESSAGE_GROUPS = 5;
const WINDOWS = { retryMs: 300, keyMs: 300 } as const;
const STEPS = [
  "partition",
  "sync",
  "resync",
  "drain",
  "send",
  "send",
  "consume",
  "restart",
] as const;

/** A message that the model expects in the queue. */
interface Stored {
  readonly partition: number;
  readonly sequence: number;
}

/** Groups 0 to 2 and the model. The queue starts in group 0. */
class World {
  readonly #drivers = GROUPS.map((id) => new Driver(groupId(id)));
  readonly #checkpoints = GROUPS.map((): UnitStore => new Map());
  /** The unacknowledged messages of each message group, oldest first. */
  readonly #model = Array.from({ length: MESSAGE_GROUPS }, (): Stored[] => []);
  readonly #lastSequences = new Map<number, number>();
  readonly #syncs: { readonly group: number; readonly command: Uint8Array }[] = [];
  #nowMs = 1_000;

  constructor() {
    const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
    this.#run(0, { op: "reserve", name: "q1" });
    this.#run(0, { op: "create", queue: 1, attributes: { fifo } });
    this.#run(0, { op: "confirm", queue: 1 });
    this.partition(1);
  }

  get partitions(): readonly Partition[] {
    return must(this.#machine(0).catalogueEntry(QUEUE)?.partitions, "the partitions");
  }

  partition(choice: number): void {
    this.#apply(0, partitionQueue(QUEUE, 1 + (choice % 4)));
  }

  /** Copies the definition to one partition and confirms that, as the reconciler does. */
  sync(choice: number): void {
    const partition = pick(this.partitions, choice);
    if (partition.stage !== "finished")
      this.#apply(0, confirmSync(partition.queueId, this.#copyDefinition(partition)));
  }

  /** Delivers an earlier copy again. */
  resync(choice: number): void {
    if (this.#syncs.length === 0) return;
    const { group, command } = pick(this.#syncs, choice);
    this.#apply(group, command);
  }

  /** Takes one partition a step towards its removal, as the drain monitor does. */
  drain(choice: number): void {
    const partition = pick(this.partitions, choice);
    const { queueId: id, group, stage } = partition;
    if (stage === "finished") {
      this.#copyDefinition(partition);
      this.#apply(0, advancePartition(id, "removed"));
    } else if (stage === "sealed") {
      const reported = this.#machine(group).partitions.drainStage(id, {
        nowMs: this.#nowMs,
        ...WINDOWS,
      });
      if (reported === "finished") this.#apply(0, advancePartition(id, reported));
    }
  }

  /** Offers a message to each generation in turn, and then repeats the send, which must be a duplicate. */
  send(choice: number): void {
    const index = choice % MESSAGE_GROUPS;
    const message = { size: 1, group: `group ${index}`, deduplicationId: `${this.#nowMs}` };
    const offer = (): Stored | undefined => {
      for (const { queueId: queue, group } of partitionsOnRoute(
        this.partitions,
        routeOfKey(keyOf(message.group)),
      )) {
        const sequence = this.#run(group, { op: "sendFifo", queue, messages: [message] })[
          "firstSequence"
        ];
        if (sequence !== MOVED_SEQUENCE) return { partition: queue, sequence: Number(sequence) };
      }
      return undefined;
    };
    const stored = must(offer(), "a partition that stores the message");
    expect(offer()).toEqual(stored);
    expect(stored.sequence).toBeGreaterThan(this.#lastSequences.get(index) ?? 0);
    this.#lastSequences.set(index, stored.sequence);
    this.#model[index]?.push(stored);
  }

  /** Receives and acknowledges one message of a partition. It must be the oldest of its message group. */
  consume(choice: number): void {
    const { queueId: queue, group } = pick(usablePartitions(this.partitions), choice);
    const { sequences, tokens } = this.#run(group, { op: "receive", queue, limit: 1 });
    const [sequence, token] = [sequences, tokens].flat().map(Number);
    if (sequence === undefined || token === undefined) return;
    const list = this.#model.find(
      ([oldest]) => oldest?.partition === queue && oldest.sequence === sequence,
    );
    must(list, "a message group that begins with the received message").shift();
    this.#run(group, { op: "tombstone", queue, leases: [[sequence, token]] });
  }

  /** Replaces a machine with one that is loaded from incremental checkpoints. */
  restart(choice: number): void {
    const group = pick(GROUPS, choice);
    const units = pick(this.#checkpoints, group);
    checkpoint(this.#machine(group), units, { mode: "changed" });
    const loaded = restore(units, groupId(group));
    if (typeof loaded === "string") throw new Error(loaded);
    expect(loaded.stateHash()).toBe(this.#machine(group).stateHash());
    pick(this.#drivers, group).replace(loaded);
  }

  /** Expects that the usable partitions hold exactly as many messages as the model. */
  check(): void {
    let depth = 0;
    for (const { queueId: id, group } of usablePartitions(this.partitions))
      depth += must(this.#machine(group).describe(id), "a usable partition").available;
    expect(depth).toBe(this.#model.flat().length);
    for (const group of GROUPS) expect(this.#machine(group).checkInvariants()).toBeUndefined();
  }

  get isSettled(): boolean {
    return (
      this.#model.flat().length === 0 && this.partitions.every(({ stage }) => stage === "open")
    );
  }

  /** The ids of the queues that any group holds, in ascending order. */
  get storedIds(): readonly number[] {
    return GROUPS.flatMap((group) => this.#machine(group).queueIds()).sort((a, b) => a - b);
  }

  /** Returns the version that the partition's group has applied. */
  #copyDefinition({ queueId: id, group }: Partition): number {
    const sync = must(this.#machine(0).remoteQueues.syncCommand(id), "a sync command");
    const command = encoded((writer) => encodeSyncQueue(writer, sync));
    this.#syncs.push({ group, command });
    expect(this.#apply(group, command)).toMatchObject({ kind: "done" });
    return sync.version;
  }

  #machine(group: number): Driver["machine"] {
    return pick(this.#drivers, group).machine;
  }

  #run(group: number, command: TestCommand): PlainOutcome {
    return this.#apply(group, encodeCommand(command));
  }

  #apply(group: number, command: Uint8Array): PlainOutcome {
    this.#nowMs += 10;
    return must(pick(this.#drivers, group).apply(entryOf(command, this.#nowMs))[0], "an outcome");
  }
}

function pick<T>(items: readonly T[], choice: number): T {
  return must(items[choice % items.length], "an item");
}

test("a FIFO queue keeps its messages and their order while its partitions change, and ends with only the newest", () => {
  const step = fc.tuple(fc.constantFrom(...STEPS, "sync", "sync"), fc.noBias(fc.nat(1_000)));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 200, size: "max" }), (steps) => {
      const world = new World();
      for (const [name, choice] of steps) {
        world[name](choice);
        world.check();
      }
      for (let turn = 0; turn < 2_000 && !world.isSettled; turn++) {
        for (const name of ["sync", "consume", "drain", "resync"] as const) world[name](turn);
      }
      expect(world.isSettled).toBe(true);
      expect(world.storedIds).toEqual(world.partitions.map(({ queueId: id }) => id));
    }),
    { numRuns: runs(40) },
  );
});
