// A board for two teams, with signed-in users. The README says how to start this page.

import { QueryClientProvider, useMutation } from "@tanstack/react-query";
import { type ReactNode, StrictMode, useEffect, useRef, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { Board, Card, Notice } from "./components.js";
import { isPending, linkTo, PendingCount, Reports } from "./edits.js";
import { presentUser, signIn, signOut } from "./session.js";
import { attribute, prefixes, token } from "./settings.js";
import { live, queries } from "./store.js";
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
  const switchTo = (name: string | null) => {
    const count = name === user ? 0 : live.edits().filter(isPending).length;
    const warning = `Edits that are not saved yet: ${count}. They wait until ${user} signs in again in this browser. Leave anyway?`;
    if (user === null || count === 0 || confirm(warning)) change.mutate(name);
  };
  return (
    <nav>
      {user === null ? "Sign in as" : `You are ${user}. Switch to`}
      {Object.entries(TEAMS).map(([name, teams]) => (
        <button key={name} type="button" onClick={() => switchTo(name)}>
          {`${name} (${teams.join(" and ")})`}
        </button>
      ))}
      {user !== null && (
        <button type="button" onClick={() => switchTo(null)}>
          Sign out
        </button>
      )}
      {change.isError && "Signing in has failed."}
    </nav>
  );
}

function Boards(): ReactNode {
  const selected = useSyncExternalStore(subscribeToHash, selectedArtifact);
  const panel = useRef<HTMLElement>(null);
  useEffect(() => {
    // Each link leads to a card. The browser moves the focus too when it follows one, so this has to come later.
    const enterPanel = ({ target }: Event) => {
      if (target instanceof HTMLAnchorElement) setTimeout(() => panel.current?.focus({ preventScroll: true }));
    };
    addEventListener("click", enterPanel);
    return () => removeEventListener("click", enterPanel);
  }, []);
  const close = () => {
    const { scrollX, scrollY } = window;
    location.hash = "";
    scrollTo(scrollX, scrollY);
    document.querySelector<HTMLElement>(`li a[href="${linkTo(selected)}"]`)?.focus();
  };
  return (
    <>
      <header>
        <Notice />
        <Reports />
      </header>
      <main>
        <div>
          {prefixes.map((prefix) => (
            <Board key={prefix} filter={{ prefix, attribute }} />
          ))}
        </div>
        <aside ref={panel} tabIndex={-1} aria-label="Selected card">
          {selected && (
            <button type="button" onClick={close}>
              Close
            </button>
          )}
          {selected ? <Card key={selected} artifact={selected} /> : <p>Select a card.</p>}
          <PendingCount />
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
