//! From claims to a tenant, scopes and an author.

use super::*;

const HEAD: &str = "url = 'https://id.example'\naudience = 'plimsoll'\n";

fn rule(claims: &str, more: &str) -> String {
    format!("[[rules]]\nclaims = {claims}\ntenant = 'acme'\nscopes = ['read']\n{more}\n")
}

/// The author that the rules give, or the refusal.
fn author(rules: &str, claims: &Value) -> Result<String, String> {
    let grant = parse(&format!("{HEAD}{rules}")).unwrap()[0].grant(claims.as_object().unwrap());
    grant.map(|grant| grant.actor.to_string()).map_err(|refusal| refusal.to_string())
}

#[test]
fn a_rule_matches_if_all_its_claims_are_exactly_equal() {
    let claims = json!({
        "sub": "s", "repository": "acme/web", "ref_protected": "true", "project_id": "20", "runner_id": 7, "verified": true,
        "groups": ["dev", "ops"], "kubernetes.io": {"namespace": "ci", "serviceaccount": {"name": "smugglr"}}, "environment": null,
    });
    let matching = [
        "{ repository = 'acme/web', sub = 's' }",
        "{ ref_protected = true, project_id = 20, runner_id = '7', verified = 'true' }",
        "{ groups = 'ops' }",
        "{ 'kubernetes.io' = { namespace = 'ci', serviceaccount.name = 'smugglr' } }",
    ];
    let others = [
        "{ repository = 'acme/web', sub = 'other' }",
        "{ repository = 'acme' }",
        "{ repository = 'Acme/Web' }",
        "{ repository = 'acme/*' }",
        "{ groups = 'op' }",
        "{ environment = 'null' }",
        "{ missing = '' }",
        "{ namespace = 'ci' }",
        "{ 'kubernetes.io' = 'ci' }",
        "{ repository.name = 'acme/web' }",
    ];
    for conditions in matching {
        assert_eq!(author(&rule(conditions, ""), &claims).as_deref(), Ok("s"), "{conditions}");
    }
    for conditions in others {
        assert!(author(&rule(conditions, ""), &claims).unwrap_err().contains("no rule"), "{conditions}");
    }
    let refusal = author(&rule("{ repository = 'secret', ref = 'main' }", ""), &claims).unwrap_err();
    assert!(refusal.ends_with(r#"claims: ref is missing, repository is "acme/web""#), "{refusal}");
}

#[test]
fn the_first_matching_rule_gives_the_author_and_a_long_one_is_cut() {
    let rules =
        rule("{ ref = 'main' }", "author = 'release'") + &rule("{ repository = 'web' }", "author_claim = 'actor'");
    let of = |claims: Value| author(&rules, &claims);
    assert_eq!(of(json!({"ref": "main", "repository": "web", "actor": "bot"})).unwrap(), "release");
    assert_eq!(of(json!({"repository": "web", "actor": "bot"})).unwrap(), "bot");
    let [one, other] = ["1", "2"]
        .map(|middle| of(json!({"repository": "web", "actor": format!("{0}{middle}{0}", "é".repeat(40))})).unwrap());
    assert!(one != other && one.starts_with(&format!("{}…{}~", "é".repeat(9), "é".repeat(13))), "{one}");
    for actor in [Value::Null, json!(""), json!("two\nlines")] {
        assert!(of(json!({"repository": "web", "actor": actor})).unwrap_err().contains("`actor`"));
    }
}

#[test]
fn a_rule_that_would_let_everybody_in_is_refused() {
    for claims in ["", "claims = {}", "claims = { aud = 'plimsoll', iss = 'https://id.example' }"] {
        let error = parse(&format!("{HEAD}[[rules]]\n{claims}\ntenant = 'acme'\nscopes = ['read']")).unwrap_err();
        assert!(error.starts_with("issuer 1: rule 1: claims: must name a claim"), "{error}");
    }
}

#[test]
fn a_rule_with_an_empty_table_is_refused_at_any_depth() {
    for (claims, path) in [("{ sub = {} }", "sub"), ("{ org = '1', roles = { admin = {} } }", "roles.admin")] {
        let error = parse(&format!("{HEAD}{}", rule(claims, ""))).unwrap_err();
        assert!(error.contains(&format!("claims: {path}: an empty table compares nothing")), "{error}");
    }
}

#[test]
fn scope_and_scp_are_lists_with_spaces_and_no_other_claim_is() {
    let matches = |conditions: &str, claim: &str, value: Value| {
        author(&rule(conditions, ""), &json!({"sub": "s", claim: value})).is_ok()
    };
    assert!(matches("{ scope = 'read' }", "scope", json!("openid read")));
    assert!(matches("{ scp = 'read' }", "scp", json!("read openid")));
    assert!(matches("{ scp = 'read' }", "scp", json!(["openid", "read"])));
    assert!(matches("{ scope = 'read write' }", "scope", json!("write openid read")));
    assert!(!matches("{ scope = 'read write' }", "scope", json!("openid read")));
    assert!(!matches("{ scope = 'read' }", "scope", json!("openid readers")));
    assert!(!matches("{ scope = '' }", "scope", json!("openid  read")));
    assert!(!matches("{ name = 'admin' }", "name", json!("not admin")));
}

#[test]
fn an_issuer_can_have_several_audiences() {
    let with = |audience: &str| parse(&format!("url = 'https://id.example'\naudience = {audience}\n{CI_RULE}"));
    assert_eq!(with("['page', 'tool']").unwrap()[0].audiences, ["page", "tool"]);
    for wrong in ["[]", "['']", "['page', 7]", "7", "''"] {
        assert!(with(wrong).unwrap_err().contains("audience: must"), "{wrong}");
    }
}

#[test]
fn a_wrong_setting_is_refused_by_its_name() {
    let good = rule("{ sub = 'ci' }", "");
    let cases = [
        (format!("url = 'https://id.example'\n{good}"), "audience: must be set"),
        (format!("url = 'http://id.example'\naudience = 'a'\n{good}"), "url: must be an https:// URL"),
        (format!("{HEAD}keys_url = 'http://id.example/keys'\n{good}"), "keys_url: must be an https:// URL"),
        (format!("{HEAD}jwks_uri = 'x'\n{good}"), "the key \"jwks_uri\" is unknown"),
        (format!("{HEAD}{good}bootstrap = false"), "belong above the first [[issuers]]"),
        (HEAD.to_owned(), "rules: must have at least one"),
        (format!("{HEAD}{}", rule("{ ref = ['a', 'b'] }", "")), "claims: ref: must be a text"),
        (format!("{HEAD}{}", rule("'sub'", "")), "claims: must be a table"),
        (format!("{HEAD}{}", rule("{ sub = 'ci' }", "author = 'a'\nauthor_claim = 'b'")), "set only one"),
        (format!("{HEAD}{}", good.replace("'read'", "'projections'")), "scopes: must be a list of read,"),
        (format!("{HEAD}{}", good.replace("scopes = ['read']", "")), "scopes: must be set"),
    ];
    for (text, words) in cases {
        let error = parse(&text).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
    let table = toml::Value::Table(format!("{HEAD}{good}").parse().unwrap());
    assert!(options::parse(&vec![table.clone(), table].into()).unwrap_err().to_string().contains("same url"));
    let starred = parse(&format!("{HEAD}{}", rule("{ sub = 'repo:acme/*' }", ""))).unwrap();
    assert!(starred[0].warnings().next().unwrap().contains("no wildcard"));
}

#[test]
fn a_rule_for_an_issuer_that_anyone_can_use_must_name_an_owner() {
    const GITHUB: &str = "https://token.actions.githubusercontent.com";
    let with = |url: &str, claims: &str, more: &str| {
        let rules = rule("{ sub = 'repo:acme/web:pull_request' }", "") + &rule(&format!("{{ {claims} }}"), more);
        parse(&format!("url = '{url}'\nkeys_url = 'https://id.example/keys'\naudience = 'a'\n{rules}"))
    };
    for (url, claims) in [
        (GITHUB, "ref = 'refs/heads/main', environment = 'production'"),
        (GITHUB, "actor = 'ann'"),
        (GITHUB, "job_workflow_ref = 'acme/ci/.github/workflows/a.yml@refs/heads/main'"),
        (GITHUB, "sub = 'environment:repo'"),
        (GITHUB, "sub = 'repo:*'"),
        (GITHUB, "repository = '*/*'"),
        (GITHUB, "repository_owner = ''"),
        ("https://Token.Actions.GitHubUserContent.com.:443/", "ref = 'refs/heads/main'"),
        ("https://gitlab.com/", "ref = 'main', ref_protected = true"),
        ("accounts.google.com", "email_verified = true"),
        ("https://agent.buildkite.com", "pipeline_slug = 'web'"),
        ("https://app.terraform.io", "terraform_workspace_name = 'web'"),
    ] {
        let error = with(url, claims, "").unwrap_err();
        assert!(error.contains("rule 2: claims: anyone can get a token"), "{url} {claims}: {error}");
        assert!(with(url, claims, "allow_anyone = true").is_ok());
    }
    for (url, claims) in [
        (GITHUB, "repository_id = 123456, ref = 'refs/heads/main'"),
        (GITHUB, "sub = 'environment:production:repository_owner:acme'"),
        ("https://token.actions.githubusercontent.com/acme", "ref = 'refs/heads/main'"),
        ("https://gitlab.com", "namespace_path = 'acme'"),
        ("https://gitlab.acme.example", "ref = 'main'"),
        ("https://accounts.google.com", "hd = 'acme.example'"),
    ] {
        assert!(with(url, claims, "").is_ok(), "{url} {claims}");
    }
}
