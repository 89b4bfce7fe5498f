/**
 * Encodes and verifies receipt handles: the authenticated strings with which a consumer acknowledges, extends or
 * releases a message. All handles of one grant (the leases that one receive creates) share one MAC.
 */
import type { GroupId } from "@kqueuey/base";
import { groupId } from "@kqueuey/base";
import type { FencingToken, QueueId, Sequence } from "../ids.ts";
import { fencingToken, queueId, sequence } from "../ids.ts";

/** A decoded receipt: one lease and the grant it belongs to. A grant is the range of tokens issued by one receive. */
export interface Receipt {
  readonly group: GroupId;
  readonly queueId: QueueId;
  readonly sequence: Sequence;
  readonly token: FencingToken;
  readonly grantFirst: FencingToken;
  /** 1 to 1,000. `token` lies between `grantFirst` and `grantFirst + grantCount - 1`. */
  readonly grantCount: number;
}

/** A keyed MAC of at least 16 bytes, such as HMAC-SHA256 under the cluster secret. Only the first 16 are used. */
export type Mac = (bytes: Uint8Array) => Uint8Array;

/** The result of `decodeReceipt`. */
export type ReceiptDecode =
  { readonly ok: true; readonly receipt: Receipt } | { readonly ok: false };

const VERSION = 1;
const MAC_BYTES = 16;
/** The size of an encoded grant, which is what a MAC covers. */
export const GRANT_BYTES: number = 1 + 2 + 6 + 6 + 2;
const RECEIPT_BYTES = GRANT_BYTES + 6 + 2 + MAC_BYTES;
/** Longer receipt handles are rejected without being decoded. */
export const RECEIPT_TEXT_MAX = 200;

/** The fields that the MAC covers. All receipts of a grant share one MAC. */
export interface Grant {
  readonly group: GroupId;
  readonly queueId: QueueId;
  readonly grantFirst: FencingToken;
  readonly grantCount: number;
}

/**
 * A codec for unpadded base64url, which the host can replace with a faster one or with one for another alphabet.
 * `decode` returns undefined for invalid input.
 */
export interface Base64Url {
  /** `bytes` is only valid during the call. */
  encode(bytes: Uint8Array): string;
  decode(text: string): Uint8Array | undefined;
}

/** Computes the 16-byte MAC that all receipts of `grant` carry. */
export function grantMac(grant: Grant, mac: Mac): Uint8Array {
  const bytes = new Uint8Array(GRANT_BYTES);
  writeGrant(bytes, grant);
  return mac(bytes).slice(0, MAC_BYTES);
}

/** The handle being built. Sharing the buffer is safe because it is converted to text synchronously. */
const scratch = new Uint8Array(RECEIPT_BYTES);

/**
 * Returns the receipt handles of a grant's first `count` messages, in order. By default, each is 55 characters of
 * base64url. `mac16` is the result of `grantMac`.
 */
export function encodeGrantReceipts(
  grant: Grant,
  messages: {
    readonly count: number;
    readonly sequences: Float64Array;
    readonly tokens: Float64Array;
  },
  tools: { readonly mac16: Uint8Array; readonly base64?: Base64Url },
): string[] {
  writeGrant(scratch, grant);
  scratch.set(tools.mac16, GRANT_BYTES + 8);
  const base64 = tools.base64 ?? BASE64_URL;
  const handles: string[] = [];
  for (let i = 0; i < messages.count; i++) {
    const offset = (messages.tokens[i] ?? 0) - grant.grantFirst;
    writePart(scratch, GRANT_BYTES, messages.sequences[i] ?? 0, offset);
    handles.push(base64.encode(scratch));
  }
  return handles;
}

/** The size of one message's part of packed receipts: its sequence number (6) and its token offset in the grant (2). */
export const RECEIPT_PART_BYTES = 8;

/** Returns the sequence number in the part that starts at offset `at`. */
export function sequenceOfPart(parts: Uint8Array, at: number): number {
  const low = (readU16(parts, at) | (readU16(parts, at + 2) << 16)) >>> 0;
  return low + readU16(parts, at + 4) * 0x1_0000_0000;
}

/** Returns the token offset in the part that starts at offset `at`. */
export function tokenOffsetOfPart(parts: Uint8Array, at: number): number {
  return readU16(parts, at + 6);
}

/**
 * Encodes the receipts of a grant in packed form. The handle of one message is the base64url encoding of `head`, the
 * message's 8 bytes of `parts`, and the grant's MAC.
 */
export function packReceipts(
  grant: Grant,
  messages: {
    readonly count: number;
    readonly sequences: Float64Array;
    readonly tokens: Float64Array;
  },
): { readonly head: Uint8Array; readonly parts: Uint8Array } {
  const head = new Uint8Array(GRANT_BYTES);
  writeGrant(head, grant);
  const parts = new Uint8Array(messages.count * RECEIPT_PART_BYTES);
  for (let i = 0; i < messages.count; i++) {
    const offset = (messages.tokens[i] ?? 0) - grant.grantFirst;
    writePart(parts, i * RECEIPT_PART_BYTES, messages.sequences[i] ?? 0, offset);
  }
  return { head, parts };
}

/** The result of `decodeReceiptRun`: the grant to which valid packed receipts belong. */
export type ReceiptRunDecode =
  { readonly ok: true; readonly grant: Grant } | { readonly ok: false };

/** Verifies packed receipts. Fails if the MAC is wrong or any part is invalid. Never throws. */
export function decodeReceiptRun(
  run: { readonly head: Uint8Array; readonly parts: Uint8Array; readonly tail: Uint8Array },
  mac: Mac,
): ReceiptRunDecode {
  const { head, parts, tail } = run;
  if (head.length !== GRANT_BYTES || tail.length !== MAC_BYTES) return INVALID;
  if (parts.length % RECEIPT_PART_BYTES !== 0) return INVALID;
  const grant = readGrant(head, tail, mac);
  if (grant === undefined) return INVALID;
  for (let at = 0; at < parts.length; at += RECEIPT_PART_BYTES) {
    if (sequenceOfPart(parts, at) === 0) return INVALID;
    if (tokenOffsetOfPart(parts, at) >= grant.grantCount) return INVALID;
  }
  return { ok: true, grant };
}

/** Decodes the grant in `head` if `tail` is its MAC. */
function readGrant(head: Uint8Array, tail: Uint8Array, mac: Mac): Grant | undefined {
  const group = readNumber(head, 1, 2);
  const queue = readNumber(head, 3, 6);
  const grantFirst = readNumber(head, 9, 6);
  const grantCount = readNumber(head, 15, 2);
  if (head[0] !== VERSION || queue === 0 || grantFirst === 0) return undefined;
  if (grantFirst + grantCount >= 0x1_0000_0000_0000) return undefined;
  const expected = mac(head);
  // Every byte is compared, so that the time taken does not show how much of a wrong MAC is correct.
  let difference = 0;
  for (let i = 0; i < MAC_BYTES; i++) difference |= (tail[i] ?? 0) ^ (expected[i] ?? -1);
  if (difference !== 0) return undefined;
  return {
    group: groupId(group),
    queueId: queueId(queue),
    grantFirst: fencingToken(grantFirst),
    grantCount,
  };
}

/** Decodes a receipt handle. Fails if it is malformed or its grant was not issued by this cluster. Never throws. */
export function decodeReceipt(
  text: string,
  mac: Mac,
  base64: Base64Url = BASE64_URL,
): ReceiptDecode {
  const bytes = text.length > RECEIPT_TEXT_MAX ? undefined : base64.decode(text);
  if (bytes === undefined || bytes.length !== RECEIPT_BYTES) return INVALID;
  const tail = bytes.subarray(GRANT_BYTES + 8);
  const grant = readGrant(bytes.subarray(0, GRANT_BYTES), tail, mac);
  const sequenceNumber = sequenceOfPart(bytes, GRANT_BYTES);
  const offset = tokenOffsetOfPart(bytes, GRANT_BYTES);
  if (grant === undefined || sequenceNumber === 0 || offset >= grant.grantCount) return INVALID;
  const { group, queueId, grantFirst, grantCount } = grant;
  const token = fencingToken(grantFirst + offset);
  return {
    ok: true,
    receipt: { group, queueId, sequence: sequence(sequenceNumber), token, grantFirst, grantCount },
  };
}

const INVALID: { readonly ok: false } = { ok: false };

function writeGrant(bytes: Uint8Array, grant: Grant): void {
  bytes[0] = VERSION;
  writeNumber(bytes, 1, { value: grant.group, bytes: 2 });
  writeNumber(bytes, 3, { value: grant.queueId, bytes: 6 });
  writeNumber(bytes, 9, { value: grant.grantFirst, bytes: 6 });
  writeNumber(bytes, 15, { value: grant.grantCount, bytes: 2 });
}

function writePart(bytes: Uint8Array, at: number, sequenceNumber: number, offset: number): void {
  writeU16(bytes, at, sequenceNumber);
  writeU16(bytes, at + 2, sequenceNumber >>> 16);
  writeU16(bytes, at + 4, sequenceNumber / 0x1_0000_0000);
  writeU16(bytes, at + 6, offset);
}

/** Writes the low 16 bits of the integer part of `value`. */
function writeU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value & 0xff;
  bytes[at + 1] = value >>> 8;
}

function readU16(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

/** Writes a little-endian integer. It avoids allocating a `DataView` because it is on the receive hot path. */
function writeNumber(
  bytes: Uint8Array,
  at: number,
  number: { readonly value: number; readonly bytes: number },
): void {
  let rest = number.value;
  for (let i = 0; i < number.bytes; i++) {
    bytes[at + i] = rest & 0xff;
    rest = Math.floor(rest / 0x100);
  }
}

function readNumber(bytes: Uint8Array, at: number, count: number): number {
  let value = 0;
  for (let i = count - 1; i >= 0; i--) value = value * 0x100 + (bytes[at + i] ?? 0);
  return value;
}

const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

function toBase64Url(bytes: Uint8Array): string {
  let text = "";
  let bits = 0;
  let held = 0;
  for (const byte of bytes) {
    bits = (bits << 8) | byte;
    held += 8;
    while (held >= 6) {
      held -= 6;
      text += ALPHABET[(bits >>> held) & 63] ?? "";
    }
    bits &= 0xff;
  }
  if (held > 0) text += ALPHABET[(bits << (6 - held)) & 63] ?? "";
  return text;
}

/**
 * Decodes strictly, rejecting padding, other characters and non-zero trailing bits, so that a receipt has one text
 * form.
 */
function fromBase64Url(text: string): Uint8Array | undefined {
  if (text.length % 4 === 1) return undefined;
  const bytes = new Uint8Array(Math.floor((text.length * 6) / 8));
  let bits = 0;
  let held = 0;
  let at = 0;
  for (const character of text) {
    const value = ALPHABET.indexOf(character);
    if (value < 0) return undefined;
    bits = ((bits << 6) | value) & 0xffff;
    held += 6;
    if (held >= 8) {
      held -= 8;
      bytes[at++] = (bits >>> held) & 0xff;
    }
  }
  return (bits & ((1 << held) - 1)) === 0 ? bytes : undefined;
}

/** The portable fallback for hosts that supply no faster codec. */
const BASE64_URL: Base64Url = { encode: toBase64Url, decode: fromBase64Url };
