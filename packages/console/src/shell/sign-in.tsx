/** The sign-in page of a cluster that requires authentication. */
import { ACCESS_KEY_RULE, isAccessKeyId, isAccessKeySecret } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { type KeyRejection, keyRejection, rejectionOf, signIn } from "../api/clients.ts";
import { problemOf } from "../api/problem.ts";
import { Field, Form, textIn } from "../components/form.tsx";
import { useStore } from "../store.ts";
import { Logo } from "./logo.tsx";

const REJECTION_TEXTS: Readonly<Record<KeyRejection, string>> = {
  expired: "Your access key has expired. Ask an administrator for a new one.",
  invalid: "Your access key is no longer valid. It was revoked, or its secret has changed.",
};

/** Asks for the access key that all later calls use. */
export function SignIn(): ReactNode {
  const rejection = useStore(keyRejection);
  return (
    <main className="signin">
      <Logo />
      <h1>Sign in</h1>
      <p className="quiet">This cluster requires authentication. Sign in with an access key.</p>
      {rejection !== undefined && (
        <p className="field__error" role="alert">
          {REJECTION_TEXTS[rejection]}
        </p>
      )}
      <Form action="Sign in" onSubmit={submit}>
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

async function submit(form: FormData): Promise<string | undefined> {
  const id = textIn(form, "id").trim();
  const secret = textIn(form, "secret").trim();
  if (!isAccessKeyId(id) || !isAccessKeySecret(secret))
    return `An access key is ${ACCESS_KEY_RULE}.`;
  try {
    await signIn({ id, secret });
    return undefined;
  } catch (error) {
    const { kind, message } = problemOf(error);
    if (kind !== "sign-in") return `The access key could not be checked. ${message}`;
    return rejectionOf(error) === "expired"
      ? REJECTION_TEXTS.expired
      : "Invalid access key or secret.";
  }
}
