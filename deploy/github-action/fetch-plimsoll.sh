#!/bin/sh
# Usage: fetch-plimsoll.sh FOLDER
#
# Downloads the program that the nodes in PLIMSOLL_URL run as FOLDER/plimsoll, with the token in the file PLIMSOLL_TOKEN_FILE, or else
# in PLIMSOLL_TOKEN. It needs only curl and sha256sum, and works in any CI system. The exit codes are those of plimsoll.
set -euf

say() {
    printf 'fetch-plimsoll: %s\n' "$1" >&2
}

usage() {
    say "$1"
    exit 2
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

# The token goes through a pipe, as other users of the machine can read command lines.
request() {
    printf 'Authorization: Bearer %s\n' "$token" |
        curl --silent --show-error --globoff --header @- --connect-timeout 10 --speed-limit 1024 --speed-time 60 \
            --dump-header "$download/headers" --output "$download/plimsoll" --write-out '%{http_code}' \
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
            404) return 5 ;;
            408 | 429 | 5??) return 3 ;;
            *) return 1 ;;
        esac
    fi
    expected=$(tr -d ' \r' <"$download/headers" | tr '[:upper:]' '[:lower:]' | sed -n 's/^plimsoll-sha256://p')
    actual=$(sha256sum <"$download/plimsoll" | cut -d ' ' -f 1)
    if [ -z "$expected" ] || [ "$actual" != "$expected" ]; then
        say "the download from $1 has the digest $actual, but its header Plimsoll-Sha256 is ${expected:-missing}"
        return 1
    fi
    chmod +x "$download/plimsoll"
    if ! version=$("$download/plimsoll" --version); then
        say "the program of $1 does not start here. It needs glibc, in the version of the node or newer: Alpine has none"
        return 1
    fi
    say "$version from $1"
}

[ $# = 1 ] || usage "give the folder for the program as the only argument"
nodes=$(printf %s "${PLIMSOLL_URL:-}" | tr , ' ')
case $nodes in *[![:space:]]*) ;; *) usage "PLIMSOLL_URL is empty: set it to the URL of a node, or to several with commas between them" ;; esac
command -v curl >/dev/null || usage "curl is not installed"

mkdir -p "$1"
download=$(mktemp -d "$1/download.XXXXXX")
trap 'rm -rf "$download"' EXIT

# Another node may be up, or run on another system. If all fail, a refusal says more than a node that is down.
code=3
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
exit "$code"
