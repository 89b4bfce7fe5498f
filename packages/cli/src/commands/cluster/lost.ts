/** `kqueuey cluster lost`: lists messages whose bodies are lost on all replicas, and discards them on request. */
import { type ErrorCode, errorMessage, isRecord, KQueueyError } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import {
  type NodeAddress,
  NodeHttp,
  type NodeRequest,
  NoResponse,
} from "../../cluster/node-http.ts";
import type { CliContext } from "../../environment.ts";
import { renderTable } from "../../render/table.ts";

interface LostOptions extends ClusterOptions {
  readonly discard: boolean | undefined;
  /** The deprecated name of `discard`. */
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

/** Registers `kqueuey cluster lost`. */
export function addClusterLost(parent: Command, context: CliContext): void {
  const command = parent
    .command("lost")
    .summary("list or discard messages that are lost on all replicas")
    .description(
      "Lists the messages whose bodies the leader found to be corrupt on every reachable node. They " +
        "block only their own message group. A node that is down may still have them: start it, and " +
        "they are delivered. --discard deletes them permanently.",
    )
    .option("--discard", "delete the listed messages permanently")
    .addOption(new Option("--give-up", "deprecated alias of --discard").hideHelp());
  addClusterOptions(command, [
    "kqueuey cluster lost",
    "kqueuey cluster lost --discard",
    "kqueuey cluster lost --json | jq -r '.messages[].messageId'",
  ]).action((options: LostOptions) => clusterLost(context, options));
}

async function clusterLost(context: CliContext, options: LostOptions): Promise<void> {
  const status = await withClient(context, options, (client) =>
    client.clusterStatus({ signal: context.signal }),
  );
  const leader = status.nodes.find(({ id }) => id === status.leader);
  if (leader === undefined) {
    throw new KQueueyError(
      "UNAVAILABLE",
      "the cluster has no leader, so lost messages cannot be listed: try again",
    );
  }
  const http = new NodeHttp(context, options, status);
  const signal = AbortSignal.any([
    context.signal,
    AbortSignal.timeout(options.timeout ?? TIMEOUT_MS),
  ]);
  const body = await requestLost(context, http, leader, { signal });
  if (isRecord(body) && body["isLeader"] === false) {
    const why = `node ${leader.id} is no longer the leader and has no list of lost messages`;
    throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
  }
  const { count, messages } = parseLost(body);
  const shouldDiscard =
    (options.discard === true || options.giveUp === true) && messages.length > 0;
  if (shouldDiscard) {
    const refs = messages.map(({ entry, offset }) => ({ entry, offset }));
    const discardRequest = { json: { messages: refs }, signal };
    await requestLost(context, http, leader, discardRequest);
    // Also send the discard request to the followers, because one of them may become the next leader. Failures are
    // ignored.
    const others = status.nodes.filter(({ id, healthy }) => healthy && id !== leader.id);
    await Promise.allSettled(
      others.map((node) => requestLost(context, http, node, discardRequest)),
    );
  }
  const discarded = shouldDiscard ? messages.length : 0;
  // `givenUp` is the deprecated name of `discarded`.
  const json = { count, discarded, givenUp: discarded, messages };
  print(context, options, { json, text: renderLost(json) });
}

function renderLost(result: {
  readonly count: number;
  readonly discarded: number;
  readonly messages: readonly LostMessage[];
}): string {
  const { count, discarded, messages } = result;
  if (count === 0) return "no lost messages\n";
  const columns = [{ title: "queue" }, { title: "message id" }];
  const table = renderTable(
    columns,
    messages.map(({ queue, messageId }) => [queue, messageId]),
  );
  const what = discarded > 0 ? `discarded ${discarded} of ${count} lost` : `${count} lost`;
  return `${what}\n\n${table}`;
}

async function requestLost(
  context: CliContext,
  http: NodeHttp,
  node: NodeAddress,
  request: Omit<NodeRequest, "path">,
): Promise<unknown> {
  try {
    const { url, status, text } = await http.request(node, { path: "/lostz", ...request });
    if (status === 200) return JSON.parse(text);
    const why = `${url.href} returned HTTP ${status}: ${text.trim()}`;
    throw new KQueueyError(ERROR_BY_STATUS[status] ?? "UNAVAILABLE", why);
  } catch (error) {
    if (error instanceof KQueueyError) throw error;
    context.signal.throwIfAborted();
    const what =
      error instanceof NoResponse ? `${error.address} is unreachable` : "invalid response";
    throw new KQueueyError("UNAVAILABLE", `node ${node.id}: ${what}: ${errorMessage(error)}`);
  }
}

const ERROR_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  401: "UNAUTHENTICATED",
  403: "ACCESS_DENIED",
};

function parseLost(body: unknown): {
  readonly count: number;
  readonly messages: readonly LostMessage[];
} {
  if (!isRecord(body) || !Array.isArray(body["messages"])) return { count: 0, messages: [] };
  const messages = body["messages"].filter(isRecord).map((each) => ({
    queue: String(each["queue"]),
    messageId: String(each["messageId"]),
    entry: Number(each["entry"]),
    offset: Number(each["offset"]),
  }));
  return { count: Number(body["count"]), messages };
}
