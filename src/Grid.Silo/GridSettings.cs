using Grid.Formats.Operations;
using Grid.Node.Settings;
using Grid.Replication.Primary;
using Grid.Replication.Replica;
using Grid.Security;
using Grid.Silo.Hosting;
using Grid.Silo.Keyspaces;
using Microsoft.Extensions.Options;

namespace Grid.Silo;

/// <summary>
/// Holds the settings of a running silo. They start as the host's <see cref="GridOptions"/> and can be changed at run time. A change
/// renegotiates only the affected agreements with other silos.
/// </summary>
/// <remarks>Thread-safe. Resolve it from the host's services.</remarks>
public sealed class GridSettings : INodeSettings, IClientSettings
{
    private static readonly GridOptionsValidator Validator = new();

    private readonly Lock _lock = new();
    private readonly Dictionary<string, BackedKeyspace> _stores = new(StringComparer.Ordinal);

    /// <summary>The routing without this silo's <see cref="_stores"/>.</summary>
    private KeyspaceRouting _clusterRouting;
    private GridOptions _current;
    private EngineOptions? _engine;
    private volatile int _formatLevel = FormatLevels.Required;

    /// <summary>Initializes the settings from the host's options.</summary>
    public GridSettings(IOptions<GridOptions> options)
    {
        ArgumentNullException.ThrowIfNull(options);
        _current = options.Value;
        _clusterRouting = _current.Routing;
    }

    /// <summary>Raised for every change, on the thread that made it. A failing handler does not prevent the others from running.</summary>
    internal event Action<GridOptions>? Changed;

    event Action? INodeSettings.Changed
    {
        add => NodeChanged += value;
        remove => NodeChanged -= value;
    }

    private event Action? NodeChanged;

    /// <summary>Gets the current settings. Do not modify the returned instance.</summary>
    public GridOptions Current => Volatile.Read(ref _current);

    /// <summary>The current settings of primaries. All shards share the instance, so that it stays in the CPU's cache.</summary>
    internal PrimaryOptions PrimaryOptions => NodeOptions.Primary;

    /// <summary>The current settings of replicas, which all shards share too.</summary>
    internal ReplicaOptions ReplicaOptions => NodeOptions.Replica;

    NodeOptions INodeSettings.Current => NodeOptions;

    int IClientSettings.ClientConnectionsMax => Current.ClientConnectionsMax;

    int IClientSettings.ClientRequestsMax => Current.ClientRequestsMax;

    long IClientSettings.ClientBytesMax => Current.ClientBytesMax;

    int IClientSettings.PendingConnectionsMax => Current.PendingConnectionsMax;

    private NodeOptions NodeOptions
    {
        get
        {
            GridOptions current = Current;
            EngineOptions? engine = Volatile.Read(ref _engine);
            if (engine?.Source != current)
            {
                NodeOptions node = current.ToNodeOptions();
                engine = new EngineOptions(current, node with { Primary = node.Primary with { FormatLevel = _formatLevel } });
                Volatile.Write(ref _engine, engine);
            }

            return engine.Node;
        }
    }

    /// <summary>Changes this silo's settings. If any setting is invalid, nothing is changed.</summary>
    /// <param name="change">Modifies a copy of the current settings.</param>
    /// <returns>One error for each invalid key, or an empty list if the change was applied.</returns>
    public IReadOnlyList<string> Change(Action<GridOptions> change)
    {
        ArgumentNullException.ThrowIfNull(change);
        lock (_lock)
        {
            GridOptions next = _current.Copy();
            change(next);
            return Replace(next);
        }
    }

    /// <summary>Replaces this silo's settings. If any setting is invalid, nothing is changed.</summary>
    /// <param name="next">The complete new settings. Do not modify the instance afterward.</param>
    /// <returns>One error for each invalid key, or an empty list if the change was applied.</returns>
    public IReadOnlyList<string> Replace(GridOptions next)
    {
        ArgumentNullException.ThrowIfNull(next);
        lock (_lock)
        {
            List<string> faults = [.. SettingRules.CheckFixed(GridConstants.ConfigurationSection, _current, next)];
            if (Validator.Validate(null, next) is { Failed: true } invalid)
                faults.AddRange(invalid.Failures!);
            if (faults.Count > 0)
                return faults;
            Take(next.With(_current.KeptKeyspaces, _clusterRouting));
            return [];
        }
    }

    /// <summary>Applies the keyspace settings stored in the cluster. The dictionary must not be modified afterward.</summary>
    internal void Keep(IReadOnlyDictionary<string, KeyspaceLimits> kept, KeyspaceRouting? routing = null)
    {
        lock (_lock)
            Take(_current.With(kept, _clusterRouting = routing ?? KeyspaceRouting.Initial));
    }

    /// <summary>Lets this silo's primaries write the formats of the cluster's level. A lower level has no effect.</summary>
    internal void RaiseFormatLevel(int level)
    {
        lock (_lock)
        {
            if (level <= _formatLevel)
                return;
            _formatLevel = level;

            // Only a new instance replaces the options of the primaries.
            Take(_current.With(_current.KeptKeyspaces, _clusterRouting).Copy());
        }
    }

    /// <summary>Adds or updates a backing store that is registered on this silo.</summary>
    internal void Register(string keyspace, BackedKeyspace store)
    {
        lock (_lock)
        {
            _stores[keyspace] = store;
            Take(_current.With(_current.KeptKeyspaces, _clusterRouting));
        }
    }

    private void Take(GridOptions next)
    {
        next = next.With(next.KeptKeyspaces, StoreRules.Combine(next.Routing, _stores, next.LimitsInForce));
        Volatile.Write(ref _current, next);
        Announce(next);
    }

    private void Announce(GridOptions next)
    {
        List<Exception> failures = [];
        foreach (Action<GridOptions> listener in Delegate.EnumerateInvocationList(Changed))
            Notify(() => listener(next));
        foreach (Action listener in Delegate.EnumerateInvocationList(NodeChanged))
            Notify(listener);
        if (failures.Count > 0)
            throw new AggregateException("The settings were changed, but some components of the silo failed to apply them.", failures);

        void Notify(Action listener)
        {
            try
            {
                listener();
            }
            catch (Exception failure)
            {
                failures.Add(failure);
            }
        }
    }

    private sealed record EngineOptions(GridOptions Source, NodeOptions Node);
}
