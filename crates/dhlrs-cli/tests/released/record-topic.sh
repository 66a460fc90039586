#!/bin/bash
# `record-topic.sh PROGRAM FOLDER` writes the NATS topic of a release into the new directory FOLDER. See README.md.
set -eu

dhlrs=$(realpath "$1")
folder=$(realpath "$2")
messages=$(realpath "$(dirname "$0")/../proofs/topics/scripts/messages.py")
cd "$(mktemp -d)"
trap 'kill -KILL $(jobs -p)' EXIT
export DHLRS_IDENTITY=client.key DHLRS_URL=ws://127.0.0.1:17821
nats=nats://127.0.0.1:17822
root=$("$dhlrs" key --identity root.key)

# `serve OPTIONS` starts the node. OPTIONS are further options of its store.
serve() {
  "$dhlrs" serve --name base/main --data base --listen "$DHLRS_URL" --root-key root.key \
    --store "main=replicated,root=$root$1" &
  node=$!
  "$dhlrs" wait
}

# The node compacts this history before it has a topic, so only the checkpoint brings these values into the topic.
serve ""
"$dhlrs" set //main/kept.wells '[{"name":"north","depth":12},{"name":"south","depth":7}]' --type json
"$dhlrs" add //main/kept.visits 3
# The checkpoint is a few bytes longer than one chunk. The second chunk is too short to shrink, so it is not deflated.
python -c "print('x' * 215_883, end='')" | "$dhlrs" set //main/text - --type text
until "$dhlrs" control show //main --json | grep --quiet '"mark":[1-9]'; do
  seq 250 | sed 's|^|//main/kept.reading\t|' | "$dhlrs" set --stdin >/dev/null
  sleep 2
done
kill "$node"
wait "$node"

nats-server --addr 127.0.0.1 --port 17822 --jetstream --store_dir nats &
serve ",topic=$nats/field"
sleep 3
"$dhlrs" set //main/kept.later true
"$dhlrs" add //main/kept.visits 2
sleep 3

mkdir "$folder"
python -B "$messages" save "$nats" field "$folder/messages.jsonl"
"$dhlrs" export //main/kept --typed >"$folder/kept.json"
"$dhlrs" feeds //main --json >"$folder/feeds.json"
