/** `kqueuey doctor`: runs health checks against every node and recommends a fix for each problem. */
import type { ClusterStatus } from "@kqueuey/client";
import { corruptSingleNode, dataGroupsOf, FULL_EVIDENCE_MS } from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { NodeHttp } from "../../cluster/node-http.ts";
import { learnMembers } from "../../contexts/learn-members.ts";
import { checkMissingQueues } from "../../doctor/condition-checks.ts";
import { describeQueues } from "../../doctor/described-queues.ts";
import { checkQueueEncryption } from "../../doctor/encryption-checks.ts";
import { type Finding, SEVERITIES, worstOf } from "../../doctor/finding.ts";
import { checkGroups } from "../../doctor/group-checks.ts";
import { checkKeyFiles } from "../../doctor/key-file-check.ts";
import { mergeNodeFindings, splitBySubject } from "../../doctor/merge-findings.ts";
import { checkNode, type NodeCheck } from "../../doctor/node-check.ts";
import { checkPartitions, checkSlots } from "../../doctor/partition-checks.ts";
import { checkQueues, type QueueCheck } from "../../doctor/queue-checks.ts";
import { checkDefaultRetention } from "../../doctor/retention-checks.ts";
import {
  checkDroppingSubscriptions,
  checkTopics,
  selectUnreported,
} from "../../doctor/topic-checks.ts";
import { checkPodZones } from "../../doctor/zone-check.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { renderRankings } from "../../render/queue-rankings.ts";
import { escapeControls } from "../../render/table.ts";

/** Timeout for fetching the cluster status, and again for checking the queues and the nodes. */
const TIMEOUT_MS = 10_000;
/** The tolerated clock skew between nodes. HTTP Date headers have a resolution of one second. */
const CLOCK_SKEW_MAX_MS = 2_500;
const UNCHECKED: QueueCheck = { findings: [] };

interface Options extends ClusterOptions {
  readonly all?: boolean;
}

/** Registers `kqueuey doctor`. */
export function addDoctor(parent: Command, context: CliContext): void {
  const command = parent
    .command("doctor")
    .summary("diagnose cluster problems and suggest fixes")
    .description(
      "Says why a queue's jobs are not running. " +
        "Checks the leader and every node: reported conditions, latency, clock, disk, certificates " +
        "and version. Also looks for dead letters, queues that need " +
        "partitions, topics that cannot deliver, and the last backup. " +
        "Then lists the queues with the most failures, the oldest backlog and no worker. " +
        `Exits with ${EXIT_CODE.refused} if there are warnings, and with ` +
        `${EXIT_CODE.unavailable} if there are critical problems.`,
    );
  command.option("--all", "list every check that has passed, instead of counting them");
  addClusterOptions(command, [
    "kqueuey doctor",
    "kqueuey doctor --json | jq '.findings[] | select(.severity != \"ok\")'",
  ]).action((options: Options) => runChecks(context, options));
}

async function runChecks(context: CliContext, options: Options): Promise<void> {
  const { status, checks, queues } = await withClient(
    context,
    { ...options, timeout: options.timeout ?? TIMEOUT_MS },
    async (client) => {
      const status = await client.clusterStatus({ signal: context.signal });
      const checks = await checkNodes(context, options, status);
      if (status.leader === undefined) return { status, checks, queues: UNCHECKED };
      const signal = timeLimit(context);
      const [checked, ...others] = await Promise.all([
        checkQueues(client, status, signal),
        describeQueues(client, signal).then(async (described) => [
          ...checkQueueEncryption(described),
          ...checkSlots(described),
          ...(await checkPartitions(
            { client, status, nodes: checks, signal },
            described,
            Date.now(),
          )),
        ]),
        checkDefaultRetention(client, signal),
        checkTopics(client, Date.now(), signal),
        checkDroppingSubscriptions(client, signal),
      ]);
      return {
        status,
        checks,
        queues: { ...checked, findings: [...checked.findings, ...others.flat()] },
      };
    },
  );
  const { findings: queueFindings, rankings, unlistedCount = 0 } = queues;
  learnMembers(context, options, status.nodes);
  const http = new NodeHttp(context, options, status);
  const healthy = status.nodes.filter((node) => node.healthy);
  const keyFindings = await checkKeyFiles(http, healthy, timeLimit(context));
  // After Ctrl-C, the cancelled checks would be reported as unreachable nodes.
  context.signal.throwIfAborted();
  const diagnosed = new Set(queueFindings.map(({ diagnosis }) => diagnosis?.queue));
  const pausedQueues = status.pausedQueues.filter((queue) => !diagnosed.has(queue));
  const missingQueues = checkMissingQueues(checks.flatMap(({ diagnoses = [] }) => diagnoses));
  const { ofNodes, ofTopics, shared } = splitBySubject(checks.flatMap((check) => check.findings));
  const general = [
    ...checkCluster({ ...status, pausedQueues }, checks),
    ...checkGroups(status),
    ...checkPodZones(status.nodes),
    ...keyFindings,
    ...shared,
    ...missingQueues,
    ...queueFindings,
    ...selectUnreported(ofTopics, queueFindings),
  ];
  const findings = [...general, ...ofNodes];
  const worst = worstOf(findings);
  const queueNotes = [
    ...findings.filter(({ diagnosis }) => diagnosis !== undefined && !diagnosis.isExpected),
    ...missingQueues,
  ];
  // Scripts select findings by their node, so only the text merges them.
  const merged = [...general, ...mergeNodeFindings(ofNodes)];
  const text =
    renderFindings(options.all ? merged : foldPassed(merged), queueNotes) +
    (rankings === undefined ? "" : renderRankings(rankings)) +
    renderSummary(merged, queueNotes.length + unlistedCount);
  print(context, options, { json: { severity: worst, findings, queues: rankings ?? null }, text });
  if (worst === "critical") throw new CommandExit(EXIT_CODE.unavailable);
  if (worst === "warning") throw new CommandExit(EXIT_CODE.refused);
}

function checkNodes(
  context: CliContext,
  options: Options,
  status: ClusterStatus,
): Promise<readonly NodeCheck[]> {
  const http = new NodeHttp(context, options, status);
  const shared = { inspectsOnly: status.inspectsOnly === true, http, signal: timeLimit(context) };
  const nodes = status.nodes.filter(({ clientUrl }) => clientUrl !== "");
  return Promise.all(nodes.map((node) => checkNode({ ...node, ...shared })));
}

function timeLimit({ signal }: CliContext): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
}

function checkCluster(status: ClusterStatus, checks: readonly NodeCheck[]): readonly Finding[] {
  const { leader, nodes, pausedQueues } = status;
  const where = "cluster";
  const down = nodes.filter(({ healthy }) => !healthy).map(({ id }) => id);
  const findings: Finding[] = [];
  const corruption = corruptSingleNode(status);
  if (leader === undefined && corruption !== undefined) {
    findings.push({
      severity: "critical",
      where,
      what: corruption.summary,
      next: corruption.advice,
    });
  } else if (leader === undefined) {
    const next = "start the nodes that are down: a quorum needs more than half of the voters";
    const hasWorkingQueues = dataGroupsOf(status).some((group) => group.leader !== undefined);
    const effect = hasWorkingQueues ? "queues cannot be created or changed" : "writes are rejected";
    findings.push({ severity: "critical", where, what: `no leader: ${effect}`, next });
  } else findings.push({ severity: "ok", where, what: `node ${leader} is the leader` });
  if (down.length > 0) {
    const what = `${down.length === 1 ? "node" : "nodes"} ${down.join(", ")} ${down.length === 1 ? "is" : "are"} unreachable`;
    const next =
      "start it, or see `kqueuey cluster replace --help` if its disk is gone; if it is running, run `kqueuey doctor` against it, because it may have founded a second cluster";
    findings.push({ severity: "critical", where, what, next });
  }
  const clocks = checks.flatMap(({ clockOffsetMs }) => clockOffsetMs ?? []);
  const skewMs = clocks.length === 0 ? 0 : Math.max(...clocks) - Math.min(...clocks);
  if (skewMs > CLOCK_SKEW_MAX_MS) {
    const what = `the nodes' clocks are ${Math.round(skewMs / 1_000)} s apart`;
    const next =
      "synchronise them with NTP (chrony, systemd-timesyncd): request signatures and timestamps depend on it";
    findings.push({ severity: "warning", where, what, next });
  }
  const versions = [
    ...new Set(nodes.flatMap(({ healthy, version = [] }) => (healthy ? version : []))),
  ].sort();
  if (versions.length > 1) {
    const what = `nodes run different versions: ${versions.join(", ")}`;
    findings.push({
      severity: "warning",
      where,
      what,
      next: "finish the rolling upgrade, one node at a time",
    });
  }
  if (pausedQueues.length > 0) {
    const what = `paused queues deliver no messages: ${pausedQueues.join(", ")}`;
    const next = `kqueuey queue resume ${pausedQueues[0] ?? ""}`;
    // An operator paused them deliberately, so this is only a note.
    findings.push({ severity: "ok", where, what, next });
  }
  return findings;
}

/** Replaces the checks that have passed by one line that counts them. Notes stay. */
function foldPassed(findings: readonly Finding[]): readonly Finding[] {
  const kept = findings.filter(({ severity, next }) => severity !== "ok" || next !== undefined);
  const passed = findings.length - kept.length;
  if (passed < 2) return findings;
  const [newest] = findings
    .filter(({ severity, where }) => severity === "ok" && where.startsWith("node "))
    .flatMap(({ where, evidenceMs = FULL_EVIDENCE_MS }) =>
      evidenceMs < FULL_EVIDENCE_MS ? { where, evidenceMs } : [],
    )
    .sort((one, other) => one.evidenceMs - other.evidenceMs);
  const limit =
    newest === undefined
      ? ""
      : `, but those of ${newest.where} cover only the ${formatShortDuration(newest.evidenceMs)} since it started`;
  const what = `${passed} checks passed${limit}; kqueuey doctor --all lists them`;
  return [...kept, { severity: "ok", where: "cluster", what }];
}

const LABELS = { ok: "OK  ", warning: "WARN", critical: "FAIL" } as const;

/** Renders the notes on jobs that do not run, and then the other findings by severity. */
function renderFindings(findings: readonly Finding[], queueNotes: readonly Finding[]): string {
  const rankOf = (finding: Finding): number =>
    queueNotes.includes(finding) ? -1 : SEVERITIES.indexOf(finding.severity);
  const sorted = [...findings].sort((a, b) => rankOf(a) - rankOf(b));
  const width = Math.max(...sorted.map(({ where }) => where.length));
  const lines = sorted.map(({ severity, where, what, next }) => {
    const label = severity === "ok" && next !== undefined ? "NOTE" : LABELS[severity];
    const line = `${label}  ${where.padEnd(width)}  ${escapeControls(what)}\n`;
    return next === undefined
      ? line
      : `${line}${" ".repeat(width + 8)}next: ${escapeControls(next)}\n`;
  });
  return lines.join("");
}

/** Renders the last line. The checks miss some incidents, so it never claims that there is no problem. */
function renderSummary(findings: readonly Finding[], diagnosed: number): string {
  const problems = findings.filter(({ severity }) => severity !== "ok").length;
  const counts = [
    problems === 0 ? [] : `${problems} ${problems === 1 ? "problem" : "problems"} found`,
    diagnosed === 0
      ? []
      : `${diagnosed} ${diagnosed === 1 ? "queue needs" : "queues need"} attention`,
  ];
  return `\n${counts.flat().join("; ") || "the checks that ran have passed"}\n`;
}
