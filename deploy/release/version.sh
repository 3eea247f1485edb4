#!/bin/sh
# Prints the version of the checkout in the current directory as Go names it: the tag, or else a pseudo-version, and +dirty if there are
# uncommitted changes. Prints nothing outside a checkout. Go's own stamp is missing in a linked worktree and under -buildvcs=false.
set -eu
[ -e .git ] && commit=$(TZ=UTC git log -1 --no-show-signature --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format=%cd-%h) || exit 0

highest_tag() {
	git -c versionsort.suffix=- tag --sort=-version:refname "$1" HEAD | grep -E '^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$' | head -n 1
}

version=$(highest_tag --points-at)
if [ -z "$version" ]; then
	base=$(highest_tag --merged)
	case $base in
	'') version=v0.0.0-$commit ;;
	*-*) version=$base.0.$commit ;;
	*) version=${base%.*}.$((${base##*.} + 1))-0.$commit ;;
	esac
fi
[ -z "$(git status --porcelain)" ] || version=$version+dirty
echo "$version"
