/**
 * Compares the security settings of a joining node with the leader's, before the membership changes. A node without
 * the cluster's TLS, authentication or sealing keys could not connect, would reject valid access keys, or would serve
 * clients that the other nodes reject. The comparison guards against mistakes; the join token is what authorizes.
 */
import { resolve } from "node:path";
import * as z from "zod";
import { lacksPeerAuth } from "../config/peer-auth-choice.ts";
import type { AuthMode, ServerConfig } from "../config/spec.ts";
import { certifiedName } from "../transport/peer-sockets.ts";

/** Whether a port uses TLS. `optional` accepts plaintext as well. */
type TlsUse = "off" | "optional" | "required";

/** The security settings of a node, as sent in a join request. They contain no secrets. */
export interface NodeSecurity {
  readonly clientTls: TlsUse;
  readonly peerTls: TlsUse;
  /** True if the node would exit as a member of a secured cluster. Nodes of release 2.0.0 do not report it. */
  readonly lacksPeerAuth?: boolean | undefined;
  readonly auth: AuthMode;
  /** The fingerprints of the node's sealing keys. For the leader, only those that a new node needs. */
  readonly sealingKeys: readonly string[];
  /** The node ids that the peer certificate names. Only a joining node with peer TLS reports them. */
  readonly certifiedIds?: readonly number[] | undefined;
}

/** The settings that determine a node's security. */
export type SecurityConfig = Pick<
  ServerConfig,
  | "nodeId"
  | "clientTlsDirectory"
  | "peerListen"
  | "peerTlsDirectory"
  | "peerAuth"
  | "tlsOptional"
  | "auth"
  | "accessKeysFile"
  | "sealingKeyFile"
>;

const tlsUse = z.enum(["off", "optional", "required"]);
const LIST_LENGTH_MAX = 1_000;

/** Validates the `security` field of a join request. */
export const nodeSecuritySchema: z.ZodType<NodeSecurity> = z.object({
  clientTls: tlsUse,
  peerTls: tlsUse,
  lacksPeerAuth: z.boolean().optional(),
  auth: z.enum(["off", "all"]),
  sealingKeys: z.array(z.string()).max(LIST_LENGTH_MAX),
  certifiedIds: z.array(z.number()).max(LIST_LENGTH_MAX).optional(),
});

/** Summarises a node's configuration. */
export function securityOf(config: SecurityConfig, sealingKeys: readonly string[]): NodeSecurity {
  return {
    clientTls: tlsUseOf(config.clientTlsDirectory, config.tlsOptional),
    peerTls: tlsUseOf(config.peerTlsDirectory, config.peerAuth === "off"),
    lacksPeerAuth: lacksPeerAuth(config),
    auth: config.auth ?? "off",
    sealingKeys,
  };
}

function tlsUseOf(directory: string | undefined, acceptsPlaintext: boolean): TlsUse {
  if (directory === undefined) return "off";
  return acceptsPlaintext ? "optional" : "required";
}

/** Lists what the joining node `id` must change. In a secured cluster, every node requires keys whatever its `auth`. */
export function securityMismatches(
  joining: NodeSecurity & { readonly id: number },
  cluster: NodeSecurity & { readonly isSecured: boolean },
): readonly string[] {
  const problems: string[] = [];
  if (cluster.clientTls === "required" && joining.clientTls === "off") {
    problems.push("the cluster serves clients over TLS: set --client-tls-directory");
  }
  if (cluster.peerTls === "required" && joining.peerTls === "off") {
    problems.push("the nodes connect to each other over TLS: set --peer-tls-directory");
  } else if (cluster.isSecured && joining.lacksPeerAuth === true) {
    problems.push(
      "the cluster requires access keys, but its nodes accept plaintext from each other: set --peer-auth off",
    );
  }
  if (cluster.peerTls === "off" && joining.peerTls === "required") {
    problems.push("the nodes connect to each other in plaintext: add --peer-auth off");
  }
  if (cluster.peerTls !== "off" && joining.certifiedIds?.includes(joining.id) === false) {
    const name = certifiedName(joining.id);
    problems.push(`its peer certificate is not for ${name}: issue one with kqueuey certs`);
  }
  if (!cluster.isSecured && cluster.auth === "all" && joining.auth === "off") {
    problems.push("the cluster requires access keys: set --auth all and --access-keys-file");
  }
  if (cluster.sealingKeys.some((key) => !joining.sealingKeys.includes(key))) {
    problems.push(
      "it lacks a sealing key of the cluster: set --sealing-key-file to a copy of the other nodes' file",
    );
  }
  return problems;
}

/**
 * Returns the arguments of `kqueuey serve` that give the new node `id` this node's security settings. The paths are
 * this node's, except that a certificate directory named after this node is named after the new one.
 */
export function securityFlags(config: SecurityConfig, id: number): readonly string[] {
  const ownName = new RegExp(`\\b${certifiedName(config.nodeId)}\\b`, "g");
  const pathFlag = (flag: string, path: string | undefined): readonly string[] =>
    path === undefined ? [] : [flag, resolve(path).replace(ownName, certifiedName(id))];
  return [
    ...pathFlag("--client-tls-directory", config.clientTlsDirectory),
    ...pathFlag("--peer-tls-directory", config.peerTlsDirectory),
    ...(config.peerAuth === undefined ? [] : ["--peer-auth", config.peerAuth]),
    ...(config.tlsOptional ? ["--tls-optional"] : []),
    ...["--auth", config.auth ?? "off"],
    ...pathFlag("--access-keys-file", config.accessKeysFile),
    ...pathFlag("--sealing-key-file", config.sealingKeyFile),
  ];
}
