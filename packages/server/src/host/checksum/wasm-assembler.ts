/**
 * Assembles the few WebAssembly instructions that the folded CRC needs. The module is built from this source at run
 * time, so the repository holds no binary and installing needs no compiler. The encodings are those of the chapter
 * "Binary Format" of the WebAssembly 2.0 specification.
 */

/** Encoded instructions, or another part of a module. */
export type Code = readonly number[];

/** A module with one function, which takes two 32-bit integers, and one 64 KiB page of memory. */
export interface Program {
  readonly run: (first: number, second: number) => void;
  readonly memory: { readonly buffer: ArrayBuffer };
}

/** TypeScript declares this global only for browsers. */
declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Program };
};

const MAGIC_AND_VERSION = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
const SECTION = { type: 1, function: 3, memory: 5, export: 7, code: 10 } as const;
const EXPORT_KIND = { function: 0, memory: 2 } as const;
const FUNCTION_TYPE = 0x60;
const I32 = 0x7f;
const NO_RESULT = 0x40;
const NO_MAXIMUM = 0;
const UNALIGNED = 0;
const VECTOR_PREFIX = 0xfd;
const END = 0x0b;

/** The instructions. As in the folded text format, each takes the code that computes its operands. */
export const op = {
  localGet: (local: number): Code => [0x20, local],
  localSet: (local: number, value: Code): Code => [...value, 0x21, local],
  i32Const: (value: number): Code => [0x41, ...leb128(value)],
  i32Add: (left: Code, right: Code): Code => [...left, ...right, 0x6a],
  i32LtU: (left: Code, right: Code): Code => [...left, ...right, 0x49],
  v128Load: (address: Code, offset: number): Code => [...address, ...memoryAccess(0x00, offset)],
  v128Store: (address: Code, offset: number, value: Code): Code => [
    ...address,
    ...value,
    ...memoryAccess(0x0b, offset),
  ],
  v128Xor: (left: Code, right: Code): Code => [...left, ...right, VECTOR_PREFIX, 0x51],
  loop: (...body: Code[]): Code => [0x03, NO_RESULT, ...body.flat(), END],
  /** Repeats the innermost loop if the condition holds. */
  brIf: (condition: Code): Code => [...condition, 0x0d, 0],
};

/**
 * Compiles a program whose function has this body. Locals 0 and 1 are its parameters, and local 2 starts at zero.
 * Throws if the runtime cannot run the program.
 */
export function compileProgram(body: Code): Program {
  const parameters = vector([[I32], [I32]]);
  const noResults = vector([]);
  const locals = vector([[1, I32]]);
  const binary = Uint8Array.from([
    ...MAGIC_AND_VERSION,
    ...section(SECTION.type, [[FUNCTION_TYPE, ...parameters, ...noResults]]),
    ...section(SECTION.function, [[0]]),
    ...section(SECTION.memory, [[NO_MAXIMUM, 1]]),
    ...section(SECTION.export, [
      [...name("run"), EXPORT_KIND.function, 0],
      [...name("memory"), EXPORT_KIND.memory, 0],
    ]),
    ...section(SECTION.code, [withLength([...locals, ...body, END])]),
  ]);
  return new WebAssembly.Instance(new WebAssembly.Module(binary)).exports;
}

function memoryAccess(opcode: number, offset: number): Code {
  return [VECTOR_PREFIX, opcode, UNALIGNED, ...leb128(offset)];
}

function section(id: number, items: readonly Code[]): Code {
  return [id, ...withLength(vector(items))];
}

function vector(items: readonly Code[]): Code {
  return [...leb128(items.length), ...items.flat()];
}

function name(text: string): Code {
  return withLength([...Buffer.from(text)]);
}

function withLength(bytes: Code): Code {
  return [...leb128(bytes.length), ...bytes];
}

/** Encodes a non-negative integer. The sign bit stays clear, so the result is valid as a signed and an unsigned one. */
function leb128(value: number): Code {
  return value < 0x40 ? [value] : [0x80 | (value & 0x7f), ...leb128(value >>> 7)];
}
