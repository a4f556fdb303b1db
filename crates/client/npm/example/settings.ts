// The node of the region ap in `cargo demo`. The address of the page can name others.

const given = new URLSearchParams(location.search);

export const endpoints: string[] = given.get("endpoints")?.split(",") ?? ["http://127.0.0.1:7173"];
export const token: string = given.get("token") ?? "dev-token";
export const prefix: string = given.get("prefix") ?? "";
export const attribute: string[] = given.getAll("attribute");
