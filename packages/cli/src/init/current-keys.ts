/** Keeps the access keys that were withdrawn on the nodes, but not in the workstation's folder, off a new node. */
import { randomBytes } from "node:crypto";
import { authorizationOf } from "@kqueuey/contract";
import { accessKeyChecksum, readAccessKeys } from "@kqueuey/server";
import type { NodeHttp } from "../cluster/node-http.ts";
import type { NodeTemplate } from "./joining-node.ts";

const TIMEOUT_MS = 5_000;

/** Returns the template without the keys that any member rejects, and warnings that name all differences. */
export async function omitOutdatedKeys(
  template: NodeTemplate,
  http: NodeHttp,
  signal: AbortSignal,
): Promise<NodeTemplate & { readonly warnings: readonly string[] }> {
  const limit = (): AbortSignal => AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const { keyFile } = template;
  const text = template.files.get(keyFile) ?? "";
  // The folder must have the file even if the nodes no longer use it, so it may contain only comments.
  if (!/^\s*[^#\s]/m.test(text)) return { ...template, warnings: [] };
  const keys = readAccessKeys(keyFile, () => text);
  const nodes = template.cluster.nodes.filter(({ healthy }) => healthy);
  const reports = await Promise.all(nodes.map((node) => http.keyFile(node, limit())));
  const source = `node-${template.id}/${keyFile}`;
  const warnings = [...new Set(reports.flatMap((report) => [...(report?.keys() ?? [])]))]
    .filter((id) => !keys.has(id))
    .map((id) => `${source} lacks the key ${id}, which a member has`);
  const lines: string[] = [];
  for (const [id, key] of keys) {
    // Trying a key also works if the nodes withhold their checksums, but only a checksum reveals changed rights.
    const statuses = await http.tryCredentials(authorizationOf({ id, ...key }), limit());
    const differs = reports.some((report) => report && report.get(id) !== accessKeyChecksum(key));
    if (differs || statuses.includes(401)) {
      warnings.push(`omitted the key ${id} of ${source}, which a member rejects or has changed`);
      continue;
    }
    lines.push(`${id}: ${JSON.stringify(key)}`);
    if (!statuses.includes(200) && !statuses.includes(403))
      warnings.push(`copied the key ${id} of ${source}, although it could not be checked`);
  }
  signal.throwIfAborted();
  if (warnings.length > 0)
    warnings.push(
      `copy a member's current ${keyFile} into every node's folder, including the new one`,
    );
  if (lines.length === keys.size) return { ...template, warnings };
  // A node does not start with an empty key file.
  const placeholder = `unused: { secret: "${randomBytes(20).toString("hex")}", allow: [metrics] }`;
  const files = new Map(template.files).set(keyFile, lines.join("\n") || placeholder);
  return { ...template, files, warnings };
}
