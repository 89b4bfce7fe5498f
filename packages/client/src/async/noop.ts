/** An empty callback. */
export function noop(): void {}
