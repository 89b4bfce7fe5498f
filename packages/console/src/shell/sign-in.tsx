/** The sign-in page of a cluster that requires authentication. */
import { ACCESS_KEY_RULE, isAccessKeyId, isAccessKeySecret } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { accessKey, clusterApi, hasKeyExpired } from "../api/clients.ts";
import { problemOf } from "../api/problem.ts";
import { Field, Form, textIn } from "../components/form.tsx";
import { useStore } from "../store.ts";
import { Logo } from "./logo.tsx";

/** Asks for the access key that all later calls use. */
export function SignIn(): ReactNode {
  const hasExpired = useStore(hasKeyExpired);
  return (
    <main className="signin">
      <Logo />
      <h1>Sign in</h1>
      <p className="quiet">This cluster requires authentication. Sign in with an access key.</p>
      {hasExpired && (
        <p className="field__error" role="alert">
          Your access key has expired. Ask an administrator for a new one.
        </p>
      )}
      <Form action="Sign in" onSubmit={signIn}>
        <Field label="Access key id">
          <input name="id" autoComplete="username" spellCheck={false} autoCapitalize="none" />
        </Field>
        <Field label="Secret">
          <input name="secret" type="password" autoComplete="current-password" />
        </Field>
      </Form>
      <p className="signin__note">
        This browser tab keeps the key until you sign out or close the tab.
      </p>
    </main>
  );
}

async function signIn(form: FormData): Promise<string | undefined> {
  const id = textIn(form, "id");
  const secret = textIn(form, "secret");
  if (!isAccessKeyId(id) || !isAccessKeySecret(secret))
    return `An access key is ${ACCESS_KEY_RULE}.`;
  accessKey.set({ id, secret });
  try {
    await clusterApi.status({});
  } catch (error) {
    // An expiry has its own message. Errors that are not about the key are reported by the pages, now mounted.
    if (problemOf(error).kind !== "sign-in" || hasKeyExpired.get()) return undefined;
    return "Invalid access key or secret.";
  }
  return undefined;
}
