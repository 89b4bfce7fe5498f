/**
 * The wire format of repair requests and responses. Responses use the bulk channel because an entry may have 8 MiB.
 *
 *     entry   u8 1 · u53 serial · u53 index · u32 length · u32 CRC-32    requests the entry's data
 *     body    u8 2 · u53 serial · u53 index · u32 offset                 requests the body record at that offset
 *     data    u8 3 · u53 serial · the bytes
 *     none    u8 4 · u53 serial                                          the peer lacks it and does not need it
 *     lost    u8 5 · u53 serial                                          the peer lost it too, or lost all its data
 */
import { ByteReader, ByteWriter, logIndex } from "@kqueuey/base";
import type { RepairResponse, RepairTarget } from "@kqueuey/storage";

/** A repair request or its response. */
export type RepairMessage =
  | { readonly kind: "request"; readonly serial: number; readonly target: RepairTarget }
  | { readonly kind: "response"; readonly serial: number; readonly data: RepairResponse };

const ENTRY = 1;
const BODY = 2;
const DATA = 3;
const NONE = 4;
const LOST = 5;

/** Encodes a repair message. */
export function encodeRepairMessage(message: RepairMessage): Uint8Array {
  const writer = new ByteWriter();
  if (message.kind === "response") {
    const { data: found } = message;
    const data = found instanceof Uint8Array ? found : undefined;
    if (data !== undefined) writer.u8(DATA);
    else writer.u8(found === "lost" ? LOST : NONE);
    writer.u53(message.serial);
    if (data !== undefined) writer.raw(data);
    return writer.take();
  }
  const { target, serial } = message;
  writer.u8(target.kind === "entry" ? ENTRY : BODY);
  writer.u53(serial);
  writer.u53(target.entry);
  if (target.kind === "entry") {
    writer.u32(target.length);
    writer.u32(target.crc);
  } else writer.u32(target.offset);
  return writer.take();
}

/** Decodes a message, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeRepairMessage(bytes: Uint8Array): RepairMessage | undefined {
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  const serial = reader.u53();
  if (kind === DATA) {
    const data = reader.raw(reader.remaining);
    return reader.ok ? { kind: "response", serial, data } : undefined;
  }
  let message: RepairMessage | undefined;
  if (kind === NONE) message = { kind: "response", serial, data: undefined };
  else if (kind === LOST) message = { kind: "response", serial, data: "lost" };
  else if (kind === ENTRY || kind === BODY) {
    message = { kind: "request", serial, target: readWanted(reader, kind) };
  }
  return reader.ok && reader.remaining === 0 ? message : undefined;
}

function readWanted(reader: ByteReader, kind: typeof ENTRY | typeof BODY): RepairTarget {
  const entry = logIndex(reader.u53());
  if (kind === BODY) return { kind: "body", entry, offset: reader.u32() };
  return { kind: "entry", entry, length: reader.u32(), crc: reader.u32() };
}
