/** Decodes the flags of the leases in a command. */

import type { ByteReader } from "@kqueuey/base";

/** Reads a number of leases, and returns for each whether it is a claim or a crash. */
export function readFlags(reader: ByteReader): boolean[] {
  const word = reader.u16();
  return Array.from({ length: word % 0x1000 }, () => word >= 0x1000 && reader.u8() === 1);
}
