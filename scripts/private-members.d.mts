/** Type declarations for private-members.mjs. */
import type { Plugin } from "rolldown";
import type { parseAst } from "rolldown/parseAst";

/** Returns the Rolldown plugin. */
export function privateMembers(): Plugin;
/** Rewrites a module, given its ESTree. */
export function lowerPrivateMembers(code: string, program: ReturnType<typeof parseAst>): string;
