/**
 * The conditions that a running node can report, each with its severity and remedy. `kqueuey doctor` and the console
 * both read this table, so they always agree. docs/specification/diagnoses.md describes each condition in more detail.
 */

/**
 * `critical`: something is failing or soon will. `warning`: the node works but needs attention. The severity decides
 * the exit code of `kqueuey doctor`, so changing one affects scripts.
 */
export type ConditionSeverity = "warning" | "critical";

/** What an operator needs to know about a condition. */
export interface ConditionInfo {
  readonly severity: ConditionSeverity;
  /** A phrase that follows the node's name: "Node 2 has a full disk". */
  readonly summary: string;
  /** The first step to take, as a lower-case clause without a full stop. */
  readonly advice: string;
}

const RAISE_FILE_LIMIT = "raise its open file limit: ulimit -n, or LimitNOFILE in systemd";
const RENEW_CERTIFICATE =
  "renew it (kqueuey certs, then install.sh): the node reloads it without a restart";
const FREE_DISK_SPACE =
  "free disk space, or drain queues: receives and acknowledgements still work";

/** The known conditions by name. The names are also metric labels and log events, so they never change. */
export const NODE_CONDITIONS: Readonly<Record<string, ConditionInfo>> = {
  "accept.failed": {
    severity: "critical",
    summary: "cannot accept some connections",
    advice: RAISE_FILE_LIMIT,
  },
  "auth.open": {
    severity: "warning",
    summary: "accepts unauthenticated remote clients, or receives credentials in plaintext",
    advice: "run kqueuey cluster secure, enable TLS, or restrict access with a firewall",
  },
  "backup.failed": {
    severity: "warning",
    summary: "could not complete an automatic backup",
    advice: "remove the cause, which its log output names; the node retries by itself",
  },
  "backup.late": {
    severity: "warning",
    summary: "reports that the automatic backup is overdue",
    advice: "look for backup.failed on all nodes, and check that they have the same backupTo",
  },
  "backup.missing": {
    severity: "warning",
    summary: "cannot find the last automatic backup",
    advice: "check that backupTo is the same mounted share or bucket on every node",
  },
  "calls.refused": {
    severity: "critical",
    summary: "refuses calls for lack of memory or disk space",
    advice: "kqueuey doctor names the queues: drain or purge them, or add memory or disk space",
  },
  "certificate.ends": {
    severity: "warning",
    summary: "has a certificate that is due for renewal",
    advice: RENEW_CERTIFICATE,
  },
  "certificate.expired": {
    severity: "critical",
    summary: "has an expired certificate, so new TLS connections fail",
    advice: RENEW_CERTIFICATE,
  },
  "clock.offset": {
    severity: "warning",
    summary: "has deadlines that were set before a large step of the wall clock",
    advice: "check the time synchronisation; kqueuey doctor says how far the deadlines are off",
  },
  "clock.set": {
    severity: "warning",
    summary: "detected a jump of its wall clock",
    advice: "keep the clock synchronised with NTP; existing deadlines keep their remaining time",
  },
  "clock.wrong": {
    severity: "critical",
    summary: "has a wall clock that is off by years",
    advice: "set the clock and enable NTP: message timestamps and signature checks depend on it",
  },
  "connections.refused": {
    severity: "critical",
    summary: "rejects clients because it has reached its connection limit",
    advice: "raise connectionsMax, or find the client that opens too many connections",
  },
  "counter.high": {
    severity: "warning",
    summary: "has a counter that is approaching its limit",
    advice:
      "plan to move the queues to a new cluster with kqueuey move; a restore keeps the counters",
  },
  "declare.incomplete": {
    severity: "warning",
    summary: "cannot create an entry of its --declare file",
    advice:
      "see declare.failed in its log output: remove the cause, or correct the file and restart the node",
  },
  "descriptors.short": {
    severity: "critical",
    summary: "ran out of file descriptors, which stalls its disk I/O",
    advice: RAISE_FILE_LIMIT,
  },
  "disk.full": { severity: "critical", summary: "has a full disk", advice: FREE_DISK_SPACE },
  "disk.tight": {
    severity: "critical",
    summary: "has too little disk space for a checkpoint",
    advice: FREE_DISK_SPACE,
  },
  "keys.sealed": {
    severity: "critical",
    summary: "cannot decrypt the secrets of some access keys and rejects those keys",
    advice: "give it the same sealingKeyFile as the other nodes, then send it SIGHUP",
  },
  "log.blocked": {
    severity: "warning",
    summary: "cannot write its log output",
    advice: "free space where the log output goes, or fix the process that reads it",
  },
  "memory.short": {
    severity: "critical",
    summary: "has too little memory for its queues and counts as failed",
    advice: "restart it with more memory, or drain the largest queues: kqueuey top",
  },
  "messages.lost": {
    severity: "critical",
    summary: "has message bodies that are corrupt on every reachable replica",
    advice: "start any nodes that are down, which may have them; then see kqueuey cluster lost",
  },
  "messages.stuck": {
    severity: "warning",
    summary: "has had messages in transit to another queue for more than a minute",
    advice:
      "start any nodes that are down and free full disks; kqueuey doctor names the source queues",
  },
  "node.unready": {
    severity: "warning",
    summary: "is not ready to serve or to count toward the quorum",
    advice: "wait if it has just started, and stop no other node meanwhile; /readyz has the reason",
  },
  "peers.foreign": {
    severity: "critical",
    summary: "is connected to nodes of another cluster with the same name, and ignores them",
    advice:
      "run kqueuey doctor against each node, and stop those that do not have the cluster's data",
  },
  "peers.plaintext": {
    severity: "warning",
    summary:
      "admits peers without a certificate, so anyone who can reach its peer port can read all data",
    advice:
      "give every node peerTlsDirectory and then remove peerAuth, or restrict access with a firewall",
  },
  "peers.untrusted": {
    severity: "critical",
    summary: "fails certificate verification with a peer",
    advice: "issue all nodes' certificates from one CA, each for its node's name: kqueuey certs",
  },
  "replica.behind": {
    severity: "warning",
    summary: "is behind the other nodes, so the cluster tolerates fewer failures",
    advice:
      "stop no other node until it has caught up; if it does not, check its disk, its network and its load",
  },
  "replica.stopped": {
    severity: "critical",
    summary: "stopped a replica after an internal error",
    advice:
      "restart the node if the group still has a leader; otherwise stop the nodes, then run kqueuey verify and kqueuey recover",
  },
  "schedules.ahead": {
    severity: "warning",
    summary: "found schedules that were planned by a clock that was ahead",
    advice: "synchronise the clocks with NTP; the schedules resume by themselves",
  },
  "storage.corrupt": {
    severity: "critical",
    summary: "has a corrupt file that it has not repaired",
    advice: "keep the node running, check its disk and free space, then run kqueuey doctor again",
  },
};

/** Looks up a condition. An unknown name, which a newer node may report, is treated as a warning. */
export function describeCondition(name: string): ConditionInfo {
  const known = Object.hasOwn(NODE_CONDITIONS, name) ? NODE_CONDITIONS[name] : undefined;
  const advice = "search its log output for this name to find the cause";
  return known ?? { severity: "warning", summary: `reports ${name}`, advice };
}
