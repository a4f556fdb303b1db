#!/bin/bash
# The only step of action.yml. The inputs arrive as variables, so that no value is ever read as shell code.
set -euo pipefail

usage() {
    echo "::error title=Plimsoll::$1"
    exit 2
}

# The name of the variable for an input.
variable() {
    echo "INPUT_$1" | tr '[:lower:]-' '[:upper:]_'
}

# Adds a required input as an argument.
operand() {
    local name
    name=$(variable "$1")
    [[ ${!name} ]] || usage "The command $INPUT_COMMAND needs the input $1, which is empty."
    operands+=("${!name}")
}

# Adds an option once for each line of the input with the same name.
option() {
    local name line
    name=$(variable "$1")
    while read -r line; do
        [[ -z $line ]] || options+=("--$1=$line")
    done <<<"${!name}"
}

flag() {
    local name
    name=$(variable "$1")
    case ${!name} in
        true) options+=("--$1") ;;
        false | '') ;;
        *) usage "The input $1 must be true or false." ;;
    esac
}

output() {
    echo "$1=$2" | tee -a "$GITHUB_OUTPUT"
}

# It is never empty, because the bash 3.2 of macOS takes an empty array for an unset variable.
operands=(--)
case $INPUT_COMMAND in
    install) ;;
    push)
        options=(packages push)
        operand path
        for input in name producer subject retention-class metadata provenance exclude include-private; do option "$input"; done
        flag gitignore
        flag allow-empty
        ;;
    pull)
        options=(packages pull)
        operand package
        operand path
        flag delete-extra
        flag keep-extra
        ;;
    wait)
        options=(validation wait "--until-green=$INPUT_COMMIT")
        operand queue
        option timeout
        flag fail-on-red
        ;;
    report)
        [[ $INPUT_QUEUE == [!-]* ]] || usage "The command report needs the name of a queue as the input queue."
        options=(validation report "--commit=$INPUT_COMMIT" "$INPUT_QUEUE")
        case $INPUT_STATUS in
            success) options+=(green) ;;
            failure) options+=(red) ;;
            cancelled | skipped) exit 0 ;;
            *) usage "The input status must be success, failure, cancelled or skipped." ;;
        esac
        option link
        ;;
    deployed)
        [[ $INPUT_ENVIRONMENT ]] || usage "The command deployed needs the input environment, which is empty."
        options=(deployed "--to=$INPUT_ENVIRONMENT" --or-later)
        [[ $INPUT_PACKAGE == HEAD ]] || operand package
        flag replace-repository
        option link
        ;;
    *) usage "The input command must be install, push, pull, wait, report or deployed." ;;
esac

export PLIMSOLL_URL=${INPUT_URL:-${PLIMSOLL_URL:-}}
# Like the option --token, the input comes before both variables.
if [[ $INPUT_TOKEN ]]; then
    export PLIMSOLL_TOKEN=$INPUT_TOKEN
    unset PLIMSOLL_TOKEN_FILE
fi
export PLIMSOLL_RELEASES=${INPUT_RELEASES:-${PLIMSOLL_RELEASES:-}}
# The variable is empty for a copy of the action in the job's own repository.
if [[ -z $PLIMSOLL_RELEASES && $ACTION_REPOSITORY ]]; then
    PLIMSOLL_RELEASES=$GITHUB_SERVER_URL/$ACTION_REPOSITORY/releases/download
fi
# The runner empties RUNNER_TEMP for each job, so a job downloads once from each cluster.
folder=$RUNNER_TEMP/plimsoll-$(cksum <<<"$PLIMSOLL_URL" | cut -d ' ' -f 1)
[[ -x $folder/plimsoll ]] || sh "$GITHUB_ACTION_PATH/fetch-plimsoll.sh" "$folder"
echo "$folder" >>"$GITHUB_PATH"
[[ $INPUT_COMMAND != install ]] || exit 0

answer=$("$folder/plimsoll" "${options[@]}" "${operands[@]}")
case $INPUT_COMMAND in
    push)
        output id "${answer% *}"
        output digest "${answer#* }"
        ;;
    wait) output green "$answer" ;;
    *) echo "$answer" ;;
esac
