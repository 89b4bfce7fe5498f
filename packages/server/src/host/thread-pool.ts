/**
 * The size of libuv's thread pool, which runs file I/O, DNS lookups and compression. It has four threads unless the
 * environment overrides that. The size is needed to limit background I/O, so that the write-ahead log always finds a
 * free thread.
 */

const DEFAULT_THREADS = 4;

/** Returns the number of threads in the pool. */
export function threadPoolSize(): number {
  const size = Number(process.env["UV_THREADPOOL_SIZE"]);
  return Number.isInteger(size) && size > 0 ? Math.min(size, 1_024) : DEFAULT_THREADS;
}
