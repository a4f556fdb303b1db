//! Rules of issuers with prefixes, alone and added up.

use super::*;

const READ: &str = "scopes = ['projections:read']";
const BOTH: &str = "scopes = ['projections:read', 'projections:write']";

fn rule(group: &str, tenant: &str, rights: &str) -> String {
    format!("[[rules]]\nclaims.roles = '{group}'\ntenant = '{tenant}'\n{rights}\n")
}

struct Issuer {
    node: Node,
    key: Key,
}

impl Issuer {
    fn with(settings: &str) -> Self {
        let key = Key::new("one");
        Self { node: Node::with(&Server::with(&[key.jwk()]), settings, &[]), key }
    }

    async fn ask(&self, request: http::request::Builder, claims: &Value) -> Value {
        let response = self.node.begin(request, &self.key.token(claims), Body::empty()).await;
        serde_json::from_str(&text_of(response).await).unwrap()
    }

    /// The prefixes for reading and for writing, or the status of the refusal.
    async fn rights(&self, claims: Value) -> Value {
        let rights = self.ask(Request::get("/whoami"), &claims).await;
        rights.get("status").cloned().unwrap_or_else(|| json!([rights["read_prefixes"], rights["write_prefixes"]]))
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_yields_no_prefix_grants_nothing_and_no_later_rule_applies() {
    let of_teams = format!("{BOTH}\nwrite_prefixes = ['teams/{{groups}}/']");
    let issuer = Issuer::with(&(rule("staff", "acme", &of_teams) + &rule("staff", "acme", BOTH)));
    let rights = async |groups| issuer.rights(json!({"roles": "staff", "groups": groups})).await;
    assert_eq!(rights(json!(["web", "api"])).await, json!([[""], ["teams/api/", "teams/web/"]]));
    assert_eq!(rights(json!(["/web", "/sales/api"])).await, json!([[""], ["teams/web/"]]));
    for groups in [json!([]), json!(["/sales/web"]), json!(""), Value::Null] {
        assert_eq!(rights(groups).await, 403);
    }
}

#[tokio::test(start_paused = true)]
async fn rules_add_up_only_if_the_issuer_says_so_and_only_in_one_tenant() {
    let rules = [
        rule("staff", "acme", &format!("{READ}\nprefixes = ['docs/']")),
        rule("guests", "other", "scopes = ['read', 'write']"),
        rule("editors", "acme", &format!("{BOTH}\nprefixes = ['teams/{{groups}}/']")),
        rule("auditors", "acme", READ),
    ];
    let claims = |roles: &[&str]| json!({"roles": roles, "groups": ["web"]});
    let first_only = Issuer::with(&rules.concat());
    assert_eq!(first_only.rights(claims(&["staff", "editors"])).await, json!([["docs/"], []]));
    let refusal = first_only.ask(Request::post("/projections/transitions"), &claims(&["staff", "editors"])).await;
    assert!(refusal["detail"].as_str().unwrap().contains("only the first applies"), "{refusal}");

    let combined = Issuer::with(&format!("combine_rules = true\n{}", rules.concat()));
    let of_both = json!([["docs/", "teams/web/"], ["teams/web/"]]);
    assert_eq!(combined.rights(claims(&["staff", "guests", "editors"])).await, of_both);
    assert_eq!(combined.rights(claims(&["editors", "auditors"])).await, json!([[""], ["teams/web/"]]));
    assert_eq!(combined.rights(json!({"roles": ["editors", "auditors"]})).await, json!([[""], []]));
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_posting_and_one_for_repairing_do_not_widen_each_other() {
    let rules = [
        rule("editors", "acme", &format!("{BOTH}\nwrite_prefixes = ['shared/']")),
        rule("owners", "acme", "scopes = ['projections:repair']\nwrite_prefixes = ['teams/{groups}/']"),
        rule("bots", "acme", BOTH),
    ];
    let issuer = Issuer::with(&format!("combine_rules = true\n{}", rules.concat()));
    for (role, writable) in [("editors", "shared/"), ("bots", "")] {
        let claims = json!({"roles": [role, "owners"], "groups": ["web"]});
        let rights = issuer.ask(Request::get("/whoami"), &claims).await;
        assert_eq!(
            [&rights["write_prefixes"], &rights["repair_prefixes"]],
            [&json!([writable]), &json!(["teams/web/"])]
        );
        assert_eq!(issuer.ask(Request::delete("/projections/shared%2F1"), &claims).await["status"], 403);
        assert_eq!(issuer.ask(Request::delete("/projections/teams%2Fweb%2F1"), &claims).await["status"], 404);
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_says_that_the_issuer_has_left_out_the_groups() {
    let of_teams = rule("staff", "acme", &format!("{BOTH}\nwrite_prefixes = ['teams/{{groups}}/']"));
    let by_group = format!("[[rules]]\nclaims.groups = 'web'\ntenant = 'acme'\n{BOTH}\n");
    let combined = format!("combine_rules = true\n{}{of_teams}", rule("staff", "acme", READ));
    for rules in [of_teams, by_group, combined] {
        let claims = json!({"roles": "staff", "_claim_names": {"groups": "src1"}});
        let refusal = Issuer::with(&rules).ask(Request::post("/projections/transitions"), &claims).await;
        assert!(refusal["detail"].as_str().unwrap().contains("too many groups"), "{refusal}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_author_can_come_from_a_nested_claim() {
    let issuer = Issuer::with(&rule("pods", "acme", &format!("{BOTH}\nauthor_claim = 'kubernetes.io.pod.name'")));
    let claims = json!({"roles": "pods", "kubernetes.io": {"pod": {"name": "smugglr-0"}}});
    assert_eq!(issuer.ask(Request::get("/whoami"), &claims).await["author"], "smugglr-0");
}

#[test]
fn wrong_prefixes_in_a_rule_are_refused() {
    let with = |rights: &str| parse(&format!("url = '{ISSUER}'\naudience = 'a'\n{}", rule("staff", "acme", rights)));
    for (rights, words) in [
        (format!("{BOTH}\nprefixes = 'web/'"), "prefixes: must be a list"),
        (format!("{BOTH}\nprefixes = ['teams/{{groups}}']"), "item 1 must have a / directly after {groups}"),
        (format!("{BOTH}\nprefixes = ['a/{{groups}}/']\nwrite_prefixes = ['a/{{sub}}/']"), "write_prefixes: "),
        ("scopes = ['write']\nprefixes = ['web/']".to_owned(), "only the scopes projections:read,"),
    ] {
        let error = with(&rights).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
    let is_accepted =
        |prefix: &str, more: &str| with(&format!("{BOTH}\nwrite_prefixes = ['{prefix}']\n{more}")).is_ok();
    let prefixes = ["web", "{groups}/spec", "web/*", "web/,api/", "web/", "{groups}/", "{groups}/spec-"];
    assert_eq!(prefixes.map(|prefix| is_accepted(prefix, "")), [false, false, false, false, true, true, true]);
    assert!(prefixes.iter().all(|prefix| is_accepted(prefix, "literal_prefixes = true")));
}
