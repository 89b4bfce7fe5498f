/**
 * Checks that queue attributes are linearizable registers. Each value is written only once, so a read identifies the
 * write that it saw. Such a history is linearizable if and only if its zones do not conflict (Gibbons and Korach,
 * "Testing Shared Memories", 1997). The zone of a write and its reads runs from the earliest completion to the latest
 * invocation.
 */
import type { AttributeValues } from "../history/event.ts";
import type { History } from "../history/history.ts";
import type { HistoryCheck } from "./history-checker.ts";

const INHERITED_MS_MIN = 14 * 86_400_000;

interface Zone {
  readonly value: number;
  /** The invocation time of the write. */
  writtenFrom: number;
  /** The earliest completion and the latest invocation among the write and its reads. */
  firstEnd: number;
  lastBegin: number;
  isRead: boolean;
  /** Whether the write certainly took effect. */
  isCertain: boolean;
}

interface Register {
  readonly zones: Map<number, Zone>;
  isAmbiguous: boolean;
  error: string | undefined;
}

/** Checks each attribute of each queue as a separate register. */
export const attributeLinearizability: HistoryCheck = {
  name: "attribute-linearizability",
  promise: "reads of attributes are linearizable",
  check: (history, report) => {
    for (const [name, register] of registersOf(history)) {
      if (register.isAmbiguous) continue;
      const what = register.error ?? conflictOf([...register.zones.values()]);
      if (what !== undefined) report(`${name}: ${what}`);
    }
  },
};

function registersOf(history: History): Map<string, Register> {
  const registers = new Map<string, Register>();
  const of = (queue: string, attribute: string): Register => {
    const name = `${queue}.${attribute}`;
    let register = registers.get(name);
    if (register === undefined) {
      register = { zones: new Map(), isAmbiguous: false, error: undefined };
      registers.set(name, register);
    }
    return register;
  };
  const calls = history.calls();
  for (const { invoked, completed } of calls) {
    const { operation } = invoked;
    if (operation.kind !== "set" && operation.kind !== "create") continue;
    if (completed?.response.kind === "rejected" || invoked.repeats !== undefined) continue;
    const certain = completed?.response.kind === "done";
    const end = certain ? completed.atMs : Number.POSITIVE_INFINITY;
    // Creating a queue takes several steps, and any of them may be the one that takes effect.
    const write = { begin: invoked.atMs, end, certain, again: operation.kind === "create" };
    for (const [attribute, value] of numbersOf(operation.attributes)) {
      recordWrite(of(operation.queue, attribute), value, write);
    }
    const ownerMs = operation.attributes["retentionMs"];
    if (ownerMs !== undefined && (operation.kind === "set" || ownerMs > INHERITED_MS_MIN)) {
      // The managed queue of this owner may inherit the period, and its own group learns that later.
      const implied = { ...write, end: Number.POSITIVE_INFINITY, certain: false };
      const managed = operation.queue.replace(/(?:\.fifo)?$/, ".dead$&");
      recordWrite(of(managed, "retentionMs"), Math.max(INHERITED_MS_MIN, ownerMs), implied);
    }
  }
  for (const { invoked, completed } of calls) {
    const { operation } = invoked;
    if (operation.kind !== "describe" || completed?.response.kind !== "described") continue;
    for (const [attribute, value] of numbersOf(completed.response.attributes)) {
      recordRead(of(operation.queue, attribute), value, {
        begin: invoked.atMs,
        end: completed.atMs,
      });
    }
  }
  return registers;
}

function numbersOf(values: AttributeValues): [string, number][] {
  return Object.entries(values);
}

function recordWrite(
  register: Register,
  value: number,
  write: { begin: number; end: number; certain: boolean; again: boolean },
): void {
  const known = register.zones.get(value);
  if (known !== undefined) {
    // The steps of one creation repeat the same values. Any other repeated write makes reads ambiguous.
    if (!write.again) register.isAmbiguous = true;
    known.writtenFrom = Math.min(known.writtenFrom, write.begin);
    return;
  }
  register.zones.set(value, {
    value,
    writtenFrom: write.begin,
    firstEnd: write.end,
    lastBegin: write.begin,
    isRead: false,
    isCertain: write.certain,
  });
}

function recordRead(register: Register, value: number, read: { begin: number; end: number }): void {
  const zone = register.zones.get(value);
  if (zone === undefined) {
    // If the history never writes the attribute, its value cannot be checked.
    if (register.zones.size === 0) return;
    register.error ??= `${value} was read at ${read.begin} but never written`;
    return;
  }
  if (read.end < zone.writtenFrom) {
    register.error ??= `${value} was read by ${read.end}, before its write began at ${zone.writtenFrom}`;
  }
  zone.isRead = true;
  zone.firstEnd = Math.min(zone.firstEnd, read.end);
  zone.lastBegin = Math.max(zone.lastBegin, read.begin);
}

/** Forward zones must not overlap, and no backward zone may lie inside a forward zone. */
function conflictOf(zones: readonly Zone[]): string | undefined {
  const placed = zones.filter((zone) => zone.isCertain || zone.isRead);
  const forward = placed
    .filter((zone) => zone.firstEnd < zone.lastBegin)
    .sort((a, b) => a.firstEnd - b.firstEnd);
  for (let i = 1; i < forward.length; i++) {
    const [before, after] = [forward[i - 1], forward[i]];
    if (before === undefined || after === undefined || after.firstEnd >= before.lastBegin) continue;
    return `the value was ${before.value} until ${before.lastBegin}, but also ${after.value} from ${after.firstEnd}`;
  }
  const backward = placed
    .filter((zone) => zone.firstEnd >= zone.lastBegin)
    .sort((a, b) => a.lastBegin - b.lastBegin);
  let at = -1;
  for (const zone of backward) {
    // The forward zones are disjoint here, so only the last one that starts earlier can contain this zone.
    while ((forward[at + 1]?.firstEnd ?? Number.POSITIVE_INFINITY) < zone.lastBegin) at += 1;
    const around = forward[at];
    if (around === undefined || zone.firstEnd >= around.lastBegin) continue;
    return `${zone.value} was written and overwritten while the value was ${around.value}`;
  }
  return undefined;
}
