/** Changes dead letters by id, and reports the outcome of each. */
import type { UnchangedLetter } from "@kqueuey/client/internal";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";

type Outcome = "redriven" | "deleted" | "slot_occupied" | UnchangedLetter;

/** Changes the dead letters one after the other, which keeps their order. Exits with 5 unless all were changed. */
export async function changeEach(
  context: CliContext,
  options: ClusterOptions,
  { queue, ids }: { readonly queue: string; readonly ids: readonly string[] },
  change: (id: string) => Promise<Outcome>,
): Promise<void> {
  const messages: { readonly messageId: string; readonly outcome: Outcome }[] = [];
  try {
    for (const messageId of new Set(ids))
      messages.push({ messageId, outcome: await change(messageId) });
  } finally {
    // The user must also learn which messages were changed before an error.
    const lines = messages.map(
      ({ messageId, outcome }) => `message ${messageId} ${describe(queue, outcome)}\n`,
    );
    if (lines.length > 0)
      print(context, options, { json: { queue, messages }, text: lines.join("") });
  }
  if (messages.some(({ outcome }) => outcome !== "redriven" && outcome !== "deleted"))
    throw new CommandExit(EXIT_CODE.refused);
}

function describe(queue: string, outcome: Outcome): string {
  switch (outcome) {
    case "redriven":
    case "deleted":
      return `was ${outcome}`;
    case "in_flight":
      return "is in flight; try again when its lease has ended";
    case "moving":
      return "is on its way to another queue; try again in a moment";
    case "slot_occupied":
      return "was skipped, because its slot is occupied; try again when that slot is free";
    case "gone":
    case "not_dead_letter":
      return `is not a dead letter of ${queue}`;
  }
}
