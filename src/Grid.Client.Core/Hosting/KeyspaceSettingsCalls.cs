using Grid.Client.Contracts.Operator;
using Grid.Client.Control;
using Grid.Client.Pipelines;
using Grid.Formats.Queries;

namespace Grid.Client.Hosting;

/// <summary>Reads and writes the keyspace settings that the cluster stores, and looks up its procedures.</summary>
/// <param name="calls">Carries the calls.</param>
/// <param name="timeout">The timeout of each call.</param>
internal sealed class KeyspaceSettingsCalls(IControlCalls calls, TimeSpan timeout) : IKeyspaceSettingsStore
{
    /// <summary>The client's outages, or null if calls always wait.</summary>
    public OutageTracker? Outages { private get; init; }

    public async ValueTask<KeyspaceSettings> GetAsync(string keyspace, CancellationToken cancellation)
    {
        await ConnectAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await calls.GetKeyspaceSettingsAsync(keyspace).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (IsSilence(silence))
        {
            throw new GridUnavailableException($"Failed to read the settings of keyspace '{keyspace}': {silence.Message}", silence) { Keyspace = keyspace };
        }
    }

    public async ValueTask<KeyspaceAnswer> SetAsync(string keyspace, KeyspaceSettings? settings, CancellationToken cancellation)
    {
        await ConnectAsync(cancellation).ConfigureAwait(false);
        KeyspaceAnswer answer;
        try
        {
            answer = await calls.SetKeyspaceSettingsAsync(keyspace, settings)
                .WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (IsSilence(silence))
        {
            throw new GridIndeterminateException(
                $"The settings of keyspace '{keyspace}' may or may not have been changed: {silence.Message} Retry the change.", silence)
            { Keyspace = keyspace };
        }

        return answer.Problem is { } problem ? throw Rejection(keyspace, problem, answer.IsConflict) : answer;
    }

    public async ValueTask<IndexDefinition[]> GetIndexesAsync(string keyspace, CancellationToken cancellation)
    {
        await ConnectAsync(cancellation).ConfigureAwait(false);
        try
        {
            byte[][] definitions = await calls.GetIndexesAsync(keyspace)
                .WaitAsync(timeout, cancellation).ConfigureAwait(false);
            return [.. definitions.Select(static definition => IndexDefinition.Decode(definition))];
        }
        catch (Exception silence) when (IsSilence(silence))
        {
            throw new GridUnavailableException($"Failed to read the indexes of keyspace '{keyspace}': {silence.Message}", silence) { Keyspace = keyspace };
        }
    }

    public ValueTask<bool> SetIndexAsync(string keyspace, string name, IndexDefinition? definition, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, () => calls.SetIndexAsync(keyspace, name, definition?.Encode(), force: false), cancellation);

    public ValueTask<bool> ForceIndexAsync(string keyspace, IndexDefinition definition, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, () => calls.SetIndexAsync(keyspace, definition.Name, definition.Encode(), force: true), cancellation);

    public ValueTask<long> BeginVerificationAsync(string keyspace, string name, CancellationToken cancellation) =>
        ChangeIndexAsync(keyspace, () => calls.BeginVerificationAsync(keyspace, name), cancellation);

    public async ValueTask EndVerificationAsync(string keyspace, string name, long id, bool isVerified, CancellationToken cancellation) =>
        await ChangeIndexAsync(
            keyspace, () => calls.EndVerificationAsync(keyspace, name, id, isVerified), cancellation).ConfigureAwait(false);

    /// <inheritdoc cref="Keyspaces.ProcedureSearch"/>
    public async ValueTask<string[]> FindSilosWithoutAsync(string procedure, CancellationToken cancellation)
    {
        await ConnectAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await calls.FindSilosWithoutAsync(procedure).WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (IsSilence(silence) || silence is TypeLoadException)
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

    private async ValueTask<T> ChangeIndexAsync<T>(string keyspace, Func<Task<T>> change, CancellationToken cancellation)
    {
        await ConnectAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await change().WaitAsync(timeout, cancellation).ConfigureAwait(false);
        }
        catch (Exception silence) when (IsSilence(silence))
        {
            throw new GridIndeterminateException(
                $"The indexes of keyspace '{keyspace}' may or may not have been changed: {silence.Message} Retry the change.", silence)
            { Keyspace = keyspace };
        }
    }

    private bool IsSilence(Exception failure) => failure is TimeoutException || calls.IsLost(failure);

    private Task ConnectAsync(CancellationToken cancellation) =>
        Outages is { RejectsAll: true } ? throw Outages.CreateRejection() : calls.ConnectAsync(timeout, cancellation);
}
