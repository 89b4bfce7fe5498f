/** `kqueuey key rotate`, `revoke` and `reseal`: replace, revoke and re-encrypt the secrets of access keys. */
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { parseDuration } from "../values.ts";
import { askAccess } from "./key-call.ts";
import { renderNewKey } from "./key-text.ts";

interface RotateOptions extends ClusterOptions {
  readonly keepOld: number;
}

export function addKeyRotate(parent: Command, context: CliContext): void {
  const command = parent
    .command("rotate")
    .summary("give an access key a new secret")
    .description(
      "Gives an access key a new secret, and shows it once. The old one works beside it for a while, so that clients\ncan be changed one after the other.",
    )
    .argument("<name>", "the key")
    .option(
      "--keep-old <time>",
      "how long the old secret still works; 0: not at all",
      parseDuration,
      DAY_MS,
    );
  addClusterOptions(command, [
    "kqueuey key rotate shop",
    "kqueuey key rotate shop --keep-old 7d",
    "kqueuey key rotate shop --keep-old 0",
  ]).action(async (id: string, options: RotateOptions) => {
    const path = `keys/${encodeURIComponent(id)}/rotate`;
    const body = { keepOldMs: options.keepOld };
    const ifLost =
      "rotate the key again within a minute: the secret that clients use goes on working, and the one that nobody saw " +
      `does not. Later that ends theirs if \`kqueuey key show ${id}\` has a new one: first give them a key of another name`;
    const key = await askAccess(context, options, { method: "POST", path, body, ifLost });
    print(context, options, { json: key, text: renderNewKey(key) });
  });
}

const DAY_MS = 86_400_000;

export function addKeyRevoke(parent: Command, context: CliContext): void {
  const command = parent
    .command("revoke")
    .summary("take an access key away")
    .description("Takes an access key away: it is good for nothing on any node from now on.")
    .argument("<name>", "the key");
  addClusterOptions(command, ["kqueuey key revoke shop"]).action(
    async (id: string, options: ClusterOptions) => {
      const path = `keys/${encodeURIComponent(id)}`;
      const answer = await askAccess(context, options, { method: "DELETE", path });
      print(context, options, { json: answer, text: `${id} is revoked\n` });
    },
  );
}

export function addKeyReseal(parent: Command, context: CliContext): void {
  const command = parent
    .command("reseal")
    .summary("seal all secrets with the first line of sealingKeyFile")
    .description(
      "Seals the secrets of all access keys anew with the first line of the node's sealingKeyFile. The other lines are then\nno longer needed. Clients notice nothing.",
    );
  addClusterOptions(command, ["kqueuey key reseal"]).action(async (options: ClusterOptions) => {
    const answer = await askAccess(context, options, { method: "POST", path: "reseal", body: {} });
    const text = `sealed the secrets of ${String(answer["resealed"])} access keys anew\n`;
    print(context, options, { json: answer, text });
  });
}
