/**
 * `kqueuey cluster invite|replace|remove|drain|transfer|upgrade`: changes a running cluster's membership, its leader,
 * or its feature level (the version of the replicated features that all nodes have agreed to use).
 */

import type { ClusterMember, ClusterMembers } from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import { LEVEL_MAX } from "@kqueuey/server";
import type { Command } from "commander";
import { Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, durationParser } from "../../args/values.ts";
import { adminFor } from "../../cluster/admin-command.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { printChange, tryRead } from "../../cluster/unchanged.ts";
import { contextFolderOf } from "../../contexts/ca-file.ts";
import { learnMembers } from "../../contexts/learn-members.ts";
import { targetOf } from "../../contexts/target.ts";
import { checkDefaultRetention } from "../../doctor/retention-checks.ts";
import { checkDroppingSubscriptions } from "../../doctor/topic-checks.ts";
import type { CliContext } from "../../environment.ts";
import { shellWord } from "../../render/shell-word.ts";
import { formatTime } from "../../render/table.ts";
import type { InviteOptions, InviteRequest } from "./invite-host.ts";
import { followJoin, removeAndWait } from "./member-progress.ts";

const node = countParser(1, 65_535);
const INVITATION_MS = { min: 60_000, max: 7 * 86_400_000 };

/** Registers `kqueuey cluster invite`. */
export function addClusterInvite(parent: Command, context: CliContext): void {
  const command = parent
    .command("invite")
    .summary("add a node")
    .description(
      "Writes the folder of a new node, which its install.sh starts. Without a host, prints a " +
        "join command instead. The node takes over its share of the data automatically. No " +
        "restart is needed, and clients are not interrupted.",
    );
  addInviteOptions(command).addOption(
    new Option("--revoke <node>", "revoke the unused token of an invited node instead")
      .argParser(node)
      .conflicts(["expires", "follow", "zone"]),
  );
  addClusterOptions(command, [
    "kqueuey cluster invite 10.0.0.4",
    "kqueuey cluster invite --expires 1d",
    "kqueuey cluster invite --revoke 4",
  ]).action(
    async (host: string | undefined, options: InviteOptions & { readonly revoke?: number }) => {
      const { revoke } = options;
      if (revoke === undefined) return invite(context, options, host, undefined);
      if (host !== undefined) throw new UsageError("give either a host or --revoke, not both");
      const before = await readMembers(context, options);
      await adminFor(context, options).revokeInvitation(revoke, { signal: context.signal });
      const note = await forgetMember(context, options, revoke);
      const text = `node ${revoke} has no valid invitation any more\n${note}`;
      const hadNone = before?.invitations.some((each) => each.node === revoke) === false;
      const unchanged = hadNone && `node ${revoke} had no valid invitation\n${note}`;
      printChange(context, options, { json: { node: revoke, revoked: true }, text, unchanged });
    },
  );
}

/** Registers `kqueuey cluster replace`. */
export function addClusterReplace(parent: Command, context: CliContext): void {
  const command = parent
    .command("replace")
    .summary("replace a failed or retiring node")
    .description(
      "Invites a new node, as kqueuey cluster invite does. A running node is removed permanently once " +
        "its replicas have moved. A node that is down is removed as soon as the new node joins.",
    )
    .argument("<node>", "id of the node to replace (see kqueuey cluster nodes)", node);
  addInviteOptions(command);
  addClusterOptions(command, ["kqueuey cluster replace 3 10.0.0.4"]).action(
    (replaced: number, host: string | undefined, options: InviteOptions) =>
      invite(context, options, host, replaced),
  );
}

/** Registers `kqueuey cluster remove`. */
export function addClusterRemove(parent: Command, context: CliContext): void {
  const command = parent
    .command("remove")
    .summary("remove a node from the cluster permanently")
    .description(
      "Removes a running or failed node. A running node first moves its replicas to other nodes, " +
        "which continues if the command times out; kqueuey cluster drain --undo cancels it. The " +
        "request is rejected if the remaining reachable nodes would not form a quorum. The node " +
        "shuts itself down, and its id is never reused.",
    )
    .argument("<node>", "node id (see kqueuey cluster nodes)", node)
    .option("--dry-run", "show the effect without changing anything");
  addClusterOptions(command, [
    "kqueuey cluster remove 5 --dry-run",
    "kqueuey cluster remove 5",
  ]).action((removed: number, options: ClusterOptions & { readonly dryRun?: boolean }) =>
    remove(context, options, removed),
  );
}

/** Registers `kqueuey cluster drain`. */
export function addClusterDrain(parent: Command, context: CliContext): void {
  const command = parent
    .command("drain")
    .summary("move clients and leadership off a node before maintenance")
    .description(
      "Transfers leadership away from the node and makes its /readyz return 503, so that load " +
        "balancers route clients elsewhere. The node keeps replicating and voting until it is " +
        "stopped.",
    )
    .argument("<node>", "node id (see kqueuey cluster nodes)", node)
    .option("--undo", "return the node to service, and cancel its pending removal");
  addClusterOptions(command, ["kqueuey cluster drain 2", "kqueuey cluster drain 2 --undo"]).action(
    async (drained: number, options: ClusterOptions & { readonly undo?: boolean }) => {
      const undo = options.undo === true;
      const before = (await readMembers(context, options))?.nodes.find(({ id }) => id === drained);
      await adminFor(context, options).drainMember(drained, { undo, signal: context.signal });
      const text = undo
        ? `node ${drained} is ${before?.drained === false ? "" : "back "}in service\n`
        : `node ${drained} is drained and can be stopped; --undo returns it to service\n`;
      // An undo also cancels a pending removal, which the role of the leader does not show.
      const mayCancel = undo && (before?.role === "leaving" || before?.role === "leader");
      const unchanged = before?.drained === !undo && !mayCancel && text;
      printChange(context, options, { json: { node: drained, drained: !undo }, text, unchanged });
    },
  );
}

/** Registers `kqueuey cluster transfer`. */
export function addClusterTransfer(parent: Command, context: CliContext): void {
  const command = parent
    .command("transfer")
    .summary("transfer leadership to another node")
    .description(
      "Makes a voter that has caught up the leader of the cluster's metadata. The cluster chooses " +
        "the leaders of the data groups itself; to move those off a node, drain it.",
    )
    .argument("<node>", "id of the new leader (see kqueuey cluster nodes)", node);
  addClusterOptions(command, ["kqueuey cluster transfer 2"]).action(
    async (to: number, options: ClusterOptions) => {
      const before = await readMembers(context, options);
      await adminFor(context, options).transferLeadership(to, { signal: context.signal });
      const text = `node ${to} is the leader\n`;
      const unchanged = before?.nodes.find(({ id }) => id === to)?.role === "leader" && text;
      printChange(context, options, { json: { leader: to }, text, unchanged });
    },
  );
}

const UNFINISHED_UPGRADE = `Level ${LEVEL_MAX} needs this release on every node, and at least one node runs an earlier one.\n`;

/** Registers `kqueuey cluster upgrade`. */
export function addClusterUpgrade(parent: Command, context: CliContext): void {
  const command = parent
    .command("upgrade")
    .summary("raise the feature level after all nodes are upgraded")
    .description(
      "Raises the cluster's feature level, which completes a rolling upgrade. Until then, every " +
        "node can be rolled back to the previous version. Afterwards, a version that does not support " +
        "the level refuses to start.",
    );
  addClusterOptions(command, ["kqueuey cluster upgrade"]).action(
    async (options: ClusterOptions) => {
      const before = await readMembers(context, options);
      const { level } = await adminFor(context, options).upgradeCluster({ signal: context.signal });
      const notes = await withClient(context, options, (client) =>
        Promise.all([
          checkDefaultRetention(client, context.signal),
          checkDroppingSubscriptions(client, context.signal),
        ]),
      ).catch(() => []);
      const advice = notes
        .flat()
        .map(({ what, next }) => `${what}\n  ${next}\n`)
        .join("");
      const unfinished = level < LEVEL_MAX ? UNFINISHED_UPGRADE : "";
      const text = `the cluster is at feature level ${level}\n${unfinished}${advice}`;
      const unchanged = before?.level === level && text;
      printChange(context, options, { json: { level }, text, unchanged });
    },
  );
}

function readMembers(
  context: CliContext,
  options: ClusterOptions,
): Promise<ClusterMembers | undefined> {
  return tryRead(context, (call) => adminFor(context, options, () => undefined).listMembers(call));
}

function addInviteOptions(command: Command): Command {
  return command
    .argument("[host]", "the new node's host name or IP address, optionally with its client port")
    .option(
      "--out <path>",
      "the folder from kqueuey init (default: the one with the context's CA, or kqueuey-cluster)",
    )
    .option("--zone <name>", "the new node's zone (default: the one with the fewest nodes)")
    .addOption(
      new Option("--expires <time>", "how long the token is valid")
        .argParser(durationParser(INVITATION_MS))
        .default(3_600_000, "1h"),
    )
    .option("--follow", "wait until the new node has joined and caught up, and show its progress");
}

async function invite(
  context: CliContext,
  options: InviteOptions,
  host: string | undefined,
  replaces: number | undefined,
): Promise<void> {
  if (host === undefined && (options.out ?? options.zone) !== undefined)
    throw new UsageError("--out and --zone require the new node's host, such as 10.0.0.4");
  const admin = adminFor(context, options);
  const { nodes } = await admin.listMembers({ signal: context.signal });
  learnMembers(context, options, nodes);
  const request = { nodes, replaces, zone: emptiestZone(nodes, replaces) };
  // The module for folders loads the server, which would slow down the start of every other command.
  const id =
    host === undefined
      ? await inviteWithCommand(context, options, request)
      : await (await import("./invite-host.ts")).inviteHost(context, options, request, host);
  if (options.follow !== true) return;
  learnMembers(
    context,
    options,
    await followJoin(context, admin, { id, expiresInMs: options.expires }),
  );
}

/** Invites a node, prints its join command, and returns its id. */
async function inviteWithCommand(
  context: CliContext,
  options: InviteOptions,
  { nodes, replaces, zone }: InviteRequest,
): Promise<number> {
  const request = { lastsMs: options.expires, replaces, signal: context.signal };
  const { token, nodeId, endsMs, flags } = await adminFor(context, options).inviteMember(request);
  const ends = formatTime(endsMs);
  // In a clone of the repository the program is only available through npx. `--no` forbids a download.
  const program = context.env["npm_command"] === "exec" ? "npx --no kqueuey" : "kqueuey";
  const newNode = { program, token, id: nodeId, zone, flags };
  const { command, notes } = joinCommand(nodes, newNode);
  const replacement = replaces === undefined ? "" : ` and replaces node ${replaces}`;
  const first = `Run this on the new machine before ${ends}; it joins as node ${nodeId}${replacement}:`;
  const last = `Then watch it catch up: ${program} cluster nodes`;
  const text = `${[first, command, ...notes, last].join("\n\n")}\n`;
  const json = {
    node: nodeId,
    token,
    expires: ends,
    command: command.replaceAll(/\s*\\\n\s*/g, " ").trim(),
  };
  print(context, options, { json, text });
  return nodeId;
}

/**
 * Builds the `serve --join` command. It is complete if all nodes are on this machine, as with `kqueuey dev`; otherwise
 * it has a HOST placeholder.
 */
function joinCommand(
  nodes: readonly ClusterMember[],
  newNode: {
    readonly program: string;
    readonly token: string;
    readonly id: number;
    readonly zone: string | undefined;
    /** The arguments that give the node the cluster's security settings. */
    readonly flags: readonly string[];
  },
): { readonly command: string; readonly notes: readonly string[] } {
  const { program, token, id, zone, flags } = newNode;
  const leader =
    nodes.find(({ role }) => role === "leader")?.clientUrl ?? nodes[0]?.clientUrl ?? "";
  const ports = nodes.flatMap(({ clientUrl, peerAddress }) => [
    Number(URL.canParse(clientUrl) ? new URL(clientUrl).port : 0),
    Number(peerAddress.split(":").at(-1)),
  ]);
  const isLocal = nodes.every(({ peerAddress }) => /^(127\.|localhost:|\[::1\])/.test(peerAddress));
  const first = isLocal ? nextPort(Math.max(...ports)) : 9_324;
  const host = isLocal ? "127.0.0.1" : "HOST";
  const lines = [
    `${isLocal ? program : "kqueuey"} serve --join ${leader} --token ${token}`,
    `--client-listen ${host}:${first} --peer-listen ${host}:${first + 1}`,
    `--storage-directory ${isLocal ? `.kqueuey/node-${id}` : "/var/lib/kqueuey"}`,
  ];
  const notes = isLocal
    ? []
    : ["Replace HOST with the address at which peers and clients reach the new machine."];
  lines.push(...flagLines(flags));
  if (flags.some((flag) => /^--.*-(directory|file)$/.test(flag))) {
    const certificate = flags.some((flag) => flag.endsWith("-tls-directory"))
      ? ` The certificate must be the new node's own: issue it with kqueuey certs ${id}=${host}. Add --out if the cluster's ca.key is not in ./certs. For a cluster from kqueuey init, repeat this command with the new node's host instead, which writes a complete folder.`
      : "";
    notes.push(
      `The security settings are the leader's: put the files at these paths first, or change the paths.${certificate}`,
    );
  }
  if (zone !== undefined) {
    lines.push(`--zone ${zone}`);
    notes.push(
      `Zone ${zone} has the fewest nodes. Change --zone if the machine is in another zone.`,
    );
  }
  return { command: `  ${lines.join(" \\\n    ")}`, notes };
}

/** Quotes the arguments, and puts each flag on a line of its own. */
function flagLines(words: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (const word of words) {
    lines.push(word.startsWith("--") ? shellWord(word) : `${lines.pop()} ${shellWord(word)}`);
  }
  return lines;
}

/** Returns the zone with the fewest nodes, or undefined if the nodes have no zones. */
function emptiestZone(
  nodes: readonly ClusterMember[],
  replaced: number | undefined,
): string | undefined {
  const counts = new Map<string, number>();
  for (const { id, zone } of nodes) {
    if (zone !== "") counts.set(zone, (counts.get(zone) ?? 0) + (id === replaced ? 0 : 1));
  }
  return [...counts].sort(([, one], [, other]) => one - other)[0]?.[0];
}

/** Returns the client port of the next local node. The ports of nodes on one machine are ten apart. */
function nextPort(last: number): number {
  return last - (last % 10) + 14;
}

async function remove(
  context: CliContext,
  options: ClusterOptions & { readonly dryRun?: boolean },
  removed: number,
): Promise<void> {
  const dryRun = options.dryRun === true;
  const before = await readMembers(context, options);
  const { votersAfter, mayFailAfter, risk } = dryRun
    ? await adminFor(context, options).removeMember(removed, { dryRun, signal: context.signal })
    : await removeAndWait(context, options, removed);
  const voters = votersAfter === 1 ? "one voter is" : `${votersAfter} voters are`;
  const tolerance =
    mayFailAfter === 0 ? "none of them may fail" : `${mayFailAfter} of them may fail`;
  const verb = dryRun ? "would remove" : "removed";
  const text = `${verb} node ${removed}: ${voters} left, and ${tolerance} without an interruption\n`;
  const warning = risk === undefined ? "" : `${risk}\n`;
  const json = { node: removed, dryRun, votersAfter, mayFailAfter, risk: risk ?? null };
  const note = dryRun ? "" : await forgetMember(context, options, removed);
  const wasGone = before?.nodes.some(({ id }) => id === removed) === false;
  const unchanged = wasGone && `node ${removed} was already removed\n${warning}${note}`;
  printChange(context, options, { json, text: text + warning + note, unchanged });
}

/** Drops a removed or revoked node from the context and the Prometheus targets, and returns the user's next step. */
async function forgetMember(
  context: CliContext,
  options: Omit<InviteOptions, "expires">,
  removed: number,
): Promise<string> {
  const folder = options.out ?? contextFolderOf(context, options);
  if (folder === undefined && targetOf(context, options).context === undefined) return "";
  const listRemaining = async () => {
    const members = await adminFor(context, options).listMembers({ signal: context.signal });
    return { ...members, nodes: members.nodes.filter(({ id }) => id !== removed) };
  };
  try {
    learnMembers(context, options, (await listRemaining()).nodes);
    if (folder === undefined) return "";
    const { writeScrapeTargets } = await import("./invite-host.ts");
    return await writeScrapeTargets(context, folder, listRemaining);
  } catch (error) {
    // The removal or revocation itself has succeeded.
    return `the context or the Prometheus targets may still list the node: ${errorMessage(error)}\n`;
  }
}
