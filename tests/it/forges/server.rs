//! The REST API of GitHub or GitLab on loopback: lists with filters, pages and entity tags. All repositories have the same content, in
//! which `$name` stands for their name. It also keeps comments, and receives webhooks below `/hook`.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;
use std::time::Instant;

use serde_json::{Value, json};

pub(super) const TOKEN: &str = "forge-token";

/// The user of the token.
pub(super) const USER: &str = "plimsoll[bot]";

/// A server may cap `per_page`. With this cap, nearly every test reads several pages.
const PAGE_ITEMS: usize = 2;

/// Something that has happened at a forge.
#[derive(Debug, Clone)]
pub(super) struct Fact {
    pub(super) event: &'static str,
    /// The body of its webhook, without the repository.
    pub(super) delivery: Value,
    /// What it adds to lists, by their paths below the repository.
    pub(super) listed: Vec<(String, Value)>,
}

pub(super) struct Server {
    pub(super) url: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) lists: BTreeMap<String, Vec<Value>>,
    /// Single pull requests, runs and commits, by their paths below the repository.
    pub(super) items: BTreeMap<String, Value>,
    last_comment: u64,
    /// Requests whose method and target contain the key get this status and these header lines.
    pub(super) faults: BTreeMap<&'static str, (u16, String)>,
    pub(super) requests: Vec<Request>,
}

pub(super) struct Request {
    pub(super) target: String,
    pub(super) headers: Vec<String>,
    pub(super) body: String,
    pub(super) status: u16,
    pub(super) at: Instant,
}

impl Server {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let server = Self { url: format!("http://{}", listener.local_addr().unwrap()), state: Arc::default() };
        let state = Arc::clone(&server.state);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let state = Arc::clone(&state);
                thread::spawn(move || serve(&stream, &state));
            }
        });
        server
    }

    /// No request is answered while the guard lives.
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Lists facts, of which the last is the newest. An item replaces the one with its id.
    pub(super) fn add(&self, facts: &[Fact]) {
        let mut state = self.state();
        for (path, item) in facts.iter().flat_map(|fact| fact.listed.clone()) {
            let list = state.lists.entry(path).or_default();
            list.retain(|known| known["id"] != item["id"]);
            list.insert(0, item);
        }
    }

    /// The number of requests whose target contains a text.
    pub(super) fn count(&self, text: &str) -> usize {
        self.state().requests.iter().filter(|request| request.target.contains(text)).count()
    }
}

fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> Option<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let mut lines = reader.by_ref().lines().map_while(Result::ok);
        let first = lines.next()?;
        let (method, target) = first.rsplit_once(' ')?.0.split_once(' ')?;
        let headers: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let length = headers.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut sent = vec![0; length.unwrap_or(0)];
        reader.read_exact(&mut sent).ok()?;
        let sent = String::from_utf8(sent).ok()?;
        let mut state = state.lock().ok()?;
        let (status, head, body) = state.answer(method, target, &headers, &sent);
        state.requests.push(Request { target: target.to_owned(), headers, body: sent, status, at: Instant::now() });
        stream
            .write_all(format!("HTTP/1.1 {status} \r\n{head}content-length: {}\r\n\r\n{body}", body.len()).as_bytes())
            .ok()?;
    }
}

impl State {
    pub(super) fn comment(&mut self, list: &str, author: &str, body: &Value) {
        self.last_comment += 1;
        let (user, name) = if list.ends_with("notes") { ("author", "username") } else { ("user", "login") };
        let comment = json!({"id": self.last_comment, "body": body, user: {name: author}});
        self.lists.entry(list.to_owned()).or_default().push(comment);
    }

    /// Creates, edits or deletes a comment, and returns the status.
    fn write(&mut self, method: &str, path: &[&str], sent: &str) -> u16 {
        let body = &serde_json::from_str::<Value>(sent).unwrap()["body"];
        let is_meant = |comment: &Value| comment["id"].as_u64() == path.last().unwrap().parse().ok();
        match (method, path) {
            ("POST", ["issues", _, "comments"] | ["merge_requests", _, "notes"]) => {
                self.comment(&path.join("/"), USER, body);
                201
            }
            ("PATCH", ["issues", "comments", _]) | ("PUT", ["merge_requests", _, "notes", _]) => {
                self.lists.values_mut().flatten().find(|comment| is_meant(comment)).unwrap()["body"] = body.clone();
                200
            }
            ("DELETE", ["issues", "comments", _] | ["merge_requests", _, "notes", _]) => {
                self.lists.values_mut().for_each(|list| list.retain(|comment| !is_meant(comment)));
                204
            }
            _ => 404,
        }
    }

    fn answer(&mut self, method: &str, target: &str, headers: &[String], sent: &str) -> (u16, String, String) {
        if target.starts_with("/hook/") {
            return (204, String::new(), String::new());
        }
        if !headers.contains(&format!("authorization: Bearer {TOKEN}")) {
            return (401, String::new(), String::new());
        }
        if let Some((_, (status, head))) =
            self.faults.iter().find(|(text, _)| format!("{method} {target}").contains(**text))
        {
            // Some gateways repeat the request in their errors.
            return (*status, head.clone(), json!({"message": format!("refused for {TOKEN}")}).to_string());
        }
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let (content, link) = match &path.split('/').collect::<Vec<_>>()[..] {
            ["", "user"] => (json!({"login": USER, "username": USER}), String::new()),
            ["", "graphql"] if sent.contains("Deployment") => {
                (json!({"data": {"node": {"state": "ACTIVE"}}}), String::new())
            }
            ["", "graphql"] => (json!({"data": {"viewer": {"login": USER}}}), String::new()),
            ["", "repos", _, _, rest @ ..] | ["", "projects", _, rest @ ..] if method != "GET" => {
                return (self.write(method, rest, sent), String::new(), String::new());
            }
            [.., list @ ("pulls" | "merge_requests" | "runs" | "commits"), number] => {
                match self.items.get(&format!("{list}/{number}")) {
                    Some(item) => (item.clone(), String::new()),
                    None => return (404, String::new(), String::new()),
                }
            }
            ["", "projects", _, "deployments", id] => {
                match self
                    .lists
                    .get("deployments")
                    .into_iter()
                    .flatten()
                    .find(|one| one["id"].as_u64() == id.parse().ok())
                {
                    Some(deployment) => (deployment.clone(), String::new()),
                    None => return (404, String::new(), String::new()),
                }
            }
            ["", "projects", _, "pipelines", id] => (self.lists[&format!("pipelines/{id}")][0].clone(), String::new()),
            ["", "repos", _, _, list @ ..] | ["", "projects" | "repositories", _, list @ ..] => {
                self.page(&list.join("/"), query)
            }
            _ => return (404, String::new(), String::new()),
        };
        let name = path.replace("%2F", "/").split('/').nth(3).unwrap_or_default().to_owned();
        let body = content.to_string().replace("$name", &name);
        let mut hasher = DefaultHasher::new();
        body.hash(&mut hasher);
        let tag = format!("W/\"{}\"", hasher.finish());
        if headers.contains(&format!("if-none-match: {tag}")) {
            return (304, String::new(), String::new());
        }
        (200, format!("etag: {tag}\r\n{link}"), body)
    }

    /// A page, and the header that leads to the next one.
    fn page(&self, list: &str, query: &str) -> (Value, String) {
        let (query, number) = query.split_once("&page=").unwrap_or((query, "1"));
        let number: usize = number.parse().unwrap();
        let passes = |item: &&Value| {
            query.split('&').filter_map(|pair| pair.split_once('=')).all(|(name, value)| match name {
                "head_sha" | "sha" | "event" | "source" | "status" | "environment" => {
                    item[name] == value || item[name]["name"] == value
                }
                _ => true,
            })
        };
        let items: Vec<&Value> = self.lists.get(list).into_iter().flatten().filter(passes).collect();
        let page = items.chunks(PAGE_ITEMS).nth(number - 1).unwrap_or_default();
        let content = match list.rsplit('/').next().unwrap() {
            "runs" => json!({"workflow_runs": page}),
            "check-runs" => json!({"check_runs": page}),
            "jobs" => json!({"jobs": page}),
            _ => json!(page),
        };
        // As behind a reverse proxy, only the query of the link is right.
        let link = format!("link: </internal?{query}&page={}>; rel=\"next\"\r\n", number + 1);
        (content, if items.len() > number * PAGE_ITEMS { link } else { String::new() })
    }
}
