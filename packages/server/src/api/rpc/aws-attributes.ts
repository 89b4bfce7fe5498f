/** Tells native clients which settings of a queue or topic they cannot read. */

/** Returns the names of the `extra` attributes that the SQS and SNS APIs have stored, without the cluster's own. */
export function awsAttributeNames(extra: Readonly<Record<string, string>>): string[] {
  return Object.keys(extra)
    .filter((name) => !name.startsWith("kqueuey."))
    .sort();
}
