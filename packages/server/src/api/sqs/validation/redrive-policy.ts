/**
 * Parses and validates the two dead-letter policies: RedrivePolicy (set on a source queue) and RedriveAllowPolicy (set
 * on a dead-letter queue).
 */

import type { QueueAttributes } from "../../../broker/broker.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";
import type { Members } from "../../aws/input.ts";
import { arnAsWritten, WRITTEN_ARNS } from "../../aws/written-arns.ts";
import type { SqsIdentity } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { queueArn, queueNameOfArn } from "../queue-url.ts";

type DeadLetter = NonNullable<QueueAttributes["deadLetter"]>;

const RECEIVES_MAX = 1_000;
const SOURCE_ARNS_MAX = 10;

/** Far more than any valid policy needs. A longer string is not parsed. */
const CHARACTERS_MAX = 8_192;

function parseObject(text: string): Members | undefined {
  if (text.length > CHARACTERS_MAX) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return isJsonRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Parses a RedrivePolicy. Throws InvalidParameterValue with the messages of Amazon SQS. */
export function parseRedrivePolicy(text: string): DeadLetter & { readonly arn: string } {
  const invalid = (reason: string): AwsError => invalidParameter("RedrivePolicy", text, reason);
  const policy = parseObject(text);
  if (policy === undefined) throw invalid("Redrive policy is not a valid JSON map.");
  for (const key of Object.keys(policy)) {
    if (key !== "deadLetterTargetArn" && key !== "maxReceiveCount") {
      throw invalid(
        "Only following attributes are supported: [deadLetterTargetArn, maxReceiveCount].",
      );
    }
  }
  const { deadLetterTargetArn: arn, maxReceiveCount: count } = policy;
  for (const key of ["deadLetterTargetArn", "maxReceiveCount"]) {
    if ((policy[key] ?? undefined) === undefined) {
      throw invalid(`Redrive policy does not contain mandatory attribute: ${key}.`);
    }
  }
  const queue = typeof arn === "string" ? queueNameOfArn(arn) : undefined;
  if (queue === undefined) throw invalid("Invalid value for deadLetterTargetArn.");
  const maximumReceives =
    typeof count === "string" && /^-?\d{1,15}$/.test(count) ? Number(count) : count;
  if (
    typeof maximumReceives !== "number" ||
    !Number.isInteger(maximumReceives) ||
    maximumReceives < 1 ||
    maximumReceives > RECEIVES_MAX
  ) {
    throw invalid(
      `Invalid value for maxReceiveCount: ${String(count)}, valid values are from 1 to ${RECEIVES_MAX} both inclusive.`,
    );
  }
  return { queue, maximumReceives, arn: String(arn) };
}

/** Serializes a RedrivePolicy. The receive count is always a number, even if it was set as a string. */
export function redrivePolicyText(
  identity: SqsIdentity,
  deadLetter: DeadLetter,
  extra: Readonly<Record<string, string>>,
): string {
  return JSON.stringify({
    deadLetterTargetArn: arnAsWritten(
      extra[WRITTEN_ARNS.deadLetter],
      queueArn(identity, deadLetter.queue),
    ),
    maxReceiveCount: deadLetter.maximumReceives,
  });
}

/**
 * Throws InvalidAttributeValue for a malformed RedriveAllowPolicy, and InvalidParameterValue for an inconsistent one.
 */
export function checkRedriveAllowPolicy(text: string): void {
  const {
    redrivePermission: permission,
    sourceQueueArns: arns = [],
    ...others
  } = parseObject(text) ?? {};
  const isKnown = permission === "allowAll" || permission === "denyAll" || permission === "byQueue";
  const isList =
    Array.isArray(arns) &&
    arns.every((arn) => typeof arn === "string" && queueNameOfArn(arn) !== undefined);
  if (!isKnown || !isList || Object.keys(others).length > 0) {
    throw new AwsError(
      "InvalidAttributeValue",
      "Invalid value for the parameter RedriveAllowPolicy. Reason: Amazon SQS can't create the redrive allow policy, as it\u2019s in an unsupported format.",
    );
  }
  const invalid = (reason: string): AwsError =>
    invalidParameter(
      "RedriveAllowPolicy",
      text,
      `Amazon SQS can't create the redrive allow policy. ${reason}`,
    );
  if (permission !== "byQueue" && arns.length > 0) {
    throw invalid(
      "To specify one or more source queue ARNs, you must set redrivePermission to byQueue.",
    );
  }
  if (permission === "byQueue" && arns.length === 0) {
    throw invalid(
      "When you specify the byQueue permission type, you must also specify one or more sourceQueueArns values.",
    );
  }
  if (arns.length > SOURCE_ARNS_MAX) {
    throw invalid(`The maximum number of source queue ARNs you can specify is ${SOURCE_ARNS_MAX}.`);
  }
}
