// Login and logout. `node/cli/src/web/logins.rs` describes the cookie and the key.

import { headers } from "./client";

const STORAGE_KEY = "session";

/** Redeems the link in the address bar, if there is one. Returns why that failed, or an empty string. */
export async function logIn(): Promise<string> {
  const secret = /^#login=(\w*)/.exec(location.hash)?.[1];
  if (secret === undefined) return "";
  history.replaceState(null, "", "/");
  const response = await fetch("/login", { method: "POST", headers, body: secret });
  if (!response.ok) return response.text();
  localStorage.setItem(STORAGE_KEY, await response.text());
  return "";
}

export async function logOut(): Promise<void> {
  localStorage.removeItem(STORAGE_KEY);
  await fetch("/logout", { method: "POST", headers }).finally(() => location.reload());
}

/** Uses the key of the most recent login in any tab. */
export function loadKey(): string {
  headers["x-twinrail-session"] = localStorage.getItem(STORAGE_KEY) ?? "";
  return headers["x-twinrail-session"];
}
