/**
 * Checks that no stored dead letter expires sooner because the retention of its owner has changed, and that each
 * letter does expire after the longest period under which it was stored.
 *
 * An inherited period lasts at least 14 days, which no run does. The checker therefore replays the committed log in a
 * machine of its own. At chosen entries it loads a checkpoint of that machine, advances the copy by weeks, and counts
 * the letters that expire.
 */
import { clusterTime, groupId, logIndex, must, type NodeId, wallTime } from "@kqueuey/base";
import { EntryBuilder, QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import { RETENTION_ORIGIN } from "../auditor/managed-retention.ts";
import { type Queue, retentionMsOf } from "../auditor/model.ts";
import type { Checker, Violation } from "./checker.ts";
import { ViolationList } from "./violation-list.ts";

const DAY_MS = 86_400_000;
/** Each is a day longer than a period that the workload sets. */
const HORIZONS_MS = [15 * DAY_MS, 31 * DAY_MS];
/** The number of probes per Raft group, each of which loads a checkpoint. */
const PROBES_MAX = 24;
const ENTRIES_PER_PROBE_MAX = 1_000;

/** How many letters of a queue may expire in the time `afterMs` from an entry. */
interface Probe {
  readonly queue: number;
  readonly afterMs: number;
  readonly atLeast: number;
  readonly atMost: number;
}

/** What the checker remembers about a managed queue. */
interface Observed {
  readonly retentionMs: number;
  /** Whether any stored letter had an earlier period. */
  readonly hasEarlier: boolean;
  /** Whether a probe has seen letters with the current period beside those with an earlier one. */
  readonly isProbedAcross: boolean;
}

/** Compares group 0's periods with the model, and probes the future of the stored letters. */
export class InheritedRetention implements Checker {
  readonly name = "inherited-retention";
  readonly promise = "a dead letter expires after the longest period under which it was stored";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  readonly #observed = new Map<Queue, Observed>();
  readonly #probes = new Map<number, Probe[]>();
  #probeCount = 0;
  #index = 0;

  constructor(auditor: Auditor) {
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index !== this.#auditor.index || index === this.#index) return;
    this.#index = index;
    for (const [id] of this.#auditor.catalogue.managedQueues()) this.#compare(machine, id);
    for (const queue of this.#auditor.rules.touched) if (queue.isManaged) this.#observe(queue);
  }

  ended(): void {
    // The log of an aged cluster has a gap.
    if (this.#auditor.firstIndex !== 1) return;
    const machine = this.#newMachine();
    const last = Math.max(0, ...this.#probes.keys());
    for (let index = 1; index <= last; index++) {
      const { entry } = must(this.#auditor.at(index), "an audited entry");
      if (entry.kind === "commands") machine.apply(entry.index, entry.data, undefined);
      else machine.skip(entry.index);
      for (const probe of this.#probes.get(index) ?? []) this.#run(machine, probe);
    }
  }

  #compare(machine: QueueMachine, id: number): void {
    const expected = this.#auditor.retention.of(id);
    if (expected === undefined) return;
    const origin = expected.texts.get(RETENTION_ORIGIN);
    const stored = machine.remoteQueues.get(queueId(id))?.definition;
    const ms = (stored?.attributes ?? machine.attributes(queueId(id)))?.retentionMs;
    const found =
      stored?.extra.get(RETENTION_ORIGIN) ?? machine.extraAttribute(queueId(id), RETENTION_ORIGIN);
    if (ms === expected.ms && found === origin) return;
    this.#violations.report(
      `at index ${this.#index} queue ${id} has a retention of ${ms} (${found}) instead of ${expected.ms} (${origin})`,
    );
  }

  #observe(queue: Queue): void {
    const before = this.#observed.get(queue);
    const { earlierRetentionMs: earlier, live, nextSequence } = queue;
    const retentionMs = queue.number("retentionMs");
    // The oldest letter has the longest period.
    const hasEarlier = earlier.has(live.keys().next().value ?? 0);
    const isChanged = before !== undefined && retentionMs !== before.retentionMs;
    const wasAcross = !isChanged && before?.isProbedAcross === true;
    const isAcross =
      !wasAcross && hasEarlier && live.has(nextSequence - 1) && !earlier.has(nextSequence - 1);
    this.#observed.set(queue, { retentionMs, hasEarlier, isProbedAcross: wasAcross || isAcross });
    const isAffected = hasEarlier || before?.hasEarlier === true;
    if (isAffected && live.size > 0 && (isChanged || isAcross)) this.#planProbes(queue);
  }

  #planProbes(queue: Queue): void {
    const letters = [...queue.live.values()];
    for (const afterMs of HORIZONS_MS) {
      if (queue.number("retentionMs") > afterMs || this.#probeCount === PROBES_MAX) continue;
      const due = letters.filter((letter) => retentionMsOf(letter) < afterMs);
      // A time to live, a later due time or a transfer can keep a letter from expiring with its retention period.
      const certain = due.filter(
        ({ job, state, isPostponed }) => job === undefined && state === "ready" && !isPostponed,
      );
      const probe = { queue: queue.id, afterMs, atLeast: certain.length, atMost: due.length };
      this.#probes.set(this.#index, [...(this.#probes.get(this.#index) ?? []), probe]);
      this.#probeCount += 1;
    }
  }

  #run(machine: QueueMachine, { queue, afterMs, atLeast, atMost }: Probe): void {
    const copy = this.#copyOf(machine);
    const timeMs = machine.now + afterMs;
    const stamp = { clusterTimeMs: clusterTime(timeMs), wallTimeMs: wallTime(timeMs) };
    for (let entries = 0; entries < ENTRIES_PER_PROBE_MAX; entries++) {
      copy.apply(logIndex(copy.appliedIndex + 1), new EntryBuilder().finish(stamp), undefined);
      if (!copy.pending()) break;
    }
    const expired = copy.expiries().find(({ id }) => id === queue)?.count ?? 0;
    if (expired >= atLeast && expired <= atMost) return;
    this.#violations.report(
      `${afterMs / DAY_MS} days after index ${machine.appliedIndex}, ${expired} letters of queue ${queue} ` +
        `have expired instead of ${atLeast} to ${atMost}`,
    );
  }

  #copyOf(machine: QueueMachine): QueueMachine {
    const copy = this.#newMachine();
    machine.beginCheckpoint("full");
    const { units } = machine.nextCheckpointUnits(Number.POSITIVE_INFINITY);
    const errors = [...units.map(({ key, bytes }) => copy.loadUnit(key, bytes)), copy.finishLoad()];
    machine.endCheckpoint(true);
    const error = errors.find((each) => each !== undefined);
    if (error !== undefined) this.#violations.report(`a checkpoint does not load: ${error}`);
    return copy;
  }

  #newMachine(): QueueMachine {
    return new QueueMachine({ group: groupId(this.#auditor.rules.group) });
  }
}
