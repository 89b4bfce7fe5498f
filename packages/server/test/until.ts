/** Lets a test wait for a condition instead of a fixed time. */

/** Checks `condition` on every iteration of the event loop until it holds. The test's timeout bounds the wait. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setImmediate(resolve));
}
