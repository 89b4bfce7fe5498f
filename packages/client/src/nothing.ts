/** An empty callback. */
export function nothing(): void {}
