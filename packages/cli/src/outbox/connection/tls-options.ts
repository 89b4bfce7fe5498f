/** Translates `sslmode` and the certificate files into TLS options. Each connection reads the files again. */
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import type { ConnectionSettings, Host } from "./connection-settings.ts";
import { homePath, readOptional } from "./user-files.ts";

/** The TLS options of a connection, or false for clear text. */
export type Encryption = ConnectionOptions | false;

/** Returns the kinds of encryption to try with a host, in order. */
export function encryptionsFor(settings: ConnectionSettings, host: Host): Encryption[] {
  const { sslMode } = settings;
  if (sslMode === "disable" || host.address.startsWith("/")) return [false];
  const tls = {
    host: host.name,
    ...(isIP(host.name) === 0 && settings.parameters.sslsni !== "0" && { servername: host.name }),
    minVersion: settings.tlsVersionMin,
    maxVersion: settings.tlsVersionMax,
    ...verificationOf(settings),
    ...clientCertificateOf(settings),
  };
  if (sslMode === "allow") return [false, tls];
  return sslMode === "prefer" ? [tls, false] : [tls];
}

/** As in libpq, every mode verifies the certificate chain if there is a root certificate. */
function verificationOf({ parameters, env, sslMode }: ConnectionSettings): ConnectionOptions {
  const { sslrootcert, sslcrl } = parameters;
  if (sslMode === "no-verify") return { rejectUnauthorized: false };
  if (sslrootcert === "system") return { ca: readOptional(env["SSL_CERT_FILE"]) };
  const ca = readOptional(sslrootcert ?? homePath(env, ".postgresql/root.crt"));
  if (ca) {
    const crl = readOptional(sslcrl ?? homePath(env, ".postgresql/root.crl"));
    return { ca, crl, ...(sslMode !== "verify-full" && { checkServerIdentity: () => undefined }) };
  }
  if (sslMode === "allow" || sslMode === "prefer") return { rejectUnauthorized: false };
  if (sslrootcert !== undefined)
    throw new Error(`the root certificate file ${sslrootcert} is missing or empty`);
  // Node's defaults trust the public CAs and check the host name.
  return sslMode === "require" ? { rejectUnauthorized: false } : {};
}

function clientCertificateOf({ parameters, env }: ConnectionSettings): ConnectionOptions {
  if (parameters.sslcertmode === "disable") return {};
  const cert = readOptional(parameters.sslcert ?? homePath(env, ".postgresql/postgresql.crt"));
  if (cert === undefined) return {};
  const key = readOptional(parameters.sslkey ?? homePath(env, ".postgresql/postgresql.key"));
  return { cert, key, passphrase: parameters.sslpassword };
}
