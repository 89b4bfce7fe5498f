/**
 * Test support: applies plain commands to a machine, collects plain outcomes, and checkpoints and restores its state.
 */

import type { GroupId, LogIndex } from "@kqueuey/base";
import { ByteReader, ByteWriter, clusterTime, groupId, logIndex, wallTime } from "@kqueuey/base";
import { rulesOf } from "../src/format/level-rules.ts";
import { LEVEL_MAX } from "../src/format/limits.ts";
import {
  EntryBuilder,
  type MatchVector,
  newerUnit,
  type Outcome,
  QueueMachine,
  queueId,
  validateCommand,
} from "../src/index.ts";
import type { MachineTuning } from "../src/state/core.ts";
import { Core } from "../src/state/core.ts";
import { decodeQueue } from "../src/state/queue.ts";
import { UNIT_KIND, unitKey } from "../src/state/units/units.ts";
import { HeaderUnit } from "../src/views/checkpoints/header-unit.ts";
import { encodeCommand, type TestCommand } from "./commands.ts";

/** An outcome with plain arrays instead of typed arrays, for printing and comparing. */
export type PlainOutcome = Readonly<Record<string, unknown>>;

/** The wall clock of test entries is this far ahead of cluster time, so that the two are distinguishable. */
export const WALL_AHEAD_MS = 1_700_000_000_000;

/** Encodes an entry with these commands, cluster time and wall-clock time. */
export function encodeEntry(
  commands: readonly TestCommand[],
  timeMs: number,
  matchVector?: MatchVector,
  wallMs: number = timeMs + WALL_AHEAD_MS,
): Uint8Array {
  const builder = new EntryBuilder();
  for (const command of commands) {
    const bytes = encodeCommand(command);
    const valid = validateCommand(bytes);
    if (!valid.ok) throw new Error(`${command.op}: ${valid.error}`);
    if (builder.append(bytes, valid.operations) === undefined) throw new Error("entry too large");
  }
  return builder.finish({
    clusterTimeMs: clusterTime(timeMs),
    wallTimeMs: wallTime(wallMs),
    matchVector,
  });
}

/** Encodes an entry with one command that is already encoded. */
export function entryOf(command: Uint8Array, timeMs: number): Uint8Array {
  const valid = validateCommand(command);
  if (!valid.ok) throw new Error(valid.error);
  const builder = new EntryBuilder();
  if (builder.append(command, valid.operations) !== 0) throw new Error("entry too large");
  return builder.finish({
    clusterTimeMs: clusterTime(timeMs),
    wallTimeMs: wallTime(timeMs + WALL_AHEAD_MS),
  });
}

/** Converts the typed arrays of an outcome to plain arrays. */
export function plain(outcome: Outcome): PlainOutcome {
  return Object.fromEntries(
    Object.entries(outcome).map(([name, value]) => [
      name,
      ArrayBuffer.isView(value) ? Object.values(value) : value,
    ]),
  );
}

/** Applies one entry and returns its outcomes in order. */
export function applyEntry(
  machine: QueueMachine,
  index: number,
  data: Uint8Array,
): readonly PlainOutcome[] {
  const outcomes: Outcome[] = [];
  const pooled = new Uint8Array(data);
  machine.apply(logIndex(index), pooled, {
    outcome(ordinal, outcome) {
      if (ordinal !== outcomes.length) throw new Error("outcomes out of order");
      outcomes.push(outcome);
    },
  });
  // A node reuses an entry's memory, so neither the state nor an outcome may keep a view of it.
  pooled.fill(0xdb);
  return outcomes.map(plain);
}

/** The settings of a test machine. Only tests of replay start below `LEVEL_MAX`. */
export interface MachineOptions extends MachineTuning {
  readonly level?: number;
}

/** Returns an empty machine at a feature level. The level comes from a checkpoint, so it uses up no log index. */
export function newMachine(
  group: GroupId = groupId(0),
  { level = LEVEL_MAX, ...tuning }: MachineOptions = {},
): QueueMachine {
  const machine = new QueueMachine({ group, ...tuning });
  if (level === machine.level) return machine;
  const core = new Core(group);
  core.rules = rulesOf(level);
  const header = new HeaderUnit(core);
  const error = machine.loadUnit(header.key, core.units.bytesOf(header)) ?? machine.finishLoad();
  if (error !== undefined) throw new Error(error);
  return machine;
}

/** Returns a driver for group 0 at an earlier feature level, for tests of replay. */
export function driverAtLevel(level: number): Driver {
  return new Driver(groupId(0), { level });
}

/** A machine together with its log position and clock. */
export class Driver {
  machine: QueueMachine;
  index = 0;
  timeMs = 0;
  /** The number of live bodies per entry, computed from the added and released bodies that the machine reports. */
  readonly bodies: Map<number, number> = new Map();

  constructor(group: GroupId = groupId(0), options: MachineOptions = {}) {
    this.machine = newMachine(group, options);
  }

  /** Applies one entry with these commands at `timeMs`. */
  run(
    commands: readonly TestCommand[],
    timeMs: number = this.timeMs,
    wallMs: number = timeMs + WALL_AHEAD_MS,
  ): readonly PlainOutcome[] {
    this.timeMs = timeMs;
    return this.apply(encodeEntry(commands, timeMs, undefined, wallMs));
  }

  /** Continues with a machine that was restored from this one's state. */
  replace(machine: QueueMachine): void {
    this.machine = machine;
    this.bodies.clear();
    machine.forEachLiveBody((entry, count) => {
      this.bodies.set(entry, (this.bodies.get(entry) ?? 0) + count);
    });
  }

  /** Applies an encoded entry at the next index. */
  apply(data: Uint8Array): readonly PlainOutcome[] {
    this.index += 1;
    const outcomes = applyEntry(this.machine, this.index, data);
    this.countBodies();
    return outcomes;
  }

  countBodies(): void {
    const count = (entry: LogIndex, more: number): void => {
      const left = (this.bodies.get(entry) ?? 0) + more;
      if (left === 0) this.bodies.delete(entry);
      else this.bodies.set(entry, left);
    };
    this.machine.drainAddedBodies(count);
    this.machine.drainReleasedBodies((entry, released) => count(entry, -released));
  }
}

/** Collects the observable state. `nextDue` is left out because it is only a lower bound that depends on history. */
export function observableState(
  { machine, bodies }: Driver,
  outcomes: readonly PlainOutcome[],
): unknown {
  return {
    outcomes,
    chain: machine.chainHash,
    state: machine.stateHash(),
    pending: machine.pending(),
    broken: machine.checkInvariants(),
    bodies: [...bodies].sort(([a], [b]) => a - b),
  };
}

const writer = new ByteWriter(64 * 1024);

/** Checkpoint units by key, as storage would keep them. */
export type UnitStore = Map<number, Uint8Array>;

/** Writes a complete checkpoint into `store`, calling `between` after each batch but the last. */
export function checkpoint(
  machine: QueueMachine,
  store: UnitStore,
  options: {
    readonly mode: "changed" | "full";
    readonly bytes?: number;
    readonly between?: () => void;
  },
): void {
  machine.beginCheckpoint(options.mode);
  for (;;) {
    const part = machine.nextCheckpointUnits(options.bytes ?? 65_536);
    for (const key of part.removed) store.delete(key);
    for (const { key, bytes } of part.units) {
      if (newerUnit(key, bytes) !== undefined)
        throw new Error(`unit ${key} has a version that this build cannot read`);
      store.set(key, bytes);
    }
    if (part.done) break;
    options.between?.();
  }
  machine.endCheckpoint(true);
}

/** Loads a new machine from units, or returns the error message. */
export function restore(store: UnitStore, group: GroupId = groupId(0)): QueueMachine | string {
  const machine = new QueueMachine({ group });
  for (const [key, bytes] of store) {
    const error = machine.loadUnit(key, bytes);
    if (error !== undefined) return error;
  }
  return machine.finishLoad() ?? machine;
}

/** Like `restore`, but throws if the units are rejected. */
export function restored(store: UnitStore): QueueMachine {
  const machine = restore(store);
  if (typeof machine === "string") throw new Error(machine);
  return machine;
}

/** Returns a new driver at the same position, whose machine is restored from this driver's state. */
export function resumed(driver: Driver): Driver {
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  const other = new Driver();
  other.index = driver.index;
  other.timeMs = driver.timeMs;
  other.replace(restored(store));
  return other;
}

/** Returns a restored copy of the machine in which a queue's token counter is advanced by `more`. */
export function withMoreTokens(machine: QueueMachine, queue: number, more: number): QueueMachine {
  const store: UnitStore = new Map();
  checkpoint(machine, store, { mode: "full" });
  const key = unitKey(UNIT_KIND.queue, queue);
  const state = decodeQueue(
    queueId(queue),
    new ByteReader(store.get(key) ?? new Uint8Array()),
    new Core(groupId(0)),
  );
  if (state === undefined) throw new Error(`no queue ${queue}`);
  state.nextToken += more;
  state.encode(writer);
  store.set(key, writer.take());
  return restored(store);
}
