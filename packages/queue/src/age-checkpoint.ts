/** Produces the checkpoint that a state machine would have after years of use, by advancing its counters. */
import { assert, type GroupId } from "@kqueuey/base";
import type { QueueMachine } from "./machine.ts";
import { Core } from "./state/core.ts";
import { CheckpointLoader } from "./views/checkpoints/checkpoint-loader.ts";
import { HeaderUnit } from "./views/checkpoints/header-unit.ts";

/** The new values of the counters. Those that are absent stay as they are. */
export interface MachineAge {
  readonly index: number;
  readonly clusterMs?: number;
  readonly nextQueueId?: number;
  /** The next sequence number, fencing token, FIFO ticket and checkpoint unit. */
  readonly nextNumber?: number;
  /** Marks the state as restored, so that its next entry advances the counters by the wall clock. */
  readonly isRestored?: boolean;
}

/** Returns the units of the aged state. The machine must store no message, and must not be used afterwards. */
export function ageCheckpoint(
  machine: QueueMachine,
  group: GroupId,
  { index, clusterMs, nextQueueId, nextNumber, isRestored }: MachineAge,
): { readonly key: number; readonly bytes: Uint8Array }[] {
  const core = copyState(machine, group);
  assert(
    core.stored === 0 && index > core.appliedIndex,
    "only an empty, younger state can be aged",
  );
  core.appliedIndex = index;
  core.now = clusterMs ?? core.now;
  if (isRestored === true) core.restoredFrom = `${index}-0`;
  if (group === 0 && nextQueueId !== undefined) core.catalogue.nextQueueId = nextQueueId;
  if (nextNumber !== undefined) advanceNumbers(core, nextNumber);
  return [new HeaderUnit(core), ...core.allUnits()].map((unit) => ({
    key: unit.key,
    bytes: core.units.bytesOf(unit, core.rules),
  }));
}

function copyState(machine: QueueMachine, group: GroupId): Core {
  const core = new Core(group);
  const loader = new CheckpointLoader(core);
  machine.beginCheckpoint("full");
  for (const { key, bytes } of machine.nextCheckpointUnits(Number.POSITIVE_INFINITY).units)
    assert(loader.unit(key, bytes) === undefined, "each unit must be readable");
  assert(loader.finish() === undefined, "the checkpoint must be complete");
  return core;
}

function advanceNumbers(core: Core, next: number): void {
  core.nextUnit = next;
  for (const queue of core.queues.values()) {
    if (queue.fifo !== undefined) queue.fifo.nextTicket = next;
    // The numbers of a partition come from the wall clock, and may be higher already.
    queue.nextSequence = Math.max(queue.nextSequence, next);
    queue.nextToken = Math.max(queue.nextToken, next);
  }
}
