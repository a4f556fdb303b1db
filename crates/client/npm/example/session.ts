// Stands in for the library of an identity provider. `serve.js` gives a token to anyone who asks.

/** A token is renewed when it has less than this many milliseconds left. */
const MARGIN_MS = 2_000;

interface Session {
  token: string;
  renewAt: number;
}

let session: Session | undefined;
let renewal: Promise<Session> | undefined;

export function presentUser(): string | null {
  return sessionStorage.getItem("user");
}

/** It fails offline, and the former user then stays signed in. */
export async function signIn(user: string): Promise<void> {
  const begun = await fetchSession(user);
  sessionStorage.setItem("user", user);
  session = begun;
}

export function signOut(): void {
  sessionStorage.removeItem("user");
  session = undefined;
}

export async function accessToken(): Promise<string> {
  if (session !== undefined && performance.now() < session.renewAt) return session.token;
  const user = presentUser();
  renewal ??= fetchSession(user).finally(() => {
    renewal = undefined;
  });
  const renewed = await renewal;
  if (user !== presentUser()) return accessToken();
  session = renewed;
  return renewed.token;
}

async function fetchSession(user: string | null): Promise<Session> {
  const response = user === null ? undefined : await fetch(`/token?${new URLSearchParams({ user })}`);
  if (!response?.ok) throw new Error("The session has ended.");
  const { token, lifetimeMs } = await response.json();
  return { token, renewAt: performance.now() + lifetimeMs - MARGIN_MS };
}
