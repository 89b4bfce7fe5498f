/** The `Crc32` port, implemented with Node's zlib and, where that is faster for long inputs, with the folded CRC. */
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";
import { chooseCrc32 } from "./checksum/choose-crc32.ts";
import { createFoldedCrc32, FOLDED_BYTES_MIN } from "./checksum/folded-crc32.ts";

/** The implementation for long inputs. It is chosen at the first such input, so that other processes pay nothing. */
let longCrc32: Crc32 | undefined;

/** Computes CRC-32 at several GB per second. */
export const nodeCrc32: Crc32 = (bytes, seed = 0) => {
  if (bytes.length < FOLDED_BYTES_MIN) return crc32(bytes, seed);
  longCrc32 ??= chooseCrc32(crc32, createFoldedCrc32, () => performance.now());
  return longCrc32(bytes, seed);
};
