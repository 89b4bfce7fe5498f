/** Feeds arbitrary Raft messages to one node, which must keep running and never decrease its term or commit index. */
import { incarnation, logIndex, monotonic, nodeId, Prng, term } from "@kqueuey/base";
import { bootstrapMembership, type RaftMessage, raftConfig } from "@kqueuey/raft";
import { createDisk, SimNode } from "../../../../packages/raft/test/sim-node.ts";
import {
  decodeRaftMessage,
  encodeRaftMessage,
} from "../../../../packages/replica/src/wire/raft-message.ts";
import { Decisions } from "../decisions.ts";
import { numberBytes } from "../mutate.ts";
import { concatBytes, raftMessages } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

/** The maximum number of steps per input. A step is a time byte, an action byte, a length and a message. */
const MESSAGES_MAX = 60;
const NOOP_OBSERVER = {
  onReady: () => undefined,
  onSend: () => undefined,
  onApply: () => undefined,
  onRead: () => undefined,
};

/** The `raft-messages` fuzz target. */
export const raftMessagesTarget: Target = {
  name: "raft-messages",
  property: "No sequence of Raft messages stops a node or decreases its term or commit index.",
  smokeInputs: 1_500,
  open: () => ({ samples: samples(), run }),
};

function run(input: Uint8Array): void {
  const ids = [1, 2, 3].map(nodeId);
  const disk = createDisk(bootstrapMembership(ids), 1);
  const config = raftConfig(nodeId(1), { tailBytesMax: 1_000, windowEntriesMax: 3 });
  const node = new SimNode({ config, disk, random: new Prng(1) }, NOOP_OBSERVER);
  const decisions = new Decisions(input);
  let nowMs = 0;
  node.start(nowMs);
  let commit = 0;
  let lastTerm = 0;
  for (let count = 0; count < MESSAGES_MAX && !decisions.empty; count++) {
    nowMs += decisions.byte() * 8;
    const action = decisions.byte();
    if (action % 4 === 1) node.raft?.tick(monotonic(nowMs));
    if (action % 16 === 2) node.raft?.propose([new Uint8Array(3)]);
    if (action % 16 === 3) node.raft?.readIndex(count);
    const message = decodeRaftMessage(decisions.take(decisions.byte() + decisions.byte() * 0x100));
    if (message !== undefined) node.raft?.step(monotonic(nowMs), message);
    node.process();
    while (node.pending.length > 0) node.finishWrite();
    const status = node.raft?.status();
    ensure(status !== undefined, "the node stopped");
    ensure(status.commit >= commit, "the commit index decreased");
    ensure(status.term >= lastTerm, "the term decreased");
    commit = status.commit;
    lastTerm = status.term;
  }
}

function samples(): readonly Uint8Array[] {
  const all = raftMessages();
  const follower = all.map((message) => step(20, 1, message));
  return [...follower, concatBytes(follower), concatBytes(leaderScenario())];
}

/** Lets time pass until the node campaigns, then grants it votes and acknowledges its proposals. */
function leaderScenario(): readonly Uint8Array[] {
  const idleSteps = Array.from({ length: 4 }, () => step(200, 1, undefined));
  const identity = { incarnation: incarnation(1), boot: 5, bootLastIndex: logIndex(0) };
  const head = { from: nodeId(2), to: nodeId(1), term: term(1) };
  const hint = { hintIndex: logIndex(1), hintTerm: term(1) };
  return [
    ...idleSteps,
    step(1, 0, { kind: "pre-vote-response", ...head, granted: true, identity }),
    step(1, 0, { kind: "vote-response", ...head, granted: true, identity }),
    step(1, 2, { kind: "append-accepted", ...head, match: logIndex(1), identity }),
    step(1, 2, { kind: "append-accepted", ...head, match: logIndex(2), identity }),
    step(1, 3, { kind: "heartbeat-response", ...head, round: 1, identity }),
    step(1, 1, { kind: "append-rejected", ...head, rejected: logIndex(2), ...hint, identity }),
  ];
}

function step(timeSteps: number, action: number, message: RaftMessage | undefined): Uint8Array {
  const bytes = concatBytes(message === undefined ? [] : encodeRaftMessage(message));
  return concatBytes([
    Uint8Array.of(timeSteps, action),
    numberBytes(bytes.length, 2, "little"),
    bytes,
  ]);
}
