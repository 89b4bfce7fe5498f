/**
 * Loads a certificate directory in the layout of Kubernetes' cert-manager and `kqueuey certs`: `tls.crt` (this node's
 * certificate chain), `tls.key` and `ca.crt` (the trusted CA). Renewed files are picked up without a restart. Unusable
 * files are reported, and the previous certificates stay in use.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { errorMessage, KQueueyError } from "@kqueuey/contract";

/** The PEM contents of a certificate directory. */
export interface Credentials {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Undefined if client certificates are not required. */
  readonly ca: Buffer | undefined;
  /** The wall-clock time in ms at which the certificate or the CA expires, whichever is first. */
  readonly expiresAtMs: number;
}

/** The directory to load, and the callbacks for successful and failed reloads. */
export interface CertificateFolderOptions {
  readonly directory: string;
  /** Whether the other side must present a certificate too (mTLS). */
  readonly isMutual: boolean;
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

  /** Reads the directory again and switches to its credentials if they have changed. */
  reload(): void {
    try {
      const now = readCredentials(this.#options);
      this.#lastError = "";
      if (isSame(now, this.#credentials)) return;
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

function readCredentials({
  directory,
  isMutual,
}: Pick<CertificateFolderOptions, "directory" | "isMutual">): Credentials {
  const read = (name: string): Buffer => {
    try {
      return readFileSync(join(directory, name));
    } catch (error) {
      throw invalid(directory, `${name} cannot be read`, error);
    }
  };
  const cert = read("tls.crt");
  const key = read("tls.key");
  const ca = isMutual ? read("ca.crt") : undefined;
  try {
    createSecureContext({ cert, key, ...(ca === undefined ? {} : { ca }) });
  } catch (error) {
    throw invalid(directory, "tls.crt and tls.key do not match or are not PEM", error);
  }
  const expiries = [cert, ...(ca === undefined ? [] : [ca])].map((pem) =>
    Date.parse(new X509Certificate(pem).validTo),
  );
  return { cert, key, ca, expiresAtMs: Math.min(...expiries) };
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
