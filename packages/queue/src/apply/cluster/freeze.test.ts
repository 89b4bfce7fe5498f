/** Tests that the state machine accepts the end of a freeze only if nothing was logged during the freeze. */
import { clusterTime, groupId, logIndex, wallTime } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { endFreezeCommand, freezeCommand } from "../../format/cluster/freeze-commands.ts";
import type { Outcome } from "../../format/commands/outcome.ts";
import { EntryBuilder } from "../../format/entries/entry.ts";
import { QueueMachine } from "../../machine.ts";

const ATTEMPT = 77;
const HOLD = freezeCommand(ATTEMPT, 250);
const END = endFreezeCommand(ATTEMPT, logIndex(1));
const OTHER = freezeCommand(1, 250);

/** Applies one entry for each list of commands, and returns the machine and all outcomes. */
function applied(...entries: readonly (readonly Uint8Array[])[]) {
  const machine = new QueueMachine({ group: groupId(1) });
  const outcomes: Outcome[] = [];
  for (const [at, commands] of entries.entries()) {
    const builder = new EntryBuilder();
    for (const command of commands) builder.append(command, 1);
    const data = builder.finish({ clusterTimeMs: clusterTime(at), wallTimeMs: wallTime(at) });
    machine.apply(logIndex(at + 1), data, { outcome: (_, outcome) => outcomes.push(outcome) });
  }
  return { machine, outcomes };
}

describe("the freeze of a backup", () => {
  test("an end that directly follows its freeze marks the entry for the snapshot", () => {
    const { machine, outcomes } = applied([HOLD], [END]);
    expect(outcomes).toMatchObject([{ kind: "frozen", index: 1 }, { kind: "done" }]);
    expect(machine.endedFreeze).toEqual({ attempt: ATTEMPT, index: 2 });
  });

  test.each([
    ["another entry", [[HOLD], [], [END]]],
    ["a late duplicate of the freeze", [[HOLD], [HOLD], [END]]],
    ["another command in the end's entry", [[HOLD], [OTHER, END]]],
  ])("an end is rejected after %s", (_, entries) => {
    const { machine, outcomes } = applied(...entries);
    expect(outcomes.at(-1)).toEqual({ kind: "rejected", reason: "not-as-expected" });
    expect(machine.endedFreeze).toBeUndefined();
  });
});
