/** Formats access keys, their rights and their limits for output. */
import type { AccessKeyInfo, NewAccessKey } from "@kqueuey/client";

/** Renders a newly created secret, which is shown only this once, with usage instructions. */
export function renderNewKey(key: NewAccessKey): string {
  const { id, secret, oldSecretUntil, sealed, auth } = key;
  const lines = [
    `access key  ${id}`,
    `secret      ${secret}`,
    `rights      ${key.allow.join(", ")}`,
    ...(key.limits === undefined ? [] : [`limits      ${limitsOf(key)}`]),
    ...(key.expiresAt === undefined ? [] : [`expires     ${key.expiresAt}`]),
    "",
    "The secret will not be shown again. To use the key, set",
    `  AWS SDKs      AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=${secret}`,
    `  kqueuey       KQUEUEY_ACCESS_KEY=${id}:${secret}`,
    `  createClient  accessKey: { id: "${id}", secret: "${secret}" }`,
    "If a program also calls Amazon, give the key to its SQS and SNS clients instead of setting variables.",
  ];
  if (oldSecretUntil !== undefined) {
    lines.push("", `The old secret is valid until ${oldSecretUntil}.`);
  }
  if (!sealed) {
    lines.push(
      "",
      "No sealingKeyFile is set, so the secret is stored unencrypted on the nodes' disks and in backups.",
    );
  }
  if (auth !== "all") {
    lines.push(
      "",
      "This cluster does not require authentication yet: see `kqueuey cluster secure`.",
    );
  }
  return `${lines.join("\n")}\n`;
}

/** Formats the limits of an access key, such as "50 calls/s, 20 queues". */
export function limitsOf({ limits }: AccessKeyInfo): string {
  const known = Object.entries(limits ?? {}).map(
    ([name, limit]) => `${String(limit)} ${LIMIT_UNITS[name] ?? name}`,
  );
  return known.length === 0 ? "-" : known.join(", ");
}

const LIMIT_UNITS: Readonly<Record<string, string>> = {
  callsPerSecond: "calls/s",
  bytesPerSecond: "bytes/s",
};
