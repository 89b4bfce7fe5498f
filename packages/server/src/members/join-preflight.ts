/**
 * Checks that a node can start before it asks to join. Joining changes the cluster's membership and uses up the token,
 * so an occupied port or an unreadable certificate must be found first.
 */
import type { X509Certificate } from "node:crypto";
import { createServer } from "node:net";
import { errorMessage } from "@kqueuey/contract";
import { type Address, formatAddress } from "../config/parse.ts";
import { readSealingKeys } from "../config/sealing-keys.ts";
import type { ServerConfig } from "../config/spec.ts";
import { configInvalid } from "../config/startup-errors.ts";
import { CertificateFolder } from "../host/certificates.ts";
import { SealingKey } from "../host/sealing-key.ts";
import { type NodeSecurity, securityOf } from "./node-security.ts";

/** Returns the node's security settings. Throws CONFIG_INVALID if a port, certificate or key file is unusable. */
export async function preflight(config: ServerConfig): Promise<NodeSecurity> {
  await requireFree(config.clientListen, "--client-listen");
  await requireFree(config.peerListen, "--peer-listen");
  if (config.probeListen !== undefined) await requireFree(config.probeListen, "--probe-listen");
  loadCertificate(config.clientTlsDirectory, false);
  const certificate = loadCertificate(config.peerTlsDirectory, true);
  const sealingKeys = readSealingKeys(config.sealingKeyFile).map(
    (text) => new SealingKey(text).fingerprint,
  );
  return { certifiedIds: certificate && idsIn(certificate), ...securityOf(config, sealingKeys) };
}

function requireFree(address: Address, flag: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => {
      const why =
        error.code === "EADDRINUSE" ? "is in use" : `cannot be opened (${errorMessage(error)})`;
      const next = `choose another with ${flag}; the node has not joined, and the token is still valid`;
      reject(configInvalid(`the address ${formatAddress(address)} ${why}: ${next}`));
    });
    server.listen(address, () => server.close(() => resolve()));
  });
}

function loadCertificate(
  directory: string | undefined,
  isMutual: boolean,
): X509Certificate | undefined {
  if (directory === undefined) return undefined;
  const ignore = (): void => undefined;
  const options = { directory, isMutual, onChanged: ignore, onReloadFailed: ignore };
  const { credentials, problems } = new CertificateFolder(options);
  if (problems.length > 0) throw configInvalid(`${directory}: ${problems.join("; ")}`);
  return credentials.chain.leaf;
}

/** Returns the ids in the certificate's `node-ID` names. */
function idsIn(certificate: X509Certificate): readonly number[] {
  const names = (certificate.subjectAltName ?? "").matchAll(/DNS:node-(\d{1,5})(?=,|$)/gi);
  return [...names].map(([, id]) => Number(id));
}
