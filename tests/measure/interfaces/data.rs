//! The data set. The constants are its small size, and the large one has ten times as much of each.
//!
//! The small size fills a page of each list, so that a page is the same work at both sizes.

use std::fmt::Write as _;

use data_encoding::BASE64;
use plimsoll_client::Digest;
use plimsoll_tests::cluster::until;
use serde_json::{Value, json};

use super::http::WEBHOOK_SECRET;
use super::job;
use super::site::Site;

/// `specs/0` and so on, with three transitions each. A tenth as many others are deleted.
const ARTIFACTS: u32 = 6_000;
const STATUSES: [&str; 5] = ["draft", "in_review", "accepted", "rejected", "superseded"];

/// The transitions of the artifact `busy`.
const HISTORY: u32 = 110;

/// Each merges a pull request, and changes one of the documents.
const COMMITS: u32 = 600;
const DOCUMENTS: u32 = 60;

/// How often the steps of `release.txt` run.
const RELEASES: u32 = 110;

/// Of the largest package.
pub(super) const FILES: u32 = 150;
pub(super) const FILE_BYTES: usize = 16 << 10;

/// The lines of a batch, at both sizes.
const BATCH: u32 = 100;

/// A running node with `scale` times the small data set.
pub(super) fn site(scale: u32) -> Result<Site, String> {
    let mut site = Site::new(scale)?;
    site.begin_round()?;
    let commits = commit_all(&mut site, scale);
    configure(&site);
    site.run("plimsoll serve")?;
    post_artifacts(&mut site, scale)?;
    release_all(&mut site, scale, &commits)?;
    set_bodies(&mut site, scale);
    set_deliveries(&mut site);
    for step in job::lines(job::read_table("data.txt")?) {
        site.run(step)?;
    }
    until("the node has indexed its artifacts", || site.run("GET /where?of=specs/7").is_ok());
    Ok(site)
}

/// The queue `web/main` gets reported verdicts, and `web/work` is built by workers.
fn configure(site: &Site) {
    let trunk = &site.trunk;
    let queue = |branch, runner| {
        trunk.queue_table(branch, &format!("runner = '{runner}'\npoll_s = 0\nrepository = 'acme/web'"))
    };
    let secrets = ["github", "gitlab", "gitea"].map(|forge| format!("{forge}_secrets = 'acme:{WEBHOOK_SECRET}'\n"));
    let repository = format!("[[repositories]]\ntenant = 'acme'\nname = 'acme/web'\ngit = {:?}\n", trunk.path("web"));
    let tables = [secrets.concat(), queue("main", "external"), queue("work", "worker"), repository];
    trunk.write("plimsoll.toml", &tables.concat());
}

/// Returns the commits of `main`, oldest first. The branch `work` begins at its head, and is checked out.
fn commit_all(site: &mut Site, scale: u32) -> Vec<String> {
    let mut import = String::new();
    for number in 1..=COMMITS * scale {
        let (document, pass) = (number % (DOCUMENTS * scale), number / (DOCUMENTS * scale));
        let title = format!("Change something (#{number})");
        let text = format!("# Decision {document}\n\nStatus: {}\n", STATUSES[pass as usize % STATUSES.len()]);
        let committer = format!("committer test <test@example.com> {} +0000", 1_776_000_000 + number);
        let file = format!("M 644 inline adr/{document}.md\ndata {}\n{text}", text.len());
        writeln!(import, "commit refs/heads/main\n{committer}\ndata {}\n{title}\n{file}", title.len())
            .expect("a string grows");
    }
    site.trunk.git_with(&["fast-import", "--quiet"], &import);
    site.trunk.git(&["tag", "v1.0.0", "main~20"]);
    site.trunk.git(&["checkout", "--force", "-b", "work", "main"]);
    site.trunk.git(&["config", "user.name", "test"]);
    site.trunk.git(&["config", "user.email", "test@example.com"]);
    let commits = Vec::from_iter(site.trunk.git(&["rev-list", "--reverse", "main"]).lines().map(str::to_owned));
    site.set("old", &commits[6]);
    site.set("recent", &commits[commits.len() - 11]);
    site.set("head", &commits[commits.len() - 1]);
    commits
}

fn pull_request(number: u32) -> String {
    format!("https://forge.example/acme/web/pull/{number}")
}

fn transition(artifact: &str, number: u32, step: u32) -> Value {
    json!({
        "artifact_id": artifact, "transition_id": format!("{artifact}-{step}"),
        "status": STATUSES[(number + step) as usize % STATUSES.len()], "title": format!("Proposal number {number}"),
        "attributes": {"owner": format!("team-{}", number % 20), "priority": number % 4},
    })
}

fn lines(values: impl Iterator<Item = Value>) -> String {
    values.map(|value| format!("{value}\n")).collect()
}

/// Also writes them to `transitions.ndjson`, for the baselines.
fn post_artifacts(site: &mut Site, scale: u32) -> Result<(), String> {
    let spec = |step, number| {
        let (mut spec, merged) = (transition(&format!("specs/{number}"), number, step), number % (COMMITS * scale) + 1);
        if step == 1 {
            spec["produced_refs"] = json!([{"kind": "pending", "target_repo": "acme/web", "idempotency_key": "k"}]);
        } else if step == 2 {
            spec["produced_refs"] = json!([{
                "kind": "resolved", "target_repo": "acme/web", "idempotency_key": "k", "number": merged,
                "url": pull_request(merged), "created_at": "2026-04-22T18:04:11Z",
            }]);
        }
        spec
    };
    let specs = (0..3).flat_map(|step| (0..ARTIFACTS * scale).map(move |number| spec(step, number)));
    let gone = (0..ARTIFACTS * scale / 10).map(|number| transition(&format!("gone/{number}"), number, 0));
    let busy = (0..HISTORY * scale).map(|step| transition("busy", 0, step));
    site.trunk.write("transitions.ndjson", &lines(gone.chain(busy).chain(specs)));
    site.run("plimsoll artifacts import transitions.ndjson")?;
    site.run("plimsoll artifacts delete --prefix gone/ --yes").map(drop)
}

fn release_all(site: &mut Site, scale: u32, commits: &[String]) -> Result<(), String> {
    site.set("results", json!({"text": r#"{"projects":[{"name":"shop","degree":0}]}"#}).to_string());
    site.run(r#"PUT /directives/busy < {"goal":"The first text."} => version=/version"#)?;
    let steps = job::read_table("release.txt")?;
    let releases = (RELEASES * scale) as usize;
    for number in 1..=RELEASES * scale {
        let merged = number as usize * commits.len() / releases;
        site.set("i", number.to_string());
        site.set("commit", &commits[merged - 1]);
        site.set("pull_request", pull_request(u32::try_from(merged).expect("there are few commits")));
        for step in job::lines(steps) {
            site.run(step)?;
        }
    }
    Ok(())
}

/// The bodies that are too long for a line of a table.
fn set_bodies(site: &mut Site, scale: u32) {
    let new = |prefix: &'static str, count| (0..count).map(move |i| transition(&format!("{prefix}/$n/{i}"), i, 0));
    site.set("batch", lines(new("batch", BATCH)));
    site.set("import", lines(new("import", ARTIFACTS * scale / 2)));
    site.set("ids", Value::from_iter((0..BATCH).map(|number| format!("specs/{number}"))).to_string());
    site.set("transition", r#"{"artifact_id":"new/$n","transition_id":"new-$n","status":"draft","title":"New $n"}"#);
    site.set("new_package", r#"{"name":"new","producer":"ci","subject":"$n","retention_class":"transient"}"#);

    let content = |number| format!("The file number {number}.");
    let file = |folder, number| {
        let address = Digest::of(content(number).as_bytes()).to_string();
        json!({"relative_path": format!("{folder}/{number}"), "media_type": "text/plain", "content_address": address})
    };
    let small = |number| json!({"file": file("small", number), "content": BASE64.encode(content(number).as_bytes())});
    site.set("small_files", lines((0..BATCH).map(small)));
    site.set("known_files", lines((0..BATCH).map(|number| file("known", number))));
    let part = "content-disposition: form-data; name=\"file\"; filename=\"form\"\r\ncontent-type: text/plain";
    site.set("form", format!("--b\r\n{part}\r\n\r\nThe form number $n.\r\n--b--\r\n"));
}

/// Each forge reports the merge of another pull request.
fn set_deliveries(site: &mut Site) {
    let url = |forge| format!("https://{forge}.example/acme/app/pull/$n");
    for forge in ["github", "gitea"] {
        let delivery = json!({
            "action": "closed", "repository": {"full_name": "acme/app"},
            "pull_request": {
                "html_url": url(forge), "state": "closed", "merged": true, "merge_commit_sha": "$head",
                "updated_at": "2026-04-22T18:04:11Z",
            },
        });
        site.set(&format!("{forge}_delivery"), delivery.to_string());
    }
    let delivery = json!({
        "object_kind": "merge_request", "project": {"path_with_namespace": "acme/app"},
        "object_attributes": {
            "url": url("gitlab"), "state": "merged", "merge_commit_sha": "$head", "updated_at": "2026-04-22 18:04:11 UTC",
        },
    });
    site.set("gitlab_delivery", delivery.to_string());
}
