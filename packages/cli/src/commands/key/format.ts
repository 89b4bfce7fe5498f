/** Formats access keys, their rights and their limits for output. */
import type { AccessResponse } from "../../cluster/access-api.ts";

/** Renders a newly created secret, which is shown only this once, with usage instructions. */
export function renderNewKey(key: AccessResponse): string {
  const { id, secret, oldSecretUntil, sealed, auth } = key;
  const lines = [
    `access key  ${id}`,
    `secret      ${secret}`,
    `rights      ${rightsOf(key).join(", ")}`,
    ...(key["limits"] === undefined ? [] : [`limits      ${limitsOf(key)}`]),
    "",
    "The secret will not be shown again. To use the key, set",
    `  AWS SDKs      AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=${secret}`,
    `  kqueuey       KQUEUEY_ACCESS_KEY=${id}:${secret}`,
    `  createClient  accessKey: { id: "${id}", secret: "${secret}" }`,
  ];
  if (oldSecretUntil !== undefined) {
    lines.push("", `The old secret is valid until ${oldSecretUntil}.`);
  }
  if (sealed === false) {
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

/** Returns the rights of an access key. */
export function rightsOf({ allow }: AccessResponse): readonly string[] {
  return Array.isArray(allow) ? allow.map(String) : [];
}

/** Formats the limits of an access key, such as "50 calls/s, 20 queues". */
export function limitsOf({ limits }: AccessResponse): string {
  const known = Object.entries(Object(limits)).map(
    ([name, limit]) => `${String(limit)} ${LIMIT_UNITS[name] ?? name}`,
  );
  return known.length === 0 ? "-" : known.join(", ");
}

const LIMIT_UNITS: Readonly<Record<string, string>> = {
  callsPerSecond: "calls/s",
  bytesPerSecond: "bytes/s",
};
