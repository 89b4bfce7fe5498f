/**
 * The follower's handlers for messages from the leader (paper §5.3). A message that no correct leader of this term
 * could have sent, or that would violate the log's invariants, is dropped.
 */
import { type LogIndex, logIndex, must, type Term } from "@kqueuey/base";
import { decodeMembership } from "./confchange/codec.ts";
import type { AppendRequest, Heartbeat, Readmit } from "./message.ts";
import { sendWhenDurable } from "./role.ts";
import { type RaftCore, recordLeaderContact } from "./state.ts";
import type { Entry, MembershipAt } from "./types.ts";

/** Handles AppendEntries: runs the consistency check, appends new entries and advances the commit index. */
export function handleAppendRequest(core: RaftCore, message: AppendRequest): void {
  recordLeaderContact(core);
  if (core.installing !== undefined || !isWellFormed(message)) return;
  const { log } = core;
  const { prevIndex, entries } = message;
  // Entries before the base are committed, so they match the leader's log without a check.
  if (prevIndex >= log.baseIndex && !log.matches(prevIndex, message.prevTerm)) {
    if (prevIndex > core.commit) reject(core, message);
    return;
  }
  const newEntries = entries.slice(countKnown(core, entries));
  if (newEntries.length > 0 && (isBacklogFull(core) || !appendNewEntries(core, newEntries))) return;
  core.verified = Math.max(core.verified, prevIndex + entries.length);
  commitTo(core, message.commit);
  // If a write is in flight, `acknowledgeDurable` responds when it completes.
  if (durableMatch(core) === core.verified) acknowledge(core, core.verified);
}

/** Handles a heartbeat: resets the election timer, advances the commit index and responds. */
export function handleHeartbeat(core: RaftCore, message: Heartbeat): void {
  recordLeaderContact(core);
  commitTo(core, message.commit);
  sendWhenDurable(core, {
    kind: "heartbeat-response",
    from: core.config.id,
    to: message.from,
    term: core.term,
    round: message.round,
    identity: core.identity,
  });
}

/**
 * Adopts the incarnation that the leader assigned to this process start. The incarnation is persisted before any
 * message carries it.
 */
export function handleReadmit(core: RaftCore, message: Readmit): void {
  recordLeaderContact(core);
  if (message.boot !== core.boot || message.incarnation <= core.incarnation) return;
  core.incarnation = message.incarnation;
  core.identity = { ...core.identity, incarnation: message.incarnation };
}

/** Acknowledges newly durable entries, once per write regardless of how many appends the write contained. */
export function acknowledgeDurable(core: RaftCore): void {
  const match = durableMatch(core);
  if (match > core.acknowledged) acknowledge(core, match);
}

/** Returns the highest index that is both durable and known to match the leader's log. */
function durableMatch(core: RaftCore): number {
  return Math.min(core.verified, core.unstable.durableTo);
}

function acknowledge(core: RaftCore, match: number): void {
  if (core.leader === 0) return;
  core.acknowledged = match;
  sendWhenDurable(core, {
    kind: "append-accepted",
    from: core.config.id,
    to: core.leader,
    term: core.term,
    match: logIndex(match),
    identity: core.identity,
  });
}

function reject(core: RaftCore, message: AppendRequest): void {
  const hint = core.log.lastWithTermAtMost(message.prevIndex, message.prevTerm);
  sendWhenDurable(core, {
    kind: "append-rejected",
    from: core.config.id,
    to: message.from,
    term: core.term,
    rejected: message.prevIndex,
    hintIndex: hint as LogIndex,
    hintTerm: must(core.log.termAt(hint), "the hint is in the log") as Term,
    identity: core.identity,
  });
}

/**
 * Returns true if the follower should drop appends because it holds too many entries in memory. The limit applies only
 * while the follower has entries to write or apply, since that work frees memory. Otherwise the entries in memory are
 * uncommitted, and the leader may need further acknowledgements from this follower to commit or replace them.
 */
function isBacklogFull({ log, unstable, config, applied, commit }: RaftCore): boolean {
  const isBehind = unstable.durableTo < log.lastIndex || applied < commit;
  return isBehind && log.tailBytes > config.backlogBytesMax;
}

/** Returns the length of the prefix of `entries` that the log already contains. */
function countKnown(core: RaftCore, entries: readonly Entry[]): number {
  let at = 0;
  for (const entry of entries) {
    if (entry.index >= core.log.baseIndex && !core.log.matches(entry.index, entry.term)) break;
    at += 1;
  }
  return at;
}

/** Appends new entries, truncating any conflicting suffix. Returns false if the entries are invalid. */
function appendNewEntries(core: RaftCore, entries: readonly Entry[]): boolean {
  const { log, unstable, memberships } = core;
  const from = must(entries[0], "the first new entry").index;
  if (from <= core.commit) return false;
  const found = readMemberships(entries);
  if (found === undefined) return false;
  if (from <= log.lastIndex) {
    log.truncateFrom(from);
    unstable.truncatedFrom(from);
    memberships.truncateFrom(from);
  }
  for (const entry of entries) log.append(entry);
  for (const membership of found) memberships.push(membership);
  return true;
}

function readMemberships(entries: readonly Entry[]): MembershipAt[] | undefined {
  const found: MembershipAt[] = [];
  for (const entry of entries) {
    if (entry.kind !== "membership") continue;
    const membership = decodeMembership(entry.data);
    if (membership === undefined) return undefined;
    found.push({ index: entry.index, membership });
  }
  return found;
}

/** Advances the commit index, but only over verified entries, since an old suffix may differ from the leader's log. */
function commitTo(core: RaftCore, index: number): void {
  core.commit = Math.max(core.commit, Math.min(index, core.verified));
}

/** Checks that indexes are consecutive and that terms neither decrease nor exceed the message's term. */
function isWellFormed(message: AppendRequest): boolean {
  let index = message.prevIndex + 1;
  let term: number = message.prevTerm;
  for (const entry of message.entries) {
    if (entry.index !== index || entry.term < term || entry.term < 1) return false;
    index += 1;
    term = entry.term;
  }
  return term <= message.term;
}
