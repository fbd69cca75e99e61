using System.Text;
using Grid.Client;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>Stores each grain state as an entry. The entry's version is the ETag, and every write is a compare-and-set.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class GridGrainStorage(
    IGrid grid, IKeyspace<byte[], byte[]> typedStates, IGrainStorageSerializer serializer, IActivatorProvider activators) : IGrainStorage
{
    /// <summary>The value that Orleans' providers report when they do not know the stored ETag.</summary>
    private const string UnknownTag = "Unknown";

    private readonly IKeyspace _states = typedStates.Bytes;

    public string Keyspace => _states.Name;

    public IGrainStorageSerializer Serializer => serializer;

    public static byte[] KeyOf(string stateName, GrainId grain) => Encoding.UTF8.GetBytes(EntryNames.KeyOf(grain, stateName));

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        GridEntry<byte[]> entry = await _states.GetEntryAsync(KeyOf(stateName, grainId), default, cancellationToken).ConfigureAwait(false);
        if (!entry.Found)
        {
            Reset(grainState);
            return;
        }

        grainState.State = serializer.Deserialize<T>(new BinaryData(entry.Value!));
        (grainState.ETag, grainState.RecordExists) = (EntryNames.TagOf(entry.Version), true);
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        SetOptions condition = string.IsNullOrEmpty(grainState.ETag)
            ? SetOptions.IfAbsent
            : SetOptions.IfVersion(VersionOf(stateName, grainId, grainState.ETag));
        ReadOnlyMemory<byte> state = serializer.Serialize(grainState.State).ToMemory();
        SetResult written = await _states.SetAsync(KeyOf(stateName, grainId), state.Span, condition, default, cancellationToken)
            .ConfigureAwait(false);
        if (!written.Applied)
            throw Conflict(stateName, grainId, grainState.ETag);
        (grainState.ETag, grainState.RecordExists) = (EntryNames.TagOf(written.Version), true);
    }

    /// <summary>Writes a state in one transaction with the writes of <paramref name="body"/>, which runs on the caller's scheduler.</summary>
    public async Task WriteStateAsync<T>(
        string stateName,
        GrainId grainId,
        IGrainState<T> grainState,
        byte[] state,
        Func<IGridTransaction, Task> body,
        CancellationToken cancellationToken)
    {
        byte[] key = KeyOf(stateName, grainId);
        ulong expected = string.IsNullOrEmpty(grainState.ETag) ? 0 : VersionOf(stateName, grainId, grainState.ETag);

        // A collection reference reads the version of any type of entry, without its value.
        GridCollection entry = _states.GetList<byte[]>(key);
        await grid.RunTransactionAsync(WriteAsync, null, cancellationToken).ConfigureAwait(false);
        grainState.RecordExists = true;
        grainState.ETag = await ReadTagAsync(key, state).ConfigureAwait(false);

        async Task WriteAsync(IGridTransaction transaction)
        {
            if (await transaction.Enlist(entry).GetVersionAsync(default, cancellationToken) != expected)
                throw Conflict(stateName, grainId, grainState.ETag);
            await body(transaction);
            transaction.Set(typedStates, key, state);
        }
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ClearStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        byte[] key = KeyOf(stateName, grainId);
        bool isGone = string.IsNullOrEmpty(grainState.ETag)
            ? !await _states.ExistsAsync(key, default, cancellationToken).ConfigureAwait(false)
            : await _states.DeleteIfVersionAsync(key, VersionOf(stateName, grainId, grainState.ETag), default, cancellationToken)
                .ConfigureAwait(false);
        if (!isGone)
            throw Conflict(stateName, grainId, grainState.ETag);
        Reset(grainState);
    }

    private static ulong VersionOf(string stateName, GrainId grain, string tag) =>
        EntryNames.TryReadTag(tag, out ulong version) ? version : throw Conflict(stateName, grain, tag);

    /// <summary>Returns the exception that makes Orleans deactivate the grain, so that the next call reads the stored state.</summary>
    private static InconsistentStateException Conflict(string stateName, GrainId grain, string? tag) =>
        new($"State '{stateName}' of grain {grain} was modified after this activation last read or wrote it.", UnknownTag, tag);

    /// <summary>
    /// Returns the ETag of a state that a transaction has written, because a commit returns no versions. If the state has changed again or
    /// cannot be read, the tag makes the next write fail, which reactivates the grain. The commit itself must not appear to have failed.
    /// </summary>
    private async Task<string> ReadTagAsync(byte[] key, byte[] written)
    {
        try
        {
            GridEntry<byte[]> entry = await _states.GetEntryAsync(key).ConfigureAwait(false);
            return entry.Found && written.AsSpan().SequenceEqual(entry.Value) ? EntryNames.TagOf(entry.Version) : UnknownTag;
        }
        catch (GridException)
        {
            return UnknownTag;
        }
    }

    private void Reset<T>(IGrainState<T> state) =>
        (state.State, state.ETag, state.RecordExists) = (activators.GetActivator<T>().Create(), null, false);
}
