#!/bin/bash
# `record.sh PROGRAM FOLDER` writes the stored answers of a release into the new directory FOLDER. See README.md.
set -eu

dhlrs=$(realpath "$1")
folder=$(realpath "$2")
cd "$(mktemp -d)"
trap 'kill -KILL $(jobs -p)' EXIT
export DHLRS_IDENTITY=client.key DHLRS_URL=ws://127.0.0.1:17811
clerk=ws://127.0.0.1:17812
shop=http://127.0.0.1:17813/v2/nodes/shop/main

# `send METHOD URL BODY [KEY]` writes through the clerk, and prints the answer.
send() {
  curl --silent --request "$1" "$shop/$2" --json "$3" ${4:+--header "Idempotency-Key: $4"}
}

"$dhlrs" serve --name shop/main --data shop --listen "$DHLRS_URL" --store main --store field=replicated \
  --check 'main/stock.*: count >= 0' &
"$dhlrs" wait
"$dhlrs" serve --name clerk/main --listen "$clerk" --connect "$DHLRS_URL" --http 127.0.0.1:17813 \
  --forward 'main/out.**=shop/main/main/in' &
"$dhlrs" wait --via "$clerk"
"$dhlrs" policy set //field/peak max
"$dhlrs" set //field/depth 1.5 --type float
"$dhlrs" set //main/in.blocked 1
"$dhlrs" wait --via "$clerk" shop/main/main/in.blocked

send PUT stores/main/name '"tea"'
send POST transactions/main '[{"op":"set","path":"box","value":{"a":1,"b":2}}]'
send POST transactions/main '[{"op":"set","path":"box","value":3}]'
send POST transactions/main '[{"op":"set","path":"name.first","value":1}]'
send POST 'stores/main/name?add' 1
send POST transactions/main '[{"op":"set","path":"stock.tea.count","value":-1}]'
send POST transactions/main '[{"op":"set","path":"n","value":1},{"op":"add","path":"name","value":1}]'
send POST transactions/main '[{"op":"set","path":"name","value":1,"if":"missing"}]'
send POST 'stores/main/visits?add' 5 visit
send POST stores/main/orders '"first"' order
for number in 1 2 3; do
  send POST 'stores/main/sold?add' 10 "dhlrs-series:till:$number"
done

send PUT stores/field/name '"north"'
send POST 'stores/field/depth?add' 1
send POST 'stores/field/peak?add' 1

"$dhlrs" set --via "$clerk" //main/out.blocked.below 1
"$dhlrs" set --via "$clerk" //main/out.last 1
"$dhlrs" wait //main/in.last

# Changes show the ids of their sessions.
"$dhlrs" watch '//main/**' --from 1 --count 16 --json
"$dhlrs" watch //field/name --from 1 --count 1 --json

"$dhlrs" checkpoint //main
"$dhlrs" checkpoint //field
mkdir "$folder"
cp -r shop/FORMAT shop/identity shop/stores "$folder"
