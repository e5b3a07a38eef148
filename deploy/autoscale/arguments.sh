# Arguments of the commands of `starling autoscale`: `grow POOL COUNT` or `remove NODE`. Sets action, pool, and count or node.
# shellcheck shell=sh disable=SC2034

fail() {
  echo "${0##*/}: $*" >&2
  exit 1
}

# matches TEXT PATTERN: whether the whole text matches an extended regular expression.
matches() {
  printf %s "$1" | LC_ALL=C grep -Eqxz -e "$2"
}

need_programs() {
  for program; do
    command -v "$program" > /dev/null || fail "needs the program $program"
  done
}

need_roles() {
  roles=${STARLING_ROLES:-}
  matches "$roles" '(room|record|transcode)(,(room|record|transcode))*' ||
    fail "STARLING_ROLES is '$roles', but must list the pool's roles, such as room,record"
}

action=${1:-}
case $action/$# in
  grow/3)
    pool=$2 count=$3
    matches "$count" '0|[1-9][0-9]{0,3}' || fail "the count is '$count', but must be a number from 0 to 9999"
    ;;
  remove/2)
    pool=${STARLING_POOL:-} node=$2
    [ -n "$pool" ] || fail "STARLING_POOL must name the pool of $node"
    ;;
  *) fail "usage: $0 grow POOL COUNT, or STARLING_POOL=POOL $0 remove NODE" ;;
esac
matches "$pool" '[a-z0-9-]{1,30}' || fail "the pool is '$pool', but must have 1 to 30 lower-case letters, digits and hyphens"
