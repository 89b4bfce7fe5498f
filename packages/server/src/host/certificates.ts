/**
 * A folder with certificates as Kubernetes' cert-manager and `kqueuey certs` write them: `tls.crt` (this node's, with
 * those between it and the authority), `tls.key`, and `ca.crt`, the authority whose certificates are accepted. What is
 * put there later is taken without a restart; what can't be used is named, and changes nothing.
 */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { KQueueyError } from "@kqueuey/contract";

export interface Credentials {
  readonly cert: Buffer;
  readonly key: Buffer;
  /** Undefined where anybody may connect. */
  readonly ca: Buffer | undefined;
  /** When the first of them is over, ms. */
  readonly endsAtMs: number;
}

export interface CertificateFolderOptions {
  readonly directory: string;
  /** Whether whoever connects shows a certificate, too. */
  readonly isMutual: boolean;
  changed(credentials: Credentials): void;
  refused(error: Error): void;
}

export class CertificateFolder {
  readonly #options: CertificateFolderOptions;
  #credentials: Credentials;
  /** What was refused last: said once. */
  #refused = "";

  /** Throws CONFIG_INVALID when the folder has nothing that can be used. */
  constructor(options: CertificateFolderOptions) {
    this.#options = options;
    this.#credentials = readCredentials(options);
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  /** Takes what is there now, if it is something else. */
  look(): void {
    try {
      const now = readCredentials(this.#options);
      this.#refused = "";
      if (isSame(now, this.#credentials)) return;
      this.#credentials = now;
      this.#options.changed(now);
    } catch (error) {
      const told = error instanceof Error ? error : new Error(String(error));
      if (this.#refused === told.message) return;
      this.#refused = told.message;
      this.#options.refused(told);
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
      throw invalid(directory, `${name} can't be read`, error);
    }
  };
  const cert = read("tls.crt");
  const key = read("tls.key");
  const ca = isMutual ? read("ca.crt") : undefined;
  try {
    createSecureContext({ cert, key, ...(ca === undefined ? {} : { ca }) });
  } catch (error) {
    throw invalid(directory, "tls.crt and tls.key don't belong together, or are not PEM", error);
  }
  const ends = [cert, ...(ca === undefined ? [] : [ca])].map((pem) =>
    Date.parse(new X509Certificate(pem).validTo),
  );
  return { cert, key, ca, endsAtMs: Math.min(...ends) };
}

function invalid(directory: string, what: string, cause: unknown): KQueueyError {
  const why = cause instanceof Error ? cause.message : String(cause);
  const advice =
    "it must have tls.crt, tls.key and, between nodes, ca.crt: see kqueuey certs --help";
  return new KQueueyError("CONFIG_INVALID", `${directory}: ${what} (${why}); ${advice}`, { cause });
}

function isSame(one: Credentials, other: Credentials): boolean {
  const isEqual = (a: Buffer = EMPTY, b: Buffer = EMPTY): boolean => a.equals(b);
  return isEqual(one.cert, other.cert) && isEqual(one.key, other.key) && isEqual(one.ca, other.ca);
}

const EMPTY: Buffer = Buffer.alloc(0);
