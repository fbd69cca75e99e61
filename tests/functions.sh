# Functions of tests/run and .ci/run. $logs is the directory for the output of the test runs.
set -o pipefail

# Sets up the environment, and the cleanup at the end of the script.
begin_run() {
    export DOTNET_NOLOGO=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_CLI_UI_LANGUAGE=en MSBUILDTERMINALLOGGER=off

    # All projects share one compiler process. Short-lived processes spend much of their time on JIT compilation, which is faster without
    # profile-guided optimization and W^X, and if only hot methods are recompiled. Idle threads sleep instead of spinning, because other
    # processes need the CPUs.
    export UseSharedCompilation=true DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0 DOTNET_TC_CallCountThreshold=0x400
    export DOTNET_ThreadPool_UnfairSemaphoreSpinLimit=0
    logs=$(mktemp -d)
    export logs
    trap clean_up EXIT
}

clean_up() {
    local job
    for job in $(jobs -pr); do
        kill -- "-$job" 2>/dev/null || true
    done
    rm -rf "$logs"
    dotnet build-server shutdown --vbcscompiler >/dev/null 2>&1 || true
}

# fail MESSAGE
# Reports a failure now and before the totals. The other tests continue.
fail() {
    echo "FAILED: $1" | tee -a "$logs/failed" >&2
}

# start FUNCTION [ARGUMENT...]
# Runs a function in the background, in a process group that clean_up can stop.
start() {
    set -m
    "$@" </dev/null &
    set +m
}

# Like start, but the function gets only the CPU time that other processes leave.
start_when_idle() {
    local command=(nice -n 19 bash -c 'source tests/functions.sh && hang_seconds=2400 "$@"' bash)
    if [ -n "$(type -P setsid)" ] && [ -n "$(type -P chrt)" ]; then
        setsid "${command[@]}" in_idle_session "$@" &
    else
        start "${command[@]}" "$@"
    fi
}

# With autogroups, Linux divides the CPU among sessions first, so lower the session too.
in_idle_session() {
    echo 19 2>/dev/null >/proc/self/autogroup
    chrt --idle --pid 0 $$
    "$@"
}

# build PROJECT [OPTION...]
# The compiler inherits the settings that shorten its garbage collections. The tests must not.
build() {
    DOTNET_gcConcurrent=0 DOTNET_GCDynamicAdaptationMode=0 DOTNET_GCgen0size=0x10000000 dotnet build -c Release "$@"
}

# run_tests NAME PROJECT [FILTER]
# Starts the test program itself, because 'dotnet test' would add three processes and a minute of CPU time to the whole run.
# A test that takes more than $hang_seconds is named and fails the run. The timeout stops one that never ends.
# The duration of each test goes to PROJECT/TestResults/NAME.trx.
run_tests() {
    local command=("$2/bin/Release/net10.0/${2##*/}" -noLogo -noColor -longRunning "${hang_seconds:-600}")
    command+=(-result-trx "$PWD/$2/TestResults/$1.trx")
    [ -z "${3:-}" ] || command+=(-filterVSTest "$3")
    [ -z "${max_threads:-}" ] || command+=(-maxThreads "$max_threads")
    [ -z "$(type -P timeout)" ] || command=(timeout --foreground --kill-after=30s 60m "${command[@]}")
    "${command[@]}" 2>&1 </dev/null | drop_passed | tee "$logs/$1.log" || fail "The test run '$1' ended with an error."
    ! grep -qF '[Long Running Test]' "$logs/$1.log" || fail "A test of the run '$1' took too long."
}

# Drops the lines of passed tests, and their indented output. Unlike awk, the shell doesn't buffer the other lines.
drop_passed() {
    local line is_passed=
    while IFS= read -r line; do
        case "$line" in "      "*) ;; *"[PASS]") is_passed=1 ;; *) is_passed= ;; esac
        [ -n "$is_passed" ] || printf '%s\n' "$line"
    done
}

# The examples log to the console, which matters only after a failure.
run_examples() {
    run_tests examples tests/Grid.Examples | grep --line-buffered -F '[FAIL]' || true
    grep 'Total: [0-9]*, Errors: 0, Failed: 0,' "$logs/examples.log" || cat "$logs/examples.log"
}

# The build checks code style and naming, and a test checks the order of using directives. That leaves only whitespace.
# The runtime settings shorten the formatter's JIT compilation and garbage collections.
check_formatting() {
    DOTNET_TC_QuickJit=0 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=0x10000000 \
        dotnet format whitespace . --folder --verify-no-changes --exclude artifacts '**/obj/**' ||
        fail "The formatter has findings."
}

# Builds the documentation site, which fails on a broken link.
check_site() {
    timeout --foreground --kill-after=30s 60m dotnet tests/Grid.Docs/bin/Release/net10.0/Grid.Docs.dll site ||
        fail "The documentation site could not be built."
}

# summarize RUNS
# Waits for the background jobs, and prints the totals. Fails unless RUNS test runs completed and nothing failed.
summarize() {
    local runs passed failed skipped
    wait

    # Repeat the start of each failure and then only the names, because a CI system may keep only the end of the output.
    grep -h -A 5 '\[FAIL\]$' "$logs"/*.log | cut -c 1-400 >&2 || true
    grep -h '\[FAIL\]$' "$logs"/*.log >&2 || true
    [ ! -e "$logs/failed" ] || cat "$logs/failed" >&2

    # Each run ends with a line such as "Grid.Tests  Total: 12, Errors: 0, Failed: 0, Skipped: 0, Not Run: 0, Time: 1.5s".
    read -r runs passed failed skipped < <(
        sed -nE 's/^ +Grid\.[A-Za-z.]+ +Total: ([1-9][0-9]*), Errors: ([0-9]+), Failed: ([0-9]+), Skipped: ([0-9]+), Not Run: ([0-9]+),.*$/\1 \2 \3 \4 \5/p' "$logs"/*.log |
            awk '{ n++; p += $1 - $3 - $4 - $5; f += $2 + $3; s += $4 + $5 } END { print n + 0, p + 0, f + 0, s + 0 }'
    )
    [ "$runs" -eq "$1" ] || echo "Only $runs of $1 test runs completed." >&2
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$runs" -eq "$1" ] && [ "$passed" -gt 0 ] && [ "$failed" -eq 0 ] && [ ! -e "$logs/failed" ]
}
