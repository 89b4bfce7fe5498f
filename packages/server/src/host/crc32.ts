/** The `Crc32` port, implemented with Node's zlib. */
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";

/** Computes CRC-32 at several GB per second. */
export const nodeCrc32: Crc32 = crc32;
