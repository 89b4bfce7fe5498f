/** `kqueuey apply`: creates and updates the queues, schedules and topics that a file declares. */
import { DECLARATIONS_BYTES_MAX, readDeclarations } from "@kqueuey/server";
import type { Command } from "commander";
import { readInput, STANDARD_INPUT } from "../../args/input/input-file.ts";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls, formatCount } from "../../render/table.ts";
import { addYesOption, type ConfirmOptions, confirmAction } from "../queue/confirm.ts";
import { namingLine, planApply } from "./plan.ts";
import type { Change, Outcome, Step } from "./step.ts";

interface Options extends ConfirmOptions {
  readonly dryRun?: boolean;
}

/** How many characters of a value the text output shows. */
const SHOWN_LENGTH_MAX = 80;

/** Registers `kqueuey apply`. */
export function addApply(parent: Command, context: CliContext): void {
  const command = parent
    .command("apply")
    .summary("create and update the queues, schedules and topics of a YAML file")
    .description(
      "Creates the queues, schedules and topics of a YAML file, and updates those that differ. The whole file " +
        "is checked before anything changes. Nothing is deleted, and a queue keeps the attributes that " +
        "the file leaves out. It asks before it shortens the retention of a queue that has messages.",
    )
    .argument("<path>", "the file; - reads standard input")
    .option("--dry-run", "only print what would change")
    .addHelpText(
      "after",
      `
File format:
  queues:
    orders:
      visibilityTimeout: 2m
      deadLetter: { queue: orders-failed, maximumReceives: 5 }
      retry: { initial: 10s, max: 1h }
      limit: { rate: 10/s, inFlight: 5 }
      schedules:
        nightly: { cron: "0 3 * * *", timeZone: Europe/Berlin, body: reconcile }
    orders-failed:
  topics:
    shop:
      subscriptions:
        orders: { filter: { type: [order] } }`,
    );
  addClusterOptions(addYesOption(command), [
    "kqueuey apply queues.yaml --dry-run",
    "kqueuey apply queues.yaml",
  ]).action((path: string, options: Options) => apply(context, path, options));
}

async function apply(context: CliContext, path: string, options: Options): Promise<void> {
  const dryRun = options.dryRun === true;
  const bytes = await readInput(context, "the file", path, DECLARATIONS_BYTES_MAX);
  const file = path === STANDARD_INPUT ? "standard input" : path;
  const declarations = readDeclarations(file, () => bytes);
  const done: Step[] = [];
  await withClient(context, options, async (client) => {
    const steps = await planApply(client, declarations, context.signal);
    const warnings = steps.flatMap((step) => step.warnings ?? []);
    for (const { text } of warnings) context.err(`warning: ${escapeControls(text)}\n`);
    if (!dryRun && warnings.some(({ isDestructive }) => isDestructive))
      await confirmAction(context, options, `apply ${file}`);
    for (const planned of steps) {
      const isSkipped = dryRun || planned.outcome === "unchanged";
      const outcome = isSkipped
        ? planned.outcome
        : await planned.run().catch(namingLine(file, planned.line));
      const step = { ...planned, outcome, changes: outcome === "unchanged" ? [] : planned.changes };
      done.push(step);
      // Each step is printed at once, so that the output also shows how far a failed command got.
      if (options.json !== true) context.out(renderStep(step, dryRun));
    }
  });
  const results = done.map(
    ({ queue, schedule, topic, subscription, outcome, changes, warnings = [] }) => ({
      queue,
      schedule,
      topic,
      subscription,
      outcome,
      changes,
      ...(warnings.length > 0 && { warnings: warnings.map(({ text }) => text) }),
    }),
  );
  print(context, options, { json: { dryRun, results }, text: renderTotals(done, dryRun) });
}

function renderStep(step: Step, dryRun: boolean): string {
  const { outcome, changes } = step;
  if (outcome === "unchanged") return "";
  const verb = dryRun ? `would ${outcome === "created" ? "create" : "update"}` : outcome;
  const lines = changes.map((change) => `  ${renderChange(change, outcome)}\n`);
  return `${verb} ${subjectOf(step)}\n${lines.join("")}`;
}

function subjectOf({ queue, schedule, topic, subscription }: Step): string {
  if (topic === undefined)
    return `${schedule === undefined ? "" : `schedule ${schedule} of `}queue ${queue}`;
  return `${subscription === undefined ? "" : `subscription of queue ${subscription} to `}topic ${topic}`;
}

function renderChange({ setting, from, to }: Change, outcome: Outcome): string {
  const shown = (value: string | null): string => {
    if (value === null) return "none";
    return value.length > SHOWN_LENGTH_MAX ? `${value.slice(0, SHOWN_LENGTH_MAX)}…` : value;
  };
  const before = outcome === "created" ? "" : `${shown(from)} -> `;
  return escapeControls(`${setting}: ${before}${shown(to)}`);
}

function renderTotals(steps: readonly Step[], dryRun: boolean): string {
  const [created, updated, unchanged] = ["created", "updated", "unchanged"].map((outcome) =>
    formatCount(steps.filter((step) => step.outcome === outcome).length),
  );
  return dryRun
    ? `dry run: ${created} to create, ${updated} to update, ${unchanged} unchanged\n`
    : `${created} created, ${updated} updated, ${unchanged} unchanged\n`;
}
