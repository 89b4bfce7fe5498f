/** `kqueuey cluster secure`: enables authentication on a running cluster and creates the administrator's access key. */
import { randomBytes } from "node:crypto";
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { targetOf } from "../contexts/target.ts";
import { askAccess } from "./key-call.ts";
import { renderNewKey } from "./key-text.ts";

interface Options extends ClusterOptions {
  readonly key: string;
}

export function addClusterSecure(parent: Command, context: CliContext): void {
  const command = parent
    .command("secure")
    .summary("ask everybody for an access key from now on")
    .description(
      "Closes an open cluster: makes the administrator's access key, shows its secret once, and from then on no node\n" +
        "answers whoever shows no key. Nothing has to be restarted. Give clients keys before (`kqueuey key create`):\n" +
        "a key that is shown without need does no harm.",
    )
    .option("--key <name>", "the administrator's key", "admin");
  addClusterOptions(command, [
    "kqueuey cluster secure",
    "kqueuey cluster secure --key ops --json",
  ]).action(async (options: Options) => {
    // The secret is generated here, not by the server: if the response is lost, authentication is already enabled and
    // the operator would be locked out.
    const secret = randomBytes(SECRET_BYTES).toString("base64url");
    const body = { id: options.key, secret };
    const ifLost = ifLostFor(options.key, secret);
    const order = { method: "POST", path: "secure", body, ifLost } as const;
    const key = await askAccess(context, options, order);
    const isClear = targetOf(context, options).endpoints.some((url) => !/^https:/.test(url));
    const text = `This cluster asks everybody for an access key now, on every node.\n\n${renderNewKey(key)}\n${NEXT}${isClear ? IN_CLEAR : ""}`;
    print(context, options, { json: key, text });
  });
}

const SECRET_BYTES = 30;

function ifLostFor(id: string, secret: string): string {
  return (
    `if the cluster asks for keys now, this is its administrator's: KQUEUEY_ACCESS_KEY=${id}:${secret}. Should it be ` +
    "refused, the node is older than this command: add a key to its accessKeysFile, with auth: all, and start it again"
  );
}

const NEXT = `Applications should have keys of their own, which may do less:
  kqueuey key create shop --allow "send:orders-*"
`;
const IN_CLEAR = `Keys come in clear text unless the nodes have certificates: see \`kqueuey certs\`.
`;
