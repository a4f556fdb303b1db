//! Tests of the settings.

mod environments;
mod forges;
mod mirrors;
mod repositories;
mod validation;

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};

use http::HeaderValue;

use super::*;

fn load(file: &str, variables: &[(&str, &str)], flags: &[(&'static str, &str)]) -> Result<Config, String> {
    let sources = Sources {
        file: (!file.is_empty()).then(|| (PathBuf::from("plimsoll.toml"), file.to_owned())),
        variables: variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        flags: flags.iter().map(|(key, value)| (*key, (*value).to_owned())).collect(),
    };
    Config::load(&sources).map_err(|error| error.to_string())
}

const TOKEN: (&str, &str) = ("PLIMSOLL_TOKENS", "default:0123456789abcdef");

#[test]
fn a_token_is_the_only_required_setting() {
    let config = load("", &[TOKEN], &[]).unwrap();
    assert_eq!(config.data_dir, PathBuf::from("plimsoll-data"));
    assert_eq!(config.listen.to_string(), "127.0.0.1:7171");
    assert_eq!(config.engine, None);
    assert_eq!(config.engine_cache_bytes(), 12 << 20);
    assert_eq!(config.drift_max, Duration::from_millis(500));
    assert_eq!(config.reserve_bytes, 64 << 20);
    assert_eq!(config.connections_max, 19_000);
    assert_eq!(config.shutdown_grace, Duration::from_secs(30));
    assert_eq!(config.log_format, LogFormat::Text);
    assert_eq!(config.log, "info");
    assert_eq!(config.warnings(), [""; 0]);
    let options = config.node_options();
    assert_eq!((options.http.rate, options.access.anonymous, options.access.anonymous_projections), (None, None, None));
    assert_eq!(
        (options.projections.tenant_transitions_max, options.projections.tenant_bytes_max),
        (u64::MAX, u64::MAX)
    );
}

#[test]
fn the_cache_size_defaults_by_engine_unless_it_is_set() {
    let cache = |flags: &[(&'static str, &str)]| load("", &[TOKEN], flags).unwrap().engine_cache_bytes();
    assert_eq!(cache(&[("engine", "redb")]), 16 << 20);
    assert_eq!(cache(&[("engine", "sled")]), 4 << 20);
    assert_eq!(cache(&[("engine", "sled"), ("cache_mib", "96")]), 16 << 20);
    // The engine that is there, whatever the next one would be.
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir(folder.path().join("sled")).unwrap();
    assert_eq!(cache(&[("data_dir", folder.path().to_str().unwrap())]), 4 << 20);
}

#[test]
fn a_flag_beats_a_variable_beats_the_file_beats_the_default() {
    let file = "max_drift_ms = 1\ncache_mib = 10\nreserve_mib = 100";
    let variables = [TOKEN, ("PLIMSOLL_MAX_DRIFT_MS", "2"), ("PLIMSOLL_CACHE_MIB", "20")];
    let config = load(file, &variables, &[("max_drift_ms", "3")]).unwrap();
    assert_eq!(config.drift_max, Duration::from_millis(3));
    assert_eq!(config.cache_bytes, Some(20 << 20));
    assert_eq!(config.reserve_bytes, 100 << 20);
}

#[test]
fn an_empty_variable_counts_as_unset() {
    let config = load("listen = \"[::1]:80\"", &[TOKEN, ("PLIMSOLL_LISTEN", "")], &[]).unwrap();
    assert_eq!(config.listen.to_string(), "[::1]:80");
}

#[test]
fn every_default_is_valid_for_its_setting() {
    let mut config = Config::defaults();
    for setting in SETTINGS {
        assert!(setting.meaning.ends_with('.'), "{}", setting.key);
        if !setting.default.is_empty() {
            assert_eq!(config.apply(setting, setting.default, &Origin::Flag), Ok(()));
        }
    }
}

#[test]
fn an_error_names_the_setting_its_place_and_the_rule() {
    let cases = [
        (
            load("", &[TOKEN, ("PLIMSOLL_CACHE_MIB", "7")], &[]),
            "PLIMSOLL_CACHE_MIB: must be a whole number from 8 to 1048576",
        ),
        (load("", &[TOKEN], &[("max_drift_ms", "soon")]), "--max-drift-ms: must be a whole number from 1 to 60000"),
        (load("listen = 7171", &[TOKEN], &[]), "plimsoll.toml: listen: must be <IP address>:<port>"),
        (load("engine = \"mysql\"", &[TOKEN], &[]), "plimsoll.toml: engine: must be fjall, redb or sled"),
        (load("log_format = \"xml\"", &[TOKEN], &[]), "plimsoll.toml: log_format: must be text or json"),
        (
            load("cache_mib = 1.5", &[TOKEN], &[]),
            "plimsoll.toml: cache_mib: must be a text, a whole number, true, false, or a list of texts",
        ),
        (
            load("rate_burst = 1000001", &[TOKEN], &[]),
            "plimsoll.toml: rate_burst: must be a whole number from 0 to 1000000",
        ),
        (
            load("cash_mib = 8", &[TOKEN], &[]),
            "plimsoll.toml: `cash_mib` is not a setting; `plimsoll serve --help` lists all settings",
        ),
    ];
    for (loaded, expected) in cases {
        assert_eq!(loaded.unwrap_err(), expected);
    }
    let broken = load("listen = \"a\"\ncache_mib = = 8", &[TOKEN], &[]).unwrap_err();
    assert!(broken.starts_with("plimsoll.toml, line 2: "), "{broken}");
}

#[test]
fn a_node_without_tokens_needs_anonymous_reads_enabled() {
    assert!(load("", &[], &[]).unwrap_err().contains("PLIMSOLL_TOKENS=default:<secret>"));
    for (text, tenant) in [("true", "default"), ("\"a\"", "a")] {
        let everything = load(&format!("anon_read = {text}"), &[], &[]).unwrap().node_options().access;
        assert_eq!((everything.anonymous.unwrap().as_str(), everything.anonymous_projections), (tenant, None));
        let projections = load(&format!("anon_projections = {text}"), &[], &[]).unwrap().node_options().access;
        assert_eq!((projections.anonymous, projections.anonymous_projections.unwrap().as_str()), (None, tenant));
    }
    let both = load("anon_read = \"a\"\nanon_projections = \"a\"", &[], &[]).unwrap_err();
    assert!(both.contains("set only one of them"), "{both}");
    assert!(load("anon_read = 'a'\nanon_projections = 'a'", &[], &[("anon_read", "false")]).is_ok());
}

#[test]
fn anonymous_reads_need_an_unambiguous_tenant() {
    let anonymous = |tokens: &str, read: &str| {
        let config = load("", &[("PLIMSOLL_TOKENS", tokens), ("PLIMSOLL_ANON_READ", read)], &[])?;
        Ok(config.node_options().access.anonymous.map(Into::into))
    };
    let expected = |tenant: &str| Ok(Some(tenant.to_owned()));
    assert_eq!(anonymous("a:1,a:2", "true"), expected("a"));
    assert_eq!(anonymous("a:1,b:2", "b"), expected("b"));
    assert_eq!(anonymous("a:1,b:2", "c"), expected("c"));
    assert_eq!(anonymous("a:1,b:2", "false"), Ok::<_, String>(None));
    assert!(anonymous("a:1,b:2", "true").unwrap_err().contains("name the tenant"));
    assert!(anonymous("a:1", "A").unwrap_err().starts_with("PLIMSOLL_ANON_READ: "));
}

#[test]
fn tokens_can_be_given_as_a_string_a_list_or_tables() {
    let line = load("", &[("PLIMSOLL_TOKENS", " a:one:read+write , b:two:read,")], &[]).unwrap();
    let list = load("tokens = [\"a:one\", \"b:two:read\"]", &[], &[]).unwrap();
    let tables = "[[tokens]]\ntenant = \"a\"\nsecret = \"one\"\n[[tokens]]\ntenant = \"b\"\nsecret = \"two\"\nscopes = [\"read\"]";
    let tables = load(tables, &[], &[]).unwrap();
    assert_eq!(line.tokens.len(), 2);
    assert_eq!(line.tokens, list.tokens);
    assert_eq!(line.tokens, tables.tokens);
    assert_eq!(line.warnings().len(), 2);
}

#[test]
fn no_error_repeats_a_secret() {
    let secret = "hush-hush";
    let errors = [
        load("", &[("PLIMSOLL_TOKENS", "a:hush-hush!")], &[]),
        load("", &[("PLIMSOLL_TOKENS", "a:hush-hush:all")], &[]),
        load("", &[("PLIMSOLL_TOKENS", "A:hush-hush")], &[]),
        load("tokens = \"a:hush-hush\" x", &[], &[]),
        load("[[tokens]]\ntenant = \"a\"\nsecret = \"hush-hush\"\nscope = \"read\"", &[], &[]),
        load("[[tokens]]\ntenant = \"a\"\nsecret = [\"hush-hush\"]", &[], &[]),
        load("[[tokens]]\ntenant = \"A\"\nsecret = \"hush-hush\"", &[], &[]),
        load("[[tokens]]\ntenant = \"a\"\nsecret = hush-hush", &[], &[]),
        load("[[tokens]]\ntenant = \"a\"\nhush-hush = \"secret\"", &[], &[]),
        load("[[tokens]]\ntenant = \"a\"\nsecret = \"b\"\nscopes = \"hush-hush\"", &[], &[]),
        load("[[tokens]]\ntenant = [\"hush-hush\"]\nsecret = \"b\"", &[], &[]),
        load("tokens = [[\"hush-hush\"]]", &[], &[]),
        load("tokens = [\"hush-hush,\"]", &[], &[]),
    ];
    for error in errors {
        let error = error.unwrap_err();
        assert!(!error.contains(secret), "{error}");
    }
    let config = load("", &[("PLIMSOLL_TOKENS", "a:hush-hush")], &[]).unwrap();
    assert!(!format!("{config:?} {:?}", config.node_options()).contains(secret));
}

#[test]
fn the_error_for_a_non_string_secret_does_not_echo_it() {
    for value in ["123456", "123456.5", "1979-01-23", "true", "{ a = 123456 }", "[123456]"] {
        let error = load(&format!("[[tokens]]\ntenant = \"a\"\nsecret = {value}"), &[], &[]).unwrap_err();
        assert_eq!(error, "plimsoll.toml: tokens: token 1: its secret must be a text");
        let error = load(&format!("[[tokens]]\ntenant = {value}\nsecret = \"b\""), &[], &[]).unwrap_err();
        assert_eq!(error, "plimsoll.toml: tokens: token 1: its tenant must be a text");
        let error = load(&format!("tokens = {value}"), &[], &[]).unwrap_err();
        assert!(!error.contains("1234") && !error.contains("1979"), "{error}");
    }
}

#[test]
fn tokens_that_write_with_different_rights_cannot_be_given_one_name() {
    let loaded = |tokens| load("", &[("PLIMSOLL_TOKENS", tokens)], &[]).map(drop);
    let error = loaded("a:one:write:ci,a:two:projections:write:ci").unwrap_err();
    assert!(error.contains("tokens 1 and 2 write with different rights"), "{error}");
    for tokens in [
        "a:one:write:ci,a:two:write:ci",
        "a:one:write:ci,a:two:read:ci",
        "a:one:write:ci,b:two:read+write:ci",
        "a:one:write,a:two:read+write",
    ] {
        assert_eq!(loaded(tokens), Ok(()), "{tokens}");
    }
}

#[test]
fn two_tokens_have_two_secrets() {
    let rule = "tokens 1 and 3 must not have the same secret";
    let line = load("", &[("PLIMSOLL_TOKENS", "a:one,a:two,b:one:read")], &[]);
    assert_eq!(line.unwrap_err(), format!("PLIMSOLL_TOKENS: {rule}"));
    let table = |tenant, secret| format!("[[tokens]]\ntenant = \"{tenant}\"\nsecret = \"{secret}\"\n");
    let tables = load(&[table("a", "one"), table("a", "two"), table("b", "one")].concat(), &[], &[]);
    assert_eq!(tables.unwrap_err(), format!("plimsoll.toml: tokens: {rule}"));
}

#[test]
fn tokens_are_bounded() {
    let tokens = vec!["a:b"; TOKENS_MAX + 1].join(",");
    let error = load("", &[("PLIMSOLL_TOKENS", &tokens)], &[]).unwrap_err();
    assert_eq!(error, "PLIMSOLL_TOKENS: must be at most 256 tokens, and is 257");
}

#[test]
fn origins_are_as_a_browser_writes_them() {
    let origins =
        |text: &str| load("", &[TOKEN, ("PLIMSOLL_CORS_ORIGINS", text)], &[]).map(|config| config.cors_origins);
    assert_eq!(origins("*"), Ok(CorsOrigins::Any));
    let listed = ["https://a.example", "http://localhost:3000"].map(HeaderValue::from_static).to_vec();
    assert_eq!(origins("https://a.example, http://localhost:3000"), Ok(CorsOrigins::Listed(listed)));
    let listed =
        ["https://a.example", "http://b.example", "http://b.example:443"].map(HeaderValue::from_static).to_vec();
    let written = "HTTPS://A.Example:443,http://b.example:80,http://b.example:443";
    assert_eq!(origins(written), Ok(CorsOrigins::Listed(listed)), "without the usual port");
    for text in [
        "a.example",
        "https://",
        "https://a.example/",
        "https://a.example/x",
        "ftp://a.example",
        "https://*.example",
        "*,https://a",
    ] {
        assert!(origins(text).is_err(), "{text}");
    }
}

#[test]
fn the_burst_defaults_to_one_second_of_the_rate() {
    let rate =
        |file: &str| load(file, &[TOKEN], &[]).unwrap().rate().map(|rate| (rate.per_second.get(), rate.burst.get()));
    assert_eq!(rate("rate_per_second = 10"), Some((10, 10)));
    assert_eq!(rate("rate_per_second = 10\nrate_burst = 5"), Some((10, 5)));
    assert_eq!(rate("rate_burst = 5"), None);
}

#[test]
fn github_settings_are_per_tenant_validated_and_redacted() {
    let file =
        "github_api = \"https://git.example/api/v3\"\ngithub_tokens = [\"a:one\", \"b:two\"]\ngithub_poll_s = 10";
    let repositories = ("PLIMSOLL_GITHUB_REPOSITORIES", "a:acme/web,b:acme/*");
    let config = load(file, &[TOKEN, repositories, ("PLIMSOLL_GITHUB_SECRETS", "a:hush-hush")], &[]).unwrap();
    let tenants = config.github.tokens.iter().map(|(tenant, _)| tenant.as_str());
    assert!(tenants.eq(["a", "b"]));
    assert_eq!((config.github.secrets.len(), config.github.poll), (1, Duration::from_secs(10)));
    assert!(!format!("{config:?} {:?}", config.node_options()).contains("hush"));
    let broken = |key: &str, value: &str| load("", &[TOKEN, (key, value)], &[]).unwrap_err();
    assert_eq!(
        broken("PLIMSOLL_GITHUB_API", "http://api.github.com"),
        "PLIMSOLL_GITHUB_API: must begin with https://; http:// is for loopback addresses alone"
    );
    assert_eq!(broken("PLIMSOLL_GITHUB_POLL_S", "9"), "PLIMSOLL_GITHUB_POLL_S: must be a whole number from 10 to 3600");
    let idle = broken("PLIMSOLL_GITHUB_TOKENS", "a:hush-hush");
    assert!(idle.starts_with("github_repositories: must name a repository for tenant a"), "{idle}");
    assert_eq!(
        broken("PLIMSOLL_GITHUB_TOKENS", "hush-hush"),
        "PLIMSOLL_GITHUB_TOKENS: number 1: must be <tenant>:<secret>"
    );
}

#[test]
fn a_misspelt_variable_is_reported() {
    let names =
        ["PATH", "PLIMSOLL_LISTEN", "PLIMSOLL_LISTN", "PLIMSOLL_URL", "PLIMSOLL_TOKENZ", "PLIMSOLL_PORT_7171_TCP"];
    assert_eq!(unknown_variables(names), ["PLIMSOLL_LISTN", "PLIMSOLL_TOKENZ"]);
}

#[test]
fn the_retention_must_exceed_twice_the_maximum_clock_drift() {
    let error = load("retention_s = 2\nmax_drift_ms = 1000", &[TOKEN], &[]).unwrap_err();
    assert!(error.starts_with("retention_s: must be more than twice max_drift_ms"), "{error}");
    assert!(load("retention_s = 2\nmax_drift_ms = 999", &[TOKEN], &[]).is_ok());
}

#[test]
fn characters_from_a_word_processor_are_named() {
    for (file, cause) in [("region = \u{201c}eu\u{201d}", "curly quotes"), ("region\u{a0}= 'eu'", "no-break")] {
        let error = load(file, &[TOKEN], &[]).unwrap_err();
        assert!(error.starts_with("plimsoll.toml, line 1: ") && error.contains(cause), "{error}");
    }
}

#[test]
fn a_node_that_must_not_bootstrap_needs_seeds_and_a_peer_port() {
    let [never, seed, port] = [("bootstrap", "false"), ("seed", "a.example:7172"), ("peer_listen", "127.0.0.1:7172")];
    assert!(load("", &[TOKEN], &[never, seed, port]).is_ok());
    for flags in [[never, seed], [never, port]] {
        assert!(
            load("", &[TOKEN], &flags).unwrap_err().starts_with("--bootstrap: `false` needs `seed` and `peer_listen`")
        );
    }
    assert_eq!(
        load("bootstrap = 'never'", &[TOKEN], &[]).unwrap_err(),
        "plimsoll.toml: bootstrap: must be true or false"
    );
}

#[test]
fn an_issuer_can_take_the_place_of_api_tokens() {
    let issuer = "[[issuers]]\nurl = 'https://id.example'\naudience = 'plimsoll'\n[[issuers.rules]]\ntenant = 'acme'\nscopes = ['read']\n";
    let config = load(&format!("anon_projections = true\n{issuer}claims.sub = 'ci'"), &[], &[]).unwrap();
    assert_eq!(config.node_options().access.anonymous_projections.unwrap().as_str(), "acme");
    assert!(load(&format!("{issuer}claims.sub = 'ci'"), &[], &[]).is_ok());
    assert!(
        load(issuer, &[], &[]).unwrap_err().starts_with("plimsoll.toml: issuers: issuer 1: rule 1: claims: must name")
    );
}

#[test]
fn a_word_for_no_is_not_taken_for_the_tenant_of_anonymous_reads() {
    for setting in ["anon_read", "anon_projections"] {
        let error = load(&format!("{setting} = 'off'"), &[], &[]).unwrap_err();
        assert!(error.contains(setting) && error.contains("must be true, false or a tenant"), "{error}");
        assert!(load(&format!("{setting} = 'off'\ntokens = 'off:secret'"), &[], &[]).is_ok());
    }
}

#[test]
fn a_cluster_key_gives_defaults_for_the_peer_port() {
    let peer_port = |advertise| {
        let config = load("cluster_key_file = 'key'", &[], &[("advertise", advertise)]).unwrap();
        config.peer_listen.unwrap().to_string()
    };
    assert_eq!(peer_port("tokyo.example"), "0.0.0.0:7172");
    assert_eq!(peer_port("192.0.2.1:9000"), "0.0.0.0:9000");
    assert_eq!(peer_port("[2001:db8::1]"), "[::]:7172");
    assert_eq!(peer_port("127.0.0.2"), "127.0.0.2:7172");
    assert_eq!(load("cluster_key_file = 'key'", &[], &[]).unwrap().peer_listen, None);
    assert!(
        load("cluster_key_file = 'key'\nseed = 'paris.example'", &[], &[]).unwrap_err().contains("needs `advertise`")
    );
}

#[test]
fn a_node_without_tokens_takes_the_tenant_of_a_repository_from_default_tenant() {
    let file = "cluster_key_file = 'key'\nrepository = 'https://git.example/acme/web'";
    assert!(load(file, &[], &[]).unwrap_err().contains("default_tenant"));
    let config = load(file, &[], &[("default_tenant", "acme")]).unwrap();
    assert_eq!(config.repositories[0].settings.tenant.as_str(), "acme");
    assert_eq!(config.warnings(), Vec::<String>::new());
}

const SECRET: &str = "4f1c2e9a4f1c2e9a4f1c2e9a4f1c2e9a";

fn load_tokens(text: &str) -> Result<Config, String> {
    load("", &[("PLIMSOLL_TOKENS", &text.replace("SECRET", SECRET))], &[])
}

#[test]
fn a_slip_in_a_list_of_tokens_creates_no_token() {
    for (text, words) in [
        ("acme:SECRET:read,write:alice", "token 2: begins with a scope"),
        ("acme:SECRET:read, admin:continuous-integration", "join scopes with +"),
        ("acme:SECRET:read,wirte:alice", "join scopes with +"),
        ("acme:SECRET:read,wrte:deployment-pipeline", "join scopes with +"),
        ("acme:SECRET:read,write", "join scopes with +"),
        ("acme:SECRET:projections:read,projections:write", "join scopes with +"),
        ("acme:SECRET:projections:read,projection:write", "join scopes with +"),
        ("acme:SECRET:read,projections:write:admin", "join scopes with +"),
        ("acme:SECRET,read:alice", "join scopes with +"),
        ("acme:read+write+admin", "scopes in place of its secret"),
        ("acme:read:admin", "scopes in place of its secret"),
        ("acme:projections:read", "scopes in place of its secret"),
        ("SECRET:acme", "in place of its tenant or name"),
        ("acme:alice:read:SECRET", "in place of its tenant or name"),
        ("acme:SECRET:read write:alice", "joined by +"),
        ("acme:SECRET:read:alice other:two", "must be tenant:secret"),
    ] {
        let error = load_tokens(text).unwrap_err();
        assert!(error.contains(words) && !error.contains(SECRET), "{text}: {error}");
    }
}

#[test]
fn tenants_and_authors_can_have_the_names_of_scopes() {
    for text in [
        "admin:SECRET",
        "acme:one:read,backup:SECRET:backup:backup",
        "acme:one:read,ready:SECRET",
        "acme:SECRET:read,other:two",
        "acme:SECRET:read:deploy-bot-of-team-42",
        "acme:one:read:continuous-integration",
    ] {
        assert!(load_tokens(text).is_ok(), "{text}");
    }
}

#[test]
fn a_guessable_secret_is_refused_unless_all_clients_are_local() {
    let check = |secret: &str, flag| {
        let config = load("", &[("PLIMSOLL_TOKENS", &format!("acme:{secret}"))], &[flag]).unwrap();
        config.refuse_guessable_secrets().map_err(|error| error.to_string())
    };
    for secret in ["x", "replace-this-with-another-output"] {
        for flag in [("listen", "0.0.0.0:7171"), ("listen", "[::]:7171"), ("grpc_listen", "192.0.2.1:7173")] {
            assert!(check(secret, flag).unwrap_err().contains("openssl rand"), "{flag:?}");
            assert_eq!(check(SECRET, flag), Ok(()));
        }
        assert_eq!(check(secret, ("listen", "[::1]:7171")), Ok(()));
    }
}

#[test]
fn a_key_that_all_users_can_read_is_refused_unless_it_is_a_mounted_secret_or_the_node_is_local() {
    let folder = tempfile::tempdir().unwrap();
    let key = folder.path().join("node.key");
    fs::write(&key, "").unwrap();
    let is_refused = |mode, flag| {
        fs::set_permissions(&key, fs::Permissions::from_mode(mode)).unwrap();
        [("cluster_key_file", key.as_path()), ("tls", folder.path())].map(|(setting, path)| {
            load("", &[TOKEN], &[(setting, path.to_str().unwrap()), flag]).unwrap().refuse_open_keys().is_err()
        })
    };
    let public = ("peer_listen", "0.0.0.0:7172");
    assert_eq!(is_refused(0o644, public), [true; 2]);
    assert_eq!(is_refused(0o644, ("listen", "0.0.0.0:7171")), [true; 2]);
    assert_eq!(is_refused(0o640, public), [false; 2]);
    assert_eq!(is_refused(0o644, ("peer_listen", "127.0.0.1:7172")), [false; 2]);
    symlink(".", folder.path().join("..data")).unwrap();
    assert_eq!(is_refused(0o644, public), [false; 2]);
    assert_eq!(is_refused(0o666, public), [true; 2]);
}

#[test]
fn a_prefix_in_the_settings_ends_with_a_separator_unless_it_is_literal() {
    let token = "[[tokens]]\ntenant = 'acme'\nsecret = 'one'\nscopes = ['projections:read']\nprefixes = ['web']";
    for (file, key) in
        [(token, "literal_prefixes"), ("anon_projections = 'acme:docs/,acme:web'", "anon_literal_prefixes")]
    {
        let error = load(file, &[], &[]).unwrap_err();
        assert!(error.contains("write \"web/\"") && error.contains(key), "{error}");
        assert!(load(&format!("{file}\n{key} = true"), &[], &[]).is_ok());
        assert!(load(&file.replace("web", "web/"), &[], &[]).is_ok());
    }
}

#[test]
fn a_variable_that_is_almost_a_setting_is_refused() {
    for (written, meant) in [("DATADIR", "DATA_DIR"), ("SEEDS", "SEED"), ("RESTORE", "RESTORED"), ("tls", "TLS")] {
        let error = refuse_misspelt_variables([format!("PLIMSOLL_{written}").as_str()]).unwrap_err().to_string();
        assert!(error.contains(&format!("rename it to PLIMSOLL_{meant},")), "{error}");
    }
    let others = ["TOKEN", "TOKEN2", "TOKEN_FILE", "REUNITE", "ACK", "BIN", "URL_EU", "PEERS_SERVICE_HOST", "EU_PORT"];
    let others = others.map(|name| format!("PLIMSOLL_{name}"));
    assert_eq!(refuse_misspelt_variables(others.iter().map(String::as_str)), Ok(()));
}
