#!/usr/bin/env bash
# examples.sh: `vivarium sim` as a user meets it. Each application of examples/sim fails as its README says, and its
# fix passes. `examples.sh fixes FIRST-SEED SEEDS` runs only the fixes, each on those seeds.
# VIVARIUM_SIM names a simulator that is already built. What a failing check printed and saved stays in sim-failures/.
# The single quotes keep the variables of GraphQL from the shell.
# shellcheck disable=SC2016
set -euo pipefail
readonly FIRST_SEED=1001 SEEDS_PER_MEND=2
only=${1:-}
[[ $only =~ ^(fixes)?$ ]] || { echo "usage: $0 [fixes FIRST-SEED SEEDS]" >&2; exit 2; }
cd "$(dirname "$0")/.."
[ -n "${VIVARIUM_SIM:-}" ] || simtests/sim --help > /dev/null
sim=$(realpath -e "${VIVARIUM_SIM:-${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim}")
from=${2:-$FIRST_SEED} seeds=${3:-$SEEDS_PER_MEND}
root=$PWD
work=$root/sim-failures/examples
rm -rf "$work" && mkdir -p "$work" && cp -r examples/sim/* "$work" && cd "$work"

fail() { cat out; echo "examples.sh: $1; see $work" >&2; exit 1; }
exits() { # exits CODE ARGUMENTS...
  local code=0
  "$sim" "${@:2}" > out 2>&1 || code=$?
  [ $code = "$1" ] || fail "${*:2} exited with $code, not $1"
}
says() { for pattern in "$@"; do grep -Eq -- "$pattern" out || fail "the output lacks $pattern"; done; }
lacks() { ! grep -Eq -- "$1" out || fail "the output has $1"; }
junit() { # junit CASES: exactly these cases failed
  local failed
  failed=$(python3 -c 'import xml.etree.ElementTree as x
print(*(case.get("name") for case in x.parse("sim.xml").findall(".//testcase[failure]")))')
  [ "$failed" = "$1" ] || fail "the failed cases are '$failed', not '$1'"
}

example() { # example FOLDER SEEDS CASE PATTERNS...: it fails within that many seeds, and its fix passes
  local next=() fixed_next=()
  [ ! -d "$1/next" ] || { next=(--migrate "$1/next/schema.graphql"); fixed_next=(--migrate "$1/fixed/next/schema.graphql"); }
  [ ! -f "$1/app.js" ] || { next+=(--functions "$1/app.js"); fixed_next+=(--functions "$1/fixed/app.js"); }
  if [ "$only" != fixes ]; then
    # On a busy machine, the default time could end the minimising early.
    exits 1 run "$1"/*.graphql "${next[@]}" "${length[@]}" --seeds "$2" --jobs 1 --failures "$1/failures" --junit sim.xml \
      --from "${first:-1}" --minimise-s 600
    cat out
    says 'minimised to [0-2] flows? and (no fault|1 kind of fault)' "${@:4}"
    junit "$3"
    grep -q '"story":{' "$1"/failures/*.html || fail "the page has no story"
    exits 1 replay "$1"/failures/*.toml
    says "${@:4}"
    exits 0 replay "$1"/failures/*.toml "$1"/fixed/*.graphql "${fixed_next[@]}"
  fi
  # So few seeds may all switch a flow off, which is no fault of the fix.
  exits 0 run "$1"/fixed/*.graphql "${fixed_next[@]}" --from "$from" --seeds "$seeds" "${length[@]}" "${excuses[@]}" --junit sim.xml
  tail -n 1 out
  junit ""
}

excuses=() length=()
example stock 3 StockAddsUp '^FAIL StockAddsUp \(stock/workload.graphql:11\)' 'Buy .*lost update: product.stock was'
example views 3 lost-update '^FAIL lost-update:Count .*upsertPage.page.views was'
example payment 10 ChargedOnce 'committed, but ' 'sent again.*duplicate: '
only=fixes example voucher
example notes 3 NoCommentOfHiddenNote 'Unshare .*breaks NoCommentOfHiddenNote' 'response +to user'
example tenants 3 OwnOrgOnly 'as user [0-9] org=.* Write .*breaks OwnOrgOnly' 'response +to user [0-9] org='
example profile 20 stale-read '^FAIL stale-read:Show ' 'Save '
example booking 3 SeatsAddUp '^FAIL SeatsAddUp ' 'Cancel ' 'job +release .*writes Show; breaks SeatsAddUp'
# Seed 1 finds this bug too, but its shortest trace has a third flow.
first=2 example hold 10 SoldOnce 'waits +for' 'expiry +Hold +written by Reserve' 'Sell .*breaks SoldOnce'
[ "$only" = fixes ] || length=(--time 3s)
# The fix runs `chase` only after a 402, which few seeds may lack.
excuses=(--allow coverage:chase)
example charge 3 ChargedOnce 'job +chase .*queues request 2' 'payments +request [12] .*equals request [12]; breaks ChargedOnce'
excuses=()
only=fixes example gift
only=fixes example recharge
example alert 20 PostedOnce 'sent again under the same key .*ignores the key; breaks PostedOnce'
only=fixes example coupon
example topup 3 CreditedOnce '[(]repeated webhooks[)]' 'as provider +Paid +sent again' 'calls paymentEvent .*duplicate: '
example member 3 AllEnded 'as provider +Started .* late' 'run +ends +breaks AllEnded'
example invite 3 expect '^FAIL expect:InviteAgain .*rejected with UNIQUE_VIOLATION'
example secret 3 NoSecrets '^FAIL NoSecrets .*it was rejected with '
length=()
example locker 3 exception '^FAIL exception:take \(locker/app.js:3\): TypeError' 'Take .*fails exception'
excuses=(--allow coverage:AddPhone --allow coverage:Show --allow coverage:SignUp)
example phone 3 migration '^FAIL migration:'
if [ "$only" = fixes ]; then rm -rf "$work" && exit; fi

short=(--seeds 1 --time 1s --nodes 1)
echo 'mutation Never { updateProduct(by: { sku: "<none>" }, data: { stock: 1 }) { commit { version } } }' > never.graphql
exits 1 run stock/schema.graphql never.graphql "${short[@]}" --junit sim.xml
says '^FAIL coverage: Never \(never.graphql:1\) never succeeded: .*NOT_FOUND'
junit coverage

# A filter may have to match nothing, but not for lack of records. And some step must change data.
calm=("${short[@]}" --profile cluster-calm)
fill='mutation Fill @setup { createProduct(data: { sku: "mug", stock: 500 }) { commit { version } } }'
set_stock() { echo "$fill"; echo "mutation Set { updateProducts(where: { sku: { eq: \"$1\" } }, data: { stock: $2 }) { affectedCount } }"; }
none() { echo "query None @invariant(expr: \"all.totalCount == 0\") { all: $1(where: { $2: { lt: 0 } }) { totalCount } }"; }
{ set_stock mug 1; none products stock; } > none.graphql
exits 0 run stock/schema.graphql none.graphql "${calm[@]}"
{ set_stock mug 1; none sales quantity; } > none.graphql
exits 1 run stock/schema.graphql none.graphql "${calm[@]}"
says 'None .* saw only empty data.*--allow coverage:None'
set_stock mug 500 > same.graphql
exits 1 run stock/schema.graphql same.graphql "${calm[@]}"
says 'no step changed any data.*--allow coverage:read-only'
mkdir dead && sed 's/left >= 0/left >= 1000/' stock/workload.graphql > dead/workload.graphql
exits 0 replay stock/failures/*.toml dead/workload.graphql
says '^note: Buy .* never succeeded: its .if. was always false'

# It takes three requests of two clients within one retry, and so is slow to minimise.
exits 1 run voucher/*.graphql --seeds 20 --jobs 1 --minimise-s 0 --failures voucher/failures
says '^FAIL duplicate:Grant .*restored a Voucher that Redeem had used'
exits 0 replay voucher/failures/*.toml voucher/fixed/*.graphql

# Each call of an action is a commit of its step, and its requests reach the destinations.
exits 1 run gift/*.graphql --functions gift/app.js --time 3s --seeds 10 --jobs 1 --minimise-s 0 --failures gift/failures
says '^FAIL IssuedOnce ' 'calls saveGift .*writes Gift' 'equals request [0-9]+; breaks IssuedOnce'

# These two are slow to minimise as well.
unminimised() { exits 1 run "$1"/*.graphql --functions "$1"/app.js --time 3s --seeds 20 --jobs 1 --minimise-s 0 --failures "$1"/failures; }
unminimised recharge
says '^FAIL ChargedOnce .*kinds of fault' 'equals request [0-9]+; breaks ChargedOnce'
unminimised coupon
says '^FAIL EachChargeHasAnOrder .* at the end' 'run +ends +breaks EachChargeHasAnOrder'

# A typing error that separates a read from its write is named, and does not pass.
sed 's/as: "seen"/as: "lefy"/; s/ @draw(expr: "seen - n")//; /^query StockAddsUp/,$d' stock/workload.graphql > typo.graphql
exits 1 run stock/schema.graphql typo.graphql "${calm[@]}"
says '^typo.graphql:3:[0-9]+: warning: .*"lefy"' '^FAIL coverage: .*left of Buy gets generated values.*--allow coverage:Buy'

# A new check refuses what a step writes, although no such record is left when the migration comes.
booking() { echo "type Booking @collection { id: ID! slot: Int! @check(expr: { lte: $1 }) }"; }
booking 18 > wide.graphql && booking 12 > narrow.graphql && booking 20 > wider.graphql
cat > book.graphql << 'END'
mutation Book @step(flow: "b") { createBooking(data: { slot: 15 }) { booking { id @export(as: "id") } } }
mutation Drop($id: ID!) @step(flow: "b") { deleteBooking(by: { id: $id }) { deletedId } }
END
exits 1 run wide.graphql book.graphql --migrate narrow.graphql "${calm[@]}" --minimise-s 0 --failures late
says "^FAIL migration:Book .*check of Booking.slot rejects"
exits 0 run wide.graphql book.graphql --migrate wider.graphql "${calm[@]}"
says 'the migration was applied in 1 seed'

cat > hold.graphql << 'END'
type Hold @collection @ttl(field: "at", after: "PT5S") { id: ID! at: DateTime! @default(now: true) }
mutation Take @setup { createHold(data: {}) { commit { version } } }
query Look { holds { totalCount } }
query Held @invariant(expr: "holds.totalCount == 1") { holds { totalCount } }
END
exits 1 run hold.graphql "${calm[@]}" --minimise-s 0 --failures late
says '^ +[45]\.[0-9]+ s +cluster +expiry +Hold +breaks Held'
sed -i s/PT5S/PT15M/ hold.graphql
exits 0 run hold.graphql "${calm[@]}" --allow coverage:read-only
says '^note: the @ttl of Hold is 900 s'

# With a @ttl there is no replay, and the checkers still see buckets.
head -n 1 hold.graphql > ttl.graphql
cat > kv.graphql << 'END'
mutation Fill @setup { putKv(bucket: "b", key: "k", value: 0) { existed } }
query Get @step(flow: "n") { kv(bucket: "b", key: "k") { value @export(as: "v") version @export(as: "at") } holds { totalCount } }
mutation Put($v: JSON!, $at: CommitVersion!) @step(flow: "n") { putKv(bucket: "b", key: "k", value: $v, ifVersion: $at) { existed } }
mutation Add { incrementKv(bucket: "b", key: "k", by: 5) { existed } }
END
few=(--seeds 2 --time 5s --nodes 1 --profile cluster-calm --jobs 1 --minimise-s 0)
exits 0 run ttl.graphql kv.graphql "${few[@]}" --junit sim.xml
exits 2 run ttl.graphql --junit sim.xml --unknown
[ ! -e sim.xml ] || fail "an old report stayed"
sed -i 's/, ifVersion: .at//' kv.graphql
exits 1 run ttl.graphql kv.graphql "${few[@]}" --failures kv
says '^FAIL lost-update:Put '
exits 2 replay kv/*.toml --history calls
exits 2 replay kv/*.toml wide.graphql
says "the plan's files are ttl.graphql, kv.graphql"

# A user's claims are those of its record, unless `as` names them.
cat > claims.graphql << 'END'
type User @collection @account(subject: "sub") @access(to: [READ], where: { sub: { eq: "$jwt.sub" } }) { id: ID! sub: String! @unique }
type Doc @collection @access(to: [CREATE, READ], where: { org: { in: "$jwt.app.orgs" } }) { id: ID! org: String! }
query Me @step(as: "user", expect: "users.totalCount == 1") { users { totalCount } }
mutation Own($jwt_app_orgs: String!) @step(as: "user") { createDoc(data: { org: $jwt_app_orgs }) { doc { id } } }
mutation Named @step(as: "user app.orgs=[\"acme\"]") { createDoc(data: { org: "acme" }) { doc { id } } }
END
exits 0 run claims.graphql "${few[@]}"
sed -i '/^query Me/d; /^mutation Own/d' claims.graphql
exits 0 run claims.graphql "${calm[@]}"
says '^claims.graphql:3:1: warning: All callers have .* as their claim app.orgs'

# A new rule refuses a step that stays valid.
slot() { echo "type Slot @collection @access(to: [CREATE, READ], role: \"clerk\", where: { n: { lte: $1 } }) { id: ID! n: Int! }"; }
slot 9 > open.graphql && slot 1 > shut.graphql
echo 'mutation Take @step(as: "clerk") { createSlot(data: { n: 5 }) { commit { version } } }' > take.graphql
exits 1 run open.graphql take.graphql --migrate shut.graphql "${few[@]}" --junit sim.xml
says '^FAIL migration:Take .*FORBIDDEN'
junit migration

# A module is needed, is checked, and its jobs run whatever their delay.
exits 2 run booking/*.graphql
says 'pass its module with --functions'
printf 'export function book() {}\nexport function cancel( {' > broken.js
exits 2 run booking/*.graphql --functions broken.js
says '^broken.js:2:'
sed s/PT2S/PT30M/ booking/app.js > patient.js
exits 1 run booking/*.graphql --functions patient.js "${calm[@]}" --minimise-s 0 --failures patient
says '^note: jobs may commit between the steps' 'early run +release' 'job +release .*breaks SeatsAddUp'

# What never ran fails, and is still named when that is allowed.
{ cat topup/app.js; echo 'export function unused() {}'; } > unused.js
head -n 5 topup/workload.graphql > unpaid.graphql
exits 1 run topup/schema.graphql unpaid.graphql --functions unused.js "${calm[@]}"
says '^FAIL coverage: the hook payments never ran.*coverage:paymentEvent' '^FAIL coverage: the export unused never ran'
exits 0 run topup/schema.graphql unpaid.graphql --functions unused.js "${calm[@]}" --allow coverage:paymentEvent --allow coverage:unused
says '^  never ran: the hook payments, the export unused$'

# A hook that accepts a webhook and writes nothing is named.
sed 's/const { ref } = /if (!body.includes("paid")) return; &/' topup/app.js > ignoring.js
exits 0 run topup/*.graphql --functions ignoring.js "${calm[@]}"
says '^  Paid sent [1-9].* and the hook made 0 commits; if it should write'

# An invariant is skipped for a user who is gone, and that is no check.
head -n 10 secret/schema.graphql > gone.graphql
cat >> gone.graphql << 'END'
mutation First @setup { createDoc(data: { draft: false, secret: false }) { commit { version } } }
mutation Leave { deleteUsers(where: { name: { ne: "<none>" } }) { affectedCount } }
query Sees @invariant(as: "user", expr: "docs.totalCount == 1") { docs { totalCount } }
END
exits 1 run gone.graphql "${calm[@]}"
says '^  never ran: the invariant Sees$' '^FAIL coverage: Sees .* was never checked'

# A repeat that only its key has stopped is told.
sed 's/, keys: false//' alert/workload.graphql > keyed.graphql
exits 0 run alert/schema.graphql keyed.graphql --functions alert/app.js --seed "$(basename alert/failures/*.toml .toml)" --time 3s
says '^  chat dropped [0-9]+ repeats? only by the idempotency key'

# `refusals` takes a code, or the reason of a tx.fail.
for refusal in USED_UP REJECTED OTHER; do
  echo "mutation Checkout @step(refusals: [\"$refusal\"]) { checkout(coupon: 1) }" > $refusal.graphql
done
refusing=(coupon/fixed/schema.graphql --functions coupon/fixed/app.js "${calm[@]}" --minimise-s 0 --failures refused)
exits 0 run USED_UP.graphql "${refusing[@]}"
exits 0 run REJECTED.graphql "${refusing[@]}"
exits 1 run OTHER.graphql "${refusing[@]}"
says '^FAIL expect:Checkout .*rejected with USED_UP'

# A job and a trigger that throw are findings too, which --allow accepts.
sed 's/await tx.admin(DELETE, { id });/if (id) throw new Error("no");/' booking/app.js > throwing.js
head -n 3 booking/workload.graphql > unreleased.graphql
exits 1 run booking/schema.graphql unreleased.graphql --functions throwing.js "${calm[@]}" --minimise-s 0 --failures thrown
says '^FAIL exception:release \(throwing.js:[0-9]+\): in a job: Error: no' 'job +release .*fails exception'
exits 0 run booking/schema.graphql unreleased.graphql --functions throwing.js "${calm[@]}" --allow exception:release \
  --allow coverage:cancel
says 'exception:release was allowed in 1 seed'
# A bundle's source map gives the finding its file.
printf '{"sources":["src/release.ts"],"mappings":"AAAA%s"}' "$(printf ';AACA%.0s' {1..30})" > throwing.js.map
echo '//# sourceMappingURL=throwing.js.map' >> throwing.js
exits 1 run booking/schema.graphql unreleased.graphql --functions throwing.js "${calm[@]}" --minimise-s 0 --failures thrown
says '^FAIL exception:release \(src/release.ts:[0-9]+\): in a job: Error: no'
cat > trigger.graphql << 'END'
type Note @collection @trigger(run: "noted") @access(to: [CREATE], role: "public") { id: ID! n: Int }
mutation Add @step(as: "public") { createNote(data: { n: 1 }) { commit { version } } }
END
echo 'export function noted(changes) { changes[1].kind; }' > trigger.js
exits 1 run trigger.graphql --functions trigger.js "${calm[@]}" --minimise-s 0 --failures thrown
says '^FAIL exception:noted \(trigger.js:1\): TypeError'

# Without an invariant, `duplicate` finds the second charge. Equal requests of two steps, or after an answer, are only counted.
head -n 1 charge/workload.graphql > subscribe.graphql
exits 1 replay charge/failures/*.toml charge/schema.graphql subscribe.graphql
says '^FAIL duplicate:payments .*--allow duplicate:payments' 'equals request [12]; fails duplicate'
cat > poll.js << 'END'
const ask = (tx, last) => tx.send("payments", { json: { cents: 5 }, then: last ? undefined : "again" });
export function subscribe(_, tx) { ask(tx); ask(tx); return true; }
export function again(_, tx) { ask(tx, true); }
END
exits 0 run charge/schema.graphql subscribe.graphql --functions poll.js "${calm[@]}" --allow coverage:read-only
says 'payments got 24 requests' 'payments accepted 23 requests after an equal one'
sed 's/ref: String!$/order: String!/; /^query/,$d' charge/workload.graphql > misfit.graphql
exits 1 replay charge/failures/*.toml charge/schema.graphql misfit.graphql
says '^FAIL expect:payments .*does not fit its collection'

# What a destination does not record, no invariant can judge.
charging=(charge/schema.graphql unrecorded.graphql --functions charge/fixed/app.js "${calm[@]}")
sed 's|"/charges"|"/charge"|; /^query/,$d' charge/workload.graphql > unrecorded.graphql
exits 1 run "${charging[@]}"
says '^FAIL coverage: no request matched the @destination of Charge' '^FAIL coverage: POST /charges to payments matched no'
sed 's/ref: String!$/& cnets: Int/' charge/workload.graphql > unrecorded.graphql
exits 1 run "${charging[@]}"
says '^FAIL coverage: no request had a value for Charge.cnets '
exits 0 run "${charging[@]}" --allow coverage:Charge --allow coverage:chase

exits 0 init payment/schema.graphql
says '^mutation '
exits 0 run payment/schema.graphql --seeds 3 --time 5s --nodes 1 --profile cluster-calm
says 'generated operations'

# The schemas that we ship pass as generated, and their functions are called.
generated() { # generated FUNCTIONS SCHEMA...
  exits 0 init "${@:2}"
  mv out generated-workload.graphql
  exits 0 run "${@:2}" generated-workload.graphql ${1:+--functions "$1"} --seeds 8 --time 10s --nodes 1 --profile cluster-calm
}
succeeds() { for step in "$@"; do says "^  $step +[1-9]"; done; }
generated "$root"/examples/chat/vivarium/{functions.js,schema.graphql}
# Without its types the module needs no esbuild.
sed -E "/^import type /d; s/: Functions\['\w+'\]//" "$root"/server/template/app/vivarium/functions.ts > template.js
generated template.js "$root"/server/template/app/vivarium/schema.graphql
succeeds AddTaskAsUser

# Checks of access rules must be able to fail.
rules=("${calm[@]}" --minimise-s 0 --failures rules)
own='where: { owner: { id: { eq: "$user.id" } } }'
notes() { # notes READ-RULE: users can read only their own User
  echo 'type User @collection @account(login: "name", role: "role") @access(to: [READ], where: { id: { eq: "$user.id" } })'
  echo '  { id: ID! name: String! @unique role: String }'
  echo "type Note @collection @access(to: [READ], $1) @access(to: [READ], role: \"auditor\") @access(to: [CREATE], $own)"
  echo '  { id: ID! owner: User! @default(value: "$user.id") @readOnly }'
  echo 'mutation Write @step(as: "user") { createNote(data: {}) { commit { version } } }'
}
own_only() { echo "query OwnOnly(\$me: ID!) @invariant(as: \"user\", expr: \"notes.totalCount == 0\") { notes(where: $1) { totalCount } }"; }
notes 'role: "user"' > leaking.graphql && notes "$own" > private.graphql
own_only '{ owner: { id: { ne: $me } } }' > blind.graphql && own_only '{ not: { owner: { id: { eq: $me } } } }' > seeing.graphql
exits 1 run leaking.graphql blind.graphql "${rules[@]}"
says '^FAIL coverage: OwnOnly .* is blind: user [0-9] can read .* hide their Note.owner'
exits 0 run private.graphql blind.graphql "${rules[@]}"
lacks warning
own_only '{ owner: { isNull: false, id: { ne: $me } } }' > anonymous.graphql
exits 0 run leaking.graphql anonymous.graphql "${rules[@]}"
exits 0 run "$root"/simtests/workloads/guards.graphql "${few[@]}"
# An invariant that also sees records may mean what the caller sees, so it only gets a warning.
sed 's/{ notes(/{ users { totalCount } notes(/' blind.graphql > mixed.graphql
exits 0 run leaking.graphql mixed.graphql "${rules[@]}"
says '^warning: OwnOnly .* is blind'

echo 'mutation Ann @setup { createUser(data: { name: "ann" }) { user { id } } }' > ann.graphql
sign_up() { echo "mutation $1(\$name: String! @draw(unique: true)) { createUser(data: { name: \$name, role: $2 }) { user { id } } }"; }
sign_up SignUp null > later.graphql && sign_up Appoint '"auditor"' > auditors.graphql
exits 0 run leaking.graphql seeing.graphql ann.graphql "${rules[@]}"
says '^warning: OwnOnly .* only one user'
exits 1 run leaking.graphql seeing.graphql ann.graphql later.graphql "${rules[@]}"
says '^FAIL OwnOnly .*got the role after the setup' 'response +to user [2-9]'
exits 0 run private.graphql seeing.graphql ann.graphql later.graphql auditors.graphql "${rules[@]}"
lacks warning

wallet() { # wallet TYPE-RULE FIELD-RULE
  echo "type Wallet @collection @access(to: [READ], role: \"thief\") @access(to: [UPDATE], role: \"thief\" $1)"
  echo "  { id: ID! name: String! @unique cents: Int! $2 }"
  echo 'mutation Fill @setup { createWallet(data: { name: "bank", cents: 9 }) { wallet { id } } }'
}
steal() { echo "mutation Steal @step(as: \"thief\", $1) { updateWallet(by: { name: \"bank\" }, data: { $2: 0 }) { commit { version } } }"; }
wallet '' '' > open.graphql && wallet 'where: { name: { ne: "bank" } }' '' > shut.graphql
wallet '' '@access(to: [READ])' > closed.graphql
steal 'refused: true, refusals: ["FORBIDDEN"]' cents > steal.graphql
exits 1 run open.graphql steal.graphql "${rules[@]}"
says '^FAIL expect:Steal .*must be rejected, but it succeeded'
exits 0 run shut.graphql steal.graphql "${rules[@]}"
exits 0 run closed.graphql steal.graphql "${rules[@]}"
says 'warning: Steal tests only that the API rejects this: .*cents'
wallet '' 'pin: Int @access(to: [UPDATE])' > pin.graphql && sed -i 's/commit { version }/wallet { pin }/' steal.graphql
exits 2 run pin.graphql steal.graphql
says '^steal.graphql:1:.*pin'
echo 'type Tip @collection @access(to: [CREATE], role: "thief") @access(to: [READ], role: "thief", where: { cents: { gt: 0 } })
  { id: ID! cents: Int! }
mutation Forge @step(as: "thief", refused: true) { createTip(data: { cents: 0 }) { tip { id } } }' > forge.graphql
exits 1 run forge.graphql "${rules[@]}"
says '^FAIL expect:Forge .*must be rejected, but only its selection was'
steal 'refused: true, if: "false"' cents > steal.graphql
exits 1 run open.graphql steal.graphql "${rules[@]}"
says '^FAIL coverage: Steal .* was never rejected'
steal 'refusals: ["FORBIDDEN"]' cents > steal.graphql
exits 0 run open.graphql steal.graphql "${rules[@]}" --allow coverage:Steal
says '^warning: --allow coverage:Steal was not needed.*refused: true'

# Generated steps write each field, or the table names it. It takes some seeds to reach them all.
many=(--seeds 8 --time 5s --nodes 1 --profile cluster-calm --minimise-s 0)
task() { echo "type Task @collection @trigger(run: \"changed\", on: [$1]) { id: ID! title: String! notes: String done: Boolean }"; }
changed() { echo "export function changed(changes, tx) { for (const { after } of changes) if ($1) $2; }"; }
changed after.done 'throw new Error("done")' > done.js
for kind in CREATED UPDATED; do
  task $kind > task.graphql
  exits 1 run task.graphql --functions done.js "${many[@]}" --failures fields
  says '^FAIL exception:changed '
done
echo 'type Task @collection @trigger(run: "changed") { id: ID! title: String! parent: Task @relation(inverse: null) twin: Task }' > task.graphql
changed 'after?.twin' 'tx.fail("TWIN", "A task has no twin.")' > twin.js
exits 0 run task.graphql --functions twin.js "${many[@]}"
says '^  no step wrote Task.twin$'

# The generated setup creates what a default names, and does without a trigger that refuses it.
cat > expense.graphql << 'END'
type Expense @collection @trigger(run: "changed", on: [CREATED]) { id: ID! cents: Int! category: Category @default(key: { name: "General" }) }
type Category @collection { id: ID! name: String! @unique }
END
changed 'after.cents >= 0' 'tx.fail("SHARES", "An expense needs a share.")' > shares.js
exits 0 run expense.graphql --functions shares.js "${many[@]}" --allow coverage:CreateExpense
says '^note: .*SetUpExpense fails .*needs a share. It runs with @withoutTriggers'
succeeds UpdateExpense

# A first run passes for a function that leaves a taken key uncaught, and for a record that needs an owner or a team.
cat > calendar.graphql << 'END'
type Calendar @collection
  @check(expr: { or: [{ owner: { isNull: false }, team: { isNull: true } }, { owner: { isNull: true }, team: { isNull: false } }] })
  { id: ID! title: String! owner: Person team: Team }
type Person @collection { id: ID! name: String! }
type Team @collection { id: ID! slug: String! @unique }
type Mutation { foundTeam: Boolean @function(role: "public") }
END
cat > calendar.js << 'END'
export const foundTeam = async (_, tx) => !!(await tx.admin('mutation { createTeam(data: { slug: "ferns" }) { team { id } } }'));
END
exits 0 run calendar.graphql --functions calendar.js "${many[@]}"
says UNIQUE_VIOLATION
lacks 'SetUpCalendar fails'
succeeds UpdateCalendar

# In an app's root, the schema, the seed and the functions are found.
mkdir -p app/vivarium/seed && cd app
cp "$root"/server/template/app/vivarium/schema.graphql vivarium && cp ../template.js vivarium/functions.js
echo 'type Query { generated: Int }' > vivarium/api.graphql
echo '{"email": "ada@example.com"}' > vivarium/seed/users.jsonl
echo '{"text": "imported", "owner": {"email": "ada@example.com"}}' > vivarium/seed/Task.jsonl
cat > vivarium/seed.graphql << 'END'
query Look { tasks { totalCount } }
mutation Add($text: String = "seeded") { createTask(data: { text: $text, owner: { connect: { email: "ada@example.com" } } }) { task { id } } }
END
exits 0 run "${many[@]}"
says '^Using vivarium/schema.graphql, .*users.jsonl, vivarium/seed.graphql, vivarium/functions.js'
succeeds AddTaskAsUser UpdateTaskAsUser
exits 0 init
says '^query PrepareUpdateTaskAsUser'
cat > workload.graphql << 'END'
query Seeded @step(expect: "tasks.totalCount == 2") { tasks(where: { text: { in: ["imported", "seeded"] } }) { totalCount } }
END
exits 0 run workload.graphql "${calm[@]}" --allow coverage:read-only --allow coverage:addTask
exits 0 run vivarium/*.graphql workload.graphql "${calm[@]}" --allow coverage:read-only --allow coverage:addTask
exits 1 run vivarium/schema.graphql workload.graphql "${rules[@]}"
says '^FAIL expect:Seeded .*0 is not 2'
echo '{"text": "lost", "owner": {"email": "nobody@example.com"}}' >> vivarium/seed/Task.jsonl
exits 2 run
says '^vivarium/seed/Task.jsonl:2:1: The record was rejected'
cd ..

# What `vivarium sim init --from` fetches becomes a workload, which a schema change then breaks.
python3 -c 'import json
sent = {"document": "{ products(where: { sku: { eq: \"\" } }) { nodes { stock } } }", "cut": False, "calls": 9, "failures": 0}
print(json.dumps({"schema": open("stock/schema.graphql").read(), "operations": [sent]}))' > statistics
exits 0 init --statistics < statistics
mv out sent.graphql && sed 's/stock: Int!/left: Int! @rename(from: "stock")/' stock/schema.graphql > renamed.graphql
exits 1 run sent.graphql --migrate renamed.graphql "${calm[@]}" --minimise-s 0 --failures sent
says '^FAIL migration:Products .*makes it invalid'

printf 'query Look {\n  prodcts { totalCount } }' > wrong.graphql
exits 2 run stock/schema.graphql wrong.graphql
says '^wrong.graphql:2:3: '
sed 's/== 500/== 501/' stock/workload.graphql > false.graphql
exits 2 run stock/schema.graphql false.graphql
says '^false.graphql:11:[0-9]+: '
printf '#\n# \xff' > bytes.graphql
exits 2 run bytes.graphql
says '^bytes.graphql:2:3: '
echo '# nothing' > empty.graphql
exits 2 run stock/schema.graphql empty.graphql
says '^empty.graphql:1:1: '
exits 2 replay missing.toml
exits 2 run --json stock/*.graphql
exits 8 run missing.graphql
exits 8 run stock/*.graphql --seeds 10 --time 3s --jobs 1 --minimise-s 0 --failures wrong.graphql
says '^FAIL StockAddsUp' 'cannot write wrong.graphql'

# As the playground runs it.
python3 -c 'import json, sys
json.dump({"files": [{"name": name, "text": open(name).read()} for name in sys.argv[1:]]}, sys.stdout)' notes/*.graphql > input
exits 1 run --stdin --json --seeds 3 --time 3s --jobs 1 --minimise-s 0 < input
python3 -c 'import json
events = {event["event"]: event for event in map(json.loads, open("out"))}
assert list(events) == ["start", "seed", "failure", "end"] and "vivarium sim replay" in events["failure"]["page"], list(events)' || fail "wrong events"
[ ! -e sim-failures ] || fail "--stdin saved a failure"

# A reader that goes away ends the program quietly.
exec 3> >(true) && wait $!
"$sim" replay --seed 1 --profile calm --time 1s --images 0 --trace full >&3 2> out || echo "exit $?" >> out
exec 3>&-
[ "$(cat out)" = "exit 141" ] || fail "a closed pipe did not end it quietly"

# A signal ends the workers, and removes their disks.
"$sim" run stock/fixed/*.graphql --jobs 1 > out 2>&1 &
driver=$!
until worker=$(pgrep --parent $driver) && [ -d "/dev/shm/vivarium-sim-$worker" ]; do
  kill -0 $driver || fail "it ended before it had a worker"
  sleep 0.02
done
kill $driver
wait $driver && fail "it survived a signal"
[ ! -e "/proc/$worker" ] || fail "a worker survived a signal"
[ ! -e "/dev/shm/vivarium-sim-$worker" ] || fail "a worker's disks survived a signal"

rm -rf "$work"
