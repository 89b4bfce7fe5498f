/** The commands of the Raft test scripts in testdata/. `n1` names a node, and `quiet` suppresses the output. */
import { assert, decodeUtf8, encodeUtf8, logIndex, must, type NodeId, nodeId } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import {
  bootstrapMembership,
  describeEntry,
  describeMembership,
  describeMessage,
  describeRecord,
  type Raft,
} from "../src/index.ts";
import type { MemberChange } from "../src/results.ts";
import type { Membership } from "../src/types.ts";
import { messageOf, positionOf } from "./injected-messages.ts";
import type { InteractionEnv, MessageFilter } from "./interaction-env.ts";
import { copyDisk, createDisk, type SimNode, vectorData } from "./sim-node.ts";

type Handler = (env: InteractionEnv, command: ScriptCommand) => string | undefined;

/** Runs one command and returns the events that it caused, followed by its result. */
export function runCommand(env: InteractionEnv, command: ScriptCommand): string {
  const handler = must(HANDLERS[command.name], `unknown command ${command.name}`);
  env.setQuiet(command.words.includes("quiet"));
  const result = handler(env, command);
  env.setQuiet(false);
  const notes = env.takeNotes();
  return [notes, result ?? ""].filter((text) => text !== "").join("\n");
}

const HANDLERS: Readonly<Record<string, Handler>> = {
  /**
   * nodes voters=3 [blank=(4,5)] [window=10] [frame=1] [tail=0] [manual-writes]: creates the group with these limits.
   */
  nodes(env, command) {
    const { values, words } = command;
    const number = (name: string, fallback: number): number => Number(values.get(name) ?? fallback);
    env.manualWrites = words.includes("manual-writes");
    env.create(number("voters", 3), idList(values.get("blank")), {
      windowEntriesMax: number("window", 1_024),
      windowBytesMax: number("window-bytes", 4 * 1024 * 1024),
      frameBytesMax: number("frame", 256 * 1024),
      tailBytesMax: number("tail", 8 * 1024 * 1024),
      backlogBytesMax: number("backlog", 64 * 1024 * 1024),
      uncommittedBytesMax: number("uncommitted", 16 * 1024 * 1024),
      readsMax: number("reads", 65_536),
      promotionLagEntriesMax: number("promotion-lag", 0),
    });
    return undefined;
  },

  /** tick n1 [n2 …] [ms=100]: advances the shared clock and ticks the named nodes. */
  tick(env, command) {
    env.nowMs += Number(command.values.get("ms") ?? 100);
    for (const node of nodesOf(env, command)) tickNode(env, node);
    return undefined;
  },

  /** stall n1 [n2 …] ms=2000: like `tick`, but the named nodes know that they did not run in that time. */
  stall(env, command) {
    const stallMs = Number(command.values.get("ms"));
    env.nowMs += stallMs;
    for (const node of nodesOf(env, command)) {
      node.raft?.stalled(env.clockOf(node), stallMs);
      tickNode(env, node);
    }
    return undefined;
  },

  /** campaign n1 [alone]: advances the shared clock, or only n1's if `alone`, past an election timeout and ticks n1. */
  campaign(env, command) {
    const node = nodeOf(env, command);
    if (command.words.includes("alone")) env.advanceClockOf(node, 1_300);
    else env.nowMs += 1_300;
    tickNode(env, node);
    return undefined;
  },

  /** pass n1 n2 ms=600: advances the clock in steps of 50 ms, ticking the named nodes and delivering all messages. */
  pass(env, command) {
    for (let left = Number(command.values.get("ms")); left > 0; left -= 50) {
      env.nowMs += 50;
      for (const node of nodesOf(env, command)) tickNode(env, node);
      env.stabilize();
    }
    return undefined;
  },

  /** elect n1: starts an election on n1 and delivers all messages. */
  elect(env, command) {
    env.nowMs += 1_300;
    tickNode(env, nodeOf(env, command));
    env.stabilize();
    return undefined;
  },

  /** heartbeat n1: sends the leader's next heartbeats and delivers all messages. */
  heartbeat(env, command) {
    env.nowMs += 100;
    tickNode(env, nodeOf(env, command));
    env.stabilize();
    return undefined;
  },

  /** stabilize: delivers messages until none are in flight. */
  stabilize(env) {
    env.settleAll();
    env.stabilize();
    return undefined;
  },

  /** deliver [from=1] [to=2] [kind=append-request] [reversed] [twice]: delivers the matching messages in flight. */
  deliver(env, command) {
    const messages = env.matching(filterOf(command));
    if (command.words.includes("reversed")) messages.reverse();
    for (const message of messages) {
      if (command.words.includes("twice")) env.inFlight.push(message);
      env.deliver(message);
    }
    return messages.length === 0 ? "nothing in flight" : undefined;
  },

  /** say n2->n1 vote-request term=2 log=1/4: injects a message. See injected-messages.ts. */
  say(env, command) {
    env.deliver(messageOf(env, command));
    return undefined;
  },

  /** drop [from=1] [to=2] [kind=…]: drops the matching messages in flight. */
  drop(env, command) {
    const messages = env.matching(filterOf(command));
    env.remove(messages);
    return messages.map((message) => `lost ${describeMessage(message)}`).join("\n");
  },

  /** again [from=1] [to=2] [kind=…]: duplicates the matching messages in flight. */
  again(env, command) {
    const messages = env.matching(filterOf(command));
    env.inFlight.push(...messages.map((message) => ({ ...message })));
    return undefined;
  },

  /** messages: lists the messages in flight. */
  messages(env) {
    return env.inFlight.map(describeMessage).join("\n");
  },

  /** cut n1: partitions n1 from all other nodes. heal: removes all partitions. */
  cut(env, command) {
    for (const node of nodesOf(env, command)) env.partitioned.add(node.id);
    return undefined;
  },
  heal(env) {
    env.partitioned.clear();
    return undefined;
  },

  /** propose n1 a [b …]: proposes one entry per word. */
  propose(env, command) {
    const { raft, node } = raftOf(env, command);
    const texts = command.words.filter((word) => !/^n\d+$|^quiet$/.test(word));
    const result = raft.propose(texts.map(encodeUtf8));
    env.settle(node);
    if (!result.ok) return `rejected: ${result.reason}`;
    const first = must(node.entryAt(result.firstIndex), "the entry at the returned index");
    assert(
      first.term === result.term && decodeUtf8(first.data) === texts[0],
      "the returned index holds a different entry",
    );
    return undefined;
  },

  /** vector n1: proposes an entry with the leader's match vector. */
  vector(env, command) {
    const { raft, node } = raftOf(env, command);
    const vector = raft.matchVector();
    raft.propose([vectorData(vector)]);
    env.settle(node);
    return vector.map((record) => `n${record.node} has ${record.match}`).join("\n");
  },

  /** records n1: lists the node's match records, without the random boot numbers. */
  records(env, command) {
    const { raft } = raftOf(env, command);
    return raft
      .recordedMatches()
      .map((record) => describeRecord(record).replace(/boot \d+ /, ""))
      .join("\n");
  },

  /** read n1 context=7: requests a linearizable read. */
  read(env, command) {
    const { raft, node } = raftOf(env, command);
    const context = Number(command.values.get("context"));
    const result = raft.readIndex(context);
    if (result.ok) env.checker.onReadRequested(context);
    env.settle(node);
    return result.ok ? undefined : `rejected: ${result.reason}`;
  },

  /** transfer n1 to=2: transfers leadership. */
  transfer(env, command) {
    const { raft, node } = raftOf(env, command);
    const result = raft.transferLeadership(nodeId(Number(command.values.get("to"))));
    env.settle(node);
    return result.ok ? undefined : `rejected: ${result.reason}`;
  },

  /** step-down n1 reason=loop-delay: asks the leader to step down. */
  "step-down"(env, command) {
    const { raft, node } = raftOf(env, command);
    const reasons = ["shutdown", "slow-disk", "loop-delay"] as const;
    const reason = reasons.find((each) => each === command.values.get("reason"));
    const result = raft.stepDownFor(must(reason, "a reason"));
    env.settle(node);
    return result.ok ? `transfers to n${result.to}` : `rejected: ${result.reason}`;
  },

  /** change n1 add:4 remove:2 promote:3 demote:1 add-learner:5 [can-wait]: changes the membership. */
  change(env, command) {
    const { raft, node } = raftOf(env, command);
    const steps = command.words.filter((word) => word.includes(":")).map(parseChange);
    const result = raft.changeMembership(steps, { canWait: command.words.includes("can-wait") });
    env.settle(node);
    return result.ok ? undefined : `rejected: ${result.reason}: ${result.detail}`;
  },

  /** persist n1 [writes=1]: completes that many pending writes, or all of them by default. */
  persist(env, command) {
    const node = nodeOf(env, command);
    let count = Number(command.values.get("writes") ?? node.pending.length);
    for (; count > 0; count--) node.finishWrite();
    return undefined;
  },

  /** fetch n1: completes all pending storage reads for followers. */
  fetch(env, command) {
    const node = nodeOf(env, command);
    while (node.reads.length > 0) {
      node.finishRead(Number(command.values.get("entries") ?? 100));
      env.settle(node);
    }
    return undefined;
  },

  /** crash n1 [writes=0]: crashes the node. That many of its pending writes survive. */
  crash(env, command) {
    const survive = Number(command.values.get("writes") ?? 0);
    for (const node of nodesOf(env, command)) {
      env.checker.onCrash(node);
      node.crash(survive);
    }
    return undefined;
  },

  /** restart n1 [tail=100]: restarts the node with that many of the newest entries in memory. */
  restart(env, command) {
    for (const node of nodesOf(env, command)) {
      node.start(env.clockOf(node), Number(command.values.get("tail") ?? 100));
      env.settle(node);
    }
    return undefined;
  },

  /** wipe n1: restarts the node with an empty data directory. */
  wipe(env, command) {
    const node = nodeOf(env, command);
    env.checker.onCrash(node);
    node.crash(0);
    node.disk = createDisk(undefined, node.id * 1_000 + 500);
    node.start(env.clockOf(node), 100);
    env.settle(node);
    return undefined;
  },

  /** backup n1: copies the node's data directory. restore n1: restarts the node from that copy. */
  backup(env, command) {
    const node = nodeOf(env, command);
    env.backups.set(node.id, copyDisk(node.disk));
    return undefined;
  },
  restore(env, command) {
    const node = nodeOf(env, command);
    if (node.alive) node.crash(0);
    node.disk = copyDisk(must(env.backups.get(node.id), "no backup"));
    node.start(env.clockOf(node), 100);
    env.settle(node);
    return undefined;
  },

  /** compact n1 upto=5: takes a checkpoint and compacts the log up to that index. */
  compact(env, command) {
    const node = nodeOf(env, command);
    node.checkpoint();
    node.compact(logIndex(Number(command.values.get("upto"))));
    env.settle(node);
    return undefined;
  },

  /** snapshot-arrives n2: completes the transfer of the snapshot that is in flight to n2. */
  "snapshot-arrives"(env, command) {
    const node = nodeOf(env, command);
    const { checkpoint } = must(env.snapshots.get(node.id), "no snapshot is in flight");
    const begun = node.beginInstall(checkpoint);
    env.settle(node);
    return begun ? `n${node.id} installs ${checkpoint.term}/${checkpoint.index}` : "not needed";
  },

  /** offer n2 at=3/50 [voters=(1,2)] [from=1]: offers n2 a made-up snapshot at that position. */
  offer(env, command) {
    const node = nodeOf(env, command);
    const at = positionOf(must(command.values.get("at"), "the snapshot's position"));
    const membership = bootstrapMembership(idList(command.values.get("voters") ?? "1,2,3"));
    const first = { index: logIndex(0), membership };
    const checkpoint = { ...at, membership: first, recorded: [] };
    const begun = node.beginInstall(checkpoint);
    const from = nodeId(Number(command.values.get("from") ?? node.id));
    if (begun) env.snapshots.set(node.id, { from, checkpoint });
    env.settle(node);
    return begun ? "installs it" : "not needed";
  },

  /** snapshot-installed n2: completes the installation and notifies the sender. */
  "snapshot-installed"(env, command) {
    return finishSnapshot(env, nodeOf(env, command), true);
  },

  /** snapshot-failed n2: fails the transfer or the installation and notifies the sender. */
  "snapshot-failed"(env, command) {
    return finishSnapshot(env, nodeOf(env, command), false);
  },

  /** prefer all order=(3,1): sets the failover order of the nodes. */
  prefer(env, command) {
    const order = (command.values.get("order")?.match(/\d+/g) ?? []).map(Number).map(nodeId);
    for (const node of nodesOf(env, command)) node.raft?.setFailoverOrder(order);
    return undefined;
  },

  /** disconnect n2 peer=1: closes n2's connection to n1. */
  disconnect(env, command) {
    const peer = nodeId(Number(command.values.get("peer")));
    for (const node of nodesOf(env, command)) {
      node.raft?.peerDisconnected(env.clockOf(node), peer);
      env.settle(node);
    }
    return undefined;
  },

  /** hear n2 from=1: reports to n2 that part of a message has arrived from n1. */
  hear(env, command) {
    const from = nodeId(Number(command.values.get("from")));
    for (const node of nodesOf(env, command)) node.raft?.heardFrom(env.clockOf(node), from);
    return undefined;
  },

  /** log n1 [n2 …]: lists the terms of the entries in each log. */
  log(env, command) {
    return nodesOf(env, command).map(logLine).join("\n");
  },

  /** details n1 [n2 …]: prints the status fields that `status` omits. */
  details(env, command) {
    return nodesOf(env, command).map(detailsLine).join("\n");
  },

  /** status n1 [n2 …]: prints one line per node, plus one line per peer for a leader. */
  status(env, command) {
    return nodesOf(env, command).map(statusLines).join("\n");
  },

  /** membership n1: prints the node's current membership. */
  membership(env, command) {
    return nodesOf(env, command)
      .map((node) => {
        const status = node.raft?.status();
        if (status === undefined) return `n${node.id} down`;
        const pending = status.membershipCommitted ? "" : " uncommitted";
        return `n${node.id} ${describeMembership(status.membership satisfies Membership)}${pending}`;
      })
      .join("\n");
  },
};

function finishSnapshot(env: InteractionEnv, node: SimNode, ok: boolean): undefined {
  const { from, checkpoint } = must(env.snapshots.get(node.id), "no snapshot is in flight");
  env.snapshots.delete(node.id);
  if (node.installing !== undefined) node.finishInstall(ok);
  env.settle(node);
  const sender = env.node(from);
  sender.raft?.snapshotSent(node.id, ok ? checkpoint.index : undefined);
  env.settle(sender);
  return undefined;
}

function tickNode(env: InteractionEnv, node: SimNode): void {
  node.raft?.tick(env.clockOf(node));
  env.settle(node);
}

function nodesOf(env: InteractionEnv, command: ScriptCommand): SimNode[] {
  const named = command.words.filter((word) => /^n\d+$/.test(word));
  if (command.words.includes("all")) return [...env.nodes.values()];
  return named.map((word) => env.node(nodeId(Number(word.slice(1)))));
}

function nodeOf(env: InteractionEnv, command: ScriptCommand): SimNode {
  return must(nodesOf(env, command)[0], `${command.name} needs a node`);
}

function raftOf(env: InteractionEnv, command: ScriptCommand): { node: SimNode; raft: Raft } {
  const node = nodeOf(env, command);
  return { node, raft: must(node.raft, `n${node.id} is down`) };
}

function filterOf(command: ScriptCommand): MessageFilter {
  const id = (name: string): NodeId | undefined => {
    const value = command.values.get(name);
    return value === undefined ? undefined : nodeId(Number(value));
  };
  return { from: id("from"), to: id("to"), kind: command.values.get("kind") };
}

function idList(value: string | undefined): NodeId[] {
  return (value?.match(/\d+/g) ?? []).map((digits) => nodeId(Number(digits)));
}

function parseChange(word: string): MemberChange {
  const [kind = "", digits = ""] = word.split(":");
  const id = nodeId(Number(digits));
  switch (kind) {
    case "add":
    case "add-learner":
    case "promote":
    case "demote":
    case "remove":
      return { kind, id };
    default:
      throw new Error(`unknown change ${word}`);
  }
}

function logLine(node: SimNode): string {
  const terms: string[] = [];
  for (let at = node.baseIndex + 1; at <= node.lastIndex; at++) {
    const entry = must(node.entryAt(at), "entry");
    terms.push(
      entry.kind === "commands"
        ? `${entry.term}`
        : describeEntry(entry)
            .replace(/^\d+\/\d+/, `${entry.term}`)
            .replace(/ \d+ B$/, ""),
    );
  }
  const base = node.baseIndex > 0 ? `after ${node.baseIndex}: ` : "";
  return `n${node.id} ${base}[${terms.join(", ")}]`;
}

function detailsLine(node: SimNode): string {
  const status = node.raft?.status();
  if (status === undefined) return `n${node.id} down`;
  const { firstIndex, applied, durable, bootLastIndex, tailBytes, uncommittedBytes } = status;
  const log = `log from ${firstIndex}, applied ${applied}, durable ${durable}`;
  const bytes = `${tailBytes} B in memory, ${uncommittedBytes} B uncommitted`;
  const transfer = status.transferTo === 0 ? "" : `, transfers to n${status.transferTo}`;
  const { amnesiacs } = status;
  const ignored = amnesiacs.length === 0 ? "" : `, ignores votes of n${amnesiacs.join(", n")}`;
  return `n${node.id} ${log}, booted with ${bootLastIndex}, ${bytes}${transfer}${ignored}`;
}

function statusLines(node: SimNode): string {
  const status = node.raft?.status();
  if (status === undefined) return `n${node.id} down`;
  const { role, term, leader, commit, lastIndex } = status;
  const label = status.probation ? "in probation" : role;
  const lines = [
    `n${node.id} ${label} term ${term} leader ${leader} commit ${commit} last ${lastIndex}`,
  ];
  for (const peer of status.peers) {
    const { id, incarnation, state, match, next } = peer;
    lines.push(`  n${id}@${incarnation} ${peer.role} ${state} match ${match} next ${next}`);
  }
  return lines.join("\n");
}
