/**
 * `GET /backup?from=INDEX`: the state of this node's copy of the cluster, with all that the log says up to `from` at
 * least, as a file; with `&keys=1` what it knows of keys, too. A follower is the better one to ask: it has little else
 * to do. One at a time, since a later one would take the place of what the first is still reading; others are told to
 * ask elsewhere or to wait. `POST /backup` tells the cluster where a whole one is.
 */
import { logIndex } from "@kqueuey/base";
import { ERRORS, KQueueyError } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import type { SnapshotSender, StoreDone, StoreResult } from "@kqueuey/storage";
import { encodeBackupHead, encodePieceLength } from "../../backup/backup-file.ts";
import { bytesOfKeys, encodeKeys, keysKnownAt } from "../../backup/kept-keys.ts";
import { rememberBackup } from "../../backup/last-backup.ts";
import type { ClusterSettings } from "../../broker/cluster-settings.ts";
import { CATALOGUE } from "../../broker/directory.ts";
import { nodeClock } from "../../host/clock.ts";
import type { NodeHandler, NodeResponse } from "../../http/node-types.ts";

/** A reader that takes nothing for so long is gone. */
const STILL_MS_MAX = 600_000;
/** A node that is behind for longer lets another one be asked, before `fetch` gives up waiting for the answer's head. */
const BEHIND_MS_MAX = 240_000;
const LOOK_EVERY_MS = 20;
/** What is offered is let go when nobody reads of it for a minute. */
const TOUCH_EVERY_MS = 20_000;
/** Clients on the same machine would have all its time otherwise. */
const BYTES_PER_SECOND = 32 * 1_048_576;

export function createBackupHandler(engine: NodeEngine, settings: ClusterSettings): NodeHandler {
  let isBusy = false;
  return (request, response) => {
    const { searchParams } = new URL(request.url ?? "", "http://node");
    if (request.method === "POST") {
      void remember({ engine, settings }, searchParams, response);
      return;
    }
    const from = Number(searchParams.get("from") ?? 0);
    if (request.method !== "GET" || !Number.isSafeInteger(from) || from < 0) {
      response.writeHead(400, TEXT);
      response.end("ask GET /backup?from=INDEX\n");
      return;
    }
    if (isBusy) {
      response.writeHead(429, { ...TEXT, "retry-after": "5" });
      response.end("another backup is being read from this node\n");
      return;
    }
    isBusy = true;
    writeBackup(engine, { from, withKeys: searchParams.has("keys") }, response)
      .catch((error: unknown) => {
        if (response.headersSent) {
          // Cut off: whoever reads sees that it is not whole.
          response.destroy();
          return;
        }
        response.writeHead(503, TEXT);
        response.end(`${error instanceof Error ? error.message : String(error)}\n`);
      })
      .finally(() => {
        isBusy = false;
      });
  };
}

const TEXT = { "content-type": "text/plain; charset=utf-8" };

interface Memory {
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
}

/** Programs from before this level would show what is remembered as a queue. */
const LEVEL = 2;

async function remember(
  { engine, settings }: Memory,
  said: URLSearchParams,
  response: NodeResponse,
): Promise<void> {
  try {
    if ((engine.replica(CATALOGUE)?.machine.level ?? 1) < LEVEL) {
      const advice = "once all nodes are updated, kqueuey cluster upgrade lets it";
      throw new KQueueyError("UNSUPPORTED", `this cluster remembers no backups yet: ${advice}`);
    }
    await rememberBackup(settings, said);
    response.writeHead(204);
    response.end();
  } catch (error) {
    const { code, message } = KQueueyError.from(error);
    response.writeHead(ERRORS[code].http, TEXT);
    response.end(`${message}\n`);
  }
}

async function writeBackup(
  engine: NodeEngine,
  { from, withKeys }: { readonly from: number; readonly withKeys: boolean },
  response: NodeResponse,
): Promise<void> {
  await hasApplied(engine, from, response);
  const replica = engine.replica(CATALOGUE);
  if (replica === undefined) throw new Error("this node is starting");
  const madeAtMs = nodeClock.nowMs();
  let knownAt = 0;
  const snapshot = await inTurn<SnapshotSender>(engine, (done) => {
    const { appliedIndex, now } = replica.machine;
    knownAt = now;
    replica.snapshot(done, logIndex(Math.max(from, appliedIndex)));
  });
  const keys = withKeys ? keysKnownAt(replica.machine.finishedRequests(), knownAt) : undefined;
  const read = (number: number): Promise<Uint8Array> =>
    inTurn<Uint8Array>(engine, (done) => snapshot.readPiece(number, done));
  const touching = setInterval(() => void read(0).catch(() => undefined), TOUCH_EVERY_MS);
  try {
    const head = encodeBackupHead(snapshot.manifest, madeAtMs);
    const length =
      head.length + snapshot.bytes + 4 * snapshot.pieceCount + (keys ? bytesOfKeys(keys) : 0);
    const type = "application/octet-stream";
    response.writeHead(200, { "content-type": type, "content-length": length });
    await write(response, head);
    const pace = new Pace();
    for (let number = 0; number < snapshot.pieceCount; number++) {
      const piece = await read(number);
      await write(response, encodePieceLength(piece.length));
      await write(response, piece);
      await pace.after(piece.length);
    }
    for (const frame of keys ? encodeKeys(keys) : []) {
      await write(response, frame);
      await pace.after(frame.length);
    }
    response.end();
  } finally {
    clearInterval(touching);
    engine.inTurn(() => snapshot.release());
  }
}

/** Waits until the node has the log up to `from`: a state that it may never have is not asked for. */
async function hasApplied(engine: NodeEngine, from: number, response: NodeResponse): Promise<void> {
  const untilMs = nodeClock.monotonicMs() + BEHIND_MS_MAX;
  for (;;) {
    const applied = engine.replica(CATALOGUE)?.machine.appliedIndex ?? 0;
    if (applied >= from) return;
    if (response.destroyed) throw new Error("the reader is gone");
    if (nodeClock.monotonicMs() >= untilMs) {
      throw new Error(`this node has the log up to ${applied} and not to ${from}: ask another`);
    }
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
  }
}

/** Spreads reading over the time that it may take. */
class Pace {
  #aheadMs = 0;
  #atMs = nodeClock.monotonicMs();

  async after(bytes: number): Promise<void> {
    const nowMs = nodeClock.monotonicMs();
    this.#aheadMs = Math.max(0, this.#aheadMs - (nowMs - this.#atMs));
    this.#aheadMs += (bytes * 1_000) / BYTES_PER_SECOND;
    this.#atMs = nowMs;
    const waitMs = this.#aheadMs;
    if (waitMs >= 1) await new Promise((resolve) => setTimeout(resolve, waitMs));
  }
}

/** Replicas and what they give are to be asked in the engine's turns. */
function inTurn<T>(engine: NodeEngine, ask: (done: StoreDone<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const done = (result: StoreResult<T>): void => {
      if (result.ok) resolve(result.value);
      else reject(new Error(result.failure.message));
    };
    engine.inTurn(() => ask(done));
  });
}

/** Waits for a reader that is slower than the disk. */
function write(response: NodeResponse, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    const gone = (): void => {
      clearTimeout(still);
      reject(new Error("the reader is gone"));
    };
    const still = setTimeout(gone, STILL_MS_MAX);
    if (response.destroyed) {
      gone();
      return;
    }
    response.once("close", gone);
    response.write(bytes, () => {
      clearTimeout(still);
      response.off("close", gone);
      resolve();
    });
  });
}
