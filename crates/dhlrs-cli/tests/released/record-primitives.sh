#!/bin/bash
# `record-primitives.sh PROGRAM FOLDER` writes a cluster of 0.1.3 into the new directory FOLDER. See README.md.
set -eu

dhlrs=$(realpath "$1")
mkdir "$2"
cd "$2"
trap 'kill -KILL $(jobs -p) 2>/dev/null || true' EXIT
export DHLRS_SECRET=ssssssssssssssssssssssssssssssss
export DHLRS_PEERS=127.0.0.1:17831,127.0.0.1:17832,127.0.0.1:17833
export DHLRS_URL=ws://127.0.0.1:17831
key() { "$dhlrs" key --identity "$1.key"; }
admin() { "$dhlrs" "$1" --identity admin.key --timeout 60s "${@:2}"; }

for member in 1 2 3; do
  printf '%s\n' "$(key admin)=admin admin" "$(key clerk)=clerk write shop/orders" >"$member.access"
  "$dhlrs" serve --cluster shop --data data --access "$member.access" --require-auth &
  sleep 2
done
admin wait shop/any/shop
admin access add "$(key auditor)=auditor" read shop
admin set shop/any/shop/orders.o1 paid

# `put PATH JSON [ATTRIBUTE TYPE VALUE]...` writes a bag node as the Rust primitives of 0.1.3 do.
put() {
  local address=shop/any/shop/$1
  admin set "$address" "$2" --type json
  shift 2
  while (($#)); do
    admin set "$address?$1" "$3" --type "$2"
    shift 3
  done
}
now=$(date -u +%FT%TZ)
far=2100-01-01T00:00:00Z

# A program whose session lasts a day holds the `dlock` "mail", and has taken a job.
put sessions.00000000000000aa null member text 000000000000000a offers list '[]' renewed int 0 timeout_ms int 86400000
put locks.mail '{"00000000000000aa-1":null}' dlock bool true
put queues.mails '{"ready":{},"taken":{},"dead":{}}'
put queues.mails.taken.00000000000000aa-2 '"in progress"' ready_since timestamp "$now"
put queues.mails.ready.00000000000000f1 '"first"' ready_since timestamp "$now" tries int 2 error text 'no route'
put queues.mails.ready.00000000000000f0 '"second"' ready_since timestamp "$now" job_id text invoice-17
put queues.mails.job_ids.invoice-17 '"00000000000000f0"'
put queues.mails.delayed.00000000000000f2 '"reminder"' due timestamp $far ready_since timestamp $far
put queues.mails.dead.00000000000000f3 '"hopeless"' tries int 5 error text 'not an address'
put actors.Till.front '{"sales":41,"note":"of another version"}'
put maps.codes.lasting '"a"'
put maps.codes.far '"b"' expires timestamp $far

# These commands hold a lock and an entry until they are killed.
"$dhlrs" lock shop/any/shop/locks.report --identity admin.key --ttl 1h -- \
  sh -c 'echo "$DHLRS_LOCK" >report.holder; echo "$DHLRS_LOCK_TOKEN" >report.token; exec sleep 600' &
"$dhlrs" set shop/any/shop/online.till true --identity admin.key --ttl 2h --keep-alive &
admin wait shop/any/shop/online.till true
until [ -s report.token ]; do sleep 1; done

# Only one member has this line.
echo "$(key stray)=stray write shop" >>3.access

# The cluster is killed before these end: a key, and the session of a program that holds the `dlock` "print".
put maps.codes.near '"c"' expires timestamp "$(date -u -d '8 seconds' +%FT%TZ)"
put sessions.00000000000000bb null member text 000000000000000b offers list '[]' renewed int 0 timeout_ms int 10000
put locks.print '{"00000000000000bb-1":null}' dlock bool true
put queues.prints.taken.00000000000000bb-2 '"abandoned"' ready_since timestamp "$now"
sleep 2
admin export shop/any/shop --typed
kill -KILL $(jobs -p)
wait
find data -name LOCK -delete
