/**
 * Generates the files of a new secured cluster in memory. The certificates have the layout of `kqueuey certs`, so that
 * command can renew them. The private key of the CA is in none of the nodes' folders.
 */
import { randomBytes } from "node:crypto";
import type { AccessKey } from "@kqueuey/contract";
import { loadConfig } from "@kqueuey/server";
import { CERTIFICATE_DAYS, certificateNames } from "../certificates/node-names.ts";
import { INSTALL_SCRIPT } from "./install-script.ts";
import { clientUrlOf } from "./node-addresses.ts";
import { type ClusterOptions, renderNodeConfig } from "./node-config.ts";
import { PRIVATE_KEYS_GITIGNORE } from "./output-directory.ts";
import { prometheusFiles } from "./prometheus-job.ts";
import { UNIT_FILE } from "./unit-file.ts";

/** The result of `generateClusterFiles`. */
export interface ClusterFiles {
  /** The text of each file, by its path relative to the output directory. */
  readonly files: ReadonlyMap<string, string>;
  /** The administrator's access key, which has all rights. */
  readonly accessKey: AccessKey;
}

/** This differs from `admin`, which is the key that `kqueuey cluster secure` creates. */
const ADMIN_KEY_ID = "cluster_admin";

/** Generates new keys and certificates. Throws CONFIG_INVALID if a node would reject its configuration. */
export async function generateClusterFiles(cluster: ClusterOptions): Promise<ClusterFiles> {
  const { issueCertificate, makeAuthority } = await import("../certificates/authority.ts");
  const validity = { nowMs: Date.now(), days: CERTIFICATE_DAYS };
  const authority = await makeAuthority("KQueuey", validity.nowMs);
  const accessKey = { id: ADMIN_KEY_ID, secret: randomBytes(20).toString("hex") };
  const metricsKey = { id: "cluster_metrics", secret: randomBytes(20).toString("hex") };
  const accessKeys = `${accessKey.id}: "${accessKey.secret}"
${metricsKey.id}: { secret: "${metricsKey.secret}", allow: [metrics] }`;
  const sealingKey = randomBytes(32).toString("base64");
  const files = new Map([
    [".gitignore", PRIVATE_KEYS_GITIGNORE],
    ["ca.crt", authority.certificate],
    ["ca.key", authority.key],
    ["admin.key", `${accessKey.id}:${accessKey.secret}`],
    ...prometheusFiles({
      clusterId: cluster.clusterId,
      clientUrls: cluster.nodes.map(clientUrlOf),
      caCertificate: authority.certificate,
      accessKey: metricsKey,
    }),
  ]);
  for (const node of cluster.nodes) {
    const config = renderNodeConfig(cluster, node);
    checkConfig(config, accessKeys);
    const names = certificateNames(node.id, [node.client.host]);
    const { certificate, key } = await issueCertificate(authority, names, validity);
    const folder = {
      "kqueuey.yaml": config,
      "kqueuey.service": UNIT_FILE,
      "install.sh": INSTALL_SCRIPT,
      "ca.crt": authority.certificate,
      "tls.crt": certificate,
      "tls.key": key,
      "sealing.key": sealingKey,
      "access-keys.yaml": accessKeys,
    };
    for (const [name, text] of Object.entries(folder)) files.set(`node-${node.id}/${name}`, text);
  }
  return { files, accessKey };
}

function checkConfig(config: string, accessKeys: string): void {
  loadConfig({
    flags: { config: "kqueuey.yaml" },
    env: {},
    readFile: (path) => (path === "kqueuey.yaml" ? config : accessKeys),
  });
}
