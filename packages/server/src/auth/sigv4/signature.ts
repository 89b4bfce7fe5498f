/**
 * Parses the AWS Signature Version 4 of a request from its Authorization header or, for a presigned URL, from its query
 * string. authenticator.ts verifies it.
 */

import { RecentMap } from "@kqueuey/base";
import { echo } from "../../http/echo.ts";
import type { RequestHead } from "../../http/exchange.ts";
import { decodeQuery } from "../../http/query-string.ts";
import { malformedQuery, SignatureError } from "./signature-error.ts";

const ALGORITHM = "AWS4-HMAC-SHA256";

/** The parsed signature of a request. */
export interface Signature {
  readonly location: "header" | "query";
  readonly accessKeyId: string;
  /** The date of the credential scope, such as "20261124". */
  readonly scopeDate: string;
  readonly region: string;
  readonly service: string;
  readonly terminator: string;
  /** Sorted, distinct and in lower case. */
  readonly signedHeaders: readonly string[];
  /** In hex. */
  readonly signature: string;
  /** The signing time, such as "20261124T120000Z". */
  readonly date: string;
  /** The signing time in epoch milliseconds. */
  readonly signedAtMs: number;
  /** How long after `date` a presigned URL is valid. Undefined for a signature in a header. */
  readonly expiresSeconds: number | undefined;
}

/** The length of a signature in hex. */
const SIGNATURE_LENGTH = 64;
/** The end of an Authorization header whose last parameter is the signature, as in all AWS SDKs. */
const FINAL_SIGNATURE = /, ?Signature=[0-9a-f]{64}$/;
/** The cache holds this many headers, each of which serves one kind of client with one access key for a day. */
const CACHED_HEADERS_MAX = 1_000;
/** Longer headers are parsed for every request. The header of an AWS SDK has about 350 characters. */
const CACHED_LENGTH_MAX = 640;

/**
 * Parsed Authorization headers by their text before the signature. The entries are not verified and grant nothing, so
 * a client that fills the cache only causes other headers to be parsed again.
 */
const parsedHeaders = new RecentMap<string, Signature>(CACHED_HEADERS_MAX);

/** Returns undefined if the request is unsigned. Throws IncompleteSignature if the signature is malformed. */
export function readSignature(head: RequestHead): Signature | undefined {
  const authorization = head.header("authorization");
  if (authorization !== undefined) return readHeader(head, authorization);
  if (!head.query.includes("X-Amz-")) return undefined;
  const query = new Map(decodeQuery(head.query, malformedQuery));
  return query.has("X-Amz-Algorithm") ? readQuery(query) : undefined;
}

function incomplete(message: string): SignatureError {
  return new SignatureError("IncompleteSignature", message);
}

function readHeader(head: RequestHead, authorization: string): Signature {
  if (authorization.length > CACHED_LENGTH_MAX || !FINAL_SIGNATURE.test(authorization)) {
    return parseHeader(head, authorization);
  }
  const prefix = authorization.slice(0, -SIGNATURE_LENGTH);
  const cached = parsedHeaders.get(prefix);
  if (cached === undefined) {
    const parsed = parseHeader(head, authorization);
    parsedHeaders.set(prefix, parsed);
    return parsed;
  }
  const date = readDateHeader(head);
  const signature = authorization.slice(-SIGNATURE_LENGTH);
  return { ...cached, signature, date, signedAtMs: signingTimeOf(date) };
}

function parseHeader(head: RequestHead, authorization: string): Signature {
  const space = authorization.indexOf(" ");
  if (authorization.slice(0, space) !== ALGORITHM) {
    throw incomplete(`The Authorization header must begin with ${ALGORITHM}.`);
  }
  const parts = new Map<string, string>();
  for (const part of authorization.slice(space + 1).split(",")) {
    const equals = part.indexOf("=");
    if (equals < 0) {
      throw incomplete(
        `'${echo(part.trim())}' not a valid key=value pair (missing equal-sign) in Authorization header.`,
      );
    }
    parts.set(part.slice(0, equals).trim(), part.slice(equals + 1).trim());
  }
  const missing = ["Credential", "Signature", "SignedHeaders"].filter((name) => !parts.get(name));
  if (missing.length > 0) {
    throw incomplete(
      missing.map((name) => `Authorization header requires '${name}' parameter.`).join(" "),
    );
  }
  const date = readDateHeader(head);
  return {
    location: "header",
    ...readCredential(parts.get("Credential") ?? ""),
    ...readRest(parts.get("SignedHeaders") ?? "", parts.get("Signature") ?? "", date),
    expiresSeconds: undefined,
  };
}

function readDateHeader(head: RequestHead): string {
  const date = head.header("x-amz-date") ?? basicDate(head.header("date"));
  if (date !== undefined) return date;
  throw incomplete(
    "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header.",
  );
}

function readQuery(query: ReadonlyMap<string, string>): Signature {
  const value = (name: string): string => {
    const given = query.get(name) ?? "";
    if (given === "") throw incomplete(`AWS query-string parameters must include '${name}'.`);
    return given;
  };
  if (value("X-Amz-Algorithm") !== ALGORITHM) {
    throw incomplete(`X-Amz-Algorithm must be ${ALGORITHM}.`);
  }
  const credential = readCredential(value("X-Amz-Credential"));
  const signature = value("X-Amz-Signature");
  const rest = readRest(value("X-Amz-SignedHeaders"), signature, value("X-Amz-Date"));
  const expires = value("X-Amz-Expires");
  const expiresSeconds = /^\d{1,6}$/.test(expires) ? Number(expires) : 0;
  if (expiresSeconds < 1 || expiresSeconds > EXPIRES_SECONDS_MAX) {
    throw incomplete(`X-Amz-Expires must be between 1 and ${EXPIRES_SECONDS_MAX} seconds.`);
  }
  return { location: "query", ...credential, ...rest, expiresSeconds };
}

/** A presigned URL is valid for at most a week. */
const EXPIRES_SECONDS_MAX = 604_800;

function readCredential(
  credential: string,
): Pick<Signature, "accessKeyId" | "scopeDate" | "region" | "service" | "terminator"> {
  const [accessKeyId = "", scopeDate = "", region = "", service = "", terminator, more] =
    credential.split("/");
  if (accessKeyId === "" || terminator === undefined || more !== undefined) {
    throw incomplete(
      `Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term, got '${echo(credential)}'`,
    );
  }
  return { accessKeyId, scopeDate, region, service, terminator };
}

function readRest(
  signedHeaders: string,
  signature: string,
  date: string,
): Pick<Signature, "signedHeaders" | "signature" | "date" | "signedAtMs"> {
  const names = [...new Set(signedHeaders.toLowerCase().split(";"))].sort();
  return { signedHeaders: names, signature, date, signedAtMs: signingTimeOf(date) };
}

/** The signing time that was parsed last. The requests of one second share it. */
let lastTime: { readonly date: string; readonly ms: number } | undefined;

function signingTimeOf(date: string): number {
  if (lastTime?.date === date) return lastTime.ms;
  const ms = parseAmzDate(date);
  if (ms === undefined) {
    throw incomplete(`Date must be in ISO-8601 'basic format'. Got '${echo(date)}'.`);
  }
  lastTime = { date, ms };
  return ms;
}

/** Parses a time such as "20261124T120000Z" into epoch milliseconds. Returns undefined if it is invalid. */
function parseAmzDate(date: string): number | undefined {
  const match = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(date);
  if (match === null) return undefined;
  const [, year, month, day, hour, minute, second] = match;
  const millis = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  return Number.isNaN(millis) ? undefined : millis;
}

/** Formats epoch milliseconds like "20261124T120000Z". */
export function formatAmzDate(millis: number): string {
  return new Date(millis).toISOString().replace(/[-:]|\.\d{3}/g, "");
}

/** Converts a Date header to the ISO 8601 basic format, unless it already has that format. */
function basicDate(date: string | undefined): string | undefined {
  if (date === undefined || parseAmzDate(date) !== undefined) return date;
  const millis = Date.parse(date);
  return Number.isNaN(millis) ? date : formatAmzDate(millis);
}
