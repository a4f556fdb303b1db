// Notices when the `token` function begins to return the tokens of another user, who may belong to another tenant.

import type { TokenFunction } from "./nodes.js";

/** The claims that differ between two JWTs of one user: the standard ones, and those of Microsoft Entra. */
const VOLATILE_CLAIMS = ["at_hash", "auth_time", "exp", "iat", "jti", "nbf", "nonce", "aio", "rh", "uti"];

/** The claims of a JWT, each as JSON. Any other token is its own only claim. */
type Claims = Map<string, string>;

/** Wraps a `token` function. `onChange` is called before the first token of another user is used. */
export function watchingUser(token: TokenFunction, onChange: () => void): () => Promise<string> {
  let user: Claims | undefined;
  return async () => {
    const first = await token();
    user ??= claimsOf(first);
    if (differences(user, claimsOf(first)).length === 0) return first;
    // A claim that differs at each call does not identify the user, and would reload the page's data without end.
    const second = await token();
    const unstable = differences(claimsOf(first), claimsOf(second));
    if (differences(user, claimsOf(second)).some((name) => !unstable.includes(name))) {
      user = claimsOf(second);
      onChange();
    }
    return second;
  };
}

function claimsOf(token: string): Claims {
  try {
    const payload = (token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/");
    const claims = Object.entries(JSON.parse(atob(payload)));
    return new Map(claims.map(([name, value]) => [name, JSON.stringify(value)]));
  } catch {
    return new Map([["token", token]]);
  }
}

function differences(one: Claims, other: Claims): string[] {
  const names = [...one.keys(), ...other.keys()];
  return names.filter((name) => one.get(name) !== other.get(name) && !VOLATILE_CLAIMS.includes(name));
}
