/** Reads the history of a queue at its leader. A record that has no excerpt yet gets it from its pinned body. */
import { ByteWriter, must } from "@kqueuey/base";
import {
  type FinishedPage,
  type FinishedQuery,
  type FollowQuery,
  type PendingBodies,
  type QueueMachine,
  shownRecord,
  storedEnvelopeBytes,
  writeExcerpt,
} from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { ReceiveHandler } from "../receives/receive-handler.ts";

/** What a read of pinned bodies needs. */
export interface PendingReadDeps {
  machine(): QueueMachine;
  readonly receives: Pick<ReceiveHandler, "readBodies">;
}

/** Executes a query at the cluster time `now`, and replies once. */
export function readFinished(
  deps: PendingReadDeps,
  query: FinishedQuery,
  now: number,
  reply: (reply: EngineReply) => void,
): void {
  const page = deps.machine().history.read(query, now);
  if (page === undefined) {
    reply({ kind: "inspected", result: { kind: "no-queue" } });
    return;
  }
  completeExcerpts(deps, page, reply, (records) => {
    if (records !== "released") {
      reply({ kind: "inspected", result: { kind: "finished", ...page, records } });
      return;
    }
    // Newer records are left out, because their bodies could be released during the next wait too.
    readFinished(deps, { ...query, before: (page.records[0]?.position ?? 0) + 1 }, now, reply);
  });
}

/** Like `readFinished`, for the records after a position. */
export function followFinished(
  deps: PendingReadDeps,
  query: FollowQuery,
  now: number,
  reply: (reply: EngineReply) => void,
): void {
  const page = deps.machine().history.follow(query, now);
  if (page === undefined) {
    reply({ kind: "inspected", result: { kind: "no-queue" } });
    return;
  }
  completeExcerpts(deps, page, reply, (records) => {
    if (records === "released")
      followFinished(deps, { ...query, limit: page.records.length }, now, reply);
    else reply({ kind: "inspected", result: { kind: "followed", ...page, records } });
  });
}

/** Calls `done` with records that all have an excerpt, or replies with a failure. */
function completeExcerpts(
  deps: PendingReadDeps,
  page: FinishedPage<Uint8Array | PendingBodies>,
  reply: (reply: EngineReply) => void,
  done: (records: FinishedPage["records"] | "released") => void,
): void {
  const pending = page.records.flatMap(({ excerpt }) => ("refs" in excerpt ? [excerpt] : []));
  readPending(deps, pending, (bodies) => {
    if (bodies === "released") {
      done(bodies);
      return;
    }
    if (bodies === "failed") {
      reply(failure("UNAVAILABLE", "the leader could not read the history: retry the request"));
      return;
    }
    const writer = new ByteWriter();
    const records = page.records.map(({ excerpt, ...record }) => {
      if (!("refs" in excerpt)) return { excerpt, ...record };
      const body = must(bodies[pending.indexOf(excerpt)], "a body for each reference");
      writeExcerpt(writer, body, deps.machine().history.keepsMetadata);
      return { excerpt: writer.take(), ...record };
    });
    done(records);
  });
}

/** Reads pinned bodies. They can be released while the read waits for memory, and must then not be read. */
export function readPending(
  deps: PendingReadDeps,
  batches: readonly PendingBodies[],
  done: (records: readonly Uint8Array[] | "released" | "failed") => void,
): void {
  const isReleased = (): boolean =>
    !batches.every((each) => deps.machine().history.isPending(each));
  const refs: PendingBodies["refs"][number][] = [];
  for (const batch of batches) refs.push(...batch.refs);
  deps.receives.readBodies(
    refs,
    (records) => {
      if (records === undefined) done(isReleased() ? "released" : "failed");
      else done(withEnvelopes(deps.machine(), batches, records));
    },
    isReleased,
  );
}

/** The history shows the body that a worker has received. */
function withEnvelopes(
  { secret }: QueueMachine,
  batches: readonly PendingBodies[],
  records: readonly Uint8Array[],
): readonly Uint8Array[] {
  if (records.every((record) => storedEnvelopeBytes(record) === 0)) return records;
  const envelopes = batches.flatMap((batch) => batch.envelopes());
  return records.map((record, at) => shownRecord(record, envelopes[at], secret));
}
