# Functions of tests/run. $logs is the directory for the output of the test runs.

# run_tests NAME PROJECT [FILTER]
# Starts the test program itself, because 'dotnet test' would add three processes and a minute of CPU time to the whole run.
# A test that takes more than $hang_seconds is named and fails the run. The timeout stops one that never ends.
# The duration of each test goes to PROJECT/TestResults/NAME.trx.
run_tests() {
    local options=(-noLogo -noColor -longRunning "${hang_seconds:-600}" -result-trx "$PWD/$2/TestResults/$1.trx")
    [ -z "${3:-}" ] || options+=(-filterVSTest "$3")
    [ -z "${max_threads:-}" ] || options+=(-maxThreads "$max_threads")
    { timeout --kill-after=30s 60m "$2/bin/Release/net10.0/${2##*/}" "${options[@]}" 2>&1 </dev/null || touch "$logs/failed"; } |
        drop_passed |
        tee "$logs/$1.log"
    ! grep -qF '[Long Running Test]' "$logs/$1.log" || touch "$logs/failed"
}

# Drops the lines of passed tests, and their indented output. Unlike awk, the shell doesn't buffer the other lines.
drop_passed() {
    local line is_passed=
    while IFS= read -r line; do
        case "$line" in "      "*) ;; *"[PASS]") is_passed=1 ;; *) is_passed= ;; esac
        [ -n "$is_passed" ] || printf '%s\n' "$line"
    done
}

# The namespaces of Grid.Tests whose tests use no sockets or timeouts.
computing=(Simulation Replication Storage Formats Client Histories Harness Following Regions Layout Scale Engine.Shards)

# Runs the CPU-bound tests and checks, only on an idle CPU. The caller starts this in a new session.
run_idle_tests() {
    local only hang_seconds=2400
    only=$(printf '|FullyQualifiedName~Grid.Tests.%s.' "${computing[@]}")

    # With autogroups, Linux divides the CPU among sessions first, so lower the session too.
    echo 19 2>/dev/null >/proc/self/autogroup
    chrt --idle --pid 0 "$BASHPID"

    # The site and the mutants use one thread each, and fill the CPU time that the largest run leaves while it collects garbage.
    check_site >"$logs/site.txt" 2>&1 &
    max_threads=1 run_tests mutants tests/Grid.Mutants.Tests >/dev/null &
    run_tests computing tests/Grid.Tests "${only:1}"
    wait
    cat "$logs/mutants.log" "$logs/site.txt"
}

# Builds the documentation site, which fails on a broken link.
check_site() {
    timeout --kill-after=30s 30m dotnet tests/Grid.Docs/bin/Release/net10.0/Grid.Docs.dll site && return
    echo "Failed to build the documentation site." >&2
    touch "$logs/failed"
}

# Runs the examples and the rest of Grid.Tests.
run_socket_tests() {
    local except
    except=$(printf '&FullyQualifiedName!~Grid.Tests.%s.' "${computing[@]}")
    run_tests examples tests/Grid.Examples >/dev/null &
    run_tests remaining tests/Grid.Tests "${except:1}"
    wait $!

    # The examples log to the console, which matters only after a failure.
    grep 'Total: [0-9]*, Errors: 0, Failed: 0,' "$logs/examples.log" || cat "$logs/examples.log"
}

# summarize RUNS
# Prints the totals. Fails unless RUNS test runs completed and none of them failed.
summarize() {
    local runs passed failed skipped

    # Each run ends with a line such as "Grid.Tests  Total: 12, Errors: 0, Failed: 0, Skipped: 0, Not Run: 0, Time: 1.5s".
    read -r runs passed failed skipped < <(
        sed -nE 's/^ +Grid\.[A-Za-z.]+ +Total: ([0-9]+), Errors: ([0-9]+), Failed: ([0-9]+), Skipped: ([0-9]+), Not Run: ([0-9]+),.*$/\1 \2 \3 \4 \5/p' "$logs"/*.log |
            awk '{ n++; p += $1 - $3 - $4 - $5; f += $2 + $3; s += $4 + $5 } END { print n + 0, p + 0, f + 0, s + 0 }'
    )
    [ "$runs" -eq "$1" ] || echo "Only $runs of $1 test runs completed." >&2
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$runs" -eq "$1" ] && [ "$passed" -gt 0 ] && [ "$failed" -eq 0 ] && [ ! -e "$logs/failed" ]
}
