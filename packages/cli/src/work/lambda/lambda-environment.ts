/** The environment variables, the region and the ARNs that a Lambda handler expects. */
import { randomBytes } from "node:crypto";
import type { Environment } from "../job-metadata.ts";

/** The longest timeout that Lambda allows for a function. */
export const FUNCTION_TIMEOUT_MAX_MS = 900_000;

/** Returns the region of the worker's environment, or else the cluster's default. */
export function regionOf(env: Environment): string {
  return env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1";
}

/** Returns an ARN with the account of the worker's environment, or else the cluster's default. */
export function arnOf(service: "sqs" | "lambda", resource: string, env: Environment): string {
  return `arn:aws:${service}:${regionOf(env)}:${env["AWS_ACCOUNT_ID"] || "000000000000"}:${resource}`;
}

/** Adds a default for each variable that Lambda sets and that runtimes or common libraries read. */
export function lambdaEnvironment(
  command: readonly string[],
  queue: string,
  env: Environment,
): Environment {
  const name = env["AWS_LAMBDA_FUNCTION_NAME"] ?? queue.replaceAll(".", "-");
  return {
    AWS_REGION: regionOf(env),
    AWS_DEFAULT_REGION: regionOf(env),
    AWS_LAMBDA_FUNCTION_NAME: name,
    AWS_LAMBDA_FUNCTION_VERSION: "$LATEST",
    // The worker enforces no limit, but some start scripts derive the size of the heap from this value.
    AWS_LAMBDA_FUNCTION_MEMORY_SIZE: "3008",
    AWS_LAMBDA_INITIALIZATION_TYPE: "on-demand",
    AWS_LAMBDA_LOG_GROUP_NAME: `/aws/lambda/${name}`,
    AWS_XRAY_CONTEXT_MISSING: "LOG_ERROR",
    TZ: "UTC",
    // Lambda has en_US.UTF-8, but a system without that locale would fall back to ASCII.
    LANG: "C.UTF-8",
    LAMBDA_TASK_ROOT: process.cwd(),
    // Version 4 of the runtime interface client for Node ignores its argument and reads this variable.
    _HANDLER: command.at(-1),
    ...env,
    KQUEUEY_QUEUE: queue,
    // This variable would make a runtime ask for several invocations at once.
    AWS_LAMBDA_MAX_CONCURRENCY: undefined,
  };
}

/** Returns the variables that differ between runtime processes, given the temporary folder of one of them. */
export function processVariables(folder: string, env: Environment): Environment {
  const date = new Date().toISOString().slice(0, 10).replaceAll("-", "/");
  const quoted = folder.includes('"') ? `'${folder}'` : `"${folder}"`;
  return {
    TMPDIR: folder,
    TMP: folder,
    TEMP: folder,
    // The JVM ignores TMPDIR on Linux.
    JAVA_TOOL_OPTIONS: `${env["JAVA_TOOL_OPTIONS"] ?? ""} -Djava.io.tmpdir=${quoted}`.trim(),
    // Handlers use this name to tell their instances apart.
    AWS_LAMBDA_LOG_STREAM_NAME:
      env["AWS_LAMBDA_LOG_STREAM_NAME"] ?? `${date}/[$LATEST]${randomBytes(16).toString("hex")}`,
  };
}
