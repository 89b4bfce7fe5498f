/** Emits a process warning for an error that has no listener, or that a listener itself threw. */

export function warn(error: unknown): void {
  const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
  process.emitWarning(text, "KQueueyWorkerWarning");
}
