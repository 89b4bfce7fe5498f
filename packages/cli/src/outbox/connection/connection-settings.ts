/** Validates the connection parameters, and applies their defaults. */
import { existsSync } from "node:fs";
import type { SecureVersion } from "node:tls";
import { UsageError } from "../../args/usage-error.ts";
import { type ConnectionParameters, readParameters, SSL_MODES } from "./connection-string.ts";
import { accountOfProcess, type Environment } from "./user-files.ts";

const SESSION_KINDS = [
  "any",
  "read-write",
  "read-only",
  "primary",
  "standby",
  "prefer-standby",
] as const;
const TLS_VERSIONS = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"] as const;
const DEFAULT_PORT = 5432;
const CONNECT_TIMEOUT_MS = 10_000;
const DEBIAN_SOCKET_FOLDER = "/var/run/postgresql";

/** One entry of the list of hosts. */
export interface Host {
  /** The name for the certificate and the password file. */
  readonly name: string;
  /** The host name, IP address or socket folder to connect to. */
  readonly address: string;
  readonly port: number;
}

/** Everything that is needed to open a connection. */
export interface ConnectionSettings {
  readonly parameters: ConnectionParameters;
  readonly env: Environment;
  readonly hosts: readonly Host[];
  readonly user: string;
  readonly database: string;
  readonly sessionKind: (typeof SESSION_KINDS)[number];
  readonly sslMode: (typeof SSL_MODES)[number];
  readonly sslNegotiation: "postgres" | "direct";
  readonly tlsVersionMin: SecureVersion | undefined;
  readonly tlsVersionMax: SecureVersion | undefined;
  readonly channelBinding: "disable" | "prefer" | "require";
  /** The time limit for each address. */
  readonly connectTimeoutMs: number;
  /** The parameters that ask for a protection which the driver cannot give. */
  readonly unsupported: readonly string[];
}

/** Reads a connection string. Throws a `UsageError` if it is invalid. */
export function readSettings(text: string, env: Environment): ConnectionSettings {
  const parameters = readParameters(text, env);
  const user = parameters.user ?? (env["USER"] || accountOfProcess()?.username);
  if (user === undefined)
    throw new UsageError("name the PostgreSQL user in --database or in PGUSER");
  const timeoutMs = Number(parameters.connect_timeout) * 1_000;
  return {
    parameters,
    env,
    hosts: hostsOf(parameters),
    user,
    database: parameters.dbname ?? user,
    sessionKind: choose(parameters, "target_session_attrs", SESSION_KINDS) ?? "any",
    sslMode: sslModeOf(parameters),
    sslNegotiation: choose(parameters, "sslnegotiation", ["postgres", "direct"]) ?? "postgres",
    tlsVersionMin: choose(parameters, "ssl_min_protocol_version", TLS_VERSIONS),
    tlsVersionMax: choose(parameters, "ssl_max_protocol_version", TLS_VERSIONS),
    channelBinding:
      choose(parameters, "channel_binding", ["disable", "prefer", "require"]) ?? "disable",
    connectTimeoutMs: timeoutMs > 0 ? timeoutMs : CONNECT_TIMEOUT_MS,
    unsupported: [
      ...(["requirepeer", "sslcrldir"] as const).filter((keyword) => keyword in parameters),
      ...(["gssencmode", "sslcertmode"] as const).filter(
        (keyword) => parameters[keyword] === "require",
      ),
    ],
  };
}

/** Returns the folder that libpq most likely uses by default. The real one is chosen when libpq is compiled. */
export function defaultSocketFolder(): string {
  return existsSync(DEBIAN_SOCKET_FOLDER) ? DEBIAN_SOCKET_FOLDER : "/tmp";
}

function hostsOf(parameters: ConnectionParameters): Host[] {
  const addresses = parameters.hostaddr?.split(",");
  const names = parameters.host?.split(",") ?? addresses ?? [""];
  const ports = (parameters.port ?? "").split(",").map(parsePort);
  if (addresses !== undefined && addresses.length !== names.length)
    throw new UsageError("the PostgreSQL parameter hostaddr must have one address for each host");
  if (ports.length !== 1 && ports.length !== names.length)
    throw new UsageError("the PostgreSQL parameter port must have one port, or one for each host");
  return names.flatMap((name, at) => {
    const port = ports[at] ?? ports[0] ?? DEFAULT_PORT;
    const address = addresses?.[at] || name;
    // Without a host, `pg` connects to localhost, and libpq to its default socket.
    const candidates = address === "" ? ["localhost", defaultSocketFolder()] : [address];
    return candidates.map((candidate) => ({ name: name || candidate, address: candidate, port }));
  });
}

function parsePort(text: string): number {
  const port = text === "" ? DEFAULT_PORT : Number(text);
  if (Number.isInteger(port) && port >= 1 && port <= 65_535) return port;
  throw new UsageError(
    "the PostgreSQL port must be a number from 1 to 65535; in a URL, also check that the password is percent-encoded",
  );
}

function sslModeOf(parameters: ConnectionParameters): ConnectionSettings["sslMode"] {
  const mode = choose(parameters, "sslmode", SSL_MODES);
  if (mode === "disable") return mode;
  // Anyone can get a certificate from a public CA, so it proves nothing unless the host name is checked.
  if (parameters.sslrootcert === "system") return "verify-full";
  if (parameters.sslnegotiation === "direct")
    return mode === undefined || mode === "allow" || mode === "prefer" ? "verify-full" : mode;
  return mode ?? (parameters.requiressl === "1" ? "require" : "prefer");
}

function choose<const Choice extends string>(
  parameters: ConnectionParameters,
  keyword: keyof ConnectionParameters,
  choices: readonly Choice[],
): Choice | undefined {
  const value = parameters[keyword]?.toLowerCase();
  const choice = choices.find((candidate) => candidate.toLowerCase() === value);
  if (value === undefined || choice !== undefined) return choice;
  throw new UsageError(`the PostgreSQL parameter ${keyword} must be one of ${choices.join(", ")}`);
}
