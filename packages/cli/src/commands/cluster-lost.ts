/** `kqueuey cluster lost`: lists messages whose bodies are lost on all replicas, and discards them on request. */
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  identityFor,
  print,
  withClient,
} from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { causeOf } from "../fetch-failure.ts";
import { renderTable } from "../render/table.ts";

interface LostOptions extends ClusterOptions {
  readonly giveUp: boolean | undefined;
}

interface LostMessage {
  readonly queue: string;
  readonly messageId: string;
  readonly entry: number;
  readonly offset: number;
}

/** The default of `--timeout`. */
const TIMEOUT_MS = 10_000;

export function addClusterLost(parent: Command, context: CliContext): void {
  const command = parent
    .command("lost")
    .summary("show messages that no disk has any more")
    .description(
      "Shows messages whose bodies are damaged on every node that could be asked, as the leader met them. They keep " +
        "nothing back but their own message group. A node that is down may have them: start it, and they are delivered. " +
        "With --give-up they are deleted.",
    )
    .option("--give-up", "delete what is shown: for when no node will bring it back");
  addClusterOptions(command, [
    "kqueuey cluster lost",
    "kqueuey cluster lost --give-up",
    "kqueuey cluster lost --json | jq -r '.messages[].messageId'",
  ]).action((options: LostOptions) => clusterLost(context, options));
}

async function clusterLost(context: CliContext, options: LostOptions): Promise<void> {
  const status = await withClient(context, options, (client) =>
    client.clusterStatus({ signal: context.signal }),
  );
  const leader = status.nodes.find(({ id }) => id === status.leader);
  if (leader === undefined) {
    throw new KQueueyError("UNAVAILABLE", "no node leads, so nobody knows what is lost: try again");
  }
  const identity = identityFor(context, options);
  const signal = AbortSignal.any([
    context.signal,
    AbortSignal.timeout(options.timeout ?? TIMEOUT_MS),
  ]);
  const answer = await ask(context, leader.clientUrl, { headers: identity, signal });
  if (isRecord(answer) && answer["isLeader"] === false) {
    const why = `node ${leader.id} leads no more, and has forgotten what is lost`;
    throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
  }
  const { count, messages } = readLost(answer);
  const givesUp = options.giveUp === true && messages.length > 0;
  if (givesUp) {
    const refs = messages.map(({ entry, offset }) => ({ entry, offset }));
    const headers = { "content-type": "application/json", ...identity };
    const order = { method: "POST", headers, body: JSON.stringify({ messages: refs }), signal };
    await ask(context, leader.clientUrl, order);
    // Inform the followers too, as a best effort, because one of them may become the next leader.
    const others = status.nodes.filter(({ id, healthy }) => healthy && id !== leader.id);
    await Promise.allSettled(others.map(({ clientUrl }) => ask(context, clientUrl, order)));
  }
  const json = { count, givenUp: givesUp ? messages.length : 0, messages };
  print(context, options, { json, text: renderLost(json) });
}

function renderLost(result: {
  readonly count: number;
  readonly givenUp: number;
  readonly messages: readonly LostMessage[];
}): string {
  const { count, givenUp, messages } = result;
  if (count === 0) return "no message is lost\n";
  const columns = [{ title: "queue" }, { title: "message id" }];
  const table = renderTable(
    columns,
    messages.map(({ queue, messageId }) => [queue, messageId]),
  );
  const what = givenUp > 0 ? `gave up ${givenUp} of ${count} lost` : `${count} lost`;
  return `${what}\n\n${table}`;
}

async function ask(context: CliContext, clientUrl: string, init: RequestInit): Promise<unknown> {
  const url = new URL("/lostz", clientUrl);
  try {
    const response = await fetch(url, init);
    if (response.ok) return await response.json();
    const why = `${url.href} answered ${response.status}: ${(await response.text()).trim()}`;
    throw new KQueueyError(REFUSALS[response.status] ?? "UNAVAILABLE", why);
  } catch (error) {
    if (error instanceof KQueueyError) throw error;
    context.signal.throwIfAborted();
    throw new KQueueyError(
      "UNAVAILABLE",
      `${url.href} cannot be reached: ${String(causeOf(error))}`,
    );
  }
}

const REFUSALS: Readonly<Record<number, ErrorCode>> = {
  401: "UNAUTHENTICATED",
  403: "ACCESS_DENIED",
};

function readLost(answer: unknown): {
  readonly count: number;
  readonly messages: readonly LostMessage[];
} {
  if (!isRecord(answer) || !Array.isArray(answer["messages"])) return { count: 0, messages: [] };
  const messages = answer["messages"].filter(isRecord).map((each) => ({
    queue: String(each["queue"]),
    messageId: String(each["messageId"]),
    entry: Number(each["entry"]),
    offset: Number(each["offset"]),
  }));
  return { count: Number(answer["count"]), messages };
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
