using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Grid.Formats.Operations;
using Grid.Transport.Telemetry;

namespace Grid.Client.Telemetry;

/// <summary>The outcome of a read of a keyspace that can be cached under leases.</summary>
internal enum LeasedOutcome
{
    Hit,

    /// <summary>The client has a lease, but not the key.</summary>
    Miss,

    /// <summary>The client has no lease for the key's shard.</summary>
    NoLease,
}

/// <summary>Counts where a client's linearizable reads are answered. They are too frequent to record individually on an instrument.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ReadMeter
{
    /// <summary>The names of the values of <see cref="ReadDecline"/> after the first.</summary>
    private static readonly string[] Reasons = ["no_copy", "earlier_call", "no_lease", "uncommitted", "busy", "needs_primary"];
    private static readonly string[] Outcomes = ["hit", "miss", "no_lease"];
    private static readonly ConditionalWeakTable<Meter, ReadMeter> ByMeter = [];
    private static readonly Lock ByMeterLock = new();

    private readonly StripedCounters _remote = new();
    private readonly StripedCounters _leased = new();
    private readonly ObservableCounter<long>? _remoteReads;
    private readonly ObservableCounter<long>? _leasedReads;

    private ReadMeter(Meter? meter)
    {
        _remoteReads = meter?.CreateObservableCounter(
            "grid.client.remote.reads",
            () => Measure(_remote, Reasons),
            "{read}",
            "Linearizable reads of one key that left their silo, by reason.");
        _leasedReads = meter?.CreateObservableCounter(
            "grid.client.leased.reads",
            () => Measure(_leased, Outcomes),
            "{read}",
            "Reads of keyspaces with a leased cache that no copy in the process answered, by their outcome in the cache.");
    }

    /// <summary>Returns the counters of a meter. A silo's client and its Redis port share them.</summary>
    public static ReadMeter Of(Meter? meter)
    {
        lock (ByMeterLock)
            return meter is null ? new ReadMeter(null) : ByMeter.GetValue(meter, static own => new ReadMeter(own));
    }

    public void CountRemote(ReadDecline reason)
    {
        if (_remoteReads is { Enabled: true })
            _remote.Increment((int)reason - 1);
    }

    public void CountLeased(LeasedOutcome outcome)
    {
        if (_leasedReads is { Enabled: true })
            _leased.Increment((int)outcome);
    }

    /// <summary>A client that has no such reads reports nothing.</summary>
    private static Measurement<long>[] Measure(StripedCounters counters, string[] names)
    {
        Measurement<long>[] all =
            [.. names.Select((name, i) => new Measurement<long>(counters.Sum(i), GridAttributes.Tag(GridAttributes.Outcome, name)))];
        return Array.Exists(all, static one => one.Value > 0) ? all : [];
    }
}
