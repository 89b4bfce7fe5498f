/** `kqueuey key list` and `kqueuey key show`: print access keys without their secrets. */

import type { AccessKeyInfo } from "@kqueuey/client";
import type { Command } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderTable } from "../../render/table.ts";
import { limitsOf } from "./format.ts";

/** Registers `kqueuey key list`. */
export function addKeyList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list the cluster's access keys")
    .description(
      "Lists the access keys stored in the cluster, without their secrets. Keys from a node's accessKeysFile are not included.",
    );
  addClusterOptions(command, [
    "kqueuey key list",
    "kqueuey key list --json | jq -r '.keys[].id'",
  ]).action(async (options: ClusterOptions) => {
    const admin = adminFor(context, options);
    const { signal } = context;
    let page = await admin.listKeys({ signal });
    const pages = [page.keys];
    while (page.nextAfter !== undefined) {
      page = await admin.listKeys({ after: page.nextAfter, signal });
      pages.push(page.keys);
    }
    const keys = pages.flat();
    print(context, options, { json: { keys, auth: page.auth }, text: renderKeys(keys) });
  });
}

/** Registers `kqueuey key show`. */
export function addKeyShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show an access key's rights and limits")
    .description(
      "Shows an access key's rights and limits, and when its secret was created. The secret is not shown.",
    )
    .argument("<name>", "access key name");
  addClusterOptions(command, ["kqueuey key show shop"]).action(
    async (id: string, options: ClusterOptions) => {
      const key = await adminFor(context, options).getKey(id, { signal: context.signal });
      print(context, options, { json: key, text: renderKeys([key]) });
    },
  );
}

function renderKeys(keys: readonly AccessKeyInfo[]): string {
  if (keys.length === 0) return "no access keys\n";
  const showsExpiry = keys.some((key) => key.expiresAt !== undefined);
  return renderTable(
    [
      { title: "key" },
      { title: "rights" },
      { title: "limits" },
      { title: "secret created" },
      { title: "old secret expires" },
      { title: "created by" },
      ...(showsExpiry ? [{ title: "expires" }] : []),
    ],
    keys.map((key) => [
      key.id,
      key.allow.join(" "),
      limitsOf(key),
      key.rotatedAt ?? key.createdAt,
      key.oldSecretUntil ?? "-",
      key.createdBy,
      ...(showsExpiry ? [expiryOf(key)] : []),
    ]),
  );
}

function expiryOf({ expiresAt }: AccessKeyInfo): string {
  if (expiresAt === undefined) return "-";
  return Date.parse(expiresAt) <= Date.now() ? `${expiresAt} (expired)` : expiresAt;
}
