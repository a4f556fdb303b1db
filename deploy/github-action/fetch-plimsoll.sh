#!/bin/sh
# Usage: fetch-plimsoll.sh FOLDER
#
# Downloads the program that the nodes in PLIMSOLL_URL run as FOLDER/plimsoll, with the token in the file PLIMSOLL_TOKEN_FILE, or else
# in PLIMSOLL_TOKEN. If their program does not run here, it takes that of the same release from the URL in PLIMSOLL_RELEASES.
# It needs curl, tar, and sha256sum or shasum, and works in any CI system. The exit codes are those of plimsoll.
set -euf

say() {
    printf 'fetch-plimsoll: %s\n' "$1" >&2
}

usage() {
    say "$1"
    exit 2
}

sha256() {
    if command -v sha256sum >/dev/null; then
        sha256sum <"$1" | cut -d ' ' -f 1
    else
        shasum -a 256 <"$1" | cut -d ' ' -f 1
    fi
}

# The `detail` of a problem document. The error page of a reverse proxy has none.
detail() {
    LC_ALL=C sed -nE 's/.*"detail": *"(([^"\\]|\\.)*)".*/: \1/p' "$download/plimsoll" | sed -E 's/\\(["\\])/\1/g' | head -n 1
}

# Sets `token` as plimsoll does. The file is read anew for each request, as a job may renew it.
read_token() {
    token=${PLIMSOLL_TOKEN:-}
    file=${PLIMSOLL_TOKEN_FILE:-}
    if [ -z "$file" ]; then
        [ -n "$token" ] || usage "PLIMSOLL_TOKEN is empty: check that this job may read the secret, or set PLIMSOLL_TOKEN_FILE"
        return
    fi
    [ -r "$file" ] || usage "the token file $file cannot be read"
    [ -f "$file" ] || usage "the token file $file is not a regular file, so it cannot be read for each request"
    # Without a byte order mark, the zero bytes of UTF-16, and the white space around the token.
    mark=$(printf '\357\273\277|\377\376|\376\377')
    token=$(head -c 65537 <"$file" | LC_ALL=C tr -d '\000' | LC_ALL=C tr '[:space:]' ' ' | LC_ALL=C sed -E "s/^($mark)? *//; s/ *\$//")
    [ -n "$token" ] || usage "the token file $file is empty"
    if [ "${#token}" -gt 65536 ] || [ -n "$(printf %s "$token" | LC_ALL=C tr -d '[:graph:]')" ]; then
        usage "the token file $file must have only the token: one line of visible ASCII without spaces"
    fi
}

# Runs curl with these further arguments, and prints the status of the response.
transfer() {
    curl --silent --show-error --globoff --connect-timeout 10 --speed-limit 1024 --speed-time 60 --write-out '%{http_code}' "$@"
}

# The token goes through a pipe, as other users of the machine can read command lines.
request() {
    printf 'Authorization: Bearer %s\n' "$token" |
        transfer --header @- --dump-header "$download/headers" --output "$download/plimsoll" \
            --url "$1/client?system=$(uname -s)-$(uname -m)"
}

# Leaves the checked program of one node in the folder of the download, or says why not and returns an exit code.
fetch() {
    : >"$download/plimsoll"
    status=$(request "$1") || case $? in
        1 | 3) say "$1 is not the URL of a node" && return 2 ;;
        60 | 77) say "$1 has a certificate that is not trusted. For a private CA, set SSL_CERT_FILE" && return 1 ;;
        *) say "the download from $1 failed" && return 3 ;;
    esac
    if [ "$status" != 200 ]; then
        say "$1 answered $status$(detail)"
        case $status in
            401 | 403) return 2 ;;
            404) unsuited_node=$1 && return 5 ;;
            408 | 429 | 5??) return 3 ;;
            *) return 1 ;;
        esac
    fi
    expected=$(tr -d ' \r' <"$download/headers" | tr '[:upper:]' '[:lower:]' | sed -n 's/^plimsoll-sha256://p')
    actual=$(sha256 "$download/plimsoll")
    if [ -z "$expected" ] || [ "$actual" != "$expected" ]; then
        say "the download from $1 has the digest $actual, but its header Plimsoll-Sha256 is ${expected:-missing}"
        return 1
    fi
    chmod +x "$download/plimsoll"
    if ! version=$("$download/plimsoll" --version); then
        say "the program of $1 does not start here. It needs glibc, in the version of the node or newer: Alpine has none"
        unsuited_node=$1
        return 1
    fi
    say "$version from $1"
}

# This machine as the archives of a release name it. Those for Linux are static, so they need no C library.
platform() {
    case $(uname -s)-$(uname -m) in
        Linux-x86_64) echo linux-x86_64-musl ;;
        Linux-aarch64 | Linux-arm64) echo linux-aarch64-musl ;;
        Darwin-x86_64) echo macos-x86_64 ;;
        Darwin-arm64) echo macos-aarch64 ;;
        *) return 1 ;;
    esac
}

# Saves a URL as a file in the folder of the download, or says why not and returns an exit code. It never sends the token.
save() {
    status=$(transfer --location --output "$download/$2" --url "$1") || case $? in
        1 | 3) say "$1 is not a URL" && return 2 ;;
        60 | 77) say "$1 has a certificate that is not trusted. For a private CA, set SSL_CERT_FILE" && return 1 ;;
        *) say "the download of $1 failed" && return 3 ;;
    esac
    [ "$status" != 200 ] || return 0
    say "$1 answered $status"
    case $status in
        408 | 429 | 5??) return 3 ;;
        *) return 5 ;;
    esac
}

# As `fetch`, but from the files of the release that a node runs.
fetch_release() {
    if ! platform=$(platform); then
        say "no release has a program for $(uname -s) on $(uname -m). On Windows, run this job in WSL. Elsewhere, build it with cargo"
        return 5
    fi
    save "$1/healthz" health || return
    release=$(LC_ALL=C sed -nE 's/.*"version": *"([0-9][0-9A-Za-z.+-]*)".*/\1/p' "$download/health")
    [ -n "$release" ] || { say "$1/healthz does not name a version: check that this is the URL of a node" && return 5; }
    name=plimsoll-$release-$platform
    advice="Set PLIMSOLL_RELEASES to a URL below which v$release/$name.tar.gz and v$release/SHA256SUMS can be downloaded"
    advice="$advice, such as https://github.com/OWNER/REPOSITORY/releases/download"
    [ -n "${PLIMSOLL_RELEASES:-}" ] || { say "no node has a program that runs here. $advice" && return 5; }
    files=${PLIMSOLL_RELEASES%/}/v$release
    say "no node has a program that runs here, so trying the release's $name.tar.gz"
    for file in SHA256SUMS "$name.tar.gz"; do
        save "$files/$file" "$file" || { failure=$? && say "$advice" && return "$failure"; }
    done
    expected=$(tr -d '\r' <"$download/SHA256SUMS" | sed -n "s/ [ *]$name.tar.gz\$//p")
    actual=$(sha256 "$download/$name.tar.gz")
    if [ -z "$expected" ] || [ "$actual" != "$expected" ]; then
        say "$files/$name.tar.gz has the digest $actual, but its line in SHA256SUMS is ${expected:-missing}"
        return 1
    fi
    tar -xzOf - "$name/plimsoll" <"$download/$name.tar.gz" >"$download/plimsoll" || { say "cannot unpack $name.tar.gz" && return 1; }
    chmod +x "$download/plimsoll"
    version=$("$download/plimsoll" --version) || { say "the program in $name.tar.gz does not start here" && return 1; }
    say "$version from $files"
}

[ $# = 1 ] || usage "give the folder for the program as the only argument"
nodes=$(printf %s "${PLIMSOLL_URL:-}" | tr , ' ')
case $nodes in *[![:space:]]*) ;; *) usage "PLIMSOLL_URL is empty: set it to the URL of a node, or to several with commas between them" ;; esac
command -v curl >/dev/null || usage "curl is not installed"
command -v sha256sum >/dev/null || command -v shasum >/dev/null || usage "neither sha256sum nor shasum is installed"

mkdir -p "$1"
download=$(mktemp -d "$1/download.XXXXXX")
trap 'rm -rf "$download"' EXIT

# Another node may be up, or run on another system. If all fail, a refusal says more than a node that is down.
code=3
unsuited_node=
for node in $nodes; do
    read_token
    if fetch "${node%/}"; then
        mv -f "$download/plimsoll" "$1/plimsoll"
        exit 0
    else
        failure=$?
        [ "$failure" = 3 ] || code=$failure
    fi
done
[ -n "$unsuited_node" ] || exit "$code"
fetch_release "$unsuited_node" || {
    failure=$?
    # If there is no release to take, the failure of the node stands.
    [ "$failure" = 5 ] || code=$failure
    exit "$code"
}
mv -f "$download/plimsoll" "$1/plimsoll"
