/** Calls the SQS API with the JSON protocol. */
import type { Caller } from "../caller.ts";
import { SQS_ORIGIN } from "../deployment.ts";
import type { Step } from "../step.ts";
import type { Choices, Feature, Generator } from "./choices.ts";

const ACCOUNT = "000000000000";

/** Calls an action. `Output` names the members of the response that the step reads, but all are compared. */
export async function callSqs<Output = object>(
  caller: Caller,
  action: string,
  input: object,
): Promise<Output> {
  return JSON.parse(await caller.deployment.sqs(action, input));
}

/** Returns the URL of a queue. */
export function urlOf(queue: string): string {
  return `${SQS_ORIGIN}/${ACCOUNT}/${queue}`;
}

/** Returns the ARN of a queue. */
export function arnOf(queue: string): string {
  return `arn:aws:sqs:us-east-1:${ACCOUNT}:${queue}`;
}

/** Creates the generator of an SQS action. */
export function sqsGenerator(
  weight: number,
  generate: (choices: Choices) => readonly Step[],
  ...needs: readonly Feature[]
): Generator {
  return { weight, generate, needs: ["sqs", ...needs] };
}
