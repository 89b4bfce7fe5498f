/** Planted bugs in Raft: votes, quorums and commits. */
import type { PlantedBug } from "../bug.ts";
import { faultFree, PACE, slowDisks, withFaults, withLoad } from "../tuning.ts";

const MIB = 1_048_576;

/** The planted bugs in consensus. */
export const CONSENSUS_BUGS: readonly PlantedBug[] = [
  {
    name: "acknowledge-before-sync",
    promise: "an acknowledged entry is durable on a majority",
    patches: [
      {
        file: "raft/src/unstable.ts",
        find: "return this.#durableTo;",
        replace: "return this.#submittedTo;",
      },
    ],
    caughtBy: ["membership", "log-matching", "no-acknowledged-send-lost"],
    plan: (plan) =>
      withFaults(slowDisks(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 200 },
      ]),
    seedsMax: 15,
  },
  {
    name: "forget-the-vote-on-restart",
    promise: "each term has at most one leader",
    patches: [
      {
        file: "raft/src/state.ts",
        find: "vote: ownTerm === hardState.term ? hardState.vote : 0,",
        replace: "vote: 0,",
      },
    ],
    caughtBy: ["one-leader-per-term", "probation"],
    scenario: "two-candidates",
    plan: (plan) => faultFree(plan),
    seedsMax: 10,
  },
  {
    name: "commit-an-older-term-by-counting",
    promise: "committed entries are in the log of every later leader",
    patches: [
      {
        file: "raft/src/replication.ts",
        find: "if (index <= core.commit || core.log.termAt(index) !== core.term) return false;",
        replace: "if (index <= core.commit) return false;",
      },
    ],
    caughtBy: ["log-matching", "membership"],
    scenario: "figure-8",
    plan: (plan) => faultFree(plan, 5),
    seedsMax: 5,
  },
  {
    name: "skip-the-pre-vote",
    promise: "a partitioned node rejoins without disrupting the cluster",
    patches: [
      {
        file: "raft/src/election.ts",
        find: "  resolveElection(core, votes);\n}\n\n/**",
        replace: "  campaign(core, false);\n}\n\n/**",
      },
    ],
    caughtBy: ["no-disruption"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 200, faultyMs: 10_500 }, (atMs) =>
        atMs > 200
          ? []
          : [{ kind: "isolate", atMs, victim: "follower", ways: "both", durationMs: 10_000 }],
      ),
    seedsMax: 5,
  },
  {
    name: "vote-for-a-shorter-log",
    promise: "committed entries are in the log of every later leader",
    patches: [
      {
        file: "raft/src/election.ts",
        find: `mayVote &&
    core.log.isUpToDate(message.lastIndex, message.lastTerm) &&`,
        replace: "mayVote &&",
      },
      {
        file: "raft/src/election.ts",
        find: `!hasRecentLeader(core) &&
    core.log.isUpToDate(message.lastIndex, message.lastTerm) &&`,
        replace: "!hasRecentLeader(core) &&",
      },
    ],
    caughtBy: ["log-matching", "membership"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 2_000, faultyMs: 6_500 }, (atMs) => [
        { kind: "isolate", atMs, victim: "follower", ways: "both", durationMs: 400 },
        {
          kind: "crash",
          atMs: atMs + 405,
          victim: "leader",
          power: true,
          effect: 0,
          durationMs: 1_200,
        },
      ]),
    seedsMax: 5,
  },
  {
    name: "vote-twice-in-a-term",
    promise: "each term has at most one leader",
    patches: [
      {
        file: "raft/src/election.ts",
        find: "const mayVote = core.vote === message.from || (core.vote === 0 && core.leader === 0);",
        replace: "const mayVote = core.leader === 0;",
      },
    ],
    caughtBy: ["one-leader-per-term"],
    plan: (plan) => faultFree(plan),
    scenario: "two-candidates",
    seedsMax: 10,
  },
  {
    name: "vote-while-in-probation",
    promise: "a node with lost state is not trusted",
    patches: [
      {
        file: "raft/src/election.ts",
        find: "export function handleVoteRequest(core: RaftCore, message: VoteRequest): void {\n  if (inProbation(core)) return;",
        replace: "export function handleVoteRequest(core: RaftCore, message: VoteRequest): void {",
      },
      {
        file: "raft/src/election.ts",
        find: "export function handlePreVoteRequest(core: RaftCore, message: PreVoteRequest): void {\n  if (inProbation(core)) return;",
        replace:
          "export function handlePreVoteRequest(core: RaftCore, message: PreVoteRequest): void {",
      },
      {
        file: "raft/src/election.ts",
        find: "return vote?.incarnation === member.incarnation ? vote.granted : undefined;",
        replace: "return vote?.granted;",
      },
      {
        file: "raft/src/election.ts",
        find: "if (!isTrusted(core, message.from, identity)) return;",
        replace: "",
      },
    ],
    caughtBy: ["probation", "log-matching"],
    scenario: "wiped-majority",
    plan: (plan) => faultFree(plan, 5),
    seedsMax: 5,
  },
  {
    name: "empty-replica-skips-probation",
    promise: "a node with lost state is not trusted",
    patches: [
      {
        file: "replica/src/startup/startup.ts",
        find: 'until readmitted",\n      });\n      this.#load(storage, true);',
        replace: 'until readmitted",\n      });\n      this.#load(storage, false);',
      },
      {
        file: "raft/src/election.ts",
        find: "if (!isTrusted(core, message.from, identity)) return;",
        replace: "",
      },
    ],
    caughtBy: ["probation", "log-matching"],
    scenario: "wiped-majority",
    plan: (plan) => ({ ...faultFree(plan, 5), faultyMs: 1_000 }),
    seedsMax: 5,
  },
  {
    name: "count-votes-of-removed-nodes",
    promise: "all guarantees hold during a membership change",
    patches: [
      {
        file: "raft/src/election.ts",
        find: "const sets = voterSets(core.memberships.latest.membership);",
        replace: "const sets = voterSets(core.memberships.at(0).membership);",
      },
      {
        file: "raft/src/election.ts",
        find: "const { incoming, outgoing } = voterSets(core.memberships.latest.membership);",
        replace: "const { incoming, outgoing } = voterSets(core.memberships.at(0).membership);",
      },
    ],
    caughtBy: ["log-matching", "membership"],
    scenario: "removed-unaware",
    plan: (plan) => {
      const base = faultFree(plan, 5);
      // Avoid log truncation, so that the log still holds the original membership.
      const sizes = { ...base.sizes, checkpointEveryBytes: MIB, retainedBytesMax: MIB };
      return { ...base, faultyMs: 1_000, sizes };
    },
    seedsMax: 5,
  },
  {
    name: "serve-a-read-from-a-deposed-leader",
    promise: "reads of queue depth are linearizable",
    patches: [
      {
        file: "raft/src/leader.ts",
        find: "if (!lead.tracker.quorumHolds((progress) => progress.round >= open)) return;",
        replace: "",
      },
    ],
    caughtBy: ["linearizable-reads", "attribute-linearizability"],
    plan: (plan) =>
      withFaults(
        withLoad(faultFree(plan), { readers: 3, otherPauseMs: 20 }),
        { everyMs: 2_500, faultyMs: 8_000 },
        (atMs) => [{ kind: "isolate", atMs, victim: "leader", ways: "both", durationMs: 2_000 }],
      ),
    seedsMax: 10,
  },
  {
    name: "joint-change-committed-with-one-majority",
    promise: "all guarantees hold during a membership change",
    patches: [
      {
        file: "raft/src/quorum/joint.ts",
        find: "return Math.min(majorityIndex(sets.incoming, matchOf), majorityIndex(sets.outgoing, matchOf));",
        replace: "return majorityIndex(sets.incoming, matchOf);",
      },
    ],
    caughtBy: ["membership", "log-matching"],
    scenario: "half-of-a-joint-change",
    plan: (plan) => faultFree(plan, 5),
    seedsMax: 5,
  },
  {
    name: "learner-counted-in-the-quorum",
    promise: "all guarantees hold during a membership change",
    patches: [
      {
        file: "raft/src/tracker/tracker.ts",
        find: "this.#voters = voterSets(membership);",
        replace: "this.#voters = { incoming: membership.members, outgoing: membership.outgoing };",
      },
    ],
    caughtBy: ["membership"],
    scenario: "learners-only",
    plan: (plan) => faultFree(plan, 5),
    seedsMax: 5,
  },
  {
    name: "trust-a-stale-disk",
    promise: "a node with stale state is not trusted",
    patches: [
      {
        file: "raft/src/match-records.ts",
        find: 'if (identity.boot > known.boot && identity.bootLastIndex < known.match) return "amnesiac";',
        replace: "",
      },
    ],
    caughtBy: ["nemesis"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 1_500, faultyMs: 5_000 }, (atMs) => [
        { kind: "old-disk", atMs, node: 2, agoMs: 1_000, durationMs: 100 },
      ]),
    seedsMax: 10,
  },
  {
    name: "commit-a-suffix-that-is-not-the-leaders",
    promise: "replicas have the same log",
    patches: [
      {
        file: "raft/src/follower.ts",
        find: "core.commit = Math.max(core.commit, Math.min(index, core.verified));",
        replace: "core.commit = Math.max(core.commit, Math.min(index, core.log.lastIndex));",
      },
      {
        file: "raft/src/leadership.ts",
        find: "return Math.min(core.commit, progress.match) as LogIndex;",
        replace: "return core.commit as LogIndex;",
      },
    ],
    caughtBy: ["log-matching"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 3_000, faultyMs: 9_000 }, (atMs) => [
        { kind: "isolate", atMs, victim: "leader", ways: "both", durationMs: 2_500 },
      ]),
    seedsMax: 5,
  },
  {
    name: "stale-append-truncates-newer-entries",
    promise: "an acknowledged entry is durable on a majority",
    patches: [
      {
        file: "raft/src/follower.ts",
        find: "if (entry.index >= core.log.baseIndex && !core.log.matches(entry.index, entry.term)) break;",
        replace: "if (entry.index > core.commit) break;",
      },
    ],
    caughtBy: ["membership", "log-matching"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 800, faultyMs: 6_000 }, (atMs) => [
        {
          kind: "degraded-network",
          atMs,
          delayMsMax: 40,
          lossPer10k: 0,
          duplicatePer10k: 2_000,
          reorder: true,
          durationMs: 700,
        },
        {
          kind: "crash",
          atMs: atMs + 400,
          victim: "leader",
          power: false,
          effect: 0,
          durationMs: 300,
        },
      ]),
    seedsMax: 5,
  },
  {
    name: "a-commit-index-is-saved-before-its-entries",
    promise: "only committed entries are applied",
    patches: [
      {
        file: "raft/src/ready-builder.ts",
        find: "const entries = hasEntriesToWrite(core)\n",
        replace:
          "const entries = hasEntriesToWrite(core) && core.commit <= unstable.submittedHardState.commit\n",
      },
      {
        file: "raft/src/ready-builder.ts",
        find: "commit: logIndex(Math.min(core.commit, upTo))",
        replace: "commit: logIndex(core.commit)",
      },
    ],
    caughtBy: ["log-matching", "state-equality", "run"],
    plan: (plan) => faultFree(plan),
    scenario: "replaced-suffix",
    seedsMax: 5,
  },
  {
    name: "current-boot-treated-as-stale",
    promise: "a node with current state is trusted",
    patches: [
      {
        file: "raft/src/match-records.ts",
        find: "identity.boot < known.boot",
        replace: "identity.boot <= known.boot",
      },
    ],
    caughtBy: ["assertion"],
    plan: (plan) => faultFree(plan),
    seedsMax: 1,
  },
  {
    name: "synced-entries-never-count-as-durable",
    promise: "an entry is committed once it is durable on a majority",
    patches: [
      {
        file: "raft/src/unstable.ts",
        find: "this.#durableTo = Math.max(this.#durableTo, write.coversUpTo);",
        replace: "",
      },
    ],
    caughtBy: ["assertion"],
    plan: (plan) => faultFree(plan),
    seedsMax: 1,
  },
];
