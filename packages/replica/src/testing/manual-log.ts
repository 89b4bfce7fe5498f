/** Test fixtures that apply commands directly to a queue state machine, without Raft or storage. */
import {
  ByteWriter,
  type Crc32,
  clusterTime,
  encodeUtf8,
  type GroupId,
  groupId,
  logIndex,
  must,
  wallTime,
} from "@kqueuey/base";
import {
  type CreateQueueCommand,
  DEFAULT_ATTRIBUTES,
  EntryBuilder,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeRaiseLevel,
  encodeReceive,
  encodeReserveQueue,
  encodeSend,
  type GrantedOutcome,
  LEVEL_MIN,
  type MatchVector,
  NO_REQUEST_ID,
  type Outcome,
  type QueueId,
  QueueMachine,
} from "@kqueuey/queue";

/** A log to which a test writes entries directly. Each entry is applied immediately. */
export class ManualLog {
  readonly machine: QueueMachine;
  /** The cluster time of the next entry. */
  nowMs = 1_000;
  #index = 0;

  constructor(group: GroupId = groupId(0), level: number = LEVEL_MIN) {
    this.machine = new QueueMachine({ group });
    if (level > 1) this.write(raiseOf(level));
  }

  /** Applies one entry with these commands and returns their outcomes. An empty entry only advances time. */
  write(...commands: readonly Uint8Array[]): Outcome[] {
    const outcomes: Outcome[] = [];
    this.#index += 1;
    this.machine.apply(logIndex(this.#index), entryOf(commands, this.nowMs), {
      outcome: (_ordinal, outcome) => outcomes.push(outcome),
    });
    return outcomes;
  }

  /** Creates the next queue of group 0 together with its entry in the catalogue, which schedules need. */
  createListed(queueId: QueueId, name: string): void {
    const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
    const requestId = NO_REQUEST_ID;
    this.write(
      encoded(encodeReserveQueue, { requestId, name, group: groupId(0), ...settings }),
      creationOf(queueId, name),
      encoded(encodeConfirmQueue, { requestId, queueId }),
    );
  }

  /** Receives up to `limit` messages from the queue. */
  receive(queueId: QueueId, limit: number, claimsLastAttempts = false): GrantedOutcome {
    const command = encoded(encodeReceive, {
      requestId: NO_REQUEST_ID,
      queueId,
      limit,
      maxBytes: 1_000_000,
      claimsLastAttempts,
    });
    const outcome = must(this.write(command)[0], "an outcome");
    if (outcome.kind !== "granted")
      throw new Error(`expected a grant, but the outcome was ${outcome.kind}`);
    return outcome;
  }
}

/** Encodes the command that raises a group to a feature level. */
export function raiseOf(level: number = LEVEL_MIN): Uint8Array {
  return encoded(encodeRaiseLevel, { requestId: NO_REQUEST_ID, level });
}

/** Encodes one command into a new buffer. */
export function encoded<T>(
  encode: (writer: ByteWriter, command: T) => void,
  command: T,
): Uint8Array {
  const writer = new ByteWriter();
  encode(writer, command);
  return writer.take();
}

/** Encodes the data of an entry at this cluster time. */
export function entryOf(
  commands: readonly Uint8Array[],
  nowMs: number,
  matchVector?: MatchVector,
): Uint8Array {
  const builder = new EntryBuilder();
  for (const command of commands) builder.append(command, 1);
  return builder.finish({
    clusterTimeMs: clusterTime(nowMs),
    wallTimeMs: wallTime(nowMs),
    matchVector,
  });
}

/** Encodes a command that creates a queue with default attributes. */
export function creationOf(
  queueId: QueueId,
  name: string,
  changes: Partial<CreateQueueCommand> = {},
): Uint8Array {
  return encoded(encodeCreateQueue, {
    requestId: NO_REQUEST_ID,
    queueId,
    name,
    placement: 1,
    attributes: DEFAULT_ATTRIBUTES,
    extra: new Map(),
    tags: new Map(),
    ...changes,
  });
}

/** Encodes a send with these texts as bodies. A test that reads the bodies back must pass `crc32`. */
export function sendOf(
  queueId: QueueId,
  texts: readonly string[],
  how: { readonly delayMs?: number | undefined; readonly crc32?: Crc32 } = {},
): Uint8Array {
  const messages = texts.map((text) => ({
    sentAtMs: wallTime(1),
    bodyMd5: new Uint8Array(16),
    sender: "",
    traceHeader: undefined,
    attributes: [],
    body: encodeUtf8(text),
    delayMs: how.delayMs,
  }));
  const writer = new ByteWriter();
  encodeSend(writer, { requestId: NO_REQUEST_ID, queueId, messages }, how.crc32 ?? (() => 0));
  return writer.take();
}
