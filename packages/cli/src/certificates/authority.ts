/** Creates a private certificate authority (CA) for one cluster and issues node certificates. */
import "reflect-metadata";
import { createPrivateKey, webcrypto, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import * as x509 from "@peculiar/x509";
import { UsageError } from "../args/usage-error.ts";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const;
const DAY_MS = 86_400_000;
const AUTHORITY_DAYS = 3_650;
const NEW_CA_ADVICE = "create a new CA in an empty directory with kqueuey certs --out";

/** A certificate and its private key, in PEM format. The certificate of a CA may be part of a bundle. */
export interface KeyPair {
  readonly certificate: string;
  readonly key: string;
}

/** Creates a self-signed CA that is valid for ten years. */
export async function makeAuthority(cluster: string, nowMs: number): Promise<KeyPair> {
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [`${cluster} authority`] }],
    keys,
    signingAlgorithm: ALGORITHM,
    ...validity(nowMs, AUTHORITY_DAYS),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate: certificate.toString("pem"), key: await pemOf(keys.privateKey) };
}

/** Throws a UsageError unless the CA, which was read from `directory`, can issue certificates now. */
export function requireUsableAuthority(directory: string, authority: KeyPair, nowMs: number): void {
  const signer = signerOf(authority);
  if (signer === undefined) {
    throw new UsageError(
      `${directory}: ca.crt and ca.key are not a matching pair from \`kqueuey certs\`: restore the original files, or ${NEW_CA_ADVICE}`,
    );
  }
  const { validTo } = signer;
  if (Date.parse(validTo) <= nowMs)
    throw new UsageError(`${directory}: the CA expired on ${validTo}: ${NEW_CA_ADVICE}`);
}

/** Returns the readable certificates of a PEM bundle. */
export function certificatesIn(bundle: string): readonly X509Certificate[] {
  return bundle.split(/(?=-----BEGIN )/).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      return [];
    }
  });
}

/** Whether a client with this PEM bundle accepts the certificates that the CA issues. */
export function trustsAuthority(bundle: string, { key }: KeyPair): boolean {
  return signerOf({ certificate: bundle, key }) !== undefined;
}

/**
 * Returns the certificate in the bundle that matches the private key, which must be a P-256 key. If a renewed CA has
 * kept its key, the certificate that expires last is chosen.
 */
function signerOf({ certificate, key }: KeyPair): X509Certificate | undefined {
  try {
    const privateKey = createPrivateKey(key);
    const curve = privateKey.asymmetricKeyDetails?.namedCurve;
    if (curve !== "prime256v1" || !key.includes("BEGIN PRIVATE KEY")) return undefined;
    return certificatesIn(certificate)
      .filter((each) => each.checkPrivateKey(privateKey))
      .sort((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0];
  } catch {
    return undefined;
  }
}

/** Issues a certificate for `names` (host names and IP addresses), valid for both server and client authentication. */
export async function issueCertificate(
  authority: KeyPair,
  names: readonly string[],
  { nowMs, days }: { readonly nowMs: number; readonly days: number },
): Promise<KeyPair> {
  const signer = signerOf(authority);
  if (signer === undefined) throw new Error("the CA has no certificate that matches its key");
  const issuer = new x509.X509Certificate(signer.toString());
  const der = x509.PemConverter.decodeFirst(authority.key);
  const signingKey = await webcrypto.subtle.importKey("pkcs8", der, ALGORITHM, false, ["sign"]);
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const alternatives = names.map((value) => ({
    type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const),
    value,
  }));
  const { notBefore, notAfter } = validity(nowMs, days);
  const certificate = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [names[0] ?? ""] }],
    issuer: issuer.subject,
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: ALGORITHM,
    notBefore,
    // Never outlive the CA. The certificate stops working when the CA expires, and a node warns only about the expiry
    // date of its own certificate.
    notAfter: new Date(Math.min(Number(notAfter), Number(issuer.notAfter))),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(alternatives),
      await x509.AuthorityKeyIdentifierExtension.create(issuer),
    ],
  });
  return { certificate: certificate.toString("pem"), key: await pemOf(keys.privateKey) };
}

/** Validity starts an hour in the past, to tolerate clock skew. */
function validity(nowMs: number, days: number): { notBefore: Date; notAfter: Date } {
  return { notBefore: new Date(nowMs - 3_600_000), notAfter: new Date(nowMs + days * DAY_MS) };
}

async function pemOf(key: webcrypto.CryptoKey): Promise<string> {
  return x509.PemConverter.encode(await webcrypto.subtle.exportKey("pkcs8", key), "PRIVATE KEY");
}
