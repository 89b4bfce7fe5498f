/** The `Crc32` port implemented with Node's zlib. */
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";

/** Computes CRC-32 natively, at several GB per second. */
export const nodeCrc32: Crc32 = (bytes, seed = 0) => crc32(bytes, seed);
