/**
 * The code shared by all commands that call a cluster: their common options, opening and closing the client, and
 * printing the result.
 */
import type { ClusterClient } from "@kqueuey/client";
import { type AccessKey, authorizationOf, KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import { Option } from "commander";
import { UsageError } from "../args/usage-error.ts";
import { DEFAULT_ENDPOINTS, parseEndpoints, parseTimeout } from "../args/values.ts";
import { accessKeyOf, describeIgnoredKey } from "../contexts/access-key.ts";
import { caOf } from "../contexts/ca-file.ts";
import { type TargetOptions, targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { withSimilarName } from "../errors/similar-name.ts";
import { renderJson } from "../render/json.ts";
import { CLEAR_LINE } from "../render/progress.ts";
import { escapeControls } from "../render/table.ts";

/** The options of every command that calls a cluster. */
export interface ClusterOptions extends TargetOptions {
  readonly json: boolean | undefined;
  readonly timeout: number | undefined;
}

type KeyOptions = TargetOptions & Partial<Pick<ClusterOptions, "json">>;

/** The invocations that have warned about an ignored access key. One command may open several clients. */
const warned = new WeakSet<CliContext>();

const clusterCommands = new WeakSet<Command>();

/** The last words of the commands that change nothing. Every other command that calls a cluster names its context. */
const READING_VERBS: ReadonlySet<string> = new Set([
  ...["list", "show", "status", "nodes", "peek", "explain", "result", "find", "history"],
  ...["export", "backup", "doctor", "top", "workers"],
]);

/** The commands whose arguments decide whether they change the selected cluster. They call `announceTarget` themselves. */
const SELF_ANNOUNCING: ReadonlySet<string> = new Set(["move", "recover", "children"]);

/** Calls `announceTarget` for a command that is about to run, if it calls a cluster. */
export function announceCommand(context: CliContext, command: Command): void {
  if (!clusterCommands.has(command) || SELF_ANNOUNCING.has(command.name())) return;
  announceTarget(
    context,
    command.opts<ClusterOptions>(),
    READING_VERBS.has(command.name()) ? "read" : "change",
  );
}

/** Before a change of a cluster, names the context that was selected without a flag. */
export function announceTarget(
  context: CliContext,
  options: KeyOptions,
  access: "read" | "change",
): void {
  if ((options.endpoint ?? options.context) !== undefined) return;
  const { context: name, devProblem } = targetOf(context, options);
  const changesContext = name !== undefined && access === "change";
  if (changesContext && devProblem !== undefined)
    throw new UsageError(`${devProblem}: select the cluster with --endpoint or --context ${name}`);
  if (!allowsNotices(context, options)) return;
  if (devProblem !== undefined) context.err(`warning: ${escapeControls(devProblem)}\n`);
  if (changesContext) context.err(`using context ${escapeControls(name)}\n`);
}

/** Adds `--endpoint`, `--context`, `--ca-file`, `--timeout` and `--json`, and appends examples to the help. */
export function addClusterOptions(command: Command, examples: readonly string[]): Command {
  clusterCommands.add(command);
  return command
    .addOption(
      new Option(
        "-e, --endpoint <addresses>",
        `comma-separated client addresses of the cluster (KQUEUEY_ENDPOINT; default: ${DEFAULT_ENDPOINTS})`,
      ).argParser(parseEndpoints),
    )
    .option("--context <context>", "a cluster saved with `kqueuey context add` (KQUEUEY_CONTEXT)")
    .option("--ca-file <file>", "the CA certificate to trust for https endpoints, in PEM format")
    .option("--timeout <time>", "time limit for the call, including retries", parseTimeout)
    .option("--json", "print JSON")
    .addHelpText("after", exampleText(examples));
}

/** Formats the examples that follow a command's help. */
export function exampleText(examples: readonly string[]): string {
  return `\nExamples:\n${examples.map((example) => `  $ ${example}`).join("\n")}`;
}

/** Calls `run` with a client and always closes the client afterwards. */
export async function withClient<T>(
  context: CliContext,
  options: ClusterOptions,
  run: (client: ClusterClient) => Promise<T>,
): Promise<T> {
  const target = targetOf(context, options);
  const client = context.connect(target.endpoints, {
    accessKey: selectAccessKey(context, options),
    ca: caOf(context, options),
    timeoutMs: options.timeout,
    onWaiting: (why) => reportWaiting(context, options, why),
  });
  try {
    return await run(client);
  } catch (error) {
    throw await withSimilarName(client, error);
  } finally {
    await client.close();
  }
}

/** Returns the access key of a command, and warns if that is not the one in the environment. */
export function selectAccessKey(context: CliContext, options: KeyOptions): AccessKey | undefined {
  const target = targetOf(context, options);
  const warning = describeIgnoredKey(context, target);
  if (warning !== undefined && allowsNotices(context, options) && !warned.has(context)) {
    warned.add(context);
    context.err(`warning: ${warning}\n`);
  }
  return accessKeyOf(context, target);
}

/** With --json, redirected standard error must hold at most one JSON document. */
function allowsNotices(context: CliContext, { json }: KeyOptions): boolean {
  return json !== true || context.errIsTerminal === true;
}

/** Tells the user why a call is waiting for the cluster. */
export function reportWaiting(context: CliContext, options: ClusterOptions, why: Error): void {
  if (!allowsNotices(context, options)) return;
  const clear = context.errIsTerminal === true ? CLEAR_LINE : "";
  // A call that a slow node has yet to answer has this reason too, although nothing has failed or is being repeated.
  const isUnanswered = KQueueyError.is(why) && why.code === "DEADLINE_EXCEEDED";
  const notice = isUnanswered
    ? "still waiting for a response; the node or this machine may be overloaded"
    : `${why.message}; trying again`;
  context.err(`${clear}kqueuey: ${notice}\n`);
}

/** Returns the authorization header for plain HTTP requests to a node, if an access key is configured. */
export function authHeadersFor(
  context: CliContext,
  options: KeyOptions,
): Readonly<Record<string, string>> {
  const accessKey = selectAccessKey(context, options);
  return accessKey === undefined ? {} : { authorization: authorizationOf(accessKey) };
}

/** Prints a result as JSON if `--json` is set, otherwise as text. */
export function print(
  context: CliContext,
  options: { readonly json: boolean | undefined },
  result: { readonly json: unknown; readonly text: string },
): void {
  context.out(options.json === true ? renderJson(result.json) : result.text);
}
