/** What `kqueuey doctor` found: how bad it is, where, and what to do about it. */

export const LEVELS = ["fine", "look", "act"] as const;

/** `fine`; `look`: it works, and should be mended; `act`: something doesn't work, or won't for long. */
export type Level = (typeof LEVELS)[number];

export interface Finding {
  readonly level: Level;
  /** `cluster`, or `node 2`. */
  readonly where: string;
  readonly what: string;
  /** Of what is not fine. */
  readonly next?: string;
}

export function worstOf(findings: readonly Finding[]): Level {
  const levels = findings.map(({ level }) => LEVELS.indexOf(level));
  return LEVELS[Math.max(0, ...levels)] ?? "fine";
}

interface Advice {
  readonly level: Level;
  readonly what: string;
  readonly next: string;
}

const MORE_FILES = "let the process have more files: ulimit -n, LimitNOFILE of systemd";

/** Of the conditions that nodes tell; docs/operate/troubleshooting.md has more on each. */
const CONDITIONS: Readonly<Record<string, Advice>> = {
  "accept.failed": { level: "act", what: "connections can't be accepted", next: MORE_FILES },
  "auth.open": {
    level: "look",
    what: "others than this machine can use it without a key, or read keys on their way",
    next: "run `kqueuey cluster secure`, give it certificates, or let a firewall choose",
  },
  "certificate.ends": {
    level: "look",
    what: "a certificate ends within two weeks",
    next: "put a new one into its directory: `kqueuey certs` makes it, and it is taken within a minute",
  },
  "clock.set": {
    level: "look",
    what: "its clock was set by more than it should ever be off",
    next: "have NTP (chrony, systemd-timesyncd) keep it",
  },
  "clock.wrong": {
    level: "act",
    what: "its clock can't be right",
    next: "set it, and have NTP (chrony, systemd-timesyncd) keep it",
  },
  "connections.refused": {
    level: "act",
    what: "clients are turned away: it has as many connections as it may",
    next: "raise connectionsMax, or find who opens so many",
  },
  "descriptors.short": { level: "act", what: "it has no files left to open", next: MORE_FILES },
  "disk.full": {
    level: "act",
    what: "its disk is full: it will fall behind, and sends are refused when most are",
    next: "free space, or drain queues",
  },
  "disk.tight": {
    level: "act",
    what: "its disk is nearly full",
    next: "free space, or drain queues",
  },
  "keys.sealed": {
    level: "act",
    what: "it can't open the secrets of some access keys, and turns them away",
    next: "give it the sealingKeyFile that the other nodes have, and send it SIGHUP",
  },
  "log.blocked": {
    level: "look",
    what: "nobody takes its log",
    next: "see what reads the process's output, and why that stands still",
  },
  "messages.lost": {
    level: "act",
    what: "messages are on no disk any more",
    next: "start the nodes that are down, then see `kqueuey cluster lost`",
  },
  "node.unready": {
    level: "look",
    what: "it isn't ready for requests",
    next: "wait if it was just started; its /readyz says why",
  },
  "peers.untrusted": {
    level: "act",
    what: "it and another node don't accept each other's certificates",
    next: "make all nodes' certificates with one authority: `kqueuey certs`",
  },
};

export function findingOf(condition: string, where: string): Finding {
  const advice = CONDITIONS[condition];
  if (advice !== undefined) return { where, ...advice };
  const next = "docs/operate/troubleshooting.md says what to do about it";
  return { level: "look", where, what: `it reports ${condition}`, next };
}
