/** `kqueuey apply`: creates and updates the queues, schedules and topics of a file, and can delete all others. */
import type { ClusterClient } from "@kqueuey/client";
import { ownerOfManagedQueue } from "@kqueuey/contract";
import { DECLARATIONS_BYTES_MAX, readDeclarations } from "@kqueuey/server";
import type { Command } from "commander";
import { readInput, STANDARD_INPUT } from "../../args/input/input-file.ts";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls, formatCount } from "../../render/table.ts";
import { type ConfirmOptions, confirmOnCluster, warnOfChildren } from "../queue/confirm.ts";
import { describeHeld, totalOf } from "./held-messages.ts";
import { namingLine, planApply } from "./plan.ts";
import {
  checkNothingIsLost,
  type Deletion,
  planDeletions,
  runDeletion,
  warnOfRefusal,
} from "./prune.ts";
import { type Change, type Outcome, type Step, subjectOf } from "./step.ts";

interface Options extends ConfirmOptions {
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly discard?: boolean;
}

/** What the command plans or has done. */
interface Work {
  readonly steps: readonly Step[];
  /** It is undefined without `--prune`. */
  readonly deletions: readonly Deletion[] | undefined;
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
        "is checked before anything changes. Nothing is deleted without --prune, and a queue keeps the attributes that " +
        "the file leaves out. It asks before a shorter retention or history deletes data.",
    )
    .argument("<path>", "the file; - reads standard input")
    .option("--dry-run", "only print what would change")
    .option(
      "--prune",
      "also delete the queues, schedules, topics and subscriptions that the file lacks",
    )
    .option("--discard", "let --prune delete messages, dead letters and what export leaves out")
    .option("-y, --yes", "skip the confirmation prompt; a script needs it only for --prune")
    .addHelpText(
      "after",
      `
File format:
  queues:
    orders:
      visibilityTimeout: 2m
      history: 1d
      retry: { initial: 10s, max: 1h }
      limit: { rate: 10/s, inFlight: 5 }
      schedules:
        nightly: { cron: "0 3 * * *", timeZone: Europe/Berlin, body: reconcile }
  topics:
    shop:
      subscriptions:
        orders: { filter: { type: [order] } }`,
    );
  addClusterOptions(command, [
    "kqueuey apply queues.yaml --dry-run",
    "kqueuey apply queues.yaml",
    "kqueuey apply queues.yaml --prune",
  ]).action((path: string, options: Options) => apply(context, path, options));
}

async function apply(context: CliContext, path: string, options: Options): Promise<void> {
  const { dryRun = false, prune = false } = options;
  if (options.discard === true && !prune) throw new UsageError("--discard requires --prune");
  const bytes = await readInput(context, "the file", path, DECLARATIONS_BYTES_MAX);
  const file = path === STANDARD_INPUT ? "standard input" : path;
  const declarations = readDeclarations(file, () => bytes);
  const work = await withClient(context, options, async (client) => {
    const { signal } = context;
    const warn = warnerOf(context);
    const deletions = prune
      ? await planDeletions({ client, signal }, declarations, warn)
      : undefined;
    const steps = await planApply(client, declarations, signal);
    const plan = { steps: prune ? steps.map(withoutLeftoverWarnings) : steps, deletions };
    for (const { text } of plan.steps.flatMap((step) => step.warnings ?? [])) warn(text);
    await warnOfPrunedChildren(context, client, deletions ?? []);
    if (dryRun && options.discard !== true) warnOfRefusal(deletions ?? [], warn);
    if (dryRun) return plan;
    await confirmPlan(context, options, file, plan);
    return await runPlan(context, options, file, plan);
  });
  const text = dryRun ? renderPlan(work, "dry run") : renderTotals(work, false);
  print(context, options, { json: { dryRun, results: resultsOf(work) }, text });
}

/** Returns a function that prints a warning. */
export function warnerOf(context: CliContext): (text: string) => void {
  return (text) => context.err(`warning: ${escapeControls(text)}\n`);
}

/** The parent of a deleted child may be in a queue that stays, so the plan alone does not show that it will stall. */
async function warnOfPrunedChildren(
  context: CliContext,
  client: ClusterClient,
  deletions: readonly Deletion[],
): Promise<void> {
  for (const { subject, held } of deletions) {
    const { queue } = subject;
    // A schedule also names its queue, but holds no messages.
    if (queue === undefined || totalOf(held) === 0) continue;
    for (const text of await warnOfChildren(context, client, { kind: "deleteQueue", queue }))
      warnerOf(context)(`${subjectOf(subject)}: ${text}`);
  }
}

function withoutLeftoverWarnings(step: Step): Step {
  return { ...step, warnings: step.warnings?.filter(({ isLeftover }) => !isLeftover) };
}

/** Even a script must confirm the deletions, because its arguments do not name what is deleted. */
async function confirmPlan(
  context: CliContext,
  options: Options,
  file: string,
  plan: Work,
): Promise<void> {
  const { steps, deletions = [] } = plan;
  if (deletions.length === 0) {
    if (steps.some(({ warnings = [] }) => warnings.some(({ isDestructive }) => isDestructive)))
      await confirmOnCluster(context, options, () => `apply ${file}`);
    return;
  }
  const canAsk = context.ask !== undefined && context.isTyped?.() === true;
  const isConfirmed = options.yes === true;
  if (canAsk && !isConfirmed) context.err(renderPlan(plan, "plan"));
  else if (options.json !== true) context.out(renderPlan(plan, "plan"));
  if (options.discard !== true) checkNothingIsLost(deletions);
  if (!canAsk && !isConfirmed)
    throw new UsageError(
      "nothing was changed: without a terminal, --prune deletes only with --yes",
    );
  await confirmOnCluster(context, options, () => "apply this plan");
}

async function runPlan(
  context: CliContext,
  options: Options,
  file: string,
  plan: Work,
): Promise<Work> {
  const steps: Step[] = [];
  for (const planned of plan.steps) {
    const outcome =
      planned.outcome === "unchanged"
        ? planned.outcome
        : await planned.run(warnerOf(context)).catch(namingLine(file, planned.line));
    const step = { ...planned, outcome, changes: outcome === "unchanged" ? [] : planned.changes };
    steps.push(step);
    // Each step is printed at once, so that the output also shows how far a failed command got.
    if (options.json !== true) context.out(renderStep(step, false));
  }
  for (const deletion of plan.deletions ?? []) {
    await runDeletion(deletion);
    if (options.json !== true) context.out(`deleted ${subjectOf(deletion.subject)}\n`);
  }
  return { steps, deletions: plan.deletions };
}

function resultsOf({ steps, deletions = [] }: Work): readonly object[] {
  return [
    ...steps.map(({ queue, schedule, topic, subscription, outcome, changes, warnings = [] }) => ({
      queue,
      schedule,
      topic,
      subscription,
      outcome,
      changes,
      ...(warnings.length > 0 && { warnings: warnings.map(({ text }) => text) }),
    })),
    ...deletions.map(({ subject, held, workers, omission }) => ({
      ...subject,
      outcome: "deleted",
      changes: [],
      messages: totalOf(held),
      ...(workers > 0 && { workers }),
      ...(omission !== undefined && { warnings: [describeOmission(omission)] }),
    })),
  ];
}

function renderPlan(plan: Work, title: string): string {
  return [
    ...plan.steps.map((step) => renderStep(step, true)),
    ...(plan.deletions ?? []).map(renderDeletion),
    `${title}: ${renderTotals(plan, true)}`,
  ].join("");
}

function describeOmission(reason: string): string {
  return `export leaves it out, because ${reason}`;
}

function renderDeletion(deletion: Deletion): string {
  const { subject, held, workers, omission, hasRecords = false } = deletion;
  const records = hasRecords ? " with its history and results" : "";
  const messages = totalOf(held) === 0 ? "" : `  it holds ${describeHeld(held)}\n`;
  const users =
    workers === 0
      ? ""
      : `  it has ${formatCount(workers)} active worker${workers === 1 ? "" : "s"}\n`;
  const omitted = omission === undefined ? "" : `  ${escapeControls(describeOmission(omission))}\n`;
  return `would delete ${subjectOf(subject)}${records}\n${messages}${users}${omitted}`;
}

/** Describes a step and its changes, or returns nothing if it changes nothing. */
export function renderStep(step: Step, dryRun: boolean): string {
  const { outcome, changes } = step;
  if (outcome === "unchanged") return "";
  const verb = dryRun ? `would ${outcome === "created" ? "create" : "update"}` : outcome;
  const lines = changes
    .flatMap(withoutManagedQueue)
    .map((change) => `  ${renderChange(change, outcome)}\n`);
  return `${verb} ${subjectOf(step)}\n${lines.join("")}`;
}

/** The line for `attempts` already says that a queue keeps its own dead letters. */
function withoutManagedQueue(change: Change): readonly Change[] {
  if (change.setting !== "dead-letter queue") return [change];
  const shown = (value: string | null): string | null =>
    ownerOfManagedQueue(value?.split(" ")[0] ?? "") === undefined ? value : "none";
  const [from, to] = [shown(change.from), shown(change.to)];
  return from === to ? [] : [{ ...change, from, to }];
}

function renderChange({ setting, from, to }: Change, outcome: Outcome): string {
  const shown = (value: string | null): string => {
    if (value === null) return "none";
    return value.length > SHOWN_LENGTH_MAX ? `${value.slice(0, SHOWN_LENGTH_MAX)}…` : value;
  };
  const before = outcome === "created" ? "" : `${shown(from)} -> `;
  return escapeControls(`${setting}: ${before}${shown(to)}`);
}

function renderTotals({ steps, deletions }: Work, dryRun: boolean): string {
  const [created, updated, unchanged] = ["created", "updated", "unchanged"].map((outcome) =>
    formatCount(steps.filter((step) => step.outcome === outcome).length),
  );
  const deleted =
    deletions === undefined
      ? ""
      : `${formatCount(deletions.length)} ${dryRun ? "to delete" : "deleted"}, `;
  return dryRun
    ? `${created} to create, ${updated} to update, ${deleted}${unchanged} unchanged\n`
    : `${created} created, ${updated} updated, ${deleted}${unchanged} unchanged\n`;
}
