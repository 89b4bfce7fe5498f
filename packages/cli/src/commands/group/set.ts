/** `kqueuey group set`: changes the limit of one message group. */
import { isDeepStrictEqual } from "node:util";
import type { ClusterClient } from "@kqueuey/client";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import { printChange, tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { describeLimit } from "../../render/jobs.ts";
import { escapeControls } from "../../render/table.ts";
import {
  addLimitOptions,
  describeKeptBurst,
  isGiven,
  type JobAttributeOptions,
  limitOptionsOf,
} from "../queue/job-options.ts";
import { changeGroupLimit, ownLimitOf } from "./limit-change.ts";

interface Options extends ClusterOptions, Pick<JobAttributeOptions, "rate" | "burst" | "inFlight"> {
  readonly reset?: boolean;
}

/** Registers `kqueuey group set`. */
export function addGroupSet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change the limit of one message group")
    .description(
      "Changes the given parts of a group's own limit, which starts as a copy of the queue's " +
        "limit per group. The value off removes a part. Other groups are not affected.",
    )
    .argument("<queue>", "queue name")
    .argument("<group>", "message group id");
  addLimitOptions(command).addOption(
    new Option(
      "--reset",
      "remove the group's own limit, so that the limit per group applies",
    ).conflicts(["rate", "burst", "inFlight"]),
  );
  addClusterOptions(command, [
    "kqueuey group set webhooks customer-7 --rate 50/s --in-flight 20",
    "kqueuey group set webhooks customer-7 --rate off",
    "kqueuey group set webhooks customer-7 --reset",
  ]).action(async (queue: string, groupId: string, options: Options) => {
    if (options.reset !== true && !isGiven(limitOptionsOf(options)))
      throw new UsageError("nothing to change: give --rate, --burst, --in-flight or --reset");
    await withClient(context, options, (client) =>
      setGroup(context, client, { queue, groupId }, options),
    );
  });
}

async function setGroup(
  context: CliContext,
  client: ClusterClient,
  target: { readonly queue: string; readonly groupId: string },
  options: Options,
): Promise<void> {
  const { queue, groupId } = target;
  const { signal } = context;
  const given = limitOptionsOf(options);
  const { attributes: current } = await client.describeQueue(queue, { signal });
  let keptBurst = "";
  if (options.reset === true) await client.setGroupLimit(queue, groupId, null, { signal });
  else {
    const merged = await changeGroupLimit(client, { ...target, options: given, current }, signal);
    keptBurst = describeKeptBurst(given, merged);
  }
  const after = (await tryRead(context, (call) => client.describeQueue(queue, call)))?.attributes;
  const limit = after && (ownLimitOf(after, groupId) ?? null);
  const subject = `group ${escapeControls(groupId)} of queue ${queue}`;
  const now = limit === null ? "no limit of its own" : limit && describeLimit(limit);
  printChange(context, options, {
    json: { ...target, limit },
    text: `changed ${subject}${now === undefined ? "" : `: ${now}`}\n${keptBurst}`,
    unchanged:
      isDeepStrictEqual(limit, ownLimitOf(current, groupId) ?? null) &&
      `${subject} already has ${limit === null ? now : "this limit"}\n`,
  });
}
