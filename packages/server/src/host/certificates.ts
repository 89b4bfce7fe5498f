/**
 * Loads a certificate directory in the layout of Kubernetes' cert-manager and `kqueuey certs`: `tls.crt` (this node's
 * certificate chain), `tls.key` and `ca.crt` (the trusted CA). Renewed files are picked up without a restart.
 *
 * A reload never replaces working certificates with ones that clients or peers would reject. At startup there is
 * nothing to fall back on, so the files are used if they can be loaded at all, and their problems are reported.
 */
import { createPrivateKey, type X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import {
  type CertificateChain,
  coversHost,
  isIssuedBy,
  parseCertificates,
  pathOf,
  problemsOf,
} from "./certificate-chain.ts";
import { nodeClock } from "./clock.ts";

/** Warn 90 days before expiry, which leaves time for a manual renewal. */
const EXPIRY_WARNING_MS_MAX = 90 * 86_400_000;
/** Short-lived certificates get a shorter warning. Automatic renewal usually happens when a third is left. */
const EXPIRY_WARNING_LIFETIME_SHARE = 1 / 4;

/** The PEM contents of a certificate directory. */
export interface Credentials {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Undefined if client certificates are not required. */
  readonly ca: Buffer | undefined;
  readonly chain: CertificateChain;
  /** The wall-clock time in ms at which the certificate or one of its issuers expires, whichever is first. */
  readonly expiresAtMs: number;
  /** The wall-clock time in ms from which a renewal is overdue. */
  readonly warnAtMs: number;
}

/** The directory to load, and the callbacks for successful and failed reloads. */
export interface CertificateFolderOptions {
  readonly directory: string;
  /** Whether the other side must present a certificate too (mTLS). */
  readonly isMutual: boolean;
  /** The names and addresses under which others verify this node. A renewal must not drop any of them. */
  readonly hosts?: readonly string[];
  onChanged(credentials: Credentials): void;
  onReloadFailed(error: Error): void;
}

/** Holds the current credentials of one directory. */
export class CertificateFolder {
  readonly #options: CertificateFolderOptions;
  #credentials: Credentials;
  /** The last reload error, kept so that it is reported only once. */
  #lastError = "";

  /** Throws CONFIG_INVALID if the directory has no usable certificate. */
  constructor(options: CertificateFolderOptions) {
    this.#options = options;
    this.#credentials = readCredentials(options);
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  /** The reasons why clients or peers would reject the current credentials. */
  get problems(): readonly string[] {
    return problemsOf(this.#credentials.chain, nodeClock.nowMs()).map(({ text }) => text);
  }

  /** Reads the directory again and switches to its credentials if they have changed and are acceptable. */
  reload(): void {
    try {
      const { directory, hosts = [] } = this.#options;
      const now = readCredentials(this.#options);
      const isChanged = !isSame(now, this.#credentials);
      const why = isChanged ? regressionOf(this.#credentials.chain, now.chain, hosts) : undefined;
      if (why !== undefined) throw new KQueueyError("CONFIG_INVALID", `${directory}: ${why}`);
      this.#lastError = "";
      if (!isChanged) return;
      this.#credentials = now;
      this.#options.onChanged(now);
    } catch (error) {
      const failure = error instanceof Error ? error : new Error(String(error));
      if (this.#lastError === failure.message) return;
      this.#lastError = failure.message;
      this.#options.onReloadFailed(failure);
    }
  }
}

/** Returns why `next` would lock out clients or peers that accept `current`, or undefined if it would not. */
function regressionOf(
  current: CertificateChain,
  next: CertificateChain,
  hosts: readonly string[],
): string | undefined {
  const nowMs = nodeClock.nowMs();
  const known = new Set(problemsOf(current, nowMs).map(({ kind }) => kind));
  const added = problemsOf(next, nowMs).find(({ kind }) => !known.has(kind));
  if (added !== undefined) return added.text;
  // The remaining checks are only likely signs of a lockout, which is certain with an expired certificate.
  if (known.has("dates")) return undefined;
  const dropped = hosts.find(
    (host) => coversHost(current.leaf, host) && !coversHost(next.leaf, host),
  );
  if (dropped !== undefined) return `tls.crt is no longer valid for ${dropped}`;
  const lacksIssuer =
    pathOf(next, nowMs).length === 1 &&
    current.intermediates.some((each) => isIssuedBy(next.leaf, each) && !isIssuedBy(each, each));
  return lacksIssuer ? "tls.crt no longer includes its intermediate certificate" : undefined;
}

function readCredentials({
  directory,
  isMutual,
}: Pick<CertificateFolderOptions, "directory" | "isMutual">): Credentials {
  const attempt = <T>(failure: string, step: () => T): T => {
    try {
      return step();
    } catch (error) {
      throw invalid(directory, failure, error);
    }
  };
  const read = (name: string): Buffer =>
    attempt(`${name} cannot be read`, () => readFileSync(join(directory, name)));
  const cert = read("tls.crt");
  const key = read("tls.key");
  const ca = isMutual ? read("ca.crt") : undefined;
  const [leaf, ...intermediates] = attempt("tls.crt is invalid", () => parseCertificates(cert));
  const trusted = ca && attempt("ca.crt is invalid", () => parseCertificates(ca));
  attempt("tls.crt and tls.key do not match or are not PEM", () => {
    createSecureContext({ cert, key, ...(ca === undefined ? {} : { ca }) });
    // OpenSSL compares the two only if their keys have the same type.
    if (!leaf.checkPrivateKey(createPrivateKey(key))) throw new Error("the key types differ");
  });
  const chain = { leaf, intermediates, trusted };
  const path = pathOf(chain, nodeClock.nowMs());
  const expiresAtMs = Math.min(...path.map(({ validTo }) => Date.parse(validTo)));
  return { cert, key, ca, chain, expiresAtMs, warnAtMs: Math.min(...path.map(warnAtMsOf)) };
}

function warnAtMsOf({ validFrom, validTo }: X509Certificate): number {
  const endMs = Date.parse(validTo);
  const shareMs = (endMs - Date.parse(validFrom)) * EXPIRY_WARNING_LIFETIME_SHARE;
  return endMs - Math.min(EXPIRY_WARNING_MS_MAX, shareMs);
}

function invalid(directory: string, what: string, cause: unknown): KQueueyError {
  const why = errorMessage(cause);
  const advice =
    "it must contain tls.crt, tls.key and, for peer connections, ca.crt: see kqueuey certs --help";
  return new KQueueyError("CONFIG_INVALID", `${directory}: ${what} (${why}); ${advice}`, { cause });
}

function isSame(one: Credentials, other: Credentials): boolean {
  const isEqual = (a: Buffer = EMPTY, b: Buffer = EMPTY): boolean => a.equals(b);
  return isEqual(one.cert, other.cert) && isEqual(one.key, other.key) && isEqual(one.ca, other.ca);
}

const EMPTY: Buffer = Buffer.alloc(0);
