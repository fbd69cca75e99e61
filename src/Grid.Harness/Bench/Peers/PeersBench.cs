using Grid.Harness.Bench.Running;

namespace Grid.Harness.Bench.Peers;

/// <summary>
/// Compares servers in interleaved rounds. For each setup, it starts all servers and then measures one row at a time. Only one server is
/// under load at any moment, and the measurements that a row compares are only seconds apart.
/// </summary>
internal sealed class PeersBench(PeersOptions options, Action<string> progress)
{
    private readonly SortedDictionary<string, string> _versions = new(StringComparer.Ordinal);
    private readonly List<PeersMeasurement> _measured = [];

    /// <summary>Runs all rows. Always stops the processes that it started.</summary>
    /// <param name="missing">The programs that are not installed.</param>
    /// <param name="cancellation">Cancels the run.</param>
    public async Task<PeersReport> RunAsync(IReadOnlyList<string> missing, CancellationToken cancellation)
    {
        // Clients stay connected, so rows with fewer clients run first.
        foreach (IGrouping<PeersSetup, PeersRow> rows in options.Rows.OrderBy(static row => row.Clients).GroupBy(static row => row.Setup))
            await MeasureSetupAsync(rows.Key, [.. rows], cancellation);
        ILookup<string, PeersMeasurement> measured = _measured.ToLookup(static one => one.Row);
        IEnumerable<PeersRow> reported = options.Rows.Where(row => measured.Contains(row.Name));
        return new PeersReport([.. reported.Select(row => PeersRowReport.Of(row, measured[row.Name]))], _versions, missing)
        {
            Tls = options.UsesTls,
            Measurements = _measured,
        };
    }

    private async Task MeasureSetupAsync(PeersSetup setup, PeersRow[] rows, CancellationToken cancellation)
    {
        List<PeerRunner> runners = [];
        try
        {
            foreach (Peer peer in options.Peers.Where(peer => rows.Any(peer.Supports)))
            {
                progress($"starting and warming up {peer.Name}");
                runners.Add(new PeerRunner(options, peer));
                await runners[^1].StartAsync(setup, rows, cancellation);
                _versions[peer.Name] = runners[^1].Server.Version;
            }

            foreach (PeersRow row in rows)
                await MeasureRowAsync(row, runners.FindAll(runner => runner.Peer.Supports(row)), cancellation);
        }
        finally
        {
            await Task.WhenAll(runners.Select(static runner => runner.DisposeAsync().AsTask()));
        }
    }

    private async Task MeasureRowAsync(PeersRow row, List<PeerRunner> runners, CancellationToken cancellation)
    {
        foreach (PeerRunner runner in runners)
            await runner.WarmUpAsync(row, options.WarmUp, cancellation);
        PeersMeasurement[][] rounds = await BenchRounds.InterleaveAsync(runners, options.Rounds, RoundOrder.Rotating, MeasureAsync);
        _measured.AddRange(rounds.SelectMany(static own => own));

        async Task<PeersMeasurement> MeasureAsync(PeerRunner runner, int round)
        {
            PeersMeasurement measured = await runner.MeasureAsync(row, options.Duration, cancellation);
            progress($"round {round} of {options.Rounds}: {row.What}: {measured.Server} {PeersTable.Text(measured.Value, row.Unit)}");
            return measured;
        }
    }
}
