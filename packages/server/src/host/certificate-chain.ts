/**
 * Checks a certificate chain the way the other end of a TLS connection will. OpenSSL loads expired and untrusted
 * certificates without complaint, and the problem would otherwise appear only when a client or a peer connects.
 */
import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/** A reason why clients or peers would reject a certificate. */
export interface ChainProblem {
  readonly kind: "dates" | "issuer" | "usage";
  readonly text: string;
}

/** A node's certificate and the certificates that vouch for it. */
export interface CertificateChain {
  readonly leaf: X509Certificate;
  /** The rest of `tls.crt`. */
  readonly intermediates: readonly X509Certificate[];
  /** The content of `ca.crt`. It is undefined for the client port, because each client has its own trusted CAs. */
  readonly trusted: readonly X509Certificate[] | undefined;
}

const PEM_CERTIFICATE =
  /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]*-----END [A-Z0-9 ]*CERTIFICATE-----/g;
const SERVER_AUTH_OID = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH_OID = "1.3.6.1.5.5.7.3.2";

/** Parses all certificates of a PEM file. Throws if there is none or if one is malformed. */
export function parseCertificates(pem: Buffer): readonly [X509Certificate, ...X509Certificate[]] {
  const blocks = pem.toString().match(PEM_CERTIFICATE) ?? [];
  const [first, ...rest] = blocks.map((block) => new X509Certificate(block));
  if (first === undefined) throw new Error("it contains no PEM certificate");
  return [first, ...rest];
}

/**
 * Returns the leaf and its issuers, up to the first trusted one. Certificates of a bundle that the leaf does not depend
 * on are left out.
 */
export function pathOf(chain: CertificateChain, nowMs: number): readonly X509Certificate[] {
  const { leaf, intermediates, trusted = [] } = chain;
  // A renewed CA keeps its name and key, so several certificates may qualify as the issuer.
  const candidates = [...trusted, ...intermediates].toSorted(
    (a, b) => Number(isCurrent(b, nowMs)) - Number(isCurrent(a, nowMs)),
  );
  const path = [leaf];
  for (let last = leaf; !isTrusted(last, trusted);) {
    const issuer = candidates.find((each) => !path.includes(each) && isIssuedBy(last, each));
    if (issuer === undefined) break;
    path.push(issuer);
    last = issuer;
  }
  return path;
}

/** Returns the reasons why the chain would be rejected at `nowMs`. */
export function problemsOf(chain: CertificateChain, nowMs: number): readonly ChainProblem[] {
  const { leaf, intermediates, trusted } = chain;
  const path = pathOf(chain, nowMs);
  const problems: ChainProblem[] = [];
  const outdated = path.find((each) => !isCurrent(each, nowMs));
  if (outdated !== undefined) {
    const what = outdated === leaf ? "tls.crt" : "a CA certificate that tls.crt depends on";
    const text = `${what} is valid only from ${outdated.validFrom} to ${outdated.validTo}`;
    problems.push({ kind: "dates", text });
  }
  if (trusted !== undefined && !path.some((each) => isTrusted(each, trusted))) {
    const text = "tls.crt was not issued by a CA in ca.crt, or lacks an intermediate certificate";
    problems.push({ kind: "issuer", text });
  } else if (trusted === undefined && intermediates.length > 0 && path.length === 1) {
    const text = "the first certificate in tls.crt was not issued by any of those that follow it";
    problems.push({ kind: "issuer", text });
  }
  // Node calls the extended key usage `keyUsage`. A certificate without that extension allows every usage.
  const usages: readonly string[] | undefined = leaf.keyUsage;
  const required = trusted === undefined ? [SERVER_AUTH_OID] : [SERVER_AUTH_OID, CLIENT_AUTH_OID];
  if (required.some((oid) => usages?.includes(oid) === false)) {
    const what = trusted === undefined ? "server" : "both server and client";
    problems.push({ kind: "usage", text: `tls.crt must allow ${what} authentication` });
  }
  return problems;
}

/** Whether `issuer` signed `certificate`. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Whether the certificate is valid for a host name or an IP address. */
export function coversHost(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

function isTrusted(certificate: X509Certificate, trusted: readonly X509Certificate[]): boolean {
  return trusted.some(({ raw }) => raw.equals(certificate.raw));
}

function isCurrent({ validFrom, validTo }: X509Certificate, nowMs: number): boolean {
  return Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo);
}
