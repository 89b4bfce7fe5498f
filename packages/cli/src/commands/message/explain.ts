/** `kqueuey message explain`: explains why a message is not being delivered. */

import type { Explanation } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderRecord } from "../../render/finished-messages.ts";
import { renderJobDetails } from "../../render/jobs.ts";
import { escapeControls } from "../../render/table.ts";
import { bodyPreview, messageToJson } from "./peek.ts";
import { expandId } from "./short-ids.ts";

/** Registers `kqueuey message explain`. */
export function addMessageExplain(parent: Command, context: CliContext): void {
  const command = parent
    .command("explain")
    .summary("explain why a message is not being delivered")
    .description(
      "Explains in one sentence why a message is not being delivered, and suggests a next step if " +
        "there is one. It also lists the message's job options and failed attempts, and how it finished if the queue keeps history. The message is not consumed.",
    )
    .argument("<queue>", "the queue that the message was sent to")
    .argument("<id>", "the message id, as printed by send, receive and peek");
  addClusterOptions(command, [
    "kqueuey message explain orders 0b5d50be-f5df-84f0-97aa-bb784e8820a1",
    "kqueuey message explain orders 0b5d50be-f5df-84f0-97aa-bb784e8820a1 --json | jq -r .reason",
  ]).action(async (queue: string, given: string, options: ClusterOptions) => {
    const { signal } = context;
    const { id, explanation } = await withClient(context, options, async (client) => {
      const id = await expandId(client, queue, given, signal);
      return { id, explanation: await client.explainMessage(queue, id, { signal }) };
    });
    const next = nextStep(queue, id, explanation);
    const { job, reason } = explanation;
    // A finished message will store no further result.
    const shown = job && reason === "gone" ? { ...job, keepsResult: false } : job;
    const text = `${escapeControls(explanation.text)}\n${next === undefined ? "" : `next: ${next}\n`}${renderRecord(explanation.record, bodyPreview)}${renderJobDetails(shown)}`;
    const record = explanation.record && messageToJson(explanation.record);
    const json = {
      messageId: id,
      ...explanation,
      record,
      next,
    };
    print(context, options, { json, text });
  });
}

/** Returns the command that the user can run next, if any. */
function nextStep(queue: string, id: string, explanation: Explanation): string | undefined {
  switch (explanation.reason) {
    case "paused":
      return `kqueuey queue resume ${queue}`;
    case "dead_letter":
      // Only a cluster with job control, which can redrive a single dead letter, reports job details.
      return explanation.job === undefined
        ? `kqueuey dlq redrive ${queue}`
        : `kqueuey dlq redrive ${queue} ${id}`;
    case "children":
      return explanation.job?.isClosed
        ? `kqueuey message cancel ${queue} ${id} --descendants`
        : `kqueuey message children ${queue} ${id}`;
    case "limited":
      return `kqueuey queue show ${queue}`;
    case "blocked":
      return `kqueuey message explain ${queue} ${explanation.blockedBy ?? ""}`;
    default:
      return undefined;
  }
}
