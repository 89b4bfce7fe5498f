/**
 * Generates the folder of a node that joins a cluster from `kqueuey init`. The folder of a current member is its
 * template: the new node gets that member's settings and keys, with its own identity, addresses and certificate.
 */
import { accessSync, constants, existsSync, statSync } from "node:fs";
import { isIP } from "node:net";
import { basename, join } from "node:path";
import type { ClusterMember } from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import { formatAddress, type LoadedConfig, loadConfig, normalizeConfig } from "@kqueuey/server";
import { readText } from "../args/input/text-file.ts";
import { UsageError } from "../args/usage-error.ts";
import type { KeyPair } from "../certificates/authority.ts";
import { CERTIFICATE_DAYS, certificateNames, certifiedHosts } from "../certificates/node-names.ts";
import { INSTALL_SCRIPT } from "./install-script.ts";
import { clientUrlOf, type NodeAddresses } from "./node-addresses.ts";
import { UNIT_FILE } from "./unit-file.ts";

/** The running cluster that a node joins. */
export interface RunningCluster {
  readonly clusterId: string;
  readonly nodes: readonly ClusterMember[];
}

/** Everything from which the folder of a new node is generated. */
export interface NodeTemplate {
  readonly cluster: RunningCluster;
  /** The member whose folder was read. */
  readonly id: number;
  readonly authority: KeyPair;
  /** The member's configuration and shared files, by name. */
  readonly files: ReadonlyMap<string, string>;
  /** The name of the member's access key file among `files`. */
  readonly keyFile: string;
  readonly listenHost: string;
  /** The names that several members' certificates have in common, such as that of a load balancer. */
  readonly sharedHosts: readonly string[];
}

/** The settings in which a new node differs from its template. */
export interface JoiningNode extends NodeAddresses {
  readonly token: string;
  readonly zone: string | undefined;
}

const CONFIG = "kqueuey.yaml";
const SHARED_FILES = [CONFIG, "ca.crt", "sealing.key", "access-keys.yaml"];
const OWN_KEYS =
  "clusterId|nodeId|peers|clientUrl|clientListen|peerListen|probeListen|peerAddress|join|token|zone|bootstrap";
/** Matches the settings that belong to one node, including any continuation lines. */
const OWN_SETTINGS = new RegExp(`^(?:${OWN_KEYS}) *:.*\n(?:[ -].*\n)*`, "gm");

/** Reads the template from the folder of `kqueuey init`. Throws if that folder is unusable or another cluster's. */
export async function readNodeTemplate(
  directory: string,
  cluster: RunningCluster,
): Promise<NodeTemplate> {
  const { requireUsableAuthority } = await import("../certificates/authority.ts");
  const authority = { certificate: read(directory, "ca.crt"), key: read(directory, "ca.key") };
  requireUsableAuthority(directory, authority, Date.now());
  accessSync(directory, constants.W_OK);
  for (const { id, clientUrl } of cluster.nodes) {
    const folder = join(directory, `node-${id}`);
    if (!existsSync(join(folder, CONFIG))) continue;
    const files = readSharedFiles(folder);
    const { config, origins } = load(files);
    if (config.clientUrl !== clientUrl) continue;
    if (origins.clusterId !== "default" && config.clusterId !== cluster.clusterId) continue;
    const sharedHosts = sharedHostsOf(directory, cluster);
    const configured = basename(config.accessKeysFile ?? "");
    const keyFile = files.has(configured) ? configured : "access-keys.yaml";
    const listenHost = config.clientListen.host;
    return { cluster, id, authority, files, keyFile, listenHost, sharedHosts };
  }
  throw new UsageError(
    `${directory} has no folder with the cluster id and address of a member of the cluster ${cluster.clusterId}: ` +
      "pass the folder that kqueuey init created for this cluster with --out",
  );
}

/** Returns the node's files by name. Throws CONFIG_INVALID if the node would reject its configuration. */
export async function generateJoiningFiles(
  template: NodeTemplate,
  node: JoiningNode,
): Promise<ReadonlyMap<string, string>> {
  const { issueCertificate, trustsAuthority } = await import("../certificates/authority.ts");
  const names = certificateNames(node.id, [node.client.host, ...template.sharedHosts]);
  const validity = { nowMs: Date.now(), days: CERTIFICATE_DAYS };
  const { certificate, key } = await issueCertificate(template.authority, names, validity);
  const files = new Map([
    ["kqueuey.service", UNIT_FILE],
    ...template.files,
    [CONFIG, renderConfig(template, node)],
    ["install.sh", INSTALL_SCRIPT],
    ["tls.crt", certificate],
    ["tls.key", key],
  ]);
  // The member's folder lacks a new CA until its certificate is renewed.
  if (!trustsAuthority(files.get("ca.crt") ?? "", template.authority))
    files.set("ca.crt", template.authority.certificate);
  load(files);
  return files;
}

/** Returns the client URL in the folder of the node `id`, or undefined if the node has no complete folder. */
export function configuredClientUrl(directory: string, id: number): string | undefined {
  try {
    return load(readSharedFiles(join(directory, `node-${id}`))).config.clientUrl;
  } catch {
    return undefined;
  }
}

function read(directory: string, name: string): string {
  try {
    const text = readText(join(directory, name));
    return name === CONFIG ? normalizeConfig(text) : text;
  } catch (error) {
    throw new UsageError(
      `${errorMessage(error)}: pass the complete folder of kqueuey init with --out, or leave out the host to print a join command`,
    );
  }
}

function readSharedFiles(folder: string): ReadonlyMap<string, string> {
  const named = read(folder, CONFIG).match(/(?<=^\w+: \.\/)[\w.-]+$/gm) ?? [];
  const optional = ["kqueuey.service", "kqueuey.env", ...named].filter((name) =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.isFile(),
  );
  return new Map([...SHARED_FILES, ...optional].map((name) => [name, read(folder, name)]));
}

function load(files: ReadonlyMap<string, string>): LoadedConfig {
  return loadConfig({
    flags: { config: CONFIG },
    env: {},
    readFile: (path) => files.get(path === CONFIG ? CONFIG : "access-keys.yaml") ?? "",
  });
}

function sharedHostsOf(directory: string, { nodes }: RunningCluster): readonly string[] {
  const hosts = nodes.flatMap(({ id }) => certifiedHosts(directory, id) ?? []);
  return hosts.filter((host, at) => hosts.indexOf(host) !== at && !/^node-\d+$/.test(host));
}

function renderConfig({ cluster, files, listenHost }: NodeTemplate, node: JoiningNode): string {
  const host = listenHostLike(listenHost, node.client.host);
  const clientUrl = clientUrlOf(node);
  // An unreachable address can use up most of the time for joining, so the healthy members come first.
  const urls = [...cluster.nodes]
    .sort((one, other) => Number(other.healthy) - Number(one.healthy))
    .map((member) => member.clientUrl)
    .filter((url) => url.startsWith("https:") && url !== clientUrl);
  const own = Object.entries({
    clusterId: cluster.clusterId,
    nodeId: node.id,
    join: urls.join(),
    token: node.token,
    clientUrl,
    clientListen: formatAddress({ host, port: node.client.port }),
    peerListen: formatAddress({ host, port: node.peer.port }),
    peerAddress: host === node.peer.host ? undefined : formatAddress(node.peer),
    zone: node.zone,
  }).map(([key, value]) => (value === undefined ? "" : `${key}: ${JSON.stringify(value)}\n`));
  const shared = `${files.get(CONFIG)}\n`.replace(OWN_SETTINGS, "");
  return shared.replace(/^(?=\w)/m, () => own.join(""));
}

/** The node listens on all interfaces if its template does, or if it has a host name, as with `kqueuey init`. */
function listenHostLike(templateHost: string, host: string): string {
  if (templateHost === "::") return templateHost;
  if (templateHost === "0.0.0.0") return isIP(host) === 6 ? "::" : templateHost;
  return isIP(host) !== 0 || host === "localhost" ? host : "0.0.0.0";
}
