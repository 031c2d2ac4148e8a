#!/bin/sh
# Prints the version for an image built from the current directory: the commit's tag (v1.2.3), or else the
# first 12 digits of its hash.
# usage: scripts/version.sh
#
# The build context contains only HEAD and the refs from .git, which is too little for git itself. Without a
# .git directory, as in a tarball or a worktree, the version is a digest of the files.
# TestVersionIsTheSameForEveryKindOfBuild in cmd/gossip-price checks that a binary reports the same version.
set -eu

# refs prints "HASH NAME" for each branch and tag. Loose refs come last, because they override packed refs.
refs() {
  if [ -f .git/packed-refs ]; then cat .git/packed-refs; fi
  if [ -d .git/refs ]; then (cd .git && grep -r . refs | sed 's/\(.*\):\(.*\)/\2 \1/'); fi
}

# names prints the commit's short hash, and each of its tags that Go accepts as a version of this module. The
# hash sorts before any tag, so it becomes the version only if there is no tag.
names() {
  refs | awk -v head="$(cat .git/HEAD)" '
    /^#/ { next }
    /^\^/ { commit[name] = substr($1, 2); next } # the commit of the annotated tag on the previous line
    { name = $2; commit[name] = $1 }
    END {
      if (sub(/^ref: /, "", head)) head = commit[head]
      if (length(head) < 40) exit
      print substr(head, 1, 12)
      for (name in commit) {
        version = name ~ /^refs\/tags\/v[01]\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)(-[0-9A-Za-z.-]+)?$/
        if (version && commit[name] == head) print substr(name, 11)
      }
    }'
}

# newest prints the highest version. "~" sorts before everything else, so v1.0.0-rc1 is older than v1.0.0.
newest() { sed 's/-/~/' | LC_ALL=C sort -V | tail -n 1 | tr '~' -; }

digest() {
  find . -name .git -prune -o -type f -exec sha256sum {} + | LC_ALL=C sort | sha256sum | cut -c 1-12
}

version=
if [ -f .git/HEAD ]; then version=$(names | newest); fi
echo "${version:-sources-$(digest)}"
