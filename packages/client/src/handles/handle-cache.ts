/**
 * Gives each name one handle, because a handle orders its sends and `close()` must find it to flush them. The first
 * handles are kept for the life of the client. Any further one is held weakly, so that it is freed once the application
 * has dropped it and its calls have ended.
 */
import { CLIENT_CAPS } from "@kqueuey/contract";

/** The handles of one client's queues, or of its topics. */
export class HandleCache<Handle extends object> {
  readonly #create: (name: string) => Handle;
  readonly #kept = new Map<string, Handle>();
  readonly #weak = new Map<string, WeakRef<Handle>>();
  readonly #freed = new FinalizationRegistry<string>((name) => {
    // The name may already have a new handle.
    if (this.#weak.get(name)?.deref() === undefined) this.#weak.delete(name);
  });

  constructor(create: (name: string) => Handle) {
    this.#create = create;
  }

  /** Returns the handle of a name, which it creates if there is none. */
  get(name: string): Handle {
    const known = this.#kept.get(name) ?? this.#weak.get(name)?.deref();
    if (known !== undefined) return known;
    const handle = this.#create(name);
    if (CLIENT_CAPS.handles(this.#kept.size)) {
      this.#weak.set(name, new WeakRef(handle));
      this.#freed.register(handle, name);
    } else this.#kept.set(name, handle);
    return handle;
  }

  /** Returns every handle that may still have work. */
  all(): Handle[] {
    return [
      ...this.#kept.values(),
      ...[...this.#weak.values()].flatMap((ref) => ref.deref() ?? []),
    ];
  }
}
