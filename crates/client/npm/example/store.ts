import { Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient } from "@tanstack/react-query";
import { endpoints, token } from "./settings.js";

export const plimsoll: Plimsoll = new Plimsoll({ endpoints, token });
export const queries: QueryClient = new QueryClient();
export const live: LiveQueries = new LiveQueries(plimsoll, queries);
