//! Every page of the console with a limited token.

use super::*;

/// What a page does for a limited token.
enum Expected {
    /// It is the same for each of these queries, whatever the other team does. An unlimited reader gets their data with the first.
    Filters(&'static [&'static str]),
    /// It is about the artifact in its parameter `id`.
    ChecksArtifact,
    /// It has no data of artifacts.
    Open,
    Refuses,
}

/// A new page must refuse limited tokens, or get a line here. The queries have `mark`, because a page may repeat them.
fn expected(path: &str) -> Expected {
    match path {
        "/console" | "/console/conflicts" => Expected::Filters(&[""]),
        "/console/where" => {
            Expected::Filters(&["q=mark", "", "q=ours", "q=teams", "q=teams/web/1", "q=teams/website-mark"])
        }
        "/console/artifacts" => Expected::Filters(&[
            "",
            "prefix=teams/",
            "prefix=teams/web",
            "prefix=a-",
            "search=mark",
            "group=mark",
            "order=title&show=ours",
            "order=-status&values=status",
            "values=attribute:ours",
            "values=attribute:owner",
            "attribute=owner=Ann",
            "attribute=OWNER=ann",
            "order=attribute:owner",
        ]),
        "/console/activity" => {
            Expected::Filters(&["", "prefix=teams/", "prefix=a-", "since=2000-01-01", "further=true"])
        }
        "/console/artifact" | "/console/replicas" => Expected::ChecksArtifact,
        "/console/cluster" | "/console/sign-in" | "/console/{*unknown}" => Expected::Open,
        _ => Expected::Refuses,
    }
}

/// The part of a page that does not change with time.
fn content(page: &str) -> String {
    let mut parts = page.split_once("<header").unwrap().1.split("<time");
    let first = parts.next().unwrap().to_owned();
    parts.fold(first, |text, part| text + part.split_once("</time>").unwrap().1)
}

struct Browser<'a> {
    teams: &'a Teams,
    cookie: String,
}

impl<'a> Browser<'a> {
    async fn sign_in(teams: &'a Teams, token: &str) -> Self {
        let request = Request::post("/console/sign-in").body(Body::from(format!("token={token}")));
        let response = teams.node.api.call(request.unwrap()).await.unwrap();
        let cookie = response.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
        Self { teams, cookie: cookie.to_owned() }
    }

    async fn ask(&self, address: &str, accepted: &str) -> Response<Body> {
        let request = Request::get(address).header("cookie", &self.cookie).header("accept", accepted);
        self.teams.node.api.call(request.body(Body::empty()).unwrap()).await.unwrap()
    }

    async fn visit(&self, address: &str) -> (u16, String) {
        let response = self.ask(address, "text/html").await;
        (response.status().as_u16(), content(&text_of(response).await))
    }
}

/// The next page of a stream, if one comes soon. A post makes the node render it again at once.
async fn next_page(stream: &mut Body) -> Option<String> {
    let next = async {
        loop {
            let event = stream.frame().await.unwrap().unwrap().into_data().unwrap();
            if let Some(page) = event.strip_prefix(b"event: page\ndata: ") {
                return content(&serde_json::from_slice::<String>(page).unwrap());
            }
        }
    };
    timeout(Duration::from_secs(1), next).await.ok()
}

impl Teams {
    pub(super) async fn check_console(&self) {
        let all = Browser::sign_in(self, ALL).await;
        let pages = plimsoll_console::routes().filter(|(method, _)| method == "GET").map(|(_, path)| path);
        let pages = Vec::from_iter(pages);
        assert!(pages.len() > 20, "{pages:?}");
        for token in &self.limited {
            let limited = Browser::sign_in(self, token).await;
            for path in &pages {
                self.check_page(path, &limited, &all).await;
            }
        }
    }

    async fn check_page(&self, path: &str, limited: &Browser<'_>, all: &Browser<'_>) {
        let mut pages = Vec::new();
        match expected(path) {
            Expected::Filters(queries) => {
                assert!(all.visit(&format!("{path}?{}", queries[0])).await.1.contains(MARKER), "{path}");
                for query in queries {
                    let (status, page) = self.unaffected_page(limited, &format!("{path}?{query}")).await;
                    assert_eq!(status, if *query == "prefix=a-" { 403 } else { 200 }, "{path}?{query}: {page}");
                    pages.push(page);
                }
            }
            Expected::ChecksArtifact => {
                let (status, page) = self.unaffected_page(limited, &format!("{path}?id={}", OURS[1])).await;
                assert_eq!(status, 200, "{path}: {page}");
                pages.push(page);
                let (_, of_unknown) = limited.visit(&format!("{path}?id=unlisted")).await;
                for artifact in THEIRS {
                    let (status, page) = limited.visit(&format!("{path}?id={artifact}")).await;
                    assert_eq!((status, page.replace(artifact, "unlisted")), (403, of_unknown.clone()));
                }
            }
            Expected::Open => {
                let (status, page) = self.unaffected_page(limited, &example_of(path)).await;
                assert!(matches!(status, 200 | 404), "{path}: {page}");
                pages.push(page);
            }
            Expected::Refuses => {
                let (status, page) = limited.visit(&format!("{path}?file=1&queue=1&request=1&attempt=1")).await;
                assert_eq!(status, 403, "{path} must refuse a limited token, or be in `expected`: {page}");
                pages.push(page);
            }
        }
        for hidden in [MARKER, "ledger", "href=\"/console/directives\""] {
            assert!(pages.iter().all(|page| !page.contains(hidden)), "{path} has {hidden}: {pages:#?}");
        }
    }

    /// Checks that neither a page nor its stream changes when the other team gets a new artifact, folder, status and attribute.
    async fn unaffected_page(&self, limited: &Browser<'_>, address: &str) -> (u16, String) {
        let (status, page) = limited.visit(address).await;
        let mut stream = limited.ask(address, "text/event-stream").await.into_body();
        assert_eq!(next_page(&mut stream).await.as_ref(), Some(&page), "{address}");
        let number = self.node.app.projections.position().sequence;
        for folder in ["", "teams/", "teams/web"] {
            let id = format!("{folder}{MARKER}-{number}/ours");
            let mut new = transition(&id, &id, &format!("{MARKER} {number}"));
            new["attributes"]["ours"] = MARKER.into();
            new["attributes"]["owner"] = "ann".into();
            assert_eq!(self.post(ALL, &new).await.0, 201);
        }
        // An age that has grown is a reason to send the page again.
        assert!(next_page(&mut stream).await.is_none_or(|next| next == page), "{address}");
        assert_eq!(limited.visit(address).await, (status, page.clone()), "{address}");
        (status, page)
    }
}
