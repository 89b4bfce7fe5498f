/** Keeps a weakly cached handle alive while a pending call or a received message refers to only one of its parts. */

const OWNER = Symbol("owner");

/** Prevents the garbage collection of `owner` for as long as one of `parts` is reachable. */
export function retainOwner(owner: object, ...parts: readonly object[]): void {
  for (const part of parts) Object.defineProperty(part, OWNER, { value: owner });
}
