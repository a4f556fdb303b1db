//! Three nodes over loopback, with all products, whose background tasks panic under load.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use plimsoll_cluster::net::{Security, Tcp};
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_scm::FakeRepository;
use plimsoll_test_size::small_or_full;
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use super::*;
use crate::platform::system_time;

const MAIN: &str = "refs/heads/main";

/// Each product that has tasks, with a route that it takes down.
const PRODUCTS: [(&str, Option<&str>); 9] = [
    ("announcements", None),
    ("backlog", None),
    ("environments", Some("GET /environments")),
    ("forges", Some("POST /webhooks/github/default")),
    ("housekeeping", None),
    ("ledger", Some("GET /directives")),
    ("packages", Some("GET /packages")),
    ("repositories", Some("GET /where?of=%237")),
    ("validation", Some("GET /validation/queues")),
];

struct Member {
    node: RunningNode,
    connect: mpsc::Sender<DuplexStream>,
}

impl Member {
    /// All other servers are `silent`, which accepts no connection.
    async fn start(folder: &Path, seed: Option<&str>, silent: SocketAddr, git: &Arc<FakeRepository>) -> Self {
        std::fs::create_dir(folder).unwrap();
        std::fs::write(folder.join("secret"), "hush").unwrap();
        let (data, seed) = (folder.display(), seed.unwrap_or_default());
        let text = format!(
            "data_dir = '{data}'
            tokens = 'default:secret:read+write+admin'
            peer_listen = '127.0.0.1:0'
            seed = '{seed}'
            github_api = 'http://{silent}'
            github_tokens = 'default:hush'
            github_repositories = 'default:acme/web'
            environments = [{{ name = 'production', version_url = 'http://{silent}/version' }}]
            [validation]
            queues = [{{ name = 'web', git = '{data}/web.git', runner = 'fake' }}]
            webhooks = [{{ name = 'chat', url = 'http://{silent}', secret_file = '{data}/secret', events = ['environment.deployed'] }}]"
        );
        let config =
            Config::load(&Sources { file: Some(("plimsoll.toml".into(), text)), ..Sources::default() }).unwrap();
        let mut options = NodeOptions::real(&config).await.unwrap();
        options.products.queues[0].source = Arc::clone(git) as _;
        options.products.repositories[0].upstream = Some(Arc::clone(git) as _);
        let (connect, handed) = Handed::new();
        let listener = Box::new(TcpListener::bind("127.0.0.1:0").await.unwrap());
        let platform = Platform {
            seed: getrandom::u64().unwrap(),
            peers: Some(Network { listener, connector: Arc::new(Tcp), security: Security::Plain }),
            blobs: Some(Blobs::open(&folder.join("blobs")).unwrap()),
            outbound: Some(Arc::new(Tcp)),
            ..in_memory(handed, Arc::new(system_time))
        };
        Self { node: Node::start(options, platform).await.unwrap(), connect }
    }

    async fn until(&self, request: &str, body: &str, is_so: impl Fn(&str) -> bool) {
        let mut answer = String::new();
        let waiting = async {
            loop {
                answer = ask(&self.connect, request, body).await;
                if is_so(&answer) {
                    return;
                }
                sleep(Duration::from_millis(20)).await;
            }
        };
        assert!(timeout(Duration::from_secs(120), waiting).await.is_ok(), "{request}: {answer}");
    }

    /// Makes all tasks of a product panic. That is repeated if they restart before a busy machine has shown the answer.
    async fn fail(&self, product: &str, request: &str, expected: &str) {
        let supervisor = &self.node.supervisor;
        let strike_unless_seen = |answer: &str| {
            let is_seen = answer.contains(expected);
            if !is_seen && supervisor.health.trouble(|down| down == product).is_none() {
                supervisor.faults.strike(product);
            }
            is_seen
        };
        self.until(request, "", strike_unless_seen).await;
    }

    /// Posts, and reads the cursor, until the test is over. Returns how often.
    async fn load(&self, is_over: &AtomicBool) -> u32 {
        let (artifact, mut count) = (self.node.node_id(), 0);
        while !is_over.load(Ordering::Relaxed) {
            count += 1;
            let post = format!(
                r#"{{"artifact_id":"{artifact}","transition_id":"{artifact}-{count}","status":"s{count}","produced_refs":[]}}"#
            );
            let answer = ask(&self.connect, "POST /projections/transitions", &post).await;
            assert!(answer.starts_with("HTTP/1.1 201 "), "{answer}");
            let answer = ask(&self.connect, &format!("GET /projections/{artifact}/cursor"), "").await;
            assert!(answer.starts_with("HTTP/1.1 200 "), "{answer}");
            sleep(Duration::from_millis(10)).await;
        }
        count
    }

    async fn fail_and_recover(&self, product: &str, route: Option<&str>) {
        let trouble = format!("down until a failed task has restarted: {product}");
        if let Some(route) = route {
            self.fail(product, route, &trouble).await;
        }
        self.fail(product, "GET /cluster", &trouble).await;
        self.fail(product, "GET /metrics", &format!("plimsoll_product_down{{product=\"{product}\"}} 1")).await;
        self.until("GET /cluster", "", |answer| !answer.contains(&trouble)).await;
        if let Some(route) = route {
            self.until(route, "", |answer| !answer.starts_with("HTTP/1.1 503 ")).await;
        }
    }
}

#[tokio::test]
async fn no_post_and_no_cursor_fails_while_each_background_task_panics_at_all_nodes() {
    let (folder, git) = (tempfile::tempdir().unwrap(), Arc::new(FakeRepository::default()));
    git.commit(MAIN, "Begin");
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut members: Vec<Member> = Vec::new();
    for name in ["eu", "us", "ap"] {
        let seed = members.first().and_then(|first| first.node.peer_address());
        members.push(Member::start(&folder.path().join(name), seed, silent.local_addr().unwrap(), &git).await);
    }
    for member in &members {
        member.until("GET /readyz", "", |answer| answer.contains(r#""ready":true"#)).await;
        member.until("GET /directives", "", |answer| answer.starts_with("HTTP/1.1 200 ")).await;
    }
    let supervised: BTreeSet<_> = members[0].node.supervisor.faults.products().collect();
    assert_eq!(supervised, PRODUCTS.map(|(product, _)| product).into());

    let is_over = AtomicBool::new(false);
    let panics = async {
        for &(product, route) in small_or_full(&PRODUCTS[5..], &PRODUCTS[..]) {
            join_all(members.iter().map(|member| member.fail_and_recover(product, route))).await;
        }
        is_over.store(true, Ordering::Relaxed);
    };
    let (counts, ()) = tokio::join!(join_all(members.iter().map(|member| member.load(&is_over))), panics);
    assert!(counts.iter().all(|count| *count > 1), "{counts:?}");

    // The restarted tasks work: the ledger commits, the leader builds a new commit, and each node fetches it.
    git.commit(MAIN, "Go on");
    members[1].until("POST /validation/queues/web/ingest", "{}", |answer| answer.starts_with("HTTP/1.1 20")).await;
    for member in &members {
        member
            .until("GET /validation/queues/web/commits?limit=1", "", |answer| {
                answer.contains("Go on") && answer.contains(r#""degree":0.0"#)
            })
            .await;
        member.until("GET /repositories", "", |answer| answer.contains(r#""commits":2"#)).await;
    }
    for member in members {
        member.node.stop().await.unwrap();
    }
}
