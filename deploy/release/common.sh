#!/usr/bin/env bash
# What the scripts that pack a release share. They source this file, and call its functions in the root of the repository.
set -euo pipefail
shopt -s inherit_errexit
umask 022
export LC_ALL=C
unset CDPATH GZIP TAR_OPTIONS

fail() {
    echo "$*" >&2
    exit 2
}

# Sets `version` and `commit`. All packed files get the time of that commit.
read_version() {
    version=$(sed -n '/^\[workspace.package]/,/^\[/s/^version = "\(.*\)"/\1/p' Cargo.toml)
    commit=$(git rev-parse HEAD)
    SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct)
    export SOURCE_DATE_EPOCH
}

# Creates the temporary folders `work`, `source` and `release`. They are on the file system of the folder $1, so that one rename completes it.
begin_folder() {
    mkdir -p "$(dirname "$1")"
    work=$(mktemp -d "$(dirname "$1")/.unfinished.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    source=$work/source release=$work/release
    mkdir "$source" "$release"
    # An export has no ignored files, such as the output of an earlier npm build.
    git archive "$commit" | tar --extract --directory "$source" --no-same-permissions
}

# Packs a program with the manual, whose pages link to each other and to the examples in deploy.
archive() {
    local name=$1 platform=$2 file=$3 licenses=$4
    local folder=$name-$version-$platform
    install -D -m 755 "$file" "$work/$folder/$name"
    cp "$licenses" "$work/$folder/THIRD-PARTY-LICENSES"
    (cd "$source" && cp -R --parents LICENSE CHANGELOG.md README.md crates/client/npm/README.md sim/SCENARIOS.md \
        docs deploy "$work/$folder")
    tar --create --directory "$work" --format gnu --sort name --mtime "@$SOURCE_DATE_EPOCH" \
        --owner 0 --group 0 --numeric-owner --mode u=rwX,go=rX,a-s "$folder" | gzip -n > "$release/$folder.tar.gz"
}

# Adds the checksums, moves the files to the folder $1, and prints it.
finish_folder() {
    (cd "$release" && sha256sum plimsoll* > SHA256SUMS)
    mv --no-target-directory "$release" "$1"
    echo "$1"
}
