/**
 * The access key that the user signed in with. It is kept in `sessionStorage`, so that it survives a reload but not
 * the tab. Unlike a cookie, the browser never attaches it to a request, so other sites cannot make use of it.
 */
import { type AccessKey, isAccessKeyId, isAccessKeySecret, isRecord } from "@kqueuey/contract";
import { createStore, type Store } from "../store.ts";

const STORAGE_KEY = "kqueuey.accessKey";

/** Creates the store of the key. Setting it to undefined also removes the key from the browser's storage. */
export function createAccessKeyStore(): Store<AccessKey | undefined> {
  const store = createStore(read());
  store.subscribe(() => write(store.get()));
  // The Back button can restore an earlier page of the tab from memory, with its key and all that it had loaded.
  globalThis.window?.addEventListener("pageshow", ({ persisted }) => {
    if (!persisted || JSON.stringify(read()) === JSON.stringify(store.get())) return;
    document.body.replaceChildren();
    location.reload();
  });
  return store;
}

function write(key: AccessKey | undefined): void {
  try {
    if (key === undefined) sessionStorage.removeItem(STORAGE_KEY);
    else sessionStorage.setItem(STORAGE_KEY, JSON.stringify(key));
  } catch {
    // Storage is unavailable, so the sign-in lasts only until the page is reloaded.
  }
}

function read(): AccessKey | undefined {
  try {
    const stored: unknown = JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "null");
    if (!isRecord(stored)) return undefined;
    const { id, secret } = stored;
    if (typeof id !== "string" || typeof secret !== "string") return undefined;
    return isAccessKeyId(id) && isAccessKeySecret(secret) ? { id, secret } : undefined;
  } catch {
    return undefined;
  }
}
