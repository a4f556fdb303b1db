// A board for two teams, with signed-in users. The README says how to start this page.

import { QueryClientProvider, useMutation } from "@tanstack/react-query";
import { type ReactNode, StrictMode, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { Board, Card, Edits, Notice } from "./components.js";
import { presentUser, signIn, signOut } from "./session.js";
import { attribute, prefixes, token } from "./settings.js";
import { queries } from "./store.js";
import TEAMS from "./users.json" with { type: "json" };

function subscribeToHash(listener: () => void): () => void {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

/** A `%` that was typed into the address stands for itself. */
function selectedArtifact(): string {
  const text = location.hash.slice(1);
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function Users({ user, onChange }: { user: string | null; onChange: (user: string | null) => void }): ReactNode {
  const change = useMutation({
    mutationFn: async (name: string | null) => (name === null ? signOut() : signIn(name)),
    networkMode: "always",
    onSuccess: (_, name) => {
      onChange(name);
      // Live queries would notice within five seconds. The rights are an ordinary query.
      void queries.resetQueries();
    },
  });
  return (
    <nav>
      {user === null ? "Sign in as" : `You are ${user}. Switch to`}
      {Object.entries(TEAMS).map(([name, teams]) => (
        <button key={name} type="button" onClick={() => change.mutate(name)}>
          {`${name} (${teams.join(" and ")})`}
        </button>
      ))}
      {user !== null && (
        <button type="button" onClick={() => change.mutate(null)}>
          Sign out
        </button>
      )}
      {change.isError && "Signing in has failed."}
    </nav>
  );
}

function Boards(): ReactNode {
  const selected = useSyncExternalStore(subscribeToHash, selectedArtifact);
  const close = () => {
    const { scrollX, scrollY } = window;
    location.hash = "";
    scrollTo(scrollX, scrollY);
  };
  return (
    <>
      <Notice />
      <main>
        <div>
          {prefixes.map((prefix) => (
            <Board key={prefix} filter={{ prefix, attribute }} />
          ))}
        </div>
        <aside>
          {selected && (
            <button type="button" onClick={close}>
              Close
            </button>
          )}
          {selected ? <Card key={selected} artifact={selected} /> : <p>Select a card.</p>}
          <Edits />
        </aside>
      </main>
    </>
  );
}

function App(): ReactNode {
  const [user, setUser] = useState(presentUser);
  const hasUsers = typeof token === "function";
  return (
    <QueryClientProvider client={queries}>
      <h1>Board{attribute.length > 0 && ` with ${attribute.join(" and ")}`}</h1>
      {hasUsers && <Users user={user} onChange={setUser} />}
      {(!hasUsers || user !== null) && <Boards />}
    </QueryClientProvider>
  );
}

createRoot(document.body.appendChild(document.createElement("div"))).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
