//! Git over ssh. The client starts a real sshd as its proxy command, so no port is opened.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::Path;

use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_scm::{DiffSource as _, Git, Repository as _, Upstream as _};

use crate::contract::check_git;
use crate::environment::isolate;
use crate::source::{MAIN, Source, assert_fails};

const SSHD: &str = "/usr/sbin/sshd";

/// Adds a line to the list of skipped tests that `cargo verify` prints.
pub(crate) fn not_run(line: &str) {
    match std::env::var_os("PLIMSOLL_TESTS_NOT_RUN") {
        Some(report) => OpenOptions::new().create(true).append(true).open(report).unwrap().write_all(line.as_bytes()),
        None => std::io::stderr().write_all(line.as_bytes()),
    }
    .unwrap();
}

/// This server supports neither filters nor version 2 of the protocol.
#[tokio::test]
async fn ssh_keeps_the_contract() {
    if !Path::new(SSHD).exists() {
        return not_run("ssh_keeps_the_contract: openssh-server is not installed\n");
    }
    let Some(home) = isolate(&[]) else { return };
    // Only root's sshd needs this folder.
    let _ = fs::create_dir("/run/sshd");
    let (source, home) = (Source::new(), home.display());
    source.sh(&format!(
        r#"cd {home}
        ssh-keygen -q -t ecdsa -N '' -f key
        echo "localhost $(cat key.pub)" > known_hosts
        printf '%s\n' 'HostKey {home}/key' 'AuthorizedKeysFile {home}/key.pub' 'StrictModes no' \
            'SetEnv HOME={home} "PATH='"$PATH"'"' > sshd_config
        printf '%s\n' 'ProxyCommand {SSHD} -i -f {home}/sshd_config' 'IdentityFile {home}/key' \
            'UserKnownHostsFile {home}/known_hosts' 'KexAlgorithms ecdh-sha2-nistp256' > ssh_config
        git config -f .gitconfig core.sshCommand 'ssh -F {home}/ssh_config'"#
    ));
    check_git(&source, &format!("localhost:{}", source.location())).await;

    let git = Git::new(&format!("ssh://localhost{}", source.location()), source.path("mirror"), None);
    assert_eq!(git.refs(&[MAIN]).await.unwrap()[MAIN], source.id(MAIN));

    // This server refuses to send a tree or a file by its id.
    let old = source.id(MAIN);
    source.sh(
        "git clone . ../edited && cd ../edited && echo one > notes && git add . && git commit -m Notes && git push",
    );
    git.fetch(&Refs::default(), &Commits::new(None)).await.unwrap();
    let files = git.changed_files(&[(source.id(MAIN), old)]).await.unwrap().remove(0);
    assert_eq!(files[0].path, "notes");
    assert_eq!(git.changed_lines(&[files[0].edit]).await.unwrap().len(), 1);

    fs::remove_file(format!("{home}/known_hosts")).unwrap();
    assert_fails(git.refs(&[MAIN]).await, "Host key verification failed");
}
