/**
 * The messages of the hot path between an edge and its node. They wrap the encodings that nodes use for forwarded
 * requests and their replies:
 *
 *     call:     u53 serial · u16 group · u8 flags · [u53 precondition] · [ticket] · request
 *     ticket:   u53 number · u8 method · u53 bytes · text queue · text principal · [text secret] · [text from]
 *               · [text call id]
 *     reply:    u53 serial · u8 flags · reply
 *     clocks:   u53 machine time in µs · u48 wall-clock time · per group: u32 group · u48 cluster time
 *     cancel, released: u53 serial
 */
import type { ByteReader, ByteWriter, ClusterTimeMs, GroupId } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import {
  decodeReply,
  decodeRequest,
  type EngineReply,
  type EngineRequest,
  type Granted,
  type NodeEngine,
  undoGrantCommand,
  writeReply,
  writeRequest,
} from "@kqueuey/replica";
import { MESSAGE_OPERATIONS, type MessageOperation } from "../broker/operations.ts";
import type { RemoteCaller } from "./protocol.ts";

/** Describes the broker call that an engine request belongs to, so that the node can authorize and throttle it. */
export interface Ticket extends RemoteCaller {
  /** Identifies the broker call among those of its edge. */
  readonly number: number;
  /** True for the first request of the call, with which the node admits the whole call. */
  readonly isOpening: boolean;
  readonly method: MessageOperation;
  readonly queue: string;
  /** The bytes that the call counts against the rate limit. */
  readonly bytes: number;
  /** True if the caller gave a request id and stated that the call is not a retry. */
  readonly isFirstTry: boolean;
  readonly callId: string | undefined;
}

/** An engine request of an edge. Only the command that undoes a grant has no ticket. */
export interface CallFrame {
  readonly serial: number;
  readonly group: GroupId;
  readonly ticket: Ticket | undefined;
  readonly request: EngineRequest;
}

/** The engine's reply. If `isHeld`, its bodies count against the response budget until the edge releases them. */
export interface ReplyFrame {
  readonly serial: number;
  readonly reply: EngineReply;
  readonly isHeld: boolean;
  /** Whether the caller has a rate limit, so that the edge must report the leases that the call ends or renews. */
  readonly isRateLimited?: boolean;
}

const CALL = {
  precondition: 1,
  ticket: 2,
  opening: 4,
  firstTry: 8,
  encrypted: 16,
  secret: 32,
  from: 64,
  callId: 128,
} as const;
/** Two of these flags carry properties that the reply's own encoding omits, because they are local to a node. */
const REPLY = { held: 1, checked: 2, resent: 4, rateLimited: 8 } as const;

/** Encodes a call. */
export function writeCall(writer: ByteWriter, { serial, group, ticket, request }: CallFrame): void {
  const precondition = "precondition" in request ? request.precondition : undefined;
  writer.u53(serial);
  writer.u16(group);
  writer.u8((precondition === undefined ? 0 : CALL.precondition) | flagsOf(ticket));
  if (precondition !== undefined) writer.u53(precondition);
  if (ticket !== undefined) {
    writer.u53(ticket.number);
    writer.u8(MESSAGE_OPERATIONS.indexOf(ticket.method));
    writer.u53(ticket.bytes);
    writer.text(ticket.queue);
    writer.text(ticket.principal);
    if (ticket.secret !== undefined) writer.text(ticket.secret);
    if (ticket.from !== undefined) writer.text(ticket.from);
    if (ticket.callId !== undefined) writer.text(ticket.callId);
  }
  writeRequest(writer, request);
}

function flagsOf(ticket: Ticket | undefined): number {
  if (ticket === undefined) return 0;
  return (
    CALL.ticket |
    (ticket.isOpening ? CALL.opening : 0) |
    (ticket.isFirstTry ? CALL.firstTry : 0) |
    (ticket.isEncrypted === true ? CALL.encrypted : 0) |
    (ticket.secret === undefined ? 0 : CALL.secret) |
    (ticket.from === undefined ? 0 : CALL.from) |
    (ticket.callId === undefined ? 0 : CALL.callId)
  );
}

/** Decodes a call, which shares memory with `reader`. Returns undefined if it is malformed. */
export function readCall(reader: ByteReader): CallFrame | undefined {
  const serial = reader.u53();
  const group = groupId(reader.u16());
  const flags = reader.u8();
  const precondition = (flags & CALL.precondition) === 0 ? undefined : reader.u53();
  const ticket = (flags & CALL.ticket) === 0 ? undefined : readTicket(reader, flags);
  const request = decodeRequest(reader.raw(reader.remaining), precondition);
  return reader.ok && request !== undefined ? { serial, group, ticket, request } : undefined;
}

function readTicket(reader: ByteReader, flags: number): Ticket | undefined {
  const number = reader.u53();
  const method = MESSAGE_OPERATIONS[reader.u8()];
  if (method === undefined) {
    reader.fail();
    return undefined;
  }
  return {
    number,
    method,
    bytes: reader.u53(),
    queue: reader.text(),
    principal: reader.text(),
    secret: (flags & CALL.secret) === 0 ? undefined : reader.text(),
    from: (flags & CALL.from) === 0 ? undefined : reader.text(),
    callId: (flags & CALL.callId) === 0 ? undefined : reader.text(),
    isOpening: (flags & CALL.opening) !== 0,
    isFirstTry: (flags & CALL.firstTry) !== 0,
    isEncrypted: (flags & CALL.encrypted) !== 0,
  };
}

/** Encodes a reply. */
export function writeReplyFrame(writer: ByteWriter, frame: ReplyFrame): void {
  const { serial, reply, isHeld, isRateLimited } = frame;
  writer.u53(serial);
  writer.u8(
    (isHeld ? REPLY.held : 0) |
      (isRateLimited === true ? REPLY.rateLimited : 0) |
      (reply.kind === "granted" && reply.checked ? REPLY.checked : 0) |
      (reply.kind === "outcome" && reply.wasResent === true ? REPLY.resent : 0),
  );
  writeReply(writer, reply);
}

/** Decodes a reply, which shares memory with `reader`. Returns undefined if it is malformed. */
export function readReplyFrame(reader: ByteReader): ReplyFrame | undefined {
  const serial = reader.u53();
  const flags = reader.u8();
  let reply = decodeReply(reader);
  if (reply?.kind === "granted" && (flags & REPLY.checked) !== 0) {
    reply = { ...reply, checked: true };
  } else if (reply?.kind === "outcome" && (flags & REPLY.resent) !== 0) {
    reply = { wasResent: true, ...reply };
  }
  const isRateLimited = (flags & REPLY.rateLimited) !== 0;
  return reply && { serial, reply, isHeld: (flags & REPLY.held) !== 0, isRateLimited };
}

/** The clocks that all processes of a machine share. The monotonic clock of a `Host` starts with its process. */
export interface MachineClocks {
  monotonicMicros(): number;
  wallMs(): number;
}

/** The clocks of this machine. */
export const machineClocks: MachineClocks = {
  monotonicMicros: () => Number(process.hrtime.bigint() / 1_000n),
  wallMs: () => Date.now(),
};

/** Encodes the cluster time of each group. `timeOf` is called after the time of the message has been fixed. */
export function writeClocks(
  writer: ByteWriter,
  machine: MachineClocks,
  groups: readonly GroupId[],
  timeOf: (group: GroupId) => ClusterTimeMs | undefined,
): void {
  writer.u53(machine.monotonicMicros());
  writer.u48(machine.wallMs());
  for (const group of groups) {
    const time = timeOf(group);
    if (time === undefined) continue;
    writer.u32(group);
    writer.u48(time);
  }
}

/**
 * Returns the cluster time of each group as of now. The message may have waited in the pipe while this process was
 * paused, so its age is added. The monotonic clock, which all processes of a machine share, stops while the machine is
 * suspended, and the wall clock can be set back. The greater of their two ages is therefore used.
 */
export function readClocks(reader: ByteReader, machine: MachineClocks): Map<GroupId, number> {
  const ageMs = Math.max(
    (machine.monotonicMicros() - reader.u53()) / 1_000,
    machine.wallMs() - reader.u48(),
  );
  const times = new Map<GroupId, number>();
  while (reader.ok && reader.remaining > 0) times.set(groupId(reader.u32()), reader.u48() + ageMs);
  return times;
}

/**
 * Undoes a grant that no client will see, unless an earlier attempt of the receive may have delivered it. `called` is
 * the group to which the receive was addressed.
 */
export function undoGrant(
  engine: Pick<NodeEngine, "call" | "released">,
  called: GroupId,
  { grant, records, group = called }: Granted,
): void {
  engine.released(records);
  if (grant.count === 0 || grant.replayed) return;
  engine.call(group, { kind: "command", command: undoGrantCommand(grant) }, () => undefined);
}
