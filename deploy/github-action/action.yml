name: Plimsoll
description: Push or pull a package, wait for a green commit, or report a verdict or a deployment, with the client that your nodes run.

inputs:
  command:
    description: One of `push`, `pull`, `wait`, `report` or `deployed`. `install` only puts `plimsoll` on the PATH, which the others do too.
    default: install
  url:
    description: The URL of a node, or of several with commas between them. The default is the variable PLIMSOLL_URL.
  token:
    description: The API token. The default is the file that the variable PLIMSOLL_TOKEN_FILE names, or else the variable PLIMSOLL_TOKEN.
  releases:
    description: >-
      The URL below which the files of releases are, for a runner on which the nodes' own program does not run. The default is the variable
      PLIMSOLL_RELEASES, or else the releases of the repository from which this action is used.
  path:
    description: For `push` and `pull`, the folder.
  package:
    description: For `pull` and `deployed`, the digest or id of a package. `deployed` also takes OWNER/REPO@COMMIT, a tag, an image, or HEAD for the checkout.
  name:
    description: For `push`, the name of the package. The default is the name of the folder.
  producer:
    description: For `push`, the producer of the package.
    default: ci
  subject:
    description: For `push`, the subject of the package. End it in the commit that was built.
    default: ${{ github.repository }}@${{ github.sha }}
  retention-class:
    description: For `push`, how long the package is kept, such as `transient` or `release-evidence`.
  metadata:
    description: For `push`, one KEY=VALUE on each line, by which the package can be found.
  provenance:
    description: For `push`, one KEY=VALUE on each line, for the manifest.
  exclude:
    description: For `push`, one pattern on each line, as in a .gitignore file.
  gitignore:
    description: For `push`, whether to leave out the files that the .gitignore files in the folder name.
    default: "false"
  include-private:
    description: For `push`, one pattern on each line for the private files, such as `.env`, that every reader of the package may have.
  allow-empty:
    description: For `push`, whether to accept a folder without files.
    default: "false"
  delete-extra:
    description: For `pull`, whether to delete the files in the folder that are not in the package.
    default: "false"
  keep-extra:
    description: For `pull`, whether to keep those files. Without one of the two, such a folder is refused.
    default: "false"
  queue:
    description: For `wait` and `report`, the queue that validates the branch.
  commit:
    description: For `wait`, the commit that a green commit must contain. For `report`, the one that was built.
    default: ${{ github.sha }}
  timeout:
    description: For `wait`, how long to wait, such as `90s`, `30m` or `2h`.
    default: 1h
  fail-on-red:
    description: For `wait`, whether to fail at a red verdict instead of waiting for a fix.
    default: "false"
  status:
    description: For `report`, the status of the job. `success` is green, `failure` is red, and `cancelled` or `skipped` reports nothing.
  environment:
    description: For `deployed`, the environment that now runs the package.
  replace-repository:
    description: For `deployed`, whether to report even if the environment runs another repository.
    default: "false"
  link:
    description: For `deployed`, the URL at which people find the environment. For `report`, the page of the build.

outputs:
  digest:
    description: After `push`, the digest of the package.
    value: ${{ steps.plimsoll.outputs.digest }}
  id:
    description: After `push`, the id of the package.
    value: ${{ steps.plimsoll.outputs.id }}
  green:
    description: After `wait`, the earliest green commit that contains `commit`.
    value: ${{ steps.plimsoll.outputs.green }}

runs:
  using: composite
  steps:
    - id: plimsoll
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/run.sh"
      env:
        INPUT_COMMAND: ${{ inputs.command }}
        INPUT_URL: ${{ inputs.url }}
        INPUT_TOKEN: ${{ inputs.token }}
        INPUT_RELEASES: ${{ inputs.releases }}
        ACTION_REPOSITORY: ${{ github.action_repository }}
        INPUT_PATH: ${{ inputs.path }}
        INPUT_PACKAGE: ${{ inputs.package }}
        INPUT_NAME: ${{ inputs.name }}
        INPUT_PRODUCER: ${{ inputs.producer }}
        INPUT_SUBJECT: ${{ inputs.subject }}
        INPUT_RETENTION_CLASS: ${{ inputs.retention-class }}
        INPUT_METADATA: ${{ inputs.metadata }}
        INPUT_PROVENANCE: ${{ inputs.provenance }}
        INPUT_EXCLUDE: ${{ inputs.exclude }}
        INPUT_GITIGNORE: ${{ inputs.gitignore }}
        INPUT_INCLUDE_PRIVATE: ${{ inputs.include-private }}
        INPUT_ALLOW_EMPTY: ${{ inputs.allow-empty }}
        INPUT_DELETE_EXTRA: ${{ inputs.delete-extra }}
        INPUT_KEEP_EXTRA: ${{ inputs.keep-extra }}
        INPUT_QUEUE: ${{ inputs.queue }}
        INPUT_COMMIT: ${{ inputs.commit }}
        INPUT_TIMEOUT: ${{ inputs.timeout }}
        INPUT_FAIL_ON_RED: ${{ inputs.fail-on-red }}
        INPUT_STATUS: ${{ inputs.status }}
        INPUT_ENVIRONMENT: ${{ inputs.environment }}
        INPUT_REPLACE_REPOSITORY: ${{ inputs.replace-repository }}
        INPUT_LINK: ${{ inputs.link }}
