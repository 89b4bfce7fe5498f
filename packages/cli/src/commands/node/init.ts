/** `kqueuey init`: creates one ready folder for each node of a new secured cluster, and the administrator's context. */
import { isIP } from "node:net";
import { join, resolve } from "node:path";
import { parseBackupTo } from "@kqueuey/server";
import { type Command, InvalidArgumentError } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { exampleText, print } from "../../cluster/cluster-command.ts";
import { readContexts, writeContexts } from "../../contexts/contexts-file.ts";
import type { CliContext } from "../../environment.ts";
import { generateClusterFiles } from "../../init/cluster-files.ts";
import { clientUrlOf, type NodeAddresses, parseNodeAddresses } from "../../init/node-addresses.ts";
import { createFiles, requireEmptyDirectory } from "../../init/output-directory.ts";
import { shellWord } from "../../render/shell-word.ts";
import { parseContextName, warnIfOverridden } from "../tools/context.ts";

interface Options {
  readonly out: string;
  readonly clusterId: string;
  readonly listen?: string;
  readonly backupTo?: string;
  readonly use?: boolean;
  readonly json: boolean | undefined;
}

/** Registers `kqueuey init`. */
export function addInit(program: Command, context: CliContext): void {
  program
    .command("init")
    .summary("create the files for a new secured cluster")
    .description(
      "Creates one folder per node with its configuration, certificates, keys, systemd unit and " +
        "install script, and saves a context with the administrator's access key. The cluster uses " +
        "TLS and requires access keys. The command contacts no machine and never overwrites a file.",
    )
    .argument(
      "<hosts...>",
      "each node's host name or IP address, optionally with its client port (default: 9324); its peer port is the next one",
    )
    .option("--out <path>", "output directory, which must be new or empty", "kqueuey-cluster")
    .option(
      "--cluster-id <name>",
      "name of the cluster and its context",
      parseContextName,
      "kqueuey",
    )
    .option(
      "--listen <address>",
      "IP address on which every node listens (default: the node's IP address, or 0.0.0.0 for a host name)",
      parseListenAddress,
    )
    .option(
      "--backup-to <location>",
      "take hourly backups to this shared folder or s3://bucket/prefix",
      parseBackupLocation,
    )
    .option("--use", "make the new context the default")
    .option("--json", "print JSON")
    .addHelpText(
      "after",
      exampleText([
        "kqueuey init 10.0.0.1 10.0.0.2 10.0.0.3",
        "kqueuey init kq1.example.org kq2.example.org kq3.example.org --cluster-id prod --use",
        "kqueuey init 127.0.0.1:9324 127.0.0.1:9334 127.0.0.1:9344 --out trial",
      ]),
    )
    .action((hosts: readonly string[], options: Options) =>
      init(context, parseNodeAddresses(hosts), options),
    );
}

function parseListenAddress(text: string): string {
  if (isIP(text) !== 0) return text;
  throw new InvalidArgumentError("It must be an IP address without a port, such as 0.0.0.0 or ::.");
}

/** Accepts only the locations to which the systemd unit can be given access. */
function parseBackupLocation(text: string): string {
  const parsed = parseBackupTo(text);
  if (!parsed.ok) throw new InvalidArgumentError(`It ${parsed.problem}.`);
  if (/["'\\]/.test(text))
    throw new InvalidArgumentError("It must not contain quotes or backslashes.");
  if (!/^\/(?:home|root|tmp|var\/tmp|run\/user)(?:\/|$)/.test(text)) return text;
  throw new InvalidArgumentError(
    "The systemd unit hides home and temporary folders. Use a folder such as /mnt/backups.",
  );
}

async function init(
  context: CliContext,
  nodes: readonly NodeAddresses[],
  options: Options,
): Promise<void> {
  const { clusterId, listen, backupTo, use } = options;
  const directory = resolve(options.out);
  const { files, accessKey } = await generateClusterFiles({ clusterId, nodes, listen, backupTo });
  requireEmptyDirectory(directory);
  const saved = readContexts(context);
  if (saved.contexts.has(clusterId)) {
    throw new UsageError(
      `context ${clusterId} already exists: choose another name with --cluster-id, or run ` +
        `\`kqueuey context remove ${clusterId}\` if you no longer need it`,
    );
  }
  createFiles(directory, files, () =>
    writeContexts(context, {
      current: use === true ? clusterId : saved.current,
      contexts: new Map(saved.contexts).set(clusterId, nodes.map(clientUrlOf)),
      accessKeys: new Map(saved.accessKeys).set(clusterId, accessKey),
      caFiles: new Map(saved.caFiles).set(clusterId, join(directory, "ca.crt")),
    }),
  );
  const folders = nodes.map((node) => ({
    id: node.id,
    directory: join(directory, `node-${node.id}`),
    clientUrl: clientUrlOf(node),
  }));
  const json = { context: clusterId, directory, nodes: folders };
  print(context, options, { json, text: renderNextSteps(nodes, options) });
  if (nodes.length < 3) {
    context.err(
      "kqueuey: a cluster of fewer than three nodes does not tolerate the loss of a node\n",
    );
  }
  if (use === true) warnIfOverridden(context, clusterId);
}

function renderNextSteps(nodes: readonly NodeAddresses[], { out, clusterId }: Options): string {
  const folderOf = ({ id }: NodeAddresses): string => shellWord(join(out, `node-${id}`));
  const created = nodes.map((node) => `created ${folderOf(node)} for ${clientUrlOf(node)}`);
  return `${created.join("\n")}
created ${shellWord(join(out, "prometheus"))} with a scrape job for all nodes, and alerts.yaml to list under rule_files
added context ${clusterId} with the administrator's access key

Copy each folder to its machine, where kqueuey must be installed, and start the node. For node 1:
  sudo sh node-1/install.sh                           # as a systemd service
  cd node-1 && kqueuey serve --config kqueuey.yaml    # or in the foreground

When all nodes have started, check the cluster from this machine:
  kqueuey cluster status --context ${clusterId}

Keep ${shellWord(out)} secret, and back it up. You need it to renew certificates and to restore backups.
`;
}
