/** Lowers the caps of local caches and read-only searches, so that a short run fills them as years of use would. */
import { NODE_CAPS } from "@kqueuey/base";
import { CLIENT_CAPS } from "@kqueuey/contract";

const TABLES: readonly Record<string, (count: number) => boolean>[] = [CLIENT_CAPS, NODE_CAPS];

/** The features by which a run reports the caps that it has reached. */
export const CAP_FEATURES: readonly string[] = TABLES.flatMap(Object.keys).map(featureOf);

/** Sets every cap on this thread to `cap`, and returns the function that restores them. */
export function lowerCaps(cap: number, reached: Set<string>): () => void {
  const originals = TABLES.map((table) => ({ table, original: { ...table } }));
  for (const table of TABLES) {
    for (const name of Object.keys(table)) {
      table[name] = (count) => {
        if (count >= cap) reached.add(featureOf(name));
        return count >= cap;
      };
    }
  }
  return () => {
    for (const { table, original } of originals) Object.assign(table, original);
  };
}

/** Whether a text is the statement of a lookup by message id that it has given up. */
export function reportsPartialSearch(text: string | undefined): boolean {
  return text?.includes("was not searched completely") === true;
}

function featureOf(name: string): string {
  return `cap:${name}`;
}
