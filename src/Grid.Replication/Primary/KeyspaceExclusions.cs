using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary;

/// <summary>Determines the <see cref="KeyspaceBits"/> that read leases do not cover, and those whose uses the replicas report.</summary>
internal sealed class KeyspaceExclusions(PrimaryTerm term)
{
    /// <summary>The keyspaces with changes that replicas could miss, in this period and in the one before.</summary>
    private UInt128 _current;
    private UInt128 _previous;
    private long _periodBeganAtMs = long.MinValue / 2;
    private Configured? _configured;

    public UInt128 Excluded => _current | _previous | Settings.Excluded;

    public UInt128 Evicting => Settings.Evicting;

    /// <summary>The offset that a replica needs for a lease. It includes the changes of all keyspaces that are no longer excluded.</summary>
    public long MinOffset { get; private set; }

    private Configured Settings
    {
        get
        {
            KeyspaceRouting routing = term.Routing();
            if (!ReferenceEquals(_configured?.Options, term.Options) || _configured.Routing != routing)
                _configured = new Configured(term.Options, routing);
            return _configured;
        }
    }

    /// <summary>Excludes keyspaces for at least <see cref="PrimaryOptions.ExclusionMs"/>.</summary>
    public void Add(UInt128 keyspaces) => _current |= keyspaces;

    /// <summary>Ends the exclusions of the previous period when it is due, and when its transactions have logged their decisions.</summary>
    public void Tick(Instant now)
    {
        if (now.MonotonicMs - _periodBeganAtMs < term.Options.ExclusionMs || term.Locks.HasLocksFromBefore(_periodBeganAtMs + 1))
            return;
        if ((_previous & ~_current) != 0)
            MinOffset = term.LogEnd;
        _previous = _current;
        _current = 0;
        _periodBeganAtMs = now.MonotonicMs;
    }

    /// <summary>The bits that follow from one version of the settings.</summary>
    private sealed class Configured
    {
        public Configured(PrimaryOptions options, KeyspaceRouting routing)
        {
            Options = options;
            Routing = routing;
            Evicting = options.DefaultBounds is null ? 0 : KeyspaceBits.All;
            foreach ((string name, KeyspaceBounds bounds) in options.Keyspaces)
            {
                Excluded |= bounds.IdleMs > 0 ? KeyspaceBits.Of(name) : 0;
                Evicting |= bounds.Eviction != EvictionPolicy.None ? KeyspaceBits.Of(name) : 0;
            }

            foreach (string name in routing.Backed?.Keys ?? [])
                Excluded |= KeyspaceBits.Of(name);
        }

        public PrimaryOptions Options { get; }

        public KeyspaceRouting Routing { get; }

        public UInt128 Excluded { get; }

        public UInt128 Evicting { get; }
    }
}
