# Measures what a client and the contract see during maintenance, for scripts/kubernetes.sh. Source this file; don't
# run it.
# shellcheck shell=bash

# read_prices requests the latest price several times per second, without retries. Each request opens a connection,
# so that the Service chooses a member each time. It prints a line per request: the Unix time, and then "ok" with
# the price's age in milliseconds, or "failed" with the error.
read_prices() {
  local url response
  url=http://$(acme get service prices -o jsonpath='{.spec.clusterIP}'):9000/v1/prices/latest
  while sleep 0.1; do
    if response=$(curl -fsS --noproxy '*' --max-time 5 "$url" 2>&1) && [[ $response =~ \"age\":\ *([0-9]+) ]]; then
      echo "$EPOCHSECONDS ok ${BASH_REMATCH[1]}"
    else
      echo "$EPOCHSECONDS failed ${response//$'\n'/ }"
    fi
  done
}

# count_requests prints the number of requests, failed requests and stale answers in a period, and the age of the oldest
# answer in seconds. An answer is stale if its price is older than three rounds: count_requests FROM UNTIL
count_requests() {
  awk -v from="$1" -v until="$2" -v limit=$((3 * ROUND * 1000)) '
    $1 < from || $1 >= until { next }
    { requests++ }
    $2 == "failed" { failed++; next }
    $3 > limit { stale++ }
    $3 > oldest { oldest = $3 }
    END { printf "%d %d %d %.0f\n", requests, failed, stale, oldest / 1000 }' requests.txt
}

# longest_gap prints the longest time between two pushes that overlaps a period, in seconds: longest_gap FROM UNTIL
longest_gap() {
  push_times | awk -v from="$1" -v until="$2" '
    NR > 1 && $1 > from && last < until && $1 - last > longest { longest = $1 - last }
    { last = $1 }
    END { print (until - last > longest ? until - last : longest) }'
}

# step runs a command, and records its period for the results: step TITLE COMMAND...
step() {
  local from=$EPOCHSECONDS
  say "$1"
  "${@:2}"
  echo "$from $EPOCHSECONDS $1" >>steps.txt
}

print_results() {
  local from until title requests failed stale oldest
  echo "| Step | Duration | Requests | Failed | Stale | Oldest answer | Contract's longest time without a price |"
  echo '|---|---|---|---|---|---|---|'
  while read -r from until title; do
    read -r requests failed stale oldest < <(count_requests "$from" "$until")
    echo "| $title | $((until - from)) s | $requests | $failed | $stale | $oldest s | $(longest_gap "$from" "$until") s |"
  done <steps.txt
}

replace_streaming_member() {
  local name
  name=$(streaming_member)
  say "the relay reads from $name"
  replace_member "$name"
}

maintain() {
  step 'Upgrade every pod' upgrade
  step 'Replace the member that the relay reads from' replace_streaming_member
  step 'Restart every node' restart_in_turn
  step "Stop the relay's first provider" stop_first_provider
  step 'Drain the machine' drain
  wait_for_pushes 1
}

# run_trial fails if a request fails, or if a push is more than a minute later than usual.
run_trial() {
  local client from until gap
  wait_for_pushes 1
  read_prices >requests.txt &
  client=$!
  step 'Whole trial' maintain
  kill "$client" || die "the client stopped early"
  print_results
  ! grep failed requests.txt >&2 || die "requests to the prices Service failed"
  read -r from until _ < <(tail -n 1 steps.txt)
  gap=$(longest_gap "$from" "$until")
  [ "$gap" -le $((ROUND + 60)) ] || die "the contract had no new price for $gap s, want at most $((ROUND + 60)) s"
}
