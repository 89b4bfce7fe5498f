/**
 * The interpreter for the transcripts in testdata/partitions/. The queue starts as partition 1 in group 0, and new
 * partitions go to groups 1 and 2. The script plays the reconciler, the partition router and the drain monitor.
 *
 *     create [fifo] · partition COUNT · wait TIME
 *     sync PARTITION …    copies the queue's definition to each partition, and confirms that in group 0
 *     send PARTITION [GROUP/DEDUPLICATION] [id=] [slot=]
 *     consume PARTITION    receives and acknowledges all available messages
 *     drain PARTITION    prints how far the partition has drained, with a retry window of five minutes
 *     remove PARTITION    deletes a partition that has finished
 */

import { groupId, must } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import { MOVED_SEQUENCE } from "../src/apply/partitions/sealed.ts";
import { encodeSyncQueue } from "../src/format/catalogue/sync-commands.ts";
import { queueId } from "../src/format/ids.ts";
import type { Partition } from "../src/format/partitions/partition.ts";
import type { TestCommand } from "./commands.ts";
import { encodeCommand } from "./commands.ts";
import type { PlainOutcome } from "./driver.ts";
import { Driver, entryOf } from "./driver.ts";
import { leasesIn } from "./fixtures.ts";
import { advancePartition, confirmSync, encoded, partitionQueue } from "./group-commands.ts";
import { encodeJobCommand } from "./job-driver.ts";
import { parseMs, show } from "./script.ts";
import { showMs } from "./script-queries.ts";

const QUEUE = queueId(1);
const WINDOWS = { retryMs: 300_000, keyMs: 86_400_000 };

export class PartitionScript {
  readonly #groups = [0, 1, 2].map((id) => new Driver(groupId(id)));
  readonly #metadata = must(this.#groups[0], "group 0");
  #nowMs = 0;

  execute(command: ScriptCommand): string {
    const { name, words } = command;
    const id = Number(words[0]);
    const metadata = this.#metadata;
    switch (name) {
      case "create": {
        const fifo = {
          deduplicationScope: "messageGroup",
          contentBasedDeduplication: false,
        } as const;
        this.#apply(metadata, { op: "reserve", name: "q1" });
        this.#apply(metadata, {
          op: "create",
          queue: QUEUE,
          attributes: words.includes("fifo") ? { fifo } : {},
        });
        return show(this.#apply(metadata, { op: "confirm", queue: QUEUE }));
      }
      case "partition": {
        const outcome = this.#apply(metadata, partitionQueue(QUEUE, Number(words[0])));
        return outcome["kind"] === "done" ? this.#stages() : show(outcome);
      }
      case "sync":
        for (const each of words.map(Number))
          this.#apply(metadata, confirmSync(each, this.#copyDefinition(each)));
        return this.#stages();
      case "send": {
        const outcome = this.#apply(this.#groupOf(id), readSend(command, id));
        const isMoved =
          outcome["firstSequence"] === MOVED_SEQUENCE || outcome["reason"] === "moved";
        return isMoved ? "turned away" : show(outcome);
      }
      case "consume": {
        const group = this.#groupOf(id);
        const leases = leasesIn(this.#apply(group, { op: "receive", queue: id, limit: 10 }));
        if (leases.length > 0) this.#apply(group, { op: "tombstone", queue: id, leases });
        return `consumed ${leases.length}`;
      }
      case "wait":
        this.#nowMs += parseMs(words[0] ?? "");
        return `now ${showMs(this.#nowMs)}`;
      case "drain":
        return (
          this.#groupOf(id).machine.partitions.drainStage(queueId(id), {
            nowMs: this.#nowMs,
            ...WINDOWS,
          }) ?? "gone"
        );
      case "remove":
        this.#apply(metadata, advancePartition(id, "finished"));
        this.#copyDefinition(id);
        this.#apply(metadata, advancePartition(id, "removed"));
        return this.#stages();
      default:
        throw new Error(`no such command: ${name}`);
    }
  }

  get #partitions(): readonly Partition[] {
    return this.#metadata.machine.catalogueEntry(QUEUE)?.partitions ?? [];
  }

  #stages(): string {
    return this.#partitions.map(({ queueId: id, stage }) => `${id} ${stage}`).join(", ");
  }

  #groupOf(id: number): Driver {
    const group = this.#partitions.find((each) => each.queueId === id)?.group ?? 0;
    return must(this.#groups[group], "a group");
  }

  /** Returns the version that was copied. */
  #copyDefinition(id: number): number {
    const sync = must(this.#metadata.machine.remoteQueues.syncCommand(queueId(id)), "a partition");
    this.#apply(
      this.#groupOf(id),
      encoded((writer) => encodeSyncQueue(writer, sync)),
    );
    return sync.version;
  }

  #apply(group: Driver, command: TestCommand | Uint8Array): PlainOutcome {
    const bytes = command instanceof Uint8Array ? command : encodeCommand(command);
    const [outcome] = group.apply(entryOf(bytes, this.#nowMs));
    const violation = group.machine.checkInvariants();
    if (violation !== undefined) throw new Error(violation);
    return must(outcome, "an outcome");
  }
}

function readSend({ words, values }: ScriptCommand, queue: number): TestCommand | Uint8Array {
  const [id, slot] = [values.get("id"), values.get("slot")];
  if (slot !== undefined)
    return encodeJobCommand({ op: "sendJobs", queue, id, messages: [{ slot }] });
  const [group, deduplicationId = ""] = words[1]?.split("/") ?? [];
  if (group === undefined) return { op: "send", queue, id, messages: [{ size: 1 }] };
  return { op: "sendFifo", queue, id, messages: [{ size: 1, group, deduplicationId }] };
}
