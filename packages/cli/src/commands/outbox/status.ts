/** `kqueuey outbox status`: shows the rows that have not been sent, and why. */
import type { Command } from "commander";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { displayForm } from "../../outbox/text-encoding.ts";
import { formatCount, renderTable } from "../../render/table.ts";
import { addDatabaseOptions, type DatabaseOptions, withDatabase } from "./database-options.ts";

interface TargetStatus {
  readonly target: string;
  readonly waiting: number;
  readonly failed: number;
  readonly oldestAgeMs: number;
  /** Why the target's batch is being retried, or else the error of one of its failed rows. */
  readonly error: string | null;
}

const TARGETS_MAX = 1_000;

/** Registers `kqueuey outbox status`. */
export function addOutboxStatus(parent: Command, context: CliContext): void {
  const command = parent
    .command("status")
    .summary("show the waiting and failed rows")
    .description(
      `Shows the waiting and failed rows of up to ${formatCount(TARGETS_MAX)} queues and topics, oldest first.`,
    );
  addDatabaseOptions(command)
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText(["kqueuey outbox status --database postgres://localhost/shop"]),
    )
    .action((options: DatabaseOptions) => showStatus(context, options));
}

async function showStatus(context: CliContext, options: DatabaseOptions): Promise<void> {
  const targets = await withDatabase(
    context,
    options,
    { needsWrites: false },
    (database, { rows, batches }) =>
      database.inspect<TargetStatus>(`
      SELECT ${displayForm("target")} AS target, (total - failed)::float8 AS waiting, failed::float8,
        round((date_part('epoch', now()) - date_part('epoch', oldest)) * 1000) AS "oldestAgeMs",
        coalesce(batch.error, ${displayForm("row_error")}) AS error
      FROM (
        SELECT target, count(*) AS total, count(error) AS failed, min(created_at) AS oldest,
          min(error) AS row_error
        FROM ${rows} GROUP BY target
      ) totals LEFT JOIN ${batches} batch USING (target)
      ORDER BY oldest, target LIMIT ${TARGETS_MAX}`),
  );
  const text = targets.length === 0 ? "the outbox is empty\n" : renderTargets(targets);
  print(context, options, { json: targets, text });
}

function renderTargets(targets: readonly TargetStatus[]): string {
  return renderTable(
    [
      { title: "target" },
      ...["waiting", "failed", "oldest"].map((title) => ({ title, align: "right" }) as const),
      { title: "error" },
    ],
    targets.map(({ target, waiting, failed, oldestAgeMs, error }) => [
      target,
      formatCount(waiting),
      formatCount(failed),
      `${formatCount(Math.round(oldestAgeMs / 1_000))}s`,
      error ?? "",
    ]),
  );
}
