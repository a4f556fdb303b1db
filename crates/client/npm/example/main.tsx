// A board for two teams, with signed-in users. The README says how to start this page.

import { QueryClientProvider, useMutation } from "@tanstack/react-query";
import { type ReactNode, StrictMode, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { Board, Card, Edits, Notice } from "./components.js";
import { presentUser, signIn } from "./session.js";
import { attribute, prefixes, token } from "./settings.js";
import { live, queries } from "./store.js";
import TEAMS from "./users.json" with { type: "json" };

function subscribeToHash(listener: () => void): () => void {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

function Users(): ReactNode {
  const [user, setUser] = useState(presentUser);
  const { isSignedOut } = useSyncExternalStore(live.subscribeFreshness, live.freshness);
  const signingIn = useMutation({
    mutationFn: signIn,
    networkMode: "always",
    onSuccess: (_, name) => {
      setUser(name);
      // Live queries would notice within five seconds. The rights are an ordinary query.
      void queries.resetQueries();
    },
  });
  return (
    <nav>
      {isSignedOut || user === null ? "Sign in as" : `Signed in as ${user}. Switch to`}
      {Object.entries(TEAMS).map(([name, teams]) => (
        <button key={name} type="button" onClick={() => signingIn.mutate(name)}>
          {`${name} (${teams.join(" and ")})`}
        </button>
      ))}
      {signingIn.isError && "Signing in has failed."}
    </nav>
  );
}

function App(): ReactNode {
  const selected = useSyncExternalStore(subscribeToHash, () => decodeURIComponent(location.hash.slice(1)));
  return (
    <QueryClientProvider client={queries}>
      <h1>Board{attribute.length > 0 && ` with ${attribute.join(" and ")}`}</h1>
      {typeof token === "function" && <Users />}
      <Notice />
      <main>
        <div>
          {prefixes.map((prefix) => (
            <Board key={prefix} filter={{ prefix, attribute }} />
          ))}
        </div>
        <aside>
          {selected ? <Card key={selected} artifact={selected} /> : <p>Select a card.</p>}
          <Edits />
        </aside>
      </main>
    </QueryClientProvider>
  );
}

createRoot(document.body.appendChild(document.createElement("div"))).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
