/** `kqueuey cluster plan`: shows the replica moves in progress and those that follow, and stops or resumes them. */
import type { PlacementPlan, PlacementStep } from "@kqueuey/client";
import { type Command, Option } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions } from "../../cluster/cluster-command.ts";
import { hasSameFields, printChange, tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls, formatCount, renderTable } from "../../render/table.ts";

interface PlanOptions extends ClusterOptions {
  readonly stop?: boolean;
  readonly resume?: boolean;
  readonly replicas?: string;
}

/** Registers `kqueuey cluster plan`. */
export function addClusterPlan(parent: Command, context: CliContext): void {
  const command = parent
    .command("plan")
    .summary("show, stop or resume the moves of replicas between nodes")
    .description(
      "The cluster restores missing replicas, spreads them over zones, and evens out replicas and " +
        "leaders by itself. This command shows its steps, when the replicas of a node that is down " +
        "will move, and how many queues each node leads.",
    )
    .addOption(
      new Option("--stop", "start no more moves; those in progress finish").conflicts("resume"),
    )
    .option("--resume", "undo --stop")
    .addOption(
      new Option("--replicas <count>", "set the number of nodes that store each queue").choices([
        "3",
        "5",
      ]),
    );
  addClusterOptions(command, [
    "kqueuey cluster plan",
    "kqueuey cluster plan --stop",
    "kqueuey cluster plan --replicas 5",
  ]).action((options: PlanOptions) => clusterPlan(context, options));
}

async function clusterPlan(context: CliContext, options: PlanOptions): Promise<void> {
  const admin = adminFor(context, options);
  const { signal } = context;
  const stopped = options.resume === true ? false : options.stop;
  const replicas = options.replicas === undefined ? undefined : Number(options.replicas);
  const isChange = stopped !== undefined || replicas !== undefined;
  const before = isChange ? await tryRead(context, (call) => admin.getPlan(call)) : undefined;
  const plan = isChange
    ? await admin.changePlan({ stopped, replicas, signal })
    : await admin.getPlan({ signal });
  const text = renderPlan(plan) + renderLeaders(plan);
  const unchanged = hasSameFields(before, plan, ["stopped", "replicas"]) && text;
  printChange(context, options, { json: plan, text, unchanged });
}

function renderPlan(plan: PlacementPlan): string {
  const { replicas, stopped, running, next, down = [], later = [] } = plan;
  const state = stopped
    ? "the planner is stopped and restores no replicas: run kqueuey cluster plan --resume"
    : "the planner is running";
  const steps =
    renderSteps("in progress", running) +
    renderSteps(stopped ? "after --resume" : "next", next) +
    renderSteps(`later, if ${down.length > 1 ? "the nodes stay" : "the node stays"} down`, later);
  const outlook = down.map(({ description }) => `${escapeControls(description)}\n`).join("");
  return `replication factor ${replicas}; ${state}\n${outlook}${steps || "\nno steps are planned\n"}`;
}

function renderLeaders({ leaders = [] }: PlacementPlan): string {
  if (leaders.length === 0) return "";
  const table = renderTable(
    [
      { title: "node", align: "right" },
      { title: "queues led", align: "right" },
    ],
    leaders.map(({ node, queues }) => [String(node), formatCount(queues)]),
  );
  return `\n${table}\na partition counts as one queue; existing queues stay in their groups until you move or partition them\n`;
}

function renderSteps(title: string, steps: readonly PlacementStep[]): string {
  if (steps.length === 0) return "";
  return `\n${title}:\n${steps.map(({ description }) => `  ${escapeControls(description)}\n`).join("")}`;
}
