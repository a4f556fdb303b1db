// Who the user of a page is. The `token` function may begin to return the tokens of another user, or of another tenant.

import type { Plimsoll } from "./client.js";
import { digest } from "./digest.js";
import { isFinal } from "./problem.js";
import { atMost } from "./waiting.js";

/** The claims that differ between two JWTs of one user: the standard ones, and those of Keycloak, Microsoft Entra and Amazon Cognito. */
const VOLATILE_CLAIMS = [
  ...["at_hash", "auth_time", "c_hash", "exp", "iat", "jti", "nbf", "nonce", "s_hash", "sid"],
  ...["session_state", "aio", "rh", "uti", "event_id", "origin_jti"],
];

/** The claims that say how and where a user has signed in. They may change the user's rights, but not the tenant. */
const SIGN_IN_CLAIMS = ["acr", "acrs", "amr", "ipaddr"];

/** How long the `token` function may take to say who the user is, in milliseconds. */
const CHECK_MS = 5_000;

/** The claims of a JWT, each as JSON. Any other token is its own only claim. */
type Claims = Map<string, string>;

/** What a token can see. It is `null` if there is no need to ask, or the request for it is refused. */
type Access = { tenant: string; prefixes: string } | null;

/** Whose edit something is. It holds no secret. */
export interface Identity {
  user: string;
  /** One user of an issuer can have tokens for several tenants. Absent until a node has named it. */
  tenant?: string | undefined;
  /** A digest of the token's claims. The same claims give the same tenant. */
  claims: string;
}

/** Whether an identity is the present one. It is `unprovable` if the user is the same, and no node can compare the tenants. */
export type Match = "same" | "other" | "unknown yet" | "unprovable";

interface User {
  readonly name: string;
  claims: Claims;
  /** That of the first claims. Later ones replace them only if they give the same access. */
  readonly claimsDigest: string;
  /** The latest token that is known to be this user's. */
  token: string;
  /** `undefined` until a node has answered. */
  access: Access | undefined;
  asking?: Promise<void> | undefined;
}

export interface SessionListener {
  /** Is called before the first token of another user is used. */
  onOtherUser(): void;
  /** The `token` function has returned a token that it has not returned just before. */
  onNewToken(): void;
  /** The `token` function has returned a token after it had failed. */
  onSignIn(): void;
  /** The user or the tenant has become known. */
  onIdentity(): void;
}

export class Session {
  /** The client whose tokens are watched. */
  readonly plimsoll: Plimsoll;
  /** Whether the token can change while the page is open. */
  readonly isRenewable: boolean;
  readonly #unwatched: Plimsoll;
  readonly #listener: SessionListener;
  #present: User | undefined;
  #lastToken: string | undefined;
  #lastLookup: { token: string; access: Promise<Access> } | undefined;
  #check: Promise<boolean> | undefined;
  #hasNoToken = false;
  #isRefused = false;

  constructor(plimsoll: Plimsoll, listener: SessionListener) {
    this.#unwatched = plimsoll;
    this.#listener = listener;
    this.isRenewable = typeof plimsoll.options.token === "function";
    this.plimsoll = this.isRenewable ? plimsoll.with({ token: () => this.#watchedToken() }) : plimsoll;
  }

  /** `undefined` until the `token` function has returned a token, and while it returns an empty one. */
  get identity(): Identity | undefined {
    const present = this.#present;
    if (present === undefined || (this.isRenewable && !present.token)) return undefined;
    return { user: present.name, tenant: present.access?.tenant, claims: present.claimsDigest };
  }

  /** Whether the user has to sign in again. */
  get isSignedOut(): boolean {
    return this.#hasNoToken || this.#isRefused;
  }

  match({ user, tenant, claims }: Identity): Match {
    const present = this.#present;
    if (user !== present?.name) return "other";
    if (tenant !== undefined && present.access) return tenant === present.access.tenant ? "same" : "other";
    if (claims === present.claimsDigest) return "same";
    return present.access === undefined ? "unknown yet" : "unprovable";
  }

  /** A node has accepted the token, or refused it. */
  noteVerdict(verdict: "accepted" | "refused"): void {
    this.#isRefused = verdict === "refused";
  }

  /** Asks the `token` function who the user is, and returns whether it has answered. Callers continue in their order. */
  check(): Promise<boolean> {
    const succeeds = (): Promise<boolean> =>
      this.#watchedToken().then(
        () => true,
        () => false,
      );
    this.#check ??= atMost(CHECK_MS, succeeds()).then((hasAnswered = false) => {
      this.#check = undefined;
      return hasAnswered;
    });
    return this.#check;
  }

  /** Asks a node for the user's tenant, unless that is known. A failure leaves it unknown. */
  learnTenant(): void {
    const present = this.#present;
    if (present === undefined || present.access !== undefined) return;
    const learn = async (): Promise<void> => {
      present.access = await this.#accessOf(present.token);
      this.#listener.onIdentity();
    };
    present.asking ??= learn()
      .catch(() => {})
      .finally(() => {
        present.asking = undefined;
      });
  }

  async #watchedToken(): Promise<string> {
    const first = await this.#token();
    if (this.#present === undefined) return this.#begin(first);
    const isUnchanged = differences(this.#present.claims, claimsOf(first)).length === 0;
    // A claim that differs at each call does not identify the user, and would cause a request at each call.
    const token = isUnchanged ? first : await this.#token();
    const claims = claimsOf(token);
    const present = this.#present;
    const unstable = differences(claimsOf(first), claims);
    if (differences(present.claims, claims).some((name) => !unstable.includes(name))) {
      if (userOf(claims) !== present.name) return this.#begin(token);
      // Only a node knows whether the claims that have changed matter. This is the last chance to ask about the former ones.
      this.learnTenant();
      await present.asking;
      const access = present.access ? await this.#accessOf(token) : undefined;
      if (present !== this.#present) return this.#watchedToken();
      if (!access || JSON.stringify(access) !== JSON.stringify(present.access)) return this.#begin(token, access);
      present.claims = claims;
    }
    present.token = token;
    return token;
  }

  async #token(): Promise<string> {
    const { token: given } = this.#unwatched.options;
    let token: string;
    try {
      token = typeof given === "function" ? await given() : (given ?? "");
    } catch (error) {
      // `fetch` fails with a `TypeError` if the issuer cannot be reached. That says nothing about the session.
      this.#hasNoToken = !(error instanceof TypeError) && globalThis.navigator?.onLine !== false;
      throw error;
    }
    const hasSignedIn = this.#hasNoToken;
    this.#hasNoToken = false;
    if (hasSignedIn) this.#listener.onSignIn();
    if (token !== this.#lastToken) this.#listener.onNewToken();
    this.#lastToken = token;
    return token;
  }

  #begin(token: string, access?: Access): string {
    const claims = claimsOf(token);
    const isFirst = this.#present === undefined;
    this.#present = {
      name: userOf(claims),
      claims,
      claimsDigest: digestOf(claims),
      token,
      access: claims.has("sub") ? access : null,
    };
    this.#isRefused = false;
    if (!isFirst) this.#listener.onOtherUser();
    this.#listener.onIdentity();
    this.learnTenant();
    return token;
  }

  #accessOf(token: string): Promise<Access> {
    const ask = async (): Promise<Access> => {
      try {
        const { tenant, read_prefixes } = await this.#unwatched.with({ token, patienceMs: 0 }).rights();
        return { tenant, prefixes: JSON.stringify(read_prefixes) };
      } catch (error) {
        if (isFinal(error)) return null;
        this.#lastLookup = undefined;
        throw error;
      }
    };
    if (this.#lastLookup?.token !== token) this.#lastLookup = { token, access: ask() };
    return this.#lastLookup.access;
  }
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

function userOf(claims: Claims): string {
  return claims.has("sub") ? digest([claims.get("iss"), claims.get("sub")]) : digestOf(claims);
}

function digestOf(claims: Claims): string {
  const isLasting = (name: string): boolean => !VOLATILE_CLAIMS.includes(name) && !SIGN_IN_CLAIMS.includes(name);
  return digest([...claims].filter(([name]) => isLasting(name)).sort());
}

function differences(one: Claims, other: Claims): string[] {
  const names = [...one.keys(), ...other.keys()];
  return names.filter((name) => one.get(name) !== other.get(name) && !VOLATILE_CLAIMS.includes(name));
}
