/**
 * Verifies the AWS Signature Version 4 of a request against the access keys: which headers must be signed, how much
 * clock skew is tolerated, and that the body is the one that was signed. No decision is cached. Every request is
 * checked against the current time and the secrets that are currently valid.
 */
import { createHmac, hash, timingSafeEqual } from "node:crypto";
import { RecentMap } from "@kqueuey/base";
import { ALGORITHM_IDENTIFIER, KEY_TYPE_IDENTIFIER } from "@smithy/signature-v4";
import type { CallContext } from "../../broker/call-context.ts";
import { createTextMac } from "../../broker/messages/digests.ts";
import { echo } from "../../http/echo.ts";
import type { PlainRequest } from "../../http/exchange.ts";
import { expiredPrincipal } from "../keys/loaded-key.ts";
import type { AwsServiceName } from "../policy/policy-document.ts";
import { canonicalRequestOf } from "./canonical-request.ts";
import { formatAmzDate, readSignature, type Signature } from "./signature.ts";
import { SignatureError } from "./signature-error.ts";

/** The access key that signed a request. */
export interface Signer extends Pick<CallContext, "principal" | "currentPrincipal"> {
  /** The secret that the signature was made with. */
  readonly secret?: string;
}

/**
 * Returns the access key that signed the request, or undefined if no signature is required. Throws
 * `SignatureError` if the request is not validly signed for `service`. `isLeaseCall` is as in `RequestCredentials`.
 */
export type Authenticate = (
  request: PlainRequest,
  service: AwsServiceName,
  isLeaseCall?: boolean,
) => Promise<Signer | undefined>;

/** The dependencies of `createAuthenticator`. */
export interface AuthenticatorDeps {
  /** The currently valid secrets of an access key. Empty for an unknown id. */
  readonly secretsOf: (id: string) => readonly string[];
  /** The wall clock. */
  readonly wallMs: () => number;
}

/** The tolerated clock skew between client and server, in either direction. */
const SKEW_MINUTES = 15;
const SKEW_MS = SKEW_MINUTES * 60_000;
/** Headers that affect what a request does, and therefore must be signed if they are present. */
const GUARDED_HEADERS = [
  "x-amz-content-sha256",
  "x-amz-date",
  "x-amz-security-token",
  "x-amz-target",
] as const;

/** Creates a signature verifier that caches derived signing keys. */
export function createAuthenticator(options: AuthenticatorDeps): Authenticate {
  const signingKeys = new RecentMap<string, (text: string) => string>(SIGNING_KEYS_MAX);
  return async (request, service) => {
    const signature = readSignature(request);
    if (signature === undefined) {
      const message = `Access to the resource ${echo(request.origin + request.path)} is denied.`;
      throw new SignatureError("AccessDenied", message);
    }
    const secrets = options.secretsOf(signature.accessKeyId);
    if (secrets.length === 0) {
      throw new SignatureError(
        "InvalidClientTokenId",
        "The security token included in the request is invalid.",
      );
    }
    checkScope(signature, service);
    checkTime(signature, options.wallMs());
    checkSignedHeaders(request, signature);
    const form = canonicalRequestOf(request, signature.signedHeaders, hashOfBody(request));
    const { accessKeyId, date, scopeDate, region } = signature;
    const scope = `${scopeDate}/${region}/${service}/${KEY_TYPE_IDENTIFIER}`;
    const toSign = `${ALGORITHM_IDENTIFIER}\n${date}\n${scope}\n${hash("sha256", form, "hex")}`;
    for (const secret of secrets) {
      const keyName = `${secret} ${scope}`;
      const cached = signingKeys.get(keyName);
      const sign = cached ?? createTextMac(signingKeyOf(secret, signature));
      const expected = sign(toSign);
      if (!isEqual(expected, signature.signature)) continue;
      // Cache the key only after a match. Otherwise an attacker could fill or flush the cache with invented scopes.
      if (cached === undefined) signingKeys.set(keyName, sign);
      const currentPrincipal = (): string =>
        options.secretsOf(accessKeyId).includes(secret)
          ? accessKeyId
          : expiredPrincipal(accessKeyId);
      return { principal: accessKeyId, currentPrincipal, secret };
    }
    throw mismatch();
  };
}

/** The size of the signing key cache. One key serves all of a client's requests for one service, region and day. */
const SIGNING_KEYS_MAX = 1_000;

/** Derives the SigV4 signing key from the secret, the date, the region and the service. */
function signingKeyOf(secret: string, { scopeDate, region, service }: Signature): Buffer {
  let key: Buffer = Buffer.from(`AWS4${secret}`);
  for (const part of [scopeDate, region, service, KEY_TYPE_IDENTIFIER]) {
    key = createHmac("sha256", key).update(part).digest();
  }
  return key;
}

function signatureRejected(message: string): SignatureError {
  return new SignatureError("SignatureDoesNotMatch", message);
}

function mismatch(): SignatureError {
  return signatureRejected(
    "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method. Consult the service documentation for details.",
  );
}

/** Validates the credential scope. Any region is accepted, because a cluster does not belong to one. */
function checkScope(signature: Signature, expected: AwsServiceName): void {
  const { service, terminator, scopeDate, date } = signature;
  if (service !== expected) {
    throw signatureRejected(`Credential should be scoped to correct service: '${expected}'.`);
  }
  if (terminator !== KEY_TYPE_IDENTIFIER) {
    throw signatureRejected(
      `Credential should be scoped with a valid terminator: '${KEY_TYPE_IDENTIFIER}', not '${echo(terminator)}'.`,
    );
  }
  if (scopeDate !== date.slice(0, 8)) {
    throw signatureRejected(
      `Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: '${echo(scopeDate)}' != '${date.slice(0, 8)}', from '${date}'.`,
    );
  }
}

function checkTime(signature: Signature, nowMs: number): void {
  const { date, signedAtMs, expiresSeconds } = signature;
  const endMs = signedAtMs + (expiresSeconds === undefined ? SKEW_MS : expiresSeconds * 1_000);
  if (nowMs > endMs) {
    const now = formatAmzDate(nowMs);
    const earliest = formatAmzDate(nowMs - SKEW_MS);
    throw signatureRejected(
      expiresSeconds === undefined
        ? `Signature expired: ${date} is now earlier than ${earliest} (${now} - ${SKEW_MINUTES} min.)`
        : `Signature expired: ${formatAmzDate(endMs)} is now earlier than ${now}.`,
    );
  }
  if (signedAtMs > nowMs + SKEW_MS) {
    const latest = formatAmzDate(nowMs + SKEW_MS);
    throw signatureRejected(
      `Signature not yet current: ${date} is still later than ${latest} (${formatAmzDate(nowMs)} + ${SKEW_MINUTES} min.)`,
    );
  }
}

function checkSignedHeaders(request: PlainRequest, signature: Signature): void {
  const { signedHeaders } = signature;
  if (!signedHeaders.includes("host") && !signedHeaders.includes(":authority")) {
    throw signatureRejected(
      "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.",
    );
  }
  for (const name of GUARDED_HEADERS) {
    if (request.header(name) === undefined || signedHeaders.includes(name)) continue;
    throw signatureRejected(`'${name}' must be a 'SignedHeader' in the AWS Authorization.`);
  }
}

/** The hex SHA-256 of the body. Throws if `x-amz-content-sha256` states a different value. */
function hashOfBody(request: PlainRequest): string {
  const found = hash("sha256", request.body, "hex");
  const declared = request.header("x-amz-content-sha256");
  if (declared !== undefined && declared !== found) throw mismatch();
  return found;
}

function isEqual(expected: string, given: string): boolean {
  const a = Buffer.from(expected);
  const b = Buffer.from(given);
  return a.length === b.length && timingSafeEqual(a, b);
}
