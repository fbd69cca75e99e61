using Grid.Client.Keyspaces;
using Grid.Formats.Operations;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Stores;

/// <summary>A keyspace's backing store as the application has registered it.</summary>
internal abstract class StoreRegistration
{
    /// <exception cref="ArgumentException">The name or an option is invalid.</exception>
    protected StoreRegistration(string keyspace, Action<BackingStoreOptions>? configure)
    {
        Checks.KeyspaceName(keyspace);
        if (ReservedKeyspaces.Contains(keyspace))
            throw new ArgumentException($"'{keyspace}' is one of Grid's own keyspaces, which cannot have a backing store.", nameof(keyspace));
        Keyspace = keyspace;
        configure?.Invoke(Options);
        if (Options.FindProblem() is { } problem)
            throw new ArgumentException($"The backing store of keyspace '{keyspace}' has an invalid option: {problem}.", nameof(configure));
    }

    public string Keyspace { get; }

    public BackingStoreOptions Options { get; } = new();

    public bool StoresWrites => Options.Mode != BackingStoreMode.ReadOnly;

    public static ArgumentException Duplicate(string keyspace) =>
        new($"Keyspace '{keyspace}' has a backing store already.", nameof(keyspace));

    /// <exception cref="ArgumentException">The keyspace has a store already.</exception>
    public IServiceCollection AddTo(IServiceCollection services) =>
        services.Any(service => !service.IsKeyedService && (service.ImplementationInstance as StoreRegistration)?.Keyspace == Keyspace)
            ? throw Duplicate(Keyspace)
            : services.AddSingleton(this);

    /// <summary>Returns the options that the primaries apply.</summary>
    public BackedKeyspace ToSettings() => new((StoreMode)Options.Mode)
    {
        WriteDelayMs = (int)Options.WriteDelay.TotalMilliseconds,
        MaxBatchSize = Options.MaxBatchSize,
        MaxUnsavedEntries = Options.MaxUnsavedEntriesPerShard,
        AbsenceMs = (int)Options.AbsenceTimeToLive.TotalMilliseconds,
        RefreshAheadMs = (int)Options.RefreshAhead.TotalMilliseconds,
        TimeoutMs = (int)Options.Timeout.TotalMilliseconds,
        AllowsScans = Options.AllowPartialScans,
    };

    public abstract IRegisteredStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, IStoreHost host);
}
