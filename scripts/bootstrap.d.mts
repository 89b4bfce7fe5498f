/** Type declarations for bootstrap.mjs, which must be plain JavaScript. */

/** The folder of the root package.json. */
export const ROOT: string;
/** True when node_modules of `root` holds what its package-lock.json asks for. */
export function isInstalled(root: string): boolean;
/** Whether the build tools support a Node version such as `22.12.0`. */
export function canBuildOn(version: string): boolean;
