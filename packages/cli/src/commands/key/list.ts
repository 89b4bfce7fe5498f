/** `kqueuey key list` and `kqueuey key show`: print access keys without their secrets. */
import type { Command } from "commander";
import { type AccessResponse, callAccessApi } from "../../cluster/access-api.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderTable } from "../../render/table.ts";
import { limitsOf, rightsOf } from "./format.ts";

const PAGE_KEYS = 1_000;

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
    const keys: AccessResponse[] = [];
    for (let after = ""; ; ) {
      // An older node ignores the parameters and returns all keys.
      const path = `keys?limit=${PAGE_KEYS}&after=${encodeURIComponent(after)}`;
      const { nextAfter, ...page } = await callAccessApi(context, options, { method: "GET", path });
      for (const key of Array.isArray(page["keys"]) ? page["keys"] : []) keys.push(key);
      if (typeof nextAfter !== "string") {
        print(context, options, { json: { ...page, keys }, text: renderKeys(keys) });
        return;
      }
      after = nextAfter;
    }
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
      const path = `keys/${encodeURIComponent(id)}`;
      const key = await callAccessApi(context, options, { method: "GET", path });
      print(context, options, { json: key, text: renderKeys([key]) });
    },
  );
}

function renderKeys(keys: readonly AccessResponse[]): string {
  if (keys.length === 0) return "no access keys\n";
  return renderTable(
    [
      { title: "key" },
      { title: "rights" },
      { title: "limits" },
      { title: "secret created" },
      { title: "old secret expires" },
      { title: "created by" },
    ],
    keys.map((key) => [
      String(key["id"]),
      rightsOf(key).join(" "),
      limitsOf(key),
      String(key["rotatedAt"] ?? key["createdAt"]),
      String(key["oldSecretUntil"] ?? "-"),
      String(key["createdBy"]),
    ]),
  );
}
