/** Type declarations for notices.mjs. */
import type { Metafile } from "esbuild";

/** Returns one text with the licence of every library among the inputs of an esbuild metafile. */
export function noticesOf(metafile: Metafile): string;
/** Returns the libraries in a text from `noticesOf`. */
export function librariesIn(notices: string): { name: string; version: string; license: string }[];
