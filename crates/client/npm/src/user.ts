// Notices when the `token` function begins to return the tokens of another user, who may belong to another tenant.

import type { TokenFunction } from "./nodes.js";

/** The claims that differ between two JWTs of one user: the standard ones, and those of Microsoft Entra. */
const VOLATILE_CLAIMS = new Set(["at_hash", "auth_time", "exp", "iat", "jti", "nbf", "nonce", "aio", "rh", "uti"]);

/** Wraps a `token` function. `onChange` is called before the first token of another user is used. */
export function watchingUser(token: TokenFunction, onChange: () => void): () => Promise<string> {
  let user: string | undefined;
  return async () => {
    const first = await token();
    user ??= userOf(first);
    if (userOf(first) === user) return first;
    // If each call gave a token that looks like another user's, the page would reload its data without end.
    const second = await token();
    if (userOf(second) === userOf(first) && userOf(second) !== user) {
      user = userOf(second);
      onChange();
    }
    return second;
  };
}

/** A text that stays the same when a JWT is renewed. Any other token stands for itself. */
function userOf(token: string): string {
  try {
    const payload = (token.split(".")[1] ?? "").replaceAll("-", "+").replaceAll("_", "/");
    const claims = Object.entries(JSON.parse(atob(payload)));
    return JSON.stringify(claims.filter(([name]) => !VOLATILE_CLAIMS.has(name)).sort());
  } catch {
    return String(token);
  }
}
