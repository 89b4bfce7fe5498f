/** Validates the options with which a client and its cluster authenticate each other. */

import {
  ACCESS_KEY_RULE,
  isAccessKeyId,
  isAccessKeySecret,
  isRecord,
  KQueueyError,
} from "@kqueuey/contract";
import { isBytes } from "../async/is-bytes.ts";
import { rejectUnknownOptions } from "./unknown-options.ts";

/** Validates the access key. The error never shows the value, which may be a secret. */
export function checkAccessKey(accessKey: unknown): void {
  if (accessKey === undefined) return;
  const { id, secret } = isRecord(accessKey) ? accessKey : {};
  if (isAccessKeyId(id) && isAccessKeySecret(secret)) return;
  const text = `accessKey must be an object such as { id: "ORDERS", secret: "…" }: ${ACCESS_KEY_RULE}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Returns the PEM text of `tls.ca`. Node would silently ignore anything else, such as a file name. */
export function caOf(tls: unknown): string | undefined {
  if (tls === undefined) return undefined;
  const ca = isRecord(tls) ? tls["ca"] : undefined;
  if (isRecord(tls) && !isBytes(tls)) rejectUnknownOptions("tls", tls, { ca });
  const text = isBytes(ca) ? new TextDecoder().decode(ca) : ca;
  if (typeof text === "string" && text.includes("CERTIFICATE-----")) return text;
  const why =
    'tls.ca must be the content of a PEM certificate file, such as readFileSync("ca.crt")';
  throw new KQueueyError("INVALID_ARGUMENT", why);
}
