/**
 * Computes the same CRC-32 as zlib with WebAssembly SIMD, which is faster where zlib uses no CRC instructions.
 *
 * A CRC is the remainder of a polynomial division, so adding a multiple of the CRC polynomial to the input does not
 * change it. One such multiple is x^300 + x^155 + x^117 + x^89 + 1, on which the Chorba algorithm is also based.
 * Squaring it doubles every exponent, so the exponents may count bytes instead of bits. A byte can therefore be
 * *folded*: it is replaced by zero, and XORed into the bytes 145, 183, 211 and 300 places later. Once all bytes but the
 * last 300 (the *tail*) are folded, the input consists of leading zeroes and the tail, and zlib needs to read only the
 * tail.
 *
 * The input passes through the module's memory in chunks, each preceded by the last 300 folded bytes:
 *
 *     history | chunk | unused | tail
 */
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";
import { type Code, compileProgram, op } from "./wasm-assembler.ts";

/** The shortest input of the folded CRC. For shorter ones, its fixed cost outweighs its gain. */
export const FOLDED_BYTES_MIN = 4_096;

const TAIL_BYTES = 300;
/** A byte receives the bytes at these offsets within the 300 bytes before it. */
const SOURCE_OFFSETS = [0, 89, 117, 155];
const VECTOR_BYTES = 16;
/** One iteration of the loop handles this many bytes, so the loop may overrun its end by less than that. */
const STEP_BYTES = 16 * VECTOR_BYTES;
/** A chunk fits into the processor's first-level cache. */
const CHUNK_BYTES = 16_384;
const CHUNK_AT = 8_192;
const HISTORY_AT = CHUNK_AT - TAIL_BYTES;
const TAIL_AT = 32_768;
/** zlib inverts its seed, so this one starts the division at zero, as the leading zeroes require. */
const ZERO_SEED = 0xffff_ffff;

/**
 * Returns a CRC-32 function for inputs of at least `FOLDED_BYTES_MIN` bytes. Throws if the runtime has no WebAssembly,
 * no SIMD, or too little address space.
 */
export function createFoldedCrc32(): Crc32 {
  const program = compileProgram(foldLoop());
  const fold = program.run;
  const memory = new Uint8Array(program.memory.buffer);
  const view = new DataView(program.memory.buffer);
  const tail = memory.subarray(TAIL_AT, TAIL_AT + TAIL_BYTES);
  return ({ buffer, byteOffset, length }, seed = 0) => {
    const foldedBytes = length - TAIL_BYTES;
    memory.fill(0, HISTORY_AT, CHUNK_AT);
    // This XORs the seed into the input's first four bytes, which alone receive the first four bytes of the history.
    view.setInt32(HISTORY_AT, ~seed, true);
    for (let at = 0; at < foldedBytes; at += CHUNK_BYTES) {
      const bytes = Math.min(CHUNK_BYTES, foldedBytes - at);
      memory.set(new Uint8Array(buffer, byteOffset + at, bytes), CHUNK_AT);
      fold(CHUNK_AT, bytes);
      memory.copyWithin(HISTORY_AT, HISTORY_AT + bytes, CHUNK_AT + bytes);
    }
    // The tail receives the folded bytes but is not folded itself, so zeroes take its place after the history.
    memory.fill(0, CHUNK_AT, CHUNK_AT + TAIL_BYTES);
    tail.set(new Uint8Array(buffer, byteOffset + foldedBytes, TAIL_BYTES));
    fold(TAIL_AT, TAIL_BYTES);
    return crc32(tail, ZERO_SEED);
  };
}

/**
 * Returns the code of `fold(target, length)`, which does the following with vectors:
 *
 *     for (at = 0; at < length; at++)
 *       for (source of SOURCE_OFFSETS) memory[target + at] ^= memory[HISTORY_AT + source + at]
 */
function foldLoop(): Code {
  const local = { target: 0, length: 1, at: 2 };
  const target = op.localGet(local.target);
  const at = op.localGet(local.at);
  const stores: Code[] = [];
  for (let offset = 0; offset < STEP_BYTES; offset += VECTOR_BYTES) {
    let sum = op.v128Load(target, offset);
    for (const source of SOURCE_OFFSETS) {
      sum = op.v128Xor(sum, op.v128Load(at, HISTORY_AT + source + offset));
    }
    stores.push(op.v128Store(target, offset, sum));
  }
  return op.loop(
    ...stores,
    op.localSet(local.target, op.i32Add(target, op.i32Const(STEP_BYTES))),
    op.localSet(local.at, op.i32Add(at, op.i32Const(STEP_BYTES))),
    op.brIf(op.i32LtU(at, op.localGet(local.length))),
  );
}
