// Stands in for the library of an identity provider. `serve.js` gives a token to anyone who asks.

/** A token is renewed when it has less than this many milliseconds left. */
const MARGIN_MS = 2_000;

let cached: { token: Promise<string>; renewAt: number } | undefined;

export function presentUser(): string | null {
  return sessionStorage.getItem("user");
}

export function signIn(user: string): void {
  sessionStorage.setItem("user", user);
  cached = undefined;
}

export function accessToken(): Promise<string> {
  if (cached !== undefined && performance.now() < cached.renewAt) return cached.token;
  const renewal = { token: fetchGrant().then(noteLifetime, noteFailure), renewAt: Number.POSITIVE_INFINITY };
  function noteLifetime({ token, lifetimeMs }: Grant): string {
    renewal.renewAt = performance.now() + lifetimeMs - MARGIN_MS;
    return token;
  }
  function noteFailure(error: unknown): never {
    renewal.renewAt = 0;
    throw error;
  }
  cached = renewal;
  return renewal.token;
}

interface Grant {
  token: string;
  lifetimeMs: number;
}

async function fetchGrant(): Promise<Grant> {
  const user = presentUser();
  const response = user === null ? undefined : await fetch(`/token?${new URLSearchParams({ user })}`);
  if (!response?.ok) throw new Error("Sign in to see the board.");
  return response.json();
}
