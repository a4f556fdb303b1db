// Who the user of a page is. The `token` function may begin to return the tokens of another user, or of another tenant.

import type { Plimsoll } from "./client.js";
import { digest } from "./digest.js";
import { isFinal } from "./problem.js";
import { atMost } from "./waiting.js";

/** The claims that differ between two JWTs of one user: the standard ones, and those of Microsoft Entra. */
const VOLATILE_CLAIMS = ["at_hash", "auth_time", "exp", "iat", "jti", "nbf", "nonce", "aio", "rh", "uti"];

/** How long the `token` function may take to say who the user is, in milliseconds. */
const CHECK_MS = 5_000;

/** The claims of a JWT, each as JSON. Any other token is its own only claim. */
type Claims = Map<string, string>;

/** What a token can see. It is `null` if there is no need to ask, or the node is older than 0.1.9 and does not say. */
type View = { tenant: string; prefixes: string } | null;

/** Whose edit something is. It holds no secret. */
export interface Identity {
  user: string;
  /** One user of an issuer can have tokens for several tenants. Absent until a node has named it. */
  tenant?: string | undefined;
}

interface User {
  readonly name: string;
  claims: Claims;
  /** The latest token that is known to be this user's. */
  token: string;
  /** `undefined` until a node has answered. */
  view: View | undefined;
  asking?: Promise<void> | undefined;
}

export interface SessionListener {
  /** Is called before the first token of another user is used. */
  onOtherUser(): void;
  /** The `token` function has returned a token that it has not returned just before. */
  onNewToken(): void;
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
  #question: { token: string; view: Promise<View> } | undefined;
  #check: Promise<boolean> | undefined;
  #hasNoToken = false;
  #isRefused = false;

  constructor(plimsoll: Plimsoll, listener: SessionListener) {
    this.#unwatched = plimsoll;
    this.#listener = listener;
    this.isRenewable = typeof plimsoll.options.token === "function";
    this.plimsoll = this.isRenewable ? plimsoll.with({ token: () => this.#watchedToken() }) : plimsoll;
  }

  /** `undefined` until there has been a token. */
  get identity(): Identity | undefined {
    return this.#present && { user: this.#present.name, tenant: this.#present.view?.tenant };
  }

  /** Whether the user has to sign in again. */
  get isSignedOut(): boolean {
    return this.#hasNoToken || this.#isRefused;
  }

  /** Whether it is certain that this is the present user. */
  isPresent({ user, tenant }: Identity): boolean {
    if (user !== this.#present?.name) return false;
    const { view } = this.#present;
    return tenant === undefined || view === null || tenant === view?.tenant;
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
    if (present === undefined || present.view !== undefined) return;
    const learn = async (): Promise<void> => {
      present.view = await this.#viewOf(present.token);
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
      // Only a node knows whether the claims that have changed matter.
      await present.asking;
      const view = present.view ? await this.#viewOf(token) : undefined;
      if (present !== this.#present) return this.#watchedToken();
      if (!view || JSON.stringify(view) !== JSON.stringify(present.view)) return this.#begin(token, view);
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
    this.#hasNoToken = false;
    if (token !== this.#lastToken) this.#listener.onNewToken();
    this.#lastToken = token;
    return token;
  }

  #begin(token: string, view?: View): string {
    const claims = claimsOf(token);
    const isFirst = this.#present === undefined;
    this.#present = { name: userOf(claims), claims, token, view: claims.has("sub") ? view : null };
    this.#isRefused = false;
    if (!isFirst) this.#listener.onOtherUser();
    this.#listener.onIdentity();
    this.learnTenant();
    return token;
  }

  #viewOf(token: string): Promise<View> {
    const ask = async (): Promise<View> => {
      try {
        const { tenant, read_prefixes } = await this.#unwatched.with({ token, patienceMs: 0 }).rights();
        return { tenant, prefixes: JSON.stringify(read_prefixes) };
      } catch (error) {
        if (isFinal(error)) return null;
        this.#question = undefined;
        throw error;
      }
    };
    if (this.#question?.token !== token) this.#question = { token, view: ask() };
    return this.#question.view;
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
  if (claims.has("sub")) return digest([claims.get("iss"), claims.get("sub")]);
  return digest([...claims].filter(([name]) => !VOLATILE_CLAIMS.includes(name)));
}

function differences(one: Claims, other: Claims): string[] {
  const names = [...one.keys(), ...other.keys()];
  return names.filter((name) => one.get(name) !== other.get(name) && !VOLATILE_CLAIMS.includes(name));
}
