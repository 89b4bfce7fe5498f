/**
 * `kqueuey context`: manages contexts and selects the default one. A context is a saved name for a cluster's addresses
 * and access key.
 */

import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { AccessKey } from "@kqueuey/client";
import { decodeText, errorMessage } from "@kqueuey/contract";
import { type Command, InvalidArgumentError, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { parseEndpoints } from "../../args/values.ts";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import { printChange } from "../../cluster/unchanged.ts";
import { parseAccessKey } from "../../contexts/access-key.ts";
import { readCaFile } from "../../contexts/ca-file.ts";
import { contextsPath, readContexts, writeContexts } from "../../contexts/contexts-file.ts";
import { savedEndpoints, type Target, targetOf } from "../../contexts/target.ts";
import type { CliContext } from "../../environment.ts";
import { renderTable } from "../../render/table.ts";

interface JsonOption {
  readonly json: boolean | undefined;
}

/** Registers `kqueuey context`. */
export function addContext(program: Command, context: CliContext): void {
  const parent = program
    .command("context")
    .summary("manage named clusters and select the default")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey context add prod --endpoint 10.0.0.1:9324,10.0.0.2:9324 --use",
        "kqueuey context list",
        "kqueuey --context prod queue list",
      ]),
    );
  addList(parent, context);
  addAdd(parent, context);
  addUse(parent, context);
  addRemove(parent, context);
}

function addJsonAndExamples(command: Command, examples: readonly string[]): Command {
  return command.option("--json", "print JSON").addHelpText("after", exampleText(examples));
}

function addList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list the contexts and show which cluster is targeted")
    .description(
      "Lists the contexts, and shows which cluster commands target from this directory and why.",
    );
  addJsonAndExamples(command, [
    "kqueuey context list",
    "kqueuey context list --json | jq -r .here.because",
  ]);
  command.action((options: JsonOption) => {
    const { current, contexts } = readContexts(context);
    const here = currentTarget(context);
    const file = contextsPath(context) ?? null;
    const list = [...contexts].map(([name, endpoints]) => ({ name, endpoints }));
    const rows = list.map(({ name, endpoints }) => [
      name === current ? "*" : "",
      name,
      endpoints.join(","),
    ]);
    const table =
      rows.length === 0
        ? "no contexts\n"
        : renderTable([{ title: "" }, { title: "context" }, { title: "endpoints" }], rows);
    const json = { file, current: current ?? null, here, contexts: list };
    print(context, options, { json, text: `${table}\n${describe(here)}\n` });
  });
}

/**
 * Resolves the cluster that commands would target. A usage error is returned instead of thrown, because the user may be
 * listing the contexts to find the cause of that error.
 */
function currentTarget(context: CliContext): Target | { readonly error: string } {
  try {
    return targetOf(context, { endpoint: undefined, context: undefined });
  } catch (error) {
    if (error instanceof UsageError) return { error: error.message };
    throw error;
  }
}

function describe(target: ReturnType<typeof currentTarget>): string {
  if ("error" in target) return `commands from here fail: ${target.error}`;
  const { endpoints, context, because } = target;
  const where = context === undefined ? endpoints.join(",") : `context ${context}`;
  return `commands from here go to ${where}: ${because}`;
}

interface AddOptions extends JsonOption {
  readonly endpoint: readonly string[];
  readonly accessKeyFile?: string;
  readonly caFile?: string;
  readonly keepAccessKey?: boolean;
  readonly use?: boolean;
}

function readAccessKey(context: CliContext, file: string): AccessKey {
  let text: string;
  try {
    text = decodeText(context.readFile(file));
  } catch (error) {
    const why = errorMessage(error);
    throw new UsageError(`${file} cannot be read: ${why}`);
  }
  return parseAccessKey(file, text);
}

function addAdd(parent: Command, context: CliContext): void {
  const command = parent
    .command("add")
    .summary("add a context or change its addresses")
    .description(
      "Saves a cluster's addresses under a name. An existing context gets the new addresses.",
    )
    .argument("<name>", "letters, digits, dots, hyphens and underscores", parseContextName)
    .addOption(
      new Option("-e, --endpoint <addresses>", "comma-separated client addresses")
        .argParser(parseEndpoints)
        .makeOptionMandatory(),
    )
    .option(
      "--access-key-file <file>",
      "a file with the cluster's access key as ID:SECRET, which is saved in the context",
    )
    .option("--ca-file <file>", "the cluster's CA certificate, whose path is saved in the context")
    .option("--keep-access-key", "keep the saved access key although all addresses are new")
    .option("--use", "make it the default context");
  addJsonAndExamples(command, [
    "kqueuey context add prod --endpoint 10.0.0.1:9324,10.0.0.2:9324",
    "kqueuey context add local --endpoint 127.0.0.1:9324 --use",
  ]);
  command.action((name: string, options: AddOptions) => {
    const saved = readContexts(context);
    const { accessKeyFile: file } = options;
    const before = saved.contexts.get(name);
    const accessKeys = new Map(saved.accessKeys);
    if (file !== undefined) accessKeys.set(name, readAccessKey(context, file));
    else if (accessKeys.has(name) && options.keepAccessKey !== true) {
      requireKnownAddress(name, before, options.endpoint);
    }
    const caFiles = new Map(saved.caFiles);
    if (options.caFile !== undefined) {
      readCaFile(context, options.caFile);
      caFiles.set(name, resolve(options.caFile));
    }
    const contexts = new Map(saved.contexts).set(name, options.endpoint);
    const current = options.use === true ? name : saved.current;
    writeContexts(context, { current, contexts, accessKeys, caFiles });
    const was = before === undefined ? "" : ` (previously ${before.join(",")})`;
    const text = `${before === undefined ? "added" : "changed"} context ${name}${was}\n`;
    const isSame = isDeepStrictEqual(saved, readContexts(context));
    const unchanged = isSame && `context ${name} already has these settings\n`;
    const json = { context: name, endpoints: options.endpoint };
    printChange(context, options, { json, text, unchanged });
    if (options.use === true) warnIfOverridden(context, name);
  });
}

/**
 * Throws if all addresses are new, so that a saved secret is never sent to a different cluster by accident. A cluster
 * that merely grew keeps at least one known address.
 */
function requireKnownAddress(
  name: string,
  before: readonly string[] = [],
  after: readonly string[],
): void {
  const known = new Set(before.map(plainAddress));
  if (after.some((address) => known.has(plainAddress(address)))) return;
  throw new UsageError(
    `context ${name} has an access key, and all of these addresses are new: pass ` +
      "--keep-access-key if it is the same cluster, or pass the other cluster's key with " +
      `--access-key-file (if it has none, run \`kqueuey context remove ${name}\` first)`,
  );
}

/** Normalises an address for comparison: `http://h:1/` becomes `h:1`. */
function plainAddress(address: string): string {
  return address.replace(/^http:\/\//, "").replace(/\/$/, "");
}

function addUse(parent: Command, context: CliContext): void {
  const command = parent
    .command("use")
    .summary("set the default context")
    .description(
      "Sets the default context. Flags, environment variables and a `kqueuey dev` running in the current folder take precedence.",
    )
    .argument("[name]", "context name")
    .option("--none", "clear the default context");
  addJsonAndExamples(command, ["kqueuey context use prod", "kqueuey context use --none"]);
  command.action((name: string | undefined, options: JsonOption & { readonly none?: boolean }) => {
    if ((name === undefined) !== (options.none === true)) {
      throw new UsageError("give the name of a context, or --none");
    }
    const saved = readContexts(context);
    if (name !== undefined) savedEndpoints(saved, name);
    writeContexts(context, { ...saved, current: name });
    const text = name === undefined ? "no context is in use\n" : `using context ${name}\n`;
    const unchanged = saved.current === name && text;
    printChange(context, options, { json: { current: name ?? null }, text, unchanged });
    if (name !== undefined) warnIfOverridden(context, name);
  });
}

/** Warns if a setting with higher precedence overrides the context that the user just selected. */
export function warnIfOverridden(context: CliContext, name: string): void {
  const here = currentTarget(context);
  if ("error" in here || here.context !== name)
    context.err(`kqueuey: context ${name} is overridden: ${describe(here)}\n`);
}

function addRemove(parent: Command, context: CliContext): void {
  const command = parent
    .command("remove")
    .summary("remove a context")
    .description("Removes a context. The cluster itself is not affected.")
    .argument("<name>", "context name");
  addJsonAndExamples(command, ["kqueuey context remove prod"]);
  command.action((name: string, options: JsonOption) => {
    const saved = readContexts(context);
    savedEndpoints(saved, name);
    const contexts = new Map(saved.contexts);
    contexts.delete(name);
    const current = saved.current === name ? undefined : saved.current;
    writeContexts(context, { ...saved, current, contexts });
    const none = current === saved.current ? "" : "; no context is in use now";
    const json = { context: name, current: current ?? null };
    print(context, options, { json, text: `removed context ${name}${none}\n` });
  });
}

/** Parses the name of a new context. */
export function parseContextName(text: string): string {
  if (/^[\w][\w.-]{0,79}$/.test(text)) return text;
  throw new InvalidArgumentError(
    "It must be 1 to 80 letters, digits, dots, hyphens and underscores, such as prod.",
  );
}
