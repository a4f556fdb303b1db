// A live list, a detail view and a freshness notice. The README says how to start this page.

import { QueryClientProvider } from "@tanstack/react-query";
import { type ReactNode, StrictMode, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { ArtifactDetail, ArtifactList, FreshnessNotice } from "./components.js";
import { attribute, prefix } from "./settings.js";
import { queries } from "./store.js";

function subscribeToHash(listener: () => void): () => void {
  addEventListener("hashchange", listener);
  return () => removeEventListener("hashchange", listener);
}

function App(): ReactNode {
  const selected = useSyncExternalStore(subscribeToHash, () => decodeURIComponent(location.hash.slice(1)));
  return (
    <QueryClientProvider client={queries}>
      <h1>Artifacts{attribute.length > 0 && ` with ${attribute.join(" and ")}`}</h1>
      <FreshnessNotice />
      <main>
        <ArtifactList filter={{ prefix, attribute }} />
        <aside>{selected ? <ArtifactDetail key={selected} artifact={selected} /> : <p>Select an artifact.</p>}</aside>
      </main>
    </QueryClientProvider>
  );
}

createRoot(document.body.appendChild(document.createElement("div"))).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
