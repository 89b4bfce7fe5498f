/** What is wrong with a node that goes on, and what to do first. docs/operate/troubleshooting.md says more of each. */

export type Level = "bad" | "warn" | "note";

export interface ConditionWords {
  readonly level: Level;
  /** Follows the node's name: "Node 2 has no room on its disk". */
  readonly what: string;
  readonly advice: string;
}

const MORE_FILES = "Let its process have more files: ulimit -n, or LimitNOFILE of systemd.";
const MORE_ROOM = "Free space on its disk, or drain queues: workers can go on.";

const WORDS: Readonly<Record<string, ConditionWords>> = {
  "accept.failed": {
    level: "warn",
    what: "cannot accept some connections",
    advice: MORE_FILES,
  },
  "auth.open": {
    level: "warn",
    what: "lets others than its own machine in without a key, or shows keys on their way",
    advice: "Run kqueuey cluster secure, give it certificates, or let a firewall choose.",
  },
  "certificate.ends": {
    level: "warn",
    what: "has a certificate that ends within two weeks",
    advice: "Put a new one into the same directory: it is taken within a minute.",
  },
  "clock.set": {
    level: "note",
    what: "had its wall clock set",
    advice: "No deadline depends on it. If it happens often, see what sets it.",
  },
  "clock.wrong": {
    level: "warn",
    what: "has a wall clock that is years off",
    advice: "Set the clock: times of messages and checks of signatures are wrong.",
  },
  "connections.refused": {
    level: "warn",
    what: "turns clients away",
    advice: "More clients came than connectionsMax allows. Raise it, or see who opens so many.",
  },
  "descriptors.short": {
    level: "bad",
    what: "ran out of open files, and its disk waits",
    advice: MORE_FILES,
  },
  "disk.full": { level: "bad", what: "has no room for its log", advice: MORE_ROOM },
  "disk.tight": { level: "warn", what: "has little room on its disk", advice: MORE_ROOM },
  "keys.sealed": {
    level: "bad",
    what: "cannot open the secrets of some access keys, and turns them away",
    advice: "Give it the sealingKeyFile that the other nodes have, and send it SIGHUP.",
  },
  "messages.lost": {
    level: "bad",
    what: "misses the bodies of some messages",
    advice: "Start nodes that are down: one may have them. Else kqueuey cluster lost names them.",
  },
  "peers.untrusted": {
    level: "warn",
    what: "and another node do not accept each other's certificates",
    advice: "Make all certificates with one authority, each for its node's name: kqueuey certs.",
  },
  "log.blocked": {
    level: "warn",
    what: "writes log lines that nobody takes",
    advice: "Make room where the log goes, or mend what reads it.",
  },
  "node.unready": {
    level: "warn",
    what: "cannot serve, or does not count among the others yet",
    advice: "Often this passes within a minute. Stop no other node before; its /readyz says why.",
  },
};

export function wordsFor(condition: string): ConditionWords {
  return (
    WORDS[condition] ?? {
      level: "warn",
      what: `reports ${condition}`,
      advice: "Its log has a line with the reason.",
    }
  );
}
