/** Crashes a leader right after one step of a fan-out, which a randomly timed crash would rarely do. */
import { type GroupId, groupId } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import { readEntry } from "../auditor/entry-reader.ts";
import type { StepCrash } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";
import { crash } from "./processes.ts";

/** How long the crashed node stays down, in ms. */
const DOWN_MS = 300;

/** Waits until a leader applies the step, and crashes the leader of the topic's group or of a queue's group. */
export function crashAfterStep(context: NemesisContext, fault: StepCrash): boolean {
  const { cluster } = context;
  const listener = (group: GroupId, entry: Entry): void => {
    const other = otherGroupOf(context, entry, fault);
    if (other === undefined) return;
    const isOwn = (fault.side === "target") === (fault.step === "deliver");
    const victim = cluster.leader(isOwn ? group : other);
    if (victim === undefined || context.isFinished) return;
    // The node is in the middle of a step, so it crashes before its next disk or network request.
    const armed = { atMs: fault.atMs, victim, power: false, effect: 1, durationMs: DOWN_MS };
    if (crash(context, { kind: "crash", ...armed })) cluster.commitListeners.delete(listener);
  };
  cluster.commitListeners.add(listener);
  context.later(fault.durationMs, () => cluster.commitListeners.delete(listener));
  return true;
}

/** Returns the group at the other end of the step, if the entry has it. A publish may have copies for any group. */
function otherGroupOf(
  { cluster: { activeGroups } }: NemesisContext,
  entry: Entry,
  { step, atMs }: StepCrash,
): GroupId | undefined {
  const read = entry.kind === "commands" ? readEntry(entry.data) : "";
  const commands = typeof read === "string" ? [] : read.commands;
  const found = commands.find((command) => "step" in command && command.step === step);
  if (found === undefined) return undefined;
  return "group" in found ? groupId(found.group) : activeGroups[atMs % activeGroups.length];
}
