/**
 * The wire format of link frames, which carry other frames over a slow link. They use the main channel, and are sent
 * only to peers with the feature `fragments`. See links/peer-links.ts.
 *
 *     fragment  u8 66 · u8 1 · u53 id · u8 destination · u32 length · u32 offset · bytes
 *     probe     u8 66 · u8 2 · u53 id
 *     echo      u8 66 · u8 3 · u53 id · u53 time of the probe's arrival · u32 stall before it, in ms
 *     spliced   u8 66 · u8 4 · u16 count · { u32 offset · u53 id } · bytes
 *     discard   u8 66 · u8 5 · u53 id
 */
import {
  ByteWriter,
  decodeWith,
  list,
  oneOf,
  raw,
  struct,
  u16,
  u32,
  u53,
  union,
} from "@kqueuey/base";

const LINK = 66;
const DESTINATIONS = ["main", "bulk", "staged"] as const;

/** What reassembled bytes are: a frame of one of the two channels, or a staged command. */
export type Destination = (typeof DESTINATIONS)[number];

/** The staged command that belongs at an offset of a spliced frame's bytes. */
export interface Splice {
  readonly offset: number;
  readonly id: number;
}

/** A message between the two ends of a link. */
export type LinkMessage =
  | {
      readonly kind: "fragment";
      readonly id: number;
      readonly destination: Destination;
      /** The total size of all fragments with this id. */
      readonly length: number;
      readonly offset: number;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: "probe"; readonly id: number }
  | {
      readonly kind: "echo";
      readonly id: number;
      readonly arrivedMs: number;
      readonly stallMs: number;
    }
  | { readonly kind: "spliced"; readonly splices: readonly Splice[]; readonly bytes: Uint8Array }
  | { readonly kind: "discard"; readonly id: number };

const MESSAGE = union<LinkMessage>({
  fragment: [
    1,
    { id: u53, destination: oneOf(DESTINATIONS), length: u32, offset: u32, bytes: raw() },
  ],
  // Asks for an echo, which shows that everything before the probe has left the link.
  probe: [2, { id: u53 }],
  echo: [3, { id: u53, arrivedMs: u53, stallMs: u32 }],
  // A Raft frame without the commands that the receiver already has.
  spliced: [4, { splices: list(u16, struct<Splice>({ offset: u32, id: u53 })), bytes: raw() }],
  // No frame will refer to this staged command.
  discard: [5, { id: u53 }],
});

/** The `bytes` of a message whose payload follows in further chunks, so that the payload is not copied. */
export const PAYLOAD_FOLLOWS: Uint8Array = new Uint8Array(0);

const writer = new ByteWriter();

/** Encodes a link frame. */
export function encodeLinkFrame(message: LinkMessage): Uint8Array {
  writer.truncate(0);
  writer.u8(LINK);
  MESSAGE.write(writer, message);
  return writer.take();
}

/** Returns true if the frame that starts with `bytes` is a link frame. */
export function isLinkFrame(bytes: Uint8Array): boolean {
  return bytes[0] === LINK;
}

/** Decodes a link frame, which shares memory with `bytes`. Returns undefined if they are malformed. */
export function decodeLinkFrame(bytes: Uint8Array): LinkMessage | undefined {
  return decodeWith(MESSAGE, bytes.subarray(1));
}
