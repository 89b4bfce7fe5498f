/**
 * The server-side encryption attributes of a queue: SSE-SQS or SSE-KMS, but never both. They are stored and returned by
 * the Amazon SQS rules but have no effect; encryption at rest is left to the disk.
 */
import { AwsError } from "../../aws/aws-error.ts";

/** The default of KmsDataKeyReusePeriodSeconds. */
const REUSE_SECONDS_DEFAULT = "300";

type Texts = Readonly<Record<string, string>>;

/**
 * Returns the attribute changes, plus the changes that turn off the other encryption type. The value "" removes an
 * attribute. Throws InvalidAttributeName if both types are requested.
 */
export function withOneEncryption(changes: Texts): Texts {
  const { KmsMasterKeyId: key, SqsManagedSseEnabled: managed } = changes;
  if (key !== undefined && key !== "") {
    if (managed !== "true") return { ...changes, SqsManagedSseEnabled: "false" };
    throw new AwsError(
      "InvalidAttributeName",
      "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.",
    );
  }
  if (managed !== "true" && key === undefined) return changes;
  return { ...changes, KmsMasterKeyId: "", KmsDataKeyReusePeriodSeconds: "" };
}

/** The value of KmsDataKeyReusePeriodSeconds, which is set if and only if the queue has a KMS key. */
export function reusePeriodText(texts: Texts): string {
  if ((texts["KmsMasterKeyId"] ?? "") === "") return "";
  const { KmsDataKeyReusePeriodSeconds: period = "" } = texts;
  return period === "" ? REUSE_SECONDS_DEFAULT : period;
}
