/**
 * Adds range assertions to the methods of `ByteWriter` that would otherwise truncate their value. Hot paths call them
 * several times per message and depend on their being inlined, so production code runs without the assertions.
 */
import { AssertionError } from "./assert.ts";
import { ByteWriter } from "./bytes.ts";

const WIDTHS = [
  ["u8", 8],
  ["u16", 16],
  ["u32", 32],
  ["setU16", 16],
  ["setU32", 32],
] as const;

/** The value is the last argument of each method. */
type Write = (this: ByteWriter, first: number, second?: number) => void;

let isInstalled = false;

/** Makes every writer in this thread throw if a value does not fit its field. Further calls do nothing. */
export function assertWriterRanges(): void {
  if (isInstalled) return;
  isInstalled = true;
  for (const [name, bits] of WIDTHS) {
    const write: ByteWriter["setU32"] = ByteWriter.prototype[name];
    const end = 2 ** bits;
    const checked: Write = function (first, second) {
      const value = second ?? first;
      if (!(value >= 0 && value < end)) throw new AssertionError(`${name} out of range: ${value}`);
      write.call(this, first, value);
    };
    ByteWriter.prototype[name] = checked;
  }
}
