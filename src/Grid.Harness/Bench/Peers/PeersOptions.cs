namespace Grid.Harness.Bench.Peers;

/// <summary>The options of <c>grid bench peers</c>.</summary>
internal sealed record PeersOptions
{
    /// <summary>The shortest time for which a workload can run.</summary>
    public static readonly TimeSpan MinDuration = TimeSpan.FromMilliseconds(100);

    /// <summary>The rows, in report order. Default: those on strings.</summary>
    public IReadOnlyList<PeersRow> Rows { get; init; } = PeersRow.Default;

    /// <summary>The servers, in report order. Default: all.</summary>
    public IReadOnlyList<Peer> Peers { get; init; } = Peer.All;

    /// <summary>The number of rounds. Default: 3.</summary>
    public int Rounds { get; init; } = 3;

    /// <summary>The duration of each measurement. Default: 3 s.</summary>
    public TimeSpan Duration { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The duration of the warm-up before a row's first round. Default: 2 s.</summary>
    public TimeSpan WarmUp { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The number of keys that each server is loaded with. Default: 1,000,000.</summary>
    public int Keys { get; init; } = 1_000_000;

    /// <summary>Whether clients and replicas connect with mutual TLS. Only rows with <see cref="PeersRow.SupportsTls"/> can.</summary>
    public bool UsesTls { get; init; }

    /// <summary>Returns the defaults for some rows. Runs of only production, resp and embedded rows are shorter and have fewer keys.</summary>
    public static PeersOptions For(IReadOnlyList<PeersRow> rows)
    {
        if (rows.Any(static row => row.Setup is { Load: PeersLoad.InProcess, IsProduction: false }))
            return new() { Rows = rows };
        return rows.Any(static row => row.Setup.IsProduction)
            ? new() { Rows = rows, Duration = TimeSpan.FromSeconds(1), WarmUp = TimeSpan.FromSeconds(0.8), Keys = 200_000 }
            : new() { Rows = rows, Duration = TimeSpan.FromSeconds(0.6), WarmUp = TimeSpan.FromSeconds(0.4), Keys = 100_000 };
    }
}
