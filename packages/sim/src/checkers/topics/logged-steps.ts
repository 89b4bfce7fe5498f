/** Lists the publishes and transfers in the logs of all groups, including those that were rejected or repeated. */
import { type GroupId, groupId } from "@kqueuey/base";
import { type AuditedCommand, readEntry } from "../../auditor/entry-reader.ts";
import type { StepCrash } from "../../faults/fault.ts";
import type { TopicFacts } from "./topic-facts.ts";

/** A command in the log of a group, and when it was applied in true time. */
export interface LoggedStep {
  readonly command: Extract<AuditedCommand, { readonly kind: "topic" | "transfer" }>;
  readonly group: GroupId;
  readonly index: number;
  readonly term: number;
  readonly atMs: number;
}

/** A leader counts as failing right after a step if it commits nothing later than this. */
const RIGHT_AFTER_MS = 10;

/** Returns the steps of each group in log order. It leaves out the shipments that had no copies. */
export function loggedSteps({ audits }: TopicFacts): LoggedStep[] {
  const steps = [...audits].flatMap(([group, { auditor, log }]) =>
    Array.from(
      { length: auditor.index - auditor.firstIndex + 1 },
      (_, at) => auditor.at(auditor.firstIndex + at)?.entry,
    ).flatMap((entry) => {
      const read = entry?.kind === "commands" ? readEntry(entry.data) : "";
      if (entry === undefined || typeof read === "string") return [];
      const { index, term } = entry;
      return read.commands
        .filter((command) => command.kind === "topic" || command.kind === "transfer")
        .map((command) => ({ command, group, index, term, atMs: log.timeOf(index) }));
    }),
  );
  const withCopies = new Set(
    steps
      .filter(({ command }) => command.step === "deliver" && command.copies.length > 0)
      .map(shipmentOf),
  );
  return steps.filter(
    (step) => step.command.step === "publish" || withCopies.has(shipmentOf(step)),
  );
}

/** Whether the leader of a step's source or target lost its leadership right after that step. */
export function isFollowedByFailover(
  facts: TopicFacts,
  step: LoggedStep,
  side: StepCrash["side"],
): boolean {
  return groupsOn(facts, step, side).some((group) => {
    const { auditor, log } = facts.auditOf(group);
    const before = auditor.at(log.indexBefore(step.atMs + 1));
    const after = auditor.at(log.indexBefore(step.atMs + RIGHT_AFTER_MS) + 1);
    return before !== undefined && after !== undefined && after.term > before.term;
  });
}

function groupsOn(facts: TopicFacts, step: LoggedStep, side: StepCrash["side"]): GroupId[] {
  const { command, group, index } = step;
  if ((side === "target") === (command.step === "deliver")) return [group];
  if ("group" in command) return [groupId(command.group)];
  return facts.publications
    .filter((each) => each.index === index && facts.groupOf(each) === group)
    .flatMap(({ copies }) => copies.flatMap((copy) => facts.arrivalsOf(copy)))
    .flatMap((arrival) => (arrival.group === group ? [] : arrival.group));
}

/** Identifies a shipment by its source, its target and its number. */
function shipmentOf({ command, group }: LoggedStep): string {
  if (!("number" in command)) return "";
  const ends = command.step === "deliver" ? [command.group, group] : [group, command.group];
  return `${ends.join(" ")} ${command.number}`;
}
