/** Waits for several concurrent operations. */

/** Waits for all promises and then throws the first error, so that nothing is still running when the caller resumes. */
export async function allSettledOrThrow(promises: readonly Promise<unknown>[]): Promise<void> {
  for (const settled of await Promise.allSettled(promises)) {
    if (settled.status === "rejected") throw settled.reason;
  }
}
