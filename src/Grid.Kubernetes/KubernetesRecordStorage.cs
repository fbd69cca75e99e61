using Orleans.Storage;

namespace Grid.Kubernetes;

/// <summary>Stores each of Grid's records in an object, serialized in the same format as in other Orleans providers.</summary>
/// <remarks>Thread-safe. It isn't a storage for an application's grains.</remarks>
internal sealed class KubernetesRecordStorage(ObjectStore store, ObjectNames names, IGrainStorageSerializer serializer) : IGrainStorage
{
    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        ObjectName name = NameOf(stateName, grainId);
        StoredObject stored = await store.ReadAsync(name, cancellationToken).ConfigureAwait(false);
        grainState.ETag = stored.Tag.Length > 0 ? stored.Tag : null;
        grainState.RecordExists = stored.Value is not null;
        if (stored.Value is { } value)
            grainState.State = ObjectStore.Decode(name, () => serializer.Deserialize<T>(new BinaryData(value)));
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState, CancellationToken cancellationToken)
    {
        ObjectName name = NameOf(stateName, grainId);
        StoredChange change = new(serializer.Serialize(grainState.State).ToArray(), Heartbeats: []);
        grainState.ETag = await store.TryWriteAsync(name, grainState.ETag ?? "", _ => change, cancellationToken).ConfigureAwait(false)
            ?? throw new InconsistentStateException($"The {name} has been changed by another writer.");
        grainState.RecordExists = true;
    }

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        ReadStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        WriteStateAsync(stateName, grainId, grainState, CancellationToken.None);

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        throw new NotSupportedException("Records are replaced, never cleared.");

    private ObjectName NameOf(string stateName, GrainId grainId) => names.OfRecord(stateName, grainId.Key.ToString());
}
