/** The code shared by the commands that use the admin client. */
import { type ClusterAdmin, createAdminClient } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { caOf } from "../contexts/ca-file.ts";
import { targetOf } from "../contexts/target.ts";
import type { CliContext } from "../environment.ts";
import { CommandExit, EXIT_CODE } from "../errors/exit-code.ts";
import { renderError } from "../errors/render-error.ts";
import { errorToJson, renderJson } from "../render/json.ts";
import { type ClusterOptions, reportWaiting, selectAccessKey } from "./cluster-command.ts";

/** Creates the admin client for the cluster that the options select. */
export function adminFor(
  context: CliContext,
  options: ClusterOptions,
  onWaiting: (why: Error) => void = (why) => reportWaiting(context, options, why),
): ClusterAdmin {
  const target = targetOf(context, options);
  const accessKey = selectAccessKey(context, options);
  const ca = caOf(context, options);
  return createAdminClient({
    endpoints: target.endpoints,
    ...(accessKey === undefined ? {} : { accessKey }),
    ...(ca === undefined ? {} : { tls: { ca } }),
    ...(options.timeout === undefined ? {} : { timeoutMs: options.timeout }),
    onWaiting,
  });
}

/**
 * Awaits a call that creates a secret. If the call may have taken effect although its response is missing, also after
 * Ctrl-C, the error includes `advice` on how to recover.
 */
export async function withRecoveryAdvice<T>(
  context: CliContext,
  options: ClusterOptions,
  advice: string,
  call: Promise<T>,
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!KQueueyError.is(error) || error.details["mayHaveHappened"] !== true) throw error;
    const lost = new KQueueyError("OUTCOME_UNKNOWN", `${error.message}; ${advice}`);
    if (!context.signal.aborted) throw lost;
    context.err(options.json === true ? renderJson(errorToJson(lost)) : renderError(lost));
    throw new CommandExit(EXIT_CODE.interrupted);
  }
}
