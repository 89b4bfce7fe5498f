/** The environment variables, the region and the ARNs that a Lambda handler expects. */
import type { Environment } from "../job-metadata.ts";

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
    AWS_LAMBDA_LOG_STREAM_NAME: "$LATEST",
    LAMBDA_TASK_ROOT: process.cwd(),
    // Version 4 of the runtime interface client for Node ignores its argument and reads this variable.
    _HANDLER: command.at(-1),
    ...env,
    KQUEUEY_QUEUE: queue,
    // This variable would make a runtime ask for several invocations at once.
    AWS_LAMBDA_MAX_CONCURRENCY: undefined,
  };
}
