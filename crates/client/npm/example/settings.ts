// The address of the page can name other nodes, other prefixes, and an API token in the place of a user.

import { accessToken } from "./session.js";

/** `serve.js` sets it to the node of the region ap. */
declare const NODE_URL: string;

const given = new URLSearchParams(location.search);

export const endpoints: string[] = given.get("endpoints")?.split(",") ?? [NODE_URL];
export const token: string | (() => Promise<string>) = given.get("token") ?? accessToken;
export const prefixes: string[] = given.has("prefix") ? given.getAll("prefix") : ["teams/web/", "teams/api/"];
export const attribute: string[] = given.getAll("attribute");
