using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Pipelines;
using Grid.Client.Routes;
using Grid.Formats.Queries;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Client.Hosting;

/// <summary>Reads and writes the keyspace settings that the cluster stores, and looks up its procedures.</summary>
/// <param name="services">Provides the Orleans grain factory.</param>
/// <param name="own">Grid's own Orleans client, which must be connected first, or null if the application provides one.</param>
/// <param name="timeout">The timeout of each call.</param>
/// <param name="watch">Ends the calls to a silo that is lost.</param>
internal sealed class KeyspaceSettingsCalls(IServiceProvider services, OwnClient? own, TimeSpan timeout, GatewayWatch? watch = null)
    : IKeyspaceSettingsStore
{
    /// <summary>The client's outages, or null if calls always wait.</summary>
    public OutageTracker? Outages { private get; init; }

    public async ValueTask<KeyspaceSettings> GetAsync(string keyspace, CancellationToken cancellation)
    {
        IKeyspaceSettingsGrain grain = await FindAsync<IKeyspaceSettingsGrain>(cancellation).ConfigureAwait(false);
        try
        {
            return await ReadAsync(() => grain.GetKeyspaceSettingsAsync(keyspace)).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridUnavailableException($"Failed to read the settings of keyspace '{keyspace}': {silence.Message}", silence) { Keyspace = keyspace };
        }
    }

    public async ValueTask<KeyspaceAnswer> SetAsync(string keyspace, KeyspaceSettings? settings, CancellationToken cancellation)
    {
        IKeyspaceSettingsGrain grain = await FindAsync<IKeyspaceSettingsGrain>(cancellation).ConfigureAwait(false);
        KeyspaceAnswer answer;
        try
        {
            answer = await grain.SetKeyspaceSettingsAsync(keyspace, settings)
                .WatchedBy(watch).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridIndeterminateException(
                $"The settings of keyspace '{keyspace}' may or may not have been changed: {silence.Message} Retry the change.", silence)
            { Keyspace = keyspace };
        }

        return answer.Problem is { } problem ? throw Rejection(keyspace, problem, answer.IsConflict) : answer;
    }

    public async ValueTask<IndexDefinition[]> GetIndexesAsync(string keyspace, CancellationToken cancellation)
    {
        IIndexGrain grain = await FindAsync<IIndexGrain>(cancellation).ConfigureAwait(false);
        try
        {
            byte[][] definitions = await ReadAsync(() => grain.GetIndexesAsync(keyspace))
                .WaitAsync(timeout, cancellation).ConfigureAwait(false);
            return [.. definitions.Select(static definition => IndexDefinition.Decode(definition))];
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridUnavailableException($"Failed to read the indexes of keyspace '{keyspace}': {silence.Message}", silence) { Keyspace = keyspace };
        }
    }

    public ValueTask<bool> SetIndexAsync(string keyspace, string name, IndexDefinition? definition, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, grain => grain.SetIndexAsync(keyspace, name, definition?.Encode()), cancellation);

    public ValueTask<bool> ForceIndexAsync(string keyspace, IndexDefinition definition, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, grain => grain.SetIndexAsync(keyspace, definition.Name, definition.Encode(), force: true), cancellation);

    public ValueTask<long> BeginVerificationAsync(string keyspace, string name, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, grain => grain.BeginVerificationAsync(keyspace, name), cancellation);

    public async ValueTask EndVerificationAsync(string keyspace, string name, long id, bool isVerified, CancellationToken cancellation) =>
        await ChangeIndexAsync(
            keyspace, grain => grain.EndVerificationAsync(keyspace, name, id, isVerified), cancellation).ConfigureAwait(false);

    /// <inheritdoc cref="Keyspaces.ProcedureSearch"/>
    public async ValueTask<string[]> FindSilosWithoutAsync(string procedure, CancellationToken cancellation)
    {
        IProcedureGrain grain = await FindAsync<IProcedureGrain>(cancellation).ConfigureAwait(false);
        try
        {
            return await ReadAsync(() => grain.FindSilosWithoutAsync(procedure)).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException or TypeLoadException)
        {
            throw new GridUnavailableException($"Failed to ask the silos for their procedures: {silence.Message}", silence);
        }
    }

    /// <summary>Returns the exception for a rejected change.</summary>
    public static GridException Rejection(string keyspace, string problem, bool isConflict)
    {
        string message = $"The settings of keyspace '{keyspace}' were not changed: {problem}.";
        return isConflict ? new GridConflictException(message) { Keyspace = keyspace } : new GridException(message) { Keyspace = keyspace };
    }

    private async ValueTask<T> ChangeIndexAsync<T>(string keyspace, Func<IIndexGrain, Task<T>> change, CancellationToken cancellation)
    {
        IIndexGrain grain = await FindAsync<IIndexGrain>(cancellation).ConfigureAwait(false);
        try
        {
            return await change(grain).WatchedBy(watch).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (silence is TimeoutException or OrleansException)
        {
            throw new GridIndeterminateException(
                $"The indexes of keyspace '{keyspace}' may or may not have been changed: {silence.Message} Retry the change.", silence)
            { Keyspace = keyspace };
        }
    }

    /// <summary>Repeats a read once if its silo was lost. Orleans then chooses another one.</summary>
    private async Task<T> ReadAsync<T>(Func<Task<T>> read)
    {
        try
        {
            return await read().WatchedBy(watch).ConfigureAwait(false);
        }
        catch (SiloUnavailableException)
        {
            return await read().WatchedBy(watch).ConfigureAwait(false);
        }
    }

    private async ValueTask<TGrain> FindAsync<TGrain>(CancellationToken cancellation)
        where TGrain : IGrainWithIntegerKey
    {
        if (Outages is { RejectsAll: true })
            throw Outages.CreateRejection();
        if (services.GetService<LocalSiloStart>() is { IsOver: false })
            await services.GetRequiredService<IGrid>().WaitUntilReadyAsync(timeout, cancellation).ConfigureAwait(false);
        if (own is not null)
            await own.ConnectForCallAsync().ConfigureAwait(false);
        try
        {
            return services.GetRequiredService<IGrainFactory>().GetGrain<TGrain>(0);
        }
        catch (ArgumentException unknown)
        {
            throw new GridUnavailableException("No silo of the cluster runs a supported version of Grid.", unknown);
        }
    }
}
