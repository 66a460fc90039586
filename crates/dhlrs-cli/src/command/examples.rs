//! The examples that `--help` shows. A test parses every line, and checks that addresses are quoted.

pub(super) const TOP: &str = "\
Examples:
  dhlrs demo
  dhlrs serve --data ./data
  dhlrs set '//main/orders.o1.status' paid
  dhlrs get '//main/orders.o1.status'
  dhlrs watch '//main/orders'

Exit codes:
  0    success
  1    nothing exists at the address, or a check failed
  2    invalid argument, file or value
  3    the node refused the request, or `serve` cannot start
  4    no node responded, or a read timed out
  5    a write was sent, but its outcome is unknown
  130  interrupted by Ctrl-C

Without --via, commands connect to $DHLRS_URL or, if it is unset, to a node on this machine.
--via, --timeout, --identity and --tls-ca can also be given before the command name.

Terms (see docs/reference/glossary.md for more):
  node         a running dhlrs process; it hosts stores, each of which is one tree
  bag          an ordered list of bag nodes with unique labels, similar to a JSON object
  bag node     one element of the tree: it has a label, attributes, and a value or a nested bag
  resolver     computes a bag node's value when it is read
  materialise  to store a resolver's result as ordinary, writable bag nodes
  revision     the sequence number that a store assigns to each write that changes something
  incarnation  the run of a store that made a revision; a store refuses a revision that it has lost";

pub(super) const DEMO: &str = "\
Examples:
  dhlrs demo
  dhlrs demo --input records.json --key id";

pub(super) const SERVE: &str = "\
Examples:
  dhlrs serve
  dhlrs serve --memory
  dhlrs serve --data ./data --store orders --store stock
  dhlrs serve --name base/main --listen ws://127.0.0.1:0 --connect ws://10.0.0.7:7411
  dhlrs serve --resolve 'main/profiles.*=base/main/people/{user_id},cache=30'
  dhlrs serve --forward 'main/orders.**=base/main/in'
  dhlrs serve --data ./data --store field=replicated --connect ws://10.0.0.7:7411
  dhlrs serve --data ./data --store field=replicated --root-key root.key --evict-after 30d
  dhlrs serve --data ./data --store field --store alarms=rules:wells.rules --function sms=./sms.sh
  dhlrs serve --config node.toml
  dhlrs serve --listen wss://127.0.0.1:0 --tls-cert cert.pem --tls-key key.pem

Other nodes and clients can trust a self-signed certificate with --tls-ca cert.pem. To create one,
run this command with your node's host names and IP addresses:
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 \\
    -keyout key.pem -out cert.pem -subj '/CN=localhost' \\
    -addext 'subjectAltName=DNS:localhost,IP:127.0.0.1' -addext 'basicConstraints=critical,CA:FALSE'";

pub(super) const GET: &str = "\
Examples:
  dhlrs get '//main/orders.o1.status'
  dhlrs get 'base/main/orders/#0.status'
  dhlrs get '//main/orders.o1?colour'
  dhlrs get '//main/orders' --json
  dhlrs get '//main/flags.dark' --default false
  dhlrs get --follow '//main/config'
  dhlrs get --follow '//main/config' --exec ./reload.sh --quiet
  dhlrs get '//field/orders.o1' --at 2026-01-31T12:00:00Z
  dhlrs get '//main/orders.o1' --at 41";

pub(super) const VERSION: &str = "\
Examples:
  dhlrs version
  dhlrs version --verbose
  dhlrs version --json";

pub(super) const LS: &str = "\
Examples:
  dhlrs ls
  dhlrs ls '//main'
  dhlrs ls '//main/orders.#-1'";

pub(super) const TREE: &str = "\
Examples:
  dhlrs tree '//main'
  dhlrs tree 'base/main/orders/o1' --static";

pub(super) const ATTRS: &str = "\
Examples:
  dhlrs attrs '//main/orders.o1'
  dhlrs attrs '//main'";

pub(super) const QUERY: &str = "\
With an option such as --where or --sort, each match is treated as a record and printed in full.
Expressions use the syntax of the rule language. A bare name refers to a field, and $label to the
record's label. For any other path within the record, write e.g. field(\"unit price\").

Examples:
  dhlrs query '//main/**.name'
  dhlrs query '//main/orders.*.status'
  dhlrs query '//main/orders.*' --where 'status == \"open\"' --sort total --desc --limit 10
  dhlrs query '//main/orders.*' --where 'total > $least' --arg least=100 --count";

pub(super) const SET: &str = "\
Dots separate the steps of a path. Escape a dot inside a label with a backslash:
  dhlrs set '//main/users.ana@example\\.org.name' Ana

Writing a value to a bag replaces everything in the bag. --keep-branch refuses such a write.

Examples:
  dhlrs set '//main/orders.o1.status' paid
  dhlrs set '//main/orders.o1.total' 12.50 --type decimal
  dhlrs set '//main/orders.o1?colour' red
  dhlrs set '//main/balance' -5
  dhlrs set '//main/orders.o2' null --if-missing --position before:o1
  dhlrs set '//main/orders.o1.note' - --reason 'from the field'
  dhlrs set --stdin --in-flight 64";

pub(super) const RM: &str = "\
Examples:
  dhlrs rm '//main/orders.o1'
  dhlrs rm '//main/orders.o1?colour'
  dhlrs rm '//main/orders.o1' --if-unchanged-since 41
  dhlrs rm '//main/orders.*' --where 'total == 0' --dry-run";

pub(super) const INVALIDATE: &str = "\
Examples:
  dhlrs invalidate '//main/profiles.u1'";

pub(super) const REFRESH: &str = "\
Examples:
  dhlrs refresh '//main/profiles.u1'";

pub(super) const MATERIALISE: &str = "\
Examples:
  dhlrs materialise '//main/profiles.u1'";

pub(super) const MV: &str = "\
Examples:
  dhlrs mv '//main/orders.o1' '//main/orders.o1-old'
  dhlrs mv '//main/orders.o1' '//main/orders.o1' --position first";

pub(super) const RENAME: &str = "\
Examples:
  dhlrs rename '//main/orders.o1' o-0001";

pub(super) const WATCH: &str = "\
Examples:
  dhlrs watch '//main/orders'
  dhlrs watch '//main/orders.*.status' --kind value --count 1 --for 10s
  dhlrs watch '//main' --from 1 --json
  dhlrs watch '//main/orders.o1.status.**'

Given an address, watch prints changes to that bag node and everything below it. If an ancestor bag
is added, removed or moved as a whole, watch prints one line for the ancestor, without its values.

Given a pattern, watch prints a line for each matching bag node, even when a whole bag is added,
removed or moved. If the lines for one revision would exceed 4 MiB (about 12,000 short values),
watch prints one line for the bag instead. ADDRESS.** matches a bag node and everything below it.";

pub(super) const IMPORT: &str = "\
Examples:
  dhlrs import '//main/records' field-assessments.json --key id
  dhlrs import '//main/stock' stock.csv --key sku
  dhlrs import '//main/stock' stock.txt --delimiter ';' --encoding windows-1252
  dhlrs import '//main/wells' wells.csv --key site --types level=float,at=timestamp
  dhlrs import '//main/config' config.yaml --replace --dry-run
  dhlrs import '//main/config' defaults.toml --if-missing
  dhlrs import '//main/parts' parts.xml
  dhlrs import '//copy' tree.json --typed
  dhlrs import '//main/in' - --format json

Tables: the column separator (comma, semicolon, | or tab) is detected from the header. Empty rows
are skipped.

Types: JSON, YAML and TOML values keep their types. A column of a table becomes int or decimal if
all its cells print back unchanged, and otherwise text; --types specifies another type. XML text
and attributes become strings, unless the file was written by `export --typed`.";

pub(super) const TRANSACTION: &str = r#"Each line of stdin is a step, a JSON object with these fields:

  op     set, remove, add, attach or check
  path   the path of the bag node, relative to ADDRESS
  value  for set, any JSON; for add, a number
  file   for attach, the file to upload; `type` sets its media type
  if     a precondition: missing, present, or a revision (compare-and-swap: nothing at or below
         the path may have changed since that revision)

  {"op":"set","path":"orders.o1","value":{"items":2},"if":"missing"}
  {"op":"add","path":"stock","value":-2}

Revision preconditions are checked before any step is applied. `add` steps are applied last.

Examples:
  dhlrs transaction '//main'
  dhlrs transaction '//main/shop' --reason 'order 17'"#;

pub(super) const SYNC: &str = "\
The peers are the replicas on nodes connected to the node that hosts STORE. The exit code is 0 once
all peers are in sync. The exit code is 4 if no peer is connected, or if there is no progress for
--timeout.

Examples:
  dhlrs sync '//field'
  dhlrs sync '//field' --timeout 10m
  dhlrs sync 'base/main/field' --attachments";

pub(super) const EXPORT: &str = "\
Examples:
  dhlrs export '//main/orders'
  dhlrs export '//main/records' --key id
  dhlrs export '//main/orders' --format xml
  dhlrs export '//main/wells' --output wells.csv
  dhlrs export '//main/app' --output app.env
  dhlrs export '//main' --typed --output main.json

Without --typed, export writes a plain document, and reports the types and attributes that it leaves
out. It refuses data that the format cannot hold, such as an object in a .env file.

JSON: a bag becomes a list if its labels are 0, 1, 2, … and at least one child is not a scalar.
A bag that was written as a JSON list also becomes a list. Other bags become objects.

CSV: each child is a row, and each field is a column; nested fields get dotted column names. A
string that starts with =, +, - or @ is prefixed with an apostrophe, so that spreadsheets do not
evaluate it as a formula. Negative numbers are not prefixed.

XML: a bag node labelled a_2 that follows one labelled a becomes a second <a> element. If a bag
node has a _tag attribute, its value is used as the element name.";

pub(super) const KEY: &str = "\
Examples:
  dhlrs key
  dhlrs key --identity ./team.key";

pub(super) const STATUS: &str = "\
Examples:
  dhlrs status
  dhlrs status --via ws://10.0.0.7:7411 --json";

pub(super) const WAIT: &str = "\
The command prints nothing on success, and exits with 4 on timeout. It rereads the address after
changes, so it can miss a short-lived value. Use `dhlrs watch` to see every change.

Examples:
  dhlrs wait
  dhlrs wait '//main/orders.o1'
  dhlrs wait '//main/orders.o1.status' paid --timeout 10m
  dhlrs wait '//alarms/Dry.w7' --missing";

pub(super) const FEEDS: &str = "\
A feed is one writer's event log. Replicas that have applied the same events print the same state
hash. The output calls applied events `reduced`.

Examples:
  dhlrs feeds '//field'
  dhlrs feeds '//field' --all
  dhlrs feeds 'base/main/field' --json";

pub(super) const GRANT: &str = "\
Connect directly to the node that was started with --root-key, either as its admin or with
a key listed in its --admin option. A new grant for a key replaces the previous grant. A grant for
PATH does not cover bag nodes that were created elsewhere and then moved below PATH.

Examples:
  dhlrs grant '//field' 8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c
  dhlrs grant '//field' van teams.north --bytes 20MiB
  dhlrs grant '//field' 8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c --ops create,write";

pub(super) const REVOKE: &str = "\
A revoked key can never be granted write access again. The key's writes are kept if the root-key
node has already received them; its other writes are rolled back, and saved as drafts on the revoked
node. The revoked node can still read. To remove both read and write access, use
`dhlrs access rm NAME`.

Examples:
  dhlrs revoke '//field' 8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";

pub(super) const EVICT: &str = "\
`dhlrs control show` lists the nodes that compaction is waiting for. An evicted node can write
again after it reconnects. Changes that it had not yet delivered to the root-key node are rolled
back, and saved as drafts on the evicted node.

Examples:
  dhlrs evict '//field' 8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";

pub(super) const CONTROL: &str = "\
The control log records a store's grants, revocations and compaction points. If the root-key node
is started with --restored, it writes no control records until you run `control adopt` on it. By
adopting, you confirm that no other node has a newer control record, so let the node connect to its
peers first. If a newer record turns up later, the control log has forked: grants, revocations and
compaction stop until you run `control adopt` again. Replicas that have applied the conflicting
records need a new invitation.

Examples:
  dhlrs control show '//field'
  dhlrs control adopt '//field'";

pub(super) const LOG: &str = "\
Each line has these columns, separated by tabs:
  replicated store  STAMP TIME AUTHOR SEQ KIND PATH VALUE
  other stores      STAMP TIME NODE KIND PATH OLD -> NEW
The principal (user or key) and the reason follow after `#`. `dhlrs get --at STAMP` shows the
tree as it was after that entry, and `dhlrs restore --at STAMP` returns to it. In a store that is
not replicated, STAMP is rREVISION.INDEX.

Examples:
  dhlrs log '//main/config.pool' --limit 20
  dhlrs log '//main/services.*.port' --since 7d --csv
  dhlrs log '//main/config' --from saved
  dhlrs log '//field/orders.o1.status' --siblings
  dhlrs log '//field' --before 2026-01-31T12:00:00Z
  dhlrs log '//field/orders' --json";

pub(super) const DRAFTS: &str = "\
A draft is an acknowledged write that no longer has any effect, because the store has discarded the
part of the writer's event log that contains the write. This can happen when:
- A virtual machine was cloned while its node was running, so two nodes wrote to one event log.
- A node was restored from a backup.
- The root-key node evicted the node or revoked its grant.

A node reapplies its drafts automatically, unless a later write has changed the same data. `apply`
reapplies all drafts, even if they overwrite later writes; with --newer, it skips the drafts that
would do so. The exit code is 1 if a draft was skipped.

Examples:
  dhlrs drafts list '//field'
  dhlrs drafts apply '//field' --newer
  dhlrs drafts drop '//field'";

pub(super) const EMIT: &str = "\
Examples:
  dhlrs emit '//field' till.count '{\"coins\":3}'
  dhlrs emit 'base/main/field' shift.over true
  dhlrs emit '//field' till.count -";

pub(super) const RECORD: &str = "\
A report is stored as events in a replicated store, outside the tree. For each field, the latest
write wins, and all notes are kept.

Examples:
  dhlrs record create '//field' r1 damage
  dhlrs record set '//field' r1 storeys 2
  dhlrs record note '//field' r1 'roof is gone'
  dhlrs record show '//field'
  dhlrs record show '//field' r1 --json
  dhlrs record export '//field' | dhlrs import '//field/reports' -";

pub(super) const RULES: &str = "\
Examples:
  dhlrs rules check wells.rules
  dhlrs rules run wells.rules field=field.json
  dhlrs rules load '//alarms' wells.rules --dry-run
  dhlrs rules why '//alarms/Dry.w7'
  dhlrs rules why-not '//alarms' dry w.well=w8
  dhlrs rules status '//alarms'";

pub(super) const ATTACH: &str = "\
The --via node stores the file in its --data directory. The bag node gets the attributes blob (the
hash), size, mime and file. A replicated store replicates these attributes, but not the file
itself. To resume after a lost connection or Ctrl-C, run the command again: it uploads only the
missing chunks.

Examples:
  dhlrs attach '//field/w1.photo' photo.jpg
  dhlrs attach '//field/w1.plan' plan.bin --mime application/pdf --json";

pub(super) const ATTACHMENTS: &str = "\
`missing` prints PATH, tab, HASH, tab, BYTES for each file. Use `dhlrs fetch` to download one file,
or `dhlrs serve --store NAME=replicated,attachments=all` to download them all.

`prune` prints HASH, tab, BYTES for each file. It deletes files only on the node that hosts STORE;
other replicas keep their copies. It also deletes files that are referenced only by the history or
by a compacted report. Prune a replica only when `dhlrs feeds` shows that its peers are in sync,
especially after a restore. Otherwise you may delete a file needed by a change that has not arrived
yet.

Examples:
  dhlrs attachments missing '//field'
  dhlrs attachments prune '//field' --dry-run
  dhlrs attachments prune '//field'";

pub(super) const FETCH: &str = "\
If the --via node does not have the file, the node downloads the file from any node that it can
reach, directly or indirectly, and verifies every chunk. FILE appears only when it is complete. To
resume after a lost connection or Ctrl-C, run the command again: the node keeps the chunks it has
downloaded.

Examples:
  dhlrs fetch '//field/w1.photo' photo.jpg
  dhlrs fetch '//field/w1.photo' photo.jpg --json
  dhlrs fetch '//field/w1.photo' -";

pub(super) const CHECKPOINT: &str = "\
Examples:
  dhlrs checkpoint '//field'";

pub(super) const CLUSTER: &str = "\
Stop all members before you run `recover`. Afterwards, start the recovered member, and start the
other members with empty data directories. Writes that the recovered member had not received are
lost. A cluster that still has a quorum does not need recovery.

Examples:
  dhlrs cluster members --via ws://127.0.0.1:7421
  dhlrs cluster drain 127.0.0.1:7422 --via ws://127.0.0.1:7421
  dhlrs cluster recover .dhlrs/shop/1";

pub(super) const SETUP: &str = "\
`serve` saves its name, checks, forwards, topics and retention. If a later start omits such an
option, checks and retention stay, and a forward or a topic pauses. The node may be running.

Examples:
  dhlrs setup list
  dhlrs setup list --data ./data
  dhlrs setup drop check 'main/stock.*'
  dhlrs setup drop forward 'main/orders.**=base/main/in'
  dhlrs setup drop keep-history";

pub(super) const VERIFY: &str = "\
The command prints one line per store: STORE, tab, `in order` or `DAMAGED`, tab, its file and byte
counts. Further lines list each damaged file, and any log tail that --cut can remove.

Exit codes:
  0  all stores are intact
  1  damage was found, or DIR is not a data directory
  3  a running node is using DIR

Examples:
  dhlrs verify ./data
  dhlrs verify ./data --json
  dhlrs verify --cut ./data";

pub(super) const COMPLETIONS: &str = "\
Examples:
  dhlrs completions bash";

pub(super) const ADD: &str = "\
The command prints the sum. `dhlrs set` resets a counter. Increments from other replicas that had
not arrived before the reset are added to the new value when they arrive.

Examples:
  dhlrs add '//field/visits' 1
  dhlrs add '//shop/stock.apples' -3
  dhlrs add '//shop/till' 12.50";

pub(super) const APPEND: &str = "\
The label is a version 7 UUID, so labels sort by creation time.

Examples:
  dhlrs append '//field/notes' 'pump is loud'
  dhlrs append '//field/samples' '{\"well\":\"w7\",\"ph\":6.8}'";

pub(super) const CONFLICTS: &str = "\
The command prints one tab-separated line per value, oldest first: PATH, KIND, TIME, AUTHOR, VALUE.

Kinds:
  concurrent  different values were written, and no policy merged them; `set` replaces them all
  hidden      the bag node's children hide its value; remove them, or set the value again
  label       two children claim the same label; rename or remove one of them
  removed     a record was removed during an edit; --restore writes it back, and --dismiss does not.
              If a part of it is still there, remove that part, or rewrite the record in full
  replaced    a record or a list was replaced during an edit; the conflict has the losing value
  duplicate   two replicas added items with the same id to a list; remove one of them

Examples:
  dhlrs conflicts '//field'
  dhlrs conflicts '//field/wells.w7' --json
  dhlrs conflicts --restore '//field/wells.w7'";

pub(super) const POLICY: &str = "\
A policy decides the result of concurrent writes in a replicated store:
  last      last-writer-wins; this is the default
  max, min  the largest or smallest value wins; setting a value that would lose has no effect
  first     the earliest write wins; a `set` of another value fails until the value is removed
  all       all values are returned as a list; the attribute `conflict` contains their count
  text      concurrent edits of a string merge, word by word

Examples:
  dhlrs policy set '//field/wells.*.peak' max
  dhlrs policy set '//team/notes.*.body' text
  dhlrs policy list '//field'
  dhlrs policy rm '//field/wells.*.peak'";

pub(super) const RADIO: &str = "\
The radios are driven by rnsd, the Reticulum daemon; install it with `pip install rns`. dhlrs must
be built with --features reticulum. Nodes that use the same mesh name discover each other:
`dhlrs serve --listen 'rns://127.0.0.1:4242?mesh=NAME&budget=5kB/h' --allow KEY`.

Examples:
  dhlrs radio config
  dhlrs radio config --port 4243";

pub(super) const MESHLOG: &str = "\
Records from the meshlogd mesh appear below ADDRESS. Values that you write to
ADDRESS.records.RECORD.fields.FIELD are sent to the mesh. Every node in the mesh can read these
fields and write below ADDRESS. The command runs until it is stopped. It requires a build with
--features meshlog.

Examples:
  dhlrs meshlog '//field/mesh' --rns 127.0.0.1:4242 --data bridge";

pub(super) const TOKEN: &str = "\
A replica token identifies the changes that a replica has received so far. Get a token before you
switch to another replica, and pass it to later commands with --after TOKEN. Those commands then
see your own writes, and never an older state (read-your-writes and monotonic reads).

Examples:
  dhlrs token '//field'";

pub(super) const MIRROR: &str = "\
To create a mirror, use `dhlrs serve --store NAME=mirror:MACHINE/PROCESS/STORE`.

Examples:
  dhlrs mirror '//orders'
  dhlrs mirror '//orders' --json
  dhlrs mirror '//orders' --accept";

pub(super) const INVITE: &str = "\
The inviting node must run with `serve --access FILE`. Start the new node with
`serve --data DIR --join INVITATION`. Treat the invitation like a password: the first node to use
it gets the rights.

Examples:
  dhlrs invite shop3 --read prices --write sales-3
  dhlrs invite van --write field --expires 7d --url wss://base.example.org:7412";

pub(super) const ACCESS: &str = "\
The command edits the node's access file (`serve --access`). Connect directly to that node, with
a key that has the `admin` right. In a cluster, the edit needs
a quorum, and holds at every member.

Examples:
  dhlrs access list
  dhlrs access check anna '//main/reports'
  dhlrs access add 8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c=anna read main/reports
  dhlrs access add shop3 read offers
  dhlrs access rm shop3 offers
  dhlrs access rm shop3";

pub(super) const FORWARD: &str = "\
A repair makes each list and record equal to the source's. It removes no other data from the target,
unless the forward uses `exact,`. Connect directly to the source node, as its own user or with a key
that has the `admin` right.

Examples:
  dhlrs forward repair '//orders'
  dhlrs forward dismiss '//orders' --to archive/main/old/2026";

pub(super) const STORE: &str = "\
If the node runs with --data, it reopens the store after a restart. Connect directly to the node,
as its own user or with a key that has the `admin` right.

`rm` deletes the store with its history and its attachments. A template does not create it again
until `add` allows that.

Examples:
  dhlrs store add notes
  dhlrs store rm notes
  dhlrs store add sales-3=replicated,attachments=all";

pub(super) const EXPIRE: &str = "\
Only owned and strong stores support TTLs. A later `set` without --ttl clears the TTL.

Examples:
  dhlrs expire '//main/orders.o1' 2h
  dhlrs expire '//main/orders.o1'
  dhlrs expire '//main/orders.o1' never";

pub(super) const LOCK: &str = "\
`lock` exits with the exit code of COMMAND. If the lock cannot be renewed, COMMAND is terminated
before the lock expires. COMMAND receives two environment variables: $DHLRS_LOCK_TOKEN, a fencing
token that increases with each new holder, and $DHLRS_LOCK, the value for --if-locked.

Examples:
  dhlrs lock '//main/locks.report' --no-wait -- date";

pub(super) const BACKUP: &str = "\
The backup is itself a data directory, with the history. Start a node from it only as a replacement
for the original node. With --via, the caller must be an admin, and the backup has no private key.
A backup of DATA includes the node's key.

Examples:
  dhlrs backup --via ws://127.0.0.1:7411 backups/monday
  dhlrs backup data backups/tuesday";

pub(super) const RESTORE: &str = "\
The command makes the branch equal to its earlier state, so data added to the branch since then is
removed. The earlier state comes from the history of the store's node, or with --from from a backup.

Examples:
  dhlrs restore '//main/orders' --at 10m --dry-run
  dhlrs restore '//main/orders' --at 2h --to old_orders
  dhlrs restore '//main/orders' --from backups/monday";
