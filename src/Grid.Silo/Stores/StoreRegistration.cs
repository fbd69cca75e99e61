using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Operations;
using Grid.Silo.Keyspaces;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Stores;

/// <summary>A keyspace's backing store as the application has registered it.</summary>
internal abstract class StoreRegistration
{
    /// <exception cref="ArgumentException">The name or an option is invalid.</exception>
    protected StoreRegistration(string keyspace, Action<BackingStoreOptions>? configure)
    {
        Checks.KeyspaceName(keyspace);
        if (KeyspaceRules.IsReserved(keyspace))
            throw new ArgumentException($"'{keyspace}' is one of Grid's own keyspaces, which cannot have a backing store.", nameof(keyspace));
        Keyspace = keyspace;
        configure?.Invoke(Options);
        if (Options.FindProblem() is { } problem)
            throw new ArgumentException($"The backing store of keyspace '{keyspace}' has an invalid option: {problem}.", nameof(configure));
    }

    public string Keyspace { get; }

    public BackingStoreOptions Options { get; } = new();

    /// <summary>What the cluster must record.</summary>
    public BackingStoreSetting Setting => new(StoresWrites: Options.Mode != BackingStoreMode.ReadOnly);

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

    public abstract IPreloadedStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, StoreControl control);
}

/// <inheritdoc/>
internal sealed class StoreRegistration<TKey, TValue>(
    string keyspace, Func<IServiceProvider, IBackingStore<TKey, TValue>> factory, Action<BackingStoreOptions>? configure)
    : StoreRegistration(keyspace, configure)
    where TKey : notnull
{
    public override IPreloadedStore Connect(IServiceProvider services, Func<IGridSerializer> serializer, StoreControl control) =>
        new TypedRowStore<TKey, TValue>(factory, services, serializer);
}
