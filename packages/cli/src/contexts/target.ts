/** Resolves which cluster a command targets, and which setting selected it. */
import { InvalidArgumentError } from "commander";
import { UsageError } from "../args/usage-error.ts";
import { DEFAULT_ENDPOINTS, parseEndpoints } from "../args/values.ts";
import type { CliContext } from "../environment.ts";
import { readContexts, type SavedContexts } from "./contexts-file.ts";

/** The flags that select a cluster. */
export interface TargetOptions {
  readonly endpoint: readonly string[] | undefined;
  readonly context: string | undefined;
  readonly caFile?: string | undefined;
}

/** The selected cluster. */
export interface Target {
  readonly endpoints: readonly string[];
  /** The name of the context, if a context selected the cluster. */
  readonly context: string | undefined;
  /** The setting that selected the cluster, for display: "--endpoint", "KQUEUEY_CONTEXT". */
  readonly because: string;
  /** Why a running `kqueuey dev` was not selected, although it would take precedence. */
  readonly devProblem?: string | undefined;
}

/**
 * Resolves the target in this order: a flag; KQUEUEY_ENDPOINT, then KQUEUEY_CONTEXT; a `kqueuey dev` running in the
 * current folder or above it; the default context; the default addresses of `kqueuey dev`.
 */
export function targetOf(context: CliContext, options: TargetOptions): Target {
  const { endpoint, context: name } = options;
  if (endpoint !== undefined && name !== undefined) {
    throw new UsageError("give either --endpoint or --context, not both");
  }
  if (endpoint !== undefined) {
    return { endpoints: endpoint, context: undefined, because: "--endpoint" };
  }
  if (name !== undefined) return namedTarget(readContexts(context), name, "--context");
  return fromVariables(context) ?? defaultTarget(context);
}

function fromVariables(context: CliContext): Target | undefined {
  const { KQUEUEY_ENDPOINT: endpoint, KQUEUEY_CONTEXT: name } = context.env;
  if (endpoint !== undefined && endpoint !== "") {
    try {
      const endpoints = parseEndpoints(endpoint);
      return { endpoints, context: undefined, because: "KQUEUEY_ENDPOINT" };
    } catch (error) {
      if (!(error instanceof InvalidArgumentError)) throw error;
      throw new UsageError(`KQUEUEY_ENDPOINT is invalid: ${error.message}`);
    }
  }
  if (name === undefined || name === "") return undefined;
  return namedTarget(readContexts(context), name, "KQUEUEY_CONTEXT");
}

function defaultTarget(context: CliContext): Target {
  const dev = context.devCluster?.();
  if (dev === undefined) return { ...savedTarget(context), devProblem: context.devProblem?.() };
  return { endpoints: dev, context: undefined, because: "`kqueuey dev` is running in this folder" };
}

function savedTarget(context: CliContext): Target {
  const saved = readContexts(context);
  if (saved.current !== undefined) {
    return namedTarget(saved, saved.current, "`kqueuey context use`");
  }
  const endpoints = parseEndpoints(DEFAULT_ENDPOINTS);
  return { endpoints, context: undefined, because: "the default addresses" };
}

function namedTarget(saved: SavedContexts, name: string, because: string): Target {
  return { endpoints: savedEndpoints(saved, name, because), context: name, because };
}

/** Returns the addresses of a context. If it does not exist, throws a UsageError that lists those that do. */
export function savedEndpoints(
  { contexts }: SavedContexts,
  name: string,
  because?: string,
): readonly string[] {
  const endpoints = contexts.get(name);
  if (endpoints !== undefined) return endpoints;
  const names = [...contexts.keys()].join(", ");
  const hint = names === "" ? "create it with `kqueuey context add`" : `the contexts are ${names}`;
  const source = because === undefined ? "" : ` (${because})`;
  throw new UsageError(`context ${name}${source} does not exist: ${hint}`);
}
