/**
 * `kqueuey statefulset join|shrink`: the steps that the Helm chart runs when its number of nodes changes. They are
 * hidden from the help, because only the chart calls them. Their implementations import the server, so they are loaded
 * on demand.
 */
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  exampleText,
  print,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";

const JOIN_EXAMPLE = "kqueuey statefulset join --endpoint http://orders.prod.svc:9324";
const SHRINK_EXAMPLE =
  "kqueuey statefulset shrink orders-3.orders-nodes --endpoint http://orders.prod.svc:9324";

/** Registers `kqueuey statefulset`. */
export function addStatefulSet(program: Command, context: CliContext): void {
  const parent = program
    .command("statefulset", { hidden: true })
    .summary("add and remove the nodes of a Kubernetes StatefulSet")
    .addHelpText("after", exampleText([JOIN_EXAMPLE, SHRINK_EXAMPLE]));

  const join = parent
    .command("join")
    .summary("make this pod a member of the cluster, unless it already is one");
  addClusterOptions(join, [JOIN_EXAMPLE]).action(async (options: ClusterOptions) => {
    const { openPod } = await import("../../statefulset/pod.ts");
    const { joinPod } = await import("../../statefulset/join-pod.ts");
    const joinedAs = await joinPod(openPod(context, options));
    const text = joinedAs === undefined ? "" : `joined the cluster as node ${joinedAs}\n`;
    print(context, options, { json: { joinedAs: joinedAs ?? null }, text });
  });

  const shrink = parent
    .command("shrink")
    .summary("remove the nodes of the pods that are about to be deleted")
    .argument("<host>", "DNS name of the first pod to be deleted");
  addClusterOptions(shrink, [SHRINK_EXAMPLE]).action(
    async (host: string, options: ClusterOptions) => {
      const { openPod } = await import("../../statefulset/pod.ts");
      const { removePods } = await import("../../statefulset/remove-pods.ts");
      const removed = await removePods(openPod(context, options), host);
      const text = removed.map((id) => `removed node ${id}\n`).join("");
      print(context, options, { json: { removed }, text });
    },
  );
}
