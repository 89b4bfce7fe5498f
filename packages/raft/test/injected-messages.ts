/** Parses the messages that a script injects with `say`, to simulate delayed, duplicated or stale messages. */
import { incarnation, logIndex, must, type NodeId, nodeId, term } from "@kqueuey/base";
import type { ScriptCommand } from "@kqueuey/base/testing";
import type { RaftMessage } from "../src/message.ts";
import type { Entry, Identity, LogPosition } from "../src/types.ts";
import type { InteractionEnv } from "./interaction-env.ts";

/** Parses `n2->n1 vote-request term=2 log=1/4`. Names follow `describeMessage`, and positions are term/index. */
export function messageOf(env: InteractionEnv, command: ScriptCommand): RaftMessage {
  const [route = "", kind = ""] = command.words;
  const [from, to] = (route.match(/\d+/g) ?? []).map((digits) => nodeId(Number(digits)));
  const number = (name: string): number => Number(command.values.get(name) ?? 0);
  const position = (name: string): LogPosition => positionOf(command.values.get(name) ?? "0/0");
  const head = {
    from: must(from, "sender"),
    to: must(to, "addressee"),
    term: term(number("term")),
  };
  const identity = identityOf(env, head.from, command);
  const granted = command.words.includes("granted");
  const log = { lastIndex: position("log").index, lastTerm: position("log").term };
  switch (kind) {
    case "pre-vote-request":
      return { kind, ...head, ...log, identity };
    case "vote-request":
      return { kind, ...head, ...log, transfer: command.words.includes("transfer"), identity };
    case "pre-vote-response":
    case "vote-response":
      return { kind, ...head, granted, identity };
    case "append-request": {
      const { index, term: prevTerm } = position("after");
      const entries = entriesOf(command.values.get("entries") ?? "");
      const commit = logIndex(number("commit"));
      return { kind, ...head, prevIndex: index, prevTerm, entries, commit };
    }
    case "append-accepted":
      return { kind, ...head, match: logIndex(number("match")), identity };
    case "append-rejected": {
      const hint = { hintIndex: position("hint").index, hintTerm: position("hint").term };
      return { kind, ...head, rejected: logIndex(number("at")), ...hint, identity };
    }
    case "heartbeat":
      return { kind, ...head, commit: logIndex(number("commit")), round: number("round") };
    case "heartbeat-response":
      return { kind, ...head, round: number("round"), identity };
    case "timeout-now":
      return { kind, ...head };
    case "readmit":
      return { kind, ...head, incarnation: identity.incarnation, boot: identity.boot };
    default:
      throw new Error(`unknown message kind ${kind}`);
  }
}

/** Returns the sender's identity, with any overrides from the script: `incarnation=1 start=-1 ended=4`. */
function identityOf(env: InteractionEnv, from: NodeId, { values }: ScriptCommand): Identity {
  const { raft, disk } = env.node(from);
  const own = raft?.status();
  const ended = Number(values.get("ended") ?? own?.bootLastIndex ?? 0);
  return {
    incarnation: incarnation(Number(values.get("incarnation") ?? own?.incarnation ?? 1)),
    // Boot numbers are random, so a script gives one as an offset from the current boot number.
    boot: disk.boot + Number(values.get("start") ?? 0),
    bootLastIndex: logIndex(ended),
  };
}

/** Parses `term/index`. */
export function positionOf(text: string): LogPosition {
  const [inTerm, index] = text.split("/").map(Number);
  return { index: logIndex(index ?? 0), term: term(inTerm ?? 0) };
}

/** Parses `(1/2,1/3)` into ten-byte `commands` entries. `1/4:membership` gives a malformed membership entry. */
function entriesOf(text: string): Entry[] {
  return (text.match(/\d+\/\d+(:\w+)?/g) ?? []).map((word): Entry => {
    const [position = "", kind] = word.split(":");
    const data = new Uint8Array(10);
    return { ...positionOf(position), kind: kind === "membership" ? kind : "commands", data };
  });
}
