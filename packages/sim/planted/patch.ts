/** Applies the text substitutions of a planted bug to source code. */
import type { Patch } from "./bug.ts";

/** A patch that no longer applies to the source. The planted bug must be updated. */
export class StalePatch extends Error {
  override readonly name = "StalePatch";
}

/** Returns the source with every patch applied. Throws `StalePatch` unless each text occurs exactly once. */
export function applyPatches(source: string, patches: readonly Patch[]): string {
  let text = source;
  for (const { file, find, replace } of patches) {
    const at = text.indexOf(find);
    if (at < 0) throw new StalePatch(`${file} no longer contains "${firstLine(find)}"`);
    if (text.includes(find, at + 1)) {
      throw new StalePatch(`${file} contains "${firstLine(find)}" more than once`);
    }
    text = text.slice(0, at) + replace + text.slice(at + find.length);
  }
  return text;
}

function firstLine(text: string): string {
  return text.trim().split("\n")[0] ?? "";
}
