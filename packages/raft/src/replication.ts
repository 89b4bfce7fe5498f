/**
 * Log replication on the leader (paper §5.3): appending entries, sending them as each follower's progress allows, and
 * advancing the commit index. Appends are sent once per `ready()` call, so proposals from the same event-loop iteration
 * share frames. The leader's own write runs in parallel.
 */
import { assert, logIndex, must, type Term, term } from "@kqueuey/base";
import { entryBytes } from "./log.ts";
import type { AppendAccepted, AppendRejected } from "./message.ts";
import type { EntriesRequest } from "./ready.ts";
import { send } from "./role.ts";
import type { LeaderState, RaftCore } from "./state.ts";
import {
  becomeProbe,
  becomeReplicate,
  becomeSnapshot,
  type Progress,
  type Replicate,
} from "./tracker/progress.ts";
import type { Entry, EntryKind } from "./types.ts";

/** Appends an entry of the current term to the leader's log. */
export function appendAsLeader(
  core: RaftCore,
  lead: LeaderState,
  content: { readonly kind: EntryKind; readonly data: Uint8Array },
): Entry {
  const entry: Entry = {
    term: core.term,
    index: logIndex(core.log.lastIndex + 1),
    kind: content.kind,
    data: content.data,
  };
  core.log.append(entry);
  lead.uncommittedBytes += entryBytes(entry);
  lead.appendsDue = true;
  return entry;
}

/** Sends each follower as many entries as its flow-control window allows. */
export function sendAppends(core: RaftCore, lead: LeaderState): void {
  lead.appendsDue = false;
  for (const progress of lead.tracker.peers) sendTo(core, progress);
}

/**
 * Advances the commit index to the highest index that is durable on a quorum, provided that its entry is from the
 * current term. Entries of earlier terms are only committed indirectly (paper §5.4.2, figure 8). Returns true if the
 * commit index changed.
 */
export function advanceCommit(core: RaftCore, lead: LeaderState): boolean {
  if (core.commit >= core.log.lastIndex) return false;
  const index = lead.tracker.quorumIndex();
  if (index <= core.commit || core.log.termAt(index) !== core.term) return false;
  for (let at = Math.max(core.commit + 1, lead.firstIndex); at <= index; at++) {
    lead.uncommittedBytes -= entryBytes(core.log.entry(at));
  }
  core.commit = index;
  return true;
}

/** Updates a follower's progress after it acknowledged the entries up to `match`. */
export function recordAccepted(
  lead: LeaderState,
  progress: Progress,
  { match }: AppendAccepted,
): void {
  progress.match = Math.max(progress.match, match);
  progress.next = Math.max(progress.next, progress.match + 1);
  const { state } = progress;
  switch (state.kind) {
    case "probe":
      becomeReplicate(progress);
      break;
    case "replicate":
      state.inflights.acknowledge(match);
      break;
    case "snapshot":
      // The follower already has everything that the snapshot would provide.
      if (match >= state.indexMin) becomeReplicate(progress);
      break;
  }
  lead.appendsDue = true;
}

/** Moves a follower's `next` index back after it rejected an append, ignoring stale rejections. */
export function recordRejected(
  core: RaftCore,
  context: { readonly lead: LeaderState; readonly progress: Progress },
  message: AppendRejected,
): void {
  const { lead, progress } = context;
  const { state } = progress;
  if (message.rejected <= progress.match) return; // Stale: a later append was acknowledged.
  switch (state.kind) {
    case "snapshot":
      return;
    case "probe":
      if (message.rejected !== progress.next - 1) return; // Not the current probe.
      break;
    case "replicate":
      if (message.rejected >= progress.next) return;
      break;
  }
  const divergence = core.log.lastWithTermAtMost(message.hintIndex, message.hintTerm);
  becomeProbe(progress, Math.max(progress.match, Math.min(divergence, message.rejected - 1)) + 1);
  lead.appendsDue = true;
}

/** Resumes stalled replication after a heartbeat response, by which time earlier appends have arrived or are lost. */
export function resumeAfterHeartbeat(core: RaftCore, lead: LeaderState, progress: Progress): void {
  const { state } = progress;
  if (state.kind === "probe") {
    // Reads trigger frequent heartbeats. A probe after each would flood the link while the first is being written.
    if (core.nowMs - progress.probedMs < core.config.heartbeatMs / 2) return;
    state.paused = false;
    lead.appendsDue = true;
    return;
  }
  if (state.kind !== "replicate") return;
  const isWaiting = state.inflights.count > 0;
  if (isWaiting && state.waitingAt === progress.match) {
    // No progress since the last heartbeat. An empty append after the last sent entry distinguishes a lost append,
    // where the follower rejects it, from a slow disk, where the follower accepts it.
    if (core.log.termAt(progress.next - 1) === undefined) requestSnapshot(core, progress);
    else sendAppend(core, progress, NO_ENTRIES);
  }
  state.waitingAt = isWaiting ? progress.match : undefined;
}

/** Sends the entries that storage read for a lagging follower, or requests a snapshot if they were compacted. */
export function handleEntriesRead(
  core: RaftCore,
  context: { readonly lead: LeaderState; readonly request: EntriesRequest },
  result: readonly Entry[] | "compacted",
): void {
  const { lead, request } = context;
  const progress = lead.tracker.get(request.to);
  if (progress === undefined) return;
  progress.reading = false;
  lead.appendsDue = true;
  const { state } = progress;
  if (state.kind !== "replicate" || progress.next !== request.from) return;
  if (result === "compacted" || core.log.termAt(request.from - 1) === undefined) {
    requestSnapshot(core, progress);
    return;
  }
  assert(result.length > 0, "storage returned no entries for a follower");
  sendFrames(core, { progress, state }, result);
}

/** Resumes probing after a snapshot transfer. `index` is the installed index, or undefined if the transfer failed. */
export function handleSnapshotSent(
  lead: LeaderState,
  progress: Progress,
  index: number | undefined,
): void {
  if (progress.state.kind !== "snapshot") return;
  becomeProbe(progress, Math.max(progress.match, index ?? 0) + 1);
  // After a failure, the next attempt waits for a heartbeat response.
  if (index === undefined) progress.state = { kind: "probe", paused: true };
  lead.appendsDue = true;
}

function sendTo(core: RaftCore, progress: Progress): void {
  const { state } = progress;
  if (state.kind === "snapshot") return;
  if (state.kind === "probe" && state.paused) return;
  if (core.log.termAt(progress.next - 1) === undefined) {
    requestSnapshot(core, progress);
    return;
  }
  if (state.kind === "probe") {
    sendProbe(core, progress);
    state.paused = true;
    progress.probedMs = core.nowMs;
    return;
  }
  while (progress.next <= core.log.lastIndex && hasWindowSpace(core, progress, state)) {
    if (progress.next < core.log.tailFirst) {
      requestEntries(core, progress, state);
      return;
    }
    sendFrame(core, progress, state);
  }
}

/** Sends one append to test whether the logs match. It includes entries if they are cached. */
function sendProbe(core: RaftCore, progress: Progress): void {
  const { log, config } = core;
  if (progress.next > log.lastIndex || progress.next < log.tailFirst) {
    sendAppend(core, progress, NO_ENTRIES);
    return;
  }
  sendAppend(core, progress, log.slice(progress.next, log.lastIndex, config.frameBytesMax));
}

function sendFrame(core: RaftCore, progress: Progress, state: Replicate): void {
  const { log, config } = core;
  const upTo = Math.min(log.lastIndex, progress.match + config.windowEntriesMax);
  const entries = log.slice(progress.next, upTo, config.frameBytesMax);
  sendAppend(core, progress, entries);
  recordSent(progress, state, entries);
}

/** Splits entries that were read from storage into frames and sends them. */
function sendFrames(
  core: RaftCore,
  to: { readonly progress: Progress; readonly state: Replicate },
  entries: readonly Entry[],
): void {
  let frame: Entry[] = [];
  let bytes = 0;
  const flush = (): void => {
    sendAppend(core, to.progress, frame);
    recordSent(to.progress, to.state, frame);
    frame = [];
    bytes = 0;
  };
  for (const entry of entries) {
    assert(entry.index === to.progress.next + frame.length, "storage returned entries with a gap");
    if (frame.length > 0 && bytes + entryBytes(entry) > core.config.frameBytesMax) flush();
    frame.push(entry);
    bytes += entryBytes(entry);
  }
  flush();
}

function recordSent(progress: Progress, state: Replicate, entries: readonly Entry[]): void {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  const last = must(entries.at(-1), "a non-empty frame").index;
  state.inflights.add(last, bytes);
  progress.next = last + 1;
}

const NO_ENTRIES: readonly Entry[] = [];

function sendAppend(core: RaftCore, progress: Progress, entries: readonly Entry[]): void {
  const prevIndex = progress.next - 1;
  send(core, {
    kind: "append-request",
    from: core.config.id,
    to: progress.id,
    term: core.term,
    prevIndex: logIndex(prevIndex),
    prevTerm: termOf(core, prevIndex),
    entries,
    commit: logIndex(core.commit),
  });
}

function termOf(core: RaftCore, index: number): Term {
  return term(must(core.log.termAt(index), "the entry that precedes an append"));
}

function hasWindowSpace(core: RaftCore, progress: Progress, state: Replicate): boolean {
  const { windowBytesMax, windowEntriesMax } = core.config;
  if (state.inflights.bytes >= windowBytesMax) return false;
  return progress.next - 1 - progress.match < windowEntriesMax;
}

function requestEntries(core: RaftCore, progress: Progress, state: Replicate): void {
  if (progress.reading) return;
  progress.reading = true;
  const { config, log } = core;
  const upTo = Math.min(log.tailFirst - 1, progress.match + config.windowEntriesMax);
  core.outbox.readEntries.push({
    to: progress.id,
    term: core.term,
    from: logIndex(progress.next),
    upTo: logIndex(upTo),
    bytesMax: Math.min(config.readBytesMax, config.windowBytesMax - state.inflights.bytes),
  });
}

/** Requests a snapshot for a follower that needs compacted entries, but only if the follower is responsive. */
function requestSnapshot(core: RaftCore, progress: Progress): void {
  const isResponsive = core.nowMs - progress.heardMs < core.config.electionTimeoutMaxMs;
  if (!isResponsive) {
    progress.state = { kind: "probe", paused: true };
    return;
  }
  const indexMin = core.log.baseIndex;
  becomeSnapshot(progress, indexMin);
  core.outbox.sendSnapshots.push({ to: progress.id, indexMin: logIndex(indexMin) });
}
