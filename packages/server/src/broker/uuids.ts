/** Makes random UUIDs (RFC 9562, version 4) from the bytes of the host port. */
import type { Host } from "../host/host-port.ts";

const UUID_BYTES = 16;
const UUIDS_PER_DRAW = 128;

/** Returns one UUID. */
export function randomUuid(host: Host): string {
  return formatUuid(drawDigits(host, 1), 0);
}

/** Returns a function that makes a UUID for each request. It draws bytes in batches, because each draw is slow. */
export function createUuidSource(host: Host): () => string {
  let digits = "";
  let at = 0;
  return () => {
    at += 2 * UUID_BYTES;
    if (at >= digits.length) {
      digits = drawDigits(host, UUIDS_PER_DRAW);
      at = 0;
    }
    return formatUuid(digits, at);
  };
}

/** Returns the hexadecimal digits of `count` UUIDs, with their version and variant bits set. */
function drawDigits(host: Host, count: number): string {
  const bytes = Buffer.from(host.randomBytes(count * UUID_BYTES));
  for (let at = 0; at < bytes.length; at += UUID_BYTES) {
    bytes[at + 6] = (bytes.readUInt8(at + 6) & 0x0f) | 0x40;
    bytes[at + 8] = (bytes.readUInt8(at + 8) & 0x3f) | 0x80;
  }
  return bytes.toString("hex");
}

function formatUuid(digits: string, at: number): string {
  const head = `${digits.slice(at, at + 8)}-${digits.slice(at + 8, at + 12)}-${digits.slice(at + 12, at + 16)}`;
  return `${head}-${digits.slice(at + 16, at + 20)}-${digits.slice(at + 20, at + 32)}`;
}
